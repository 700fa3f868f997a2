"""Run every command as after a plain ``pip install landed``, and print how each ended, as JSON.

What only an extra brings cannot be imported here, wherever it is installed. With an extra's name and
modules, these are imported as after ``pip install "landed[EXTRA]"``.
"""

from __future__ import annotations

import contextlib
import importlib
import io
import json
import os
import re
import shlex
import sys
import tempfile
import tomllib
import traceback
from importlib.metadata import PackageNotFoundError, packages_distributions, requires
from pathlib import Path

from packaging.requirements import Requirement

PROJECT = Path(__file__).parents[3] / "pyproject.toml"

SHORT = {
    "log serve": ["--engine", "memory:", "--insecure", "--listen", "192.0.2.1:1"],  # no machine's
}
"""Arguments in place of the example's, where that would run for long."""


def _normal(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def _needs(name: str, extra: str) -> list[str]:
    if name != "landed":
        with contextlib.suppress(PackageNotFoundError):  # declared since this environment was made
            return requires(name) or []
        return []
    declared = tomllib.loads(PROJECT.read_text())["project"]  # newer than what was installed
    needs: list[str] = (
        declared["optional-dependencies"][extra] if extra else declared["dependencies"]
    )
    return needs


def brought(extra: str) -> set[str]:
    """The distributions that an installation brings, with an extra or, if it is empty, without."""
    found, waiting = set(), [("landed", ""), ("landed", extra)]
    while waiting:
        if (one := waiting.pop()) in found:
            continue
        found.add(one)
        for need in map(Requirement, _needs(*one)):
            if need.marker is None or need.marker.evaluate({"extra": one[1]}):
                waiting += [(_normal(need.name), part) for part in ("", *need.extras)]
    return {name for name, _ in found}


class Missing:
    """Finds nothing of what an installation does not bring."""

    def __init__(self, extra: str) -> None:
        kept = brought(extra)
        self._hidden = {
            module
            for module, owners in packages_distributions().items()
            if not kept & {_normal(owner) for owner in owners}
        }

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> None:
        if name.partition(".")[0] in self._hidden:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)


def main() -> None:
    extra, *modules = sys.argv[1:] or [""]
    sys.meta_path.insert(0, Missing(extra))
    os.chdir(tempfile.mkdtemp())
    if modules:
        sys.path.insert(0, str(PROJECT.with_name("examples")))
        for module in modules:
            importlib.import_module(module)
        return
    from landed.cli import app as door
    from tests.unit.cli.commands import commands

    ended = {}
    for path, command in commands(door.app):
        example = (command.help or "").partition("Example: ")[2].partition("\n\n")[0]
        arguments = SHORT.get(" ".join(path)) or shlex.split(example)[len(path) + 1 :]
        out, err = io.StringIO(), io.StringIO()
        with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
            try:
                code = door.run([*path, *arguments])
            except BaseException:  # noqa: BLE001  # a traceback is what is looked for
                code = traceback.format_exc()
        ended[" ".join(path)] = (code, err.getvalue())
    print(json.dumps(ended))


if __name__ == "__main__":
    main()
