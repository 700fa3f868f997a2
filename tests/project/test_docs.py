"""The paths in the documentation exist, and tests run its Python blocks."""

from __future__ import annotations

import ast
import io
import re
import tokenize
from functools import cache
from pathlib import Path

import pytest
from tools.docs import reference
from tools.docs.markdown import anchor

from tests.support.pages import find_block, python_blocks

ROOT = Path(__file__).parents[2]
FOLDERS = ("benchmarks", "demo", "docs", "examples", "tests")
PAGES = [*ROOT.glob("*.md"), *(page for name in FOLDERS for page in (ROOT / name).rglob("*.md"))]
PLACES = [ROOT, ROOT / "src", ROOT / "src/landed"]


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_every_file_path_mentioned_in_the_docs_exists(page: Path) -> None:
    """A path in backticks is relative to the repository, to `src`, to the package or to the page."""
    named = re.findall(r"`((?:\w+/)+(?:[\w.]+\.(?:py|md|toml))?)`", page.read_text())
    links = re.findall(r"\]\((?!http|#)([^)#]+)", page.read_text())
    places = [*PLACES, page.parent]
    missing = [name for name in named if not any((place / name).exists() for place in places)]
    missing += [link for link in links if not (page.parent / link).exists()]
    assert [] == missing


def list_anchors(page: Path) -> set[str]:
    """Return the anchors that GitHub gives to a page's headings."""
    text = re.sub(r"(?s)```.*?```", "", page.read_text("utf-8"))
    if included := re.search(r"<!-- include: (\S+) -->", text):
        return list_anchors(page.parent / included[1])
    return set(map(anchor, re.findall(r"^#+ (.*)", text, re.MULTILINE)))


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_every_anchor_that_a_page_links_to_exists(page: Path) -> None:
    links = set(re.findall(r"\]\((?!http)([^)#]*)#([^)]+)", page.read_text("utf-8")))
    anchors = {path: list_anchors(page.parent / path if path else page) for path in dict(links)}
    assert [] == [f"{path}#{name}" for path, name in links if name not in anchors[path]]


def test_every_page_that_the_code_names_exists() -> None:
    folders = ("src", "examples", "demo", "benchmarks", "tests", "tools")
    assert [] == [
        f"{path.relative_to(ROOT)}: {name}"
        for folder in folders
        for path in (ROOT / folder).rglob("*.py")
        for name in re.findall(r"(?<![\w/])docs/[\w/-]+\.md", path.read_text("utf-8"))
        if not (ROOT / name).exists()
    ]


def test_no_message_names_a_page_because_the_wheel_has_none() -> None:
    found = []
    for path in (ROOT / "src").rglob("*.py"):
        if "docs/" in (source := path.read_text("utf-8")):
            nodes = list(ast.walk(ast.parse(source)))
            docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
            strings = [n for n in nodes if isinstance(n, ast.Constant) and n not in docstrings]
            found += [n.value for n in strings if re.search(r"docs/\S+\.md", str(n.value))]
    assert found == []


def test_the_index_links_to_every_page_for_users() -> None:
    docs = ROOT / "docs"
    linked = re.findall(r"\]\(([^)]+)\)", (docs / "index.md").read_text("utf-8"))
    pages = {path.relative_to(docs).as_posix() for path in docs.rglob("*.md")}
    assert {name for name in pages - {*linked} if "development/" not in name} == {"index.md"}


# --- Every Python block is run by a test, or is an excerpt of a file that tests run


def list_written_blocks(page: Path) -> dict[int, str]:
    """Return a page's Python blocks, without the signatures that are generated from the source."""
    text = page.read_text("utf-8")
    generated = [
        range(text.count("\n", 0, part.start()), text.count("\n", 0, part.end()))
        for part in reference.PART.finditer(text)
    ]
    return {
        line: block
        for line, block in python_blocks(page).items()
        if not any(line in lines for lines in generated)
    }


USER_PAGES = [
    page
    for page in PAGES
    if not page.is_relative_to(ROOT / "docs/development") and list_written_blocks(page)
]
Statement = tuple[str, ...]


@cache
def run_sources() -> dict[Path, str]:
    """Return the tests, and the examples and the demo if a test names their file or directory."""
    tests = [*(ROOT / "tests").rglob("*.py"), *(ROOT / "examples").rglob("test*.py")]
    sources = {path: path.read_text("utf-8") for path in tests if path != Path(__file__)}
    words = set(re.findall(r"\w+", " ".join([*sources.values(), *map(str, tests)])))
    for folder in [*(ROOT / "examples").iterdir(), ROOT / "demo"]:
        for path in folder.rglob("*.py"):
            if Path(path.relative_to(folder).parts[0]).stem in words:
                sources[path] = path.read_text("utf-8")
    return sources


