"""Run the Python blocks of a documentation page.

``tests/project/test_docs.py`` requires every block to be run in this way, or to be an excerpt of a
file that tests run. It reads the calls from the source, so name the variable ``page`` and pass
string literals or constants::

    page = Page("docs/guides/jobs.md", landed=landed)
    await page.run("async def expire")
"""

from __future__ import annotations

import ast
import inspect
import linecache
import re
import textwrap
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[2]
BLOCK = re.compile(r"^ *```(?:python|py)\n(.*?)^ *```$", re.DOTALL | re.MULTILINE)


def python_blocks(path: Path) -> dict[int, str]:
    """Return the page's Python blocks by the number of their first line."""
    text = path.read_text("utf-8")
    return {
        text.count("\n", 0, block.start(1)) + 1: textwrap.dedent(block[1])
        for block in BLOCK.finditer(text)
    }


def find_block(path: Path, needle: str) -> tuple[int, str]:
    found = [(line, code) for line, code in python_blocks(path).items() if needle in code]
    assert len(found) == 1, f"{len(found)} Python blocks of {path.name} contain {needle!r}"
    return found[0]


def shows(output: str, expected: list[str]) -> bool:
    """Return whether the expected lines appear in this order. ``...`` stands for any text."""
    lines = iter(line.strip() for line in output.splitlines())
    patterns = [
        re.escape(line).replace(re.escape(" ..."), ".*").replace(re.escape("..."), ".*")
        for line in map(str.strip, expected)
    ]
    return all(any(re.fullmatch(pattern, line) for line in lines) for pattern in patterns)


class Page:
    """A page whose blocks share one namespace. A block is selected by a string that only it contains."""

    def __init__(self, path: str, /, **names: Any) -> None:
        self.path = ROOT / path
        self.names: dict[str, Any] = {"__name__": self.path.stem.replace("-", "_"), **names}
        self.placeholders: dict[str, str] = {}
        """Replacements for text in a block that cannot work in a test, such as a host name."""

    def __getitem__(self, name: str) -> Any:
        return self.names[name]

    def source(self, needle: str) -> str:
        """Return the block, for a test that runs it in another process."""
        return find_block(self.path, needle)[1]

    def run_sync(self, needle: str, /, **names: Any) -> None:
        assert self._evaluate(needle, names) is None, "the block awaits: use `await page.run`"

    async def run(self, needle: str, /, **names: Any) -> None:
        """Run a block, which may use ``await`` at its top level."""
        if inspect.iscoroutine(result := self._evaluate(needle, names)):
            await result

    def _evaluate(self, needle: str, names: dict[str, Any]) -> Any:
        line, code = find_block(self.path, needle)
        self.names.update(names)
        for placeholder, value in self.placeholders.items():
            code = code.replace(placeholder, value)
        source = "\n" * (line - 1) + code  # tracebacks show the line of the page
        name = f"{self.path} (block at line {line})"
        linecache.cache[name] = (len(source), None, source.splitlines(keepends=True), name)
        flags = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
        return eval(compile(source, name, "exec", flags, dont_inherit=True), self.names)
