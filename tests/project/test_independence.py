"""No file imports a test file, so that each test file can be changed or deleted alone."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
FOLDERS = ("benchmarks", "demo", "docs", "examples", "src", "tests", "tools")

# Text is searched instead of syntax trees, because many tests keep a subprocess's code in a string.
IMPORT = re.compile(
    r"""
    \b(?:from\ [\w.]+\ )?import\ (?:\([^)]*\)|[\w., ]+)
    | \b(?:tests|examples)\.[\w.]+  # a module's full name, as after `python -m`
    | import_module\(\s*["'][\w.]+
    | ["']\w+:\w+["']  # an application, as for `landed worker`
    """,
    re.VERBOSE,
)


def find_imported_names(path: Path) -> set[str]:
    """Return each word in the file's imports, except its own name, which it may give to a subprocess."""
    imports = IMPORT.findall(path.read_text("utf-8"))
    return set(re.findall(r"\w+", " ".join(imports))) - {path.stem}


@pytest.mark.slow
def test_no_file_imports_a_test_file() -> None:
    files = [path for folder in FOLDERS for path in (ROOT / folder).rglob("*.py")]
    test_modules = {path.stem for path in files if path.stem.startswith(("test_", "check_"))}
    assert Path(__file__).stem in test_modules
    imports = [
        f"{path.relative_to(ROOT)} imports {name}"
        for path in files
        for name in sorted(find_imported_names(path) & test_modules)
    ]
    assert [] == imports, "Move the shared code into a support module. See tests/README.md."