def literals(node: ast.expr, module: ast.Module) -> list[str]:
    """Return the values of a string, a module's constant, or an item of a constant dict."""
    match node:
        case ast.Constant(str(value)):
            return [value]
        case ast.Dict(_, values):
            return [one for value in values for one in literals(value, module)]
        case ast.Subscript(container):
            return literals(container, module)
        case ast.Name(name):
            for statement in module.body:
                if isinstance(statement, ast.Assign) and ast.unparse(statement.targets[0]) == name:
                    return literals(statement.value, module)
                if isinstance(statement, ast.ImportFrom) and name in (
                    n.name for n in statement.names
                ):
                    origin = ROOT / f"{statement.module.replace('.', '/')}.py"
                    return literals(node, ast.parse(origin.read_text("utf-8")))
    return []


@cache
def blocks_run_by_tests() -> set[tuple[Path, int]]:
    """Find the calls to ``tests.support.pages.Page``. Return each block's page and line."""
    found = set()
    for source in run_sources().values():
        if "tests.support.pages" not in source:
            continue
        module = ast.parse(source)
        calls = [node for node in ast.walk(module) if isinstance(node, ast.Call) and node.args]
        for call in sorted(
            calls, key=lambda call: (call.func.end_lineno, call.func.end_col_offset)
        ):
            name = ast.unparse(call.func)
            if name == "Page":
                page = ROOT / literals(call.args[0], module)[0]
            elif re.search(r"\b(page|Page\(.*\))\.(run|run_sync|source)$", name):
                found |= {
                    (page, find_block(page, one)[0]) for one in literals(call.args[0], module)
                }
    return found


@cache
def statements(code: str) -> list[Statement]:
    """Return the tokens of each logical line, without comments, docstrings and trailing commas."""
    found, line = [], []
    unindented = io.StringIO("".join(each.strip() + "\n" for each in code.splitlines()))
    for token in tokenize.generate_tokens(unindented.readline):
        if token.type == tokenize.NEWLINE:
            if line and not (len(line) == 1 and line[0].startswith('"""')):
                found.append(tuple(line))
            line = []
        elif token.string.strip() and token.type != tokenize.COMMENT:
            if token.string in (")", "]", "}") and line[-1:] == [","]:
                line.pop()
            line.append(token.string)
    return found


def is_excerpt(block: str, source: str) -> bool:
    """Return whether each paragraph of the block is a run of the source's statements."""
    lines = statements(source)
    for paragraph in re.split(r"\n *(?:\.\.\.(?: *#.*)?)?\n", f"\n{block}\n"):
        try:
            wanted = statements(paragraph)
        except tokenize.TokenError:  # a blank line within a statement
            return block in source
        wanted = [line for line in wanted if line[0] not in ("import", "from", "...")]
        if not any(lines[at : at + len(wanted)] == wanted for at in range(len(lines))):
            return False
    return True


def find_origin(block: str) -> Path | None:
    code = re.sub(r'#.*|(?s:""".*?""")|(?m:^(from|import) .*)', "", block)
    words = sorted(set(re.findall(r"\w+", code)), key=len, reverse=True)
    for path, source in run_sources().items():
        if all(word in source for word in words) and is_excerpt(block, source):
            return path
    return None


@pytest.mark.parametrize(
    ("block", "expected"),
    [
        ("@route\ndef f(a, b):  # a comment\n    ...\n    return a\n", True),
        ("b += 1\n\n@route\n", True),
        ("@route\ndef f(a, c):\n", False),
        ("def f(a, b):\n    return a\n", False),
    ],
)
def test_the_docs_excerpt_check_accepts_only_marked_omissions_from_the_source(
    block: str, expected: bool
) -> None:
    source = '@route\ndef f(\n    a,\n    b,\n):\n    """Text."""\n    b += 1\n    return a\n'
    assert is_excerpt(block, source) is expected


@pytest.mark.parametrize("page", USER_PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_every_python_block_in_the_docs_is_tested(page: Path) -> None:
    untested = []
    for line, block in list_written_blocks(page).items():
        if (page, line) in blocks_run_by_tests():
            continue
        if find_origin(block) is None:
            untested.append(f"{page.name}:{line}: {block.splitlines()[0]}")
        for statement in re.findall(r"(?m)^(?:from|import) landed\b(?:.*\([^)]*\)|.*)", block):
            exec(statement, {})
    assert [] == untested, "Copy the block from an example, or run it with tests.support.pages."
