"""Documentation, docstrings and messages use standard technical terms."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]

STANDARD_TERMS = {
    r"nobody\s+knows": "the outcome is unknown",
    r"a\s+person": "an operator",
    r"for\s+good": "permanently",
    r"for\s+ever": "permanently",
    r"set\s+aside": "quarantined",
    r"comes\s+again": "is retried",
    r"hand(s|ed)?\s+on": "publish, deliver",
    r"mend(s|ed)?": "fix",
    r"eldest": "oldest",
    r"a\s+text": "a string",
    r"of\s+ours": "Landed's",
    r"answers?": "response, result, outcome",
    r"programs?": "application",
}
PAGES = [
    *ROOT.glob("*.md"),
    *(page for page in (ROOT / "docs").rglob("*.md") if "development" not in page.parts),
    *(ROOT / "docs/development/rules").glob("*.md"),
]
SOURCES = [*(ROOT / "src").rglob("*.py"), *(ROOT / "examples").rglob("*.py")]


def find_nonstandard_terms(text: str) -> list[str]:
    """Return each nonstandard term with its replacement. Code spans and link targets are ignored."""
    prose = re.sub(r"``.*?``|`[^`\n]+`|\]\([^)]*\)|\{[^{}]*\}", " ", text)
    return [
        f"{found[0]!r}: write {standard}"
        for term, standard in STANDARD_TERMS.items()
        for found in re.finditer(rf"(?<![\w/-]){term}(?![\w/-])", prose, re.IGNORECASE)
    ]


def read_strings(path: Path) -> Iterator[tuple[int, str]]:
    """Yield every docstring, help text, message and other string that has several words."""
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and " " in node.value:
            yield node.lineno, node.value


@pytest.mark.parametrize(
    ("text", "count"),
    [("Nobody\nknows the answer.", 2), ("See `answer` in [it](lost-answer.png); recommend it.", 0)],
)
def test_the_terminology_check_finds_terms_only_in_prose(text: str, count: int) -> None:
    assert len(find_nonstandard_terms(text)) == count


def test_documentation_pages_use_standard_terminology() -> None:
    assert [] == [
        f"{page.relative_to(ROOT)}: {found}"
        for page in PAGES
        for found in find_nonstandard_terms(page.read_text())
    ]


def test_docstrings_help_and_messages_use_standard_terms() -> None:
    assert [] == [
        f"{path.relative_to(ROOT)}:{line}: {found}"
        for path in SOURCES
        for line, text in read_strings(path)
        for found in find_nonstandard_terms(text)
    ]


def test_the_first_readme_paragraph_mentions_idempotency_keys_webhooks_retries_and_the_outbox() -> (
    None
):
    first = " ".join((ROOT / "README.md").read_text().split("\n\n")[1].split())
    terms = ("idempotency key", "webhook", "retry", "transactional outbox")
    assert [] == [term for term in terms if term not in first]
