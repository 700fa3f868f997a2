"""The service's README lists the same problems as its code."""

from __future__ import annotations

from pathlib import Path

import pytest

from demo.accounts.problems import TABLE

README = Path(__file__).parents[4] / "demo/accounts/README.md"


@pytest.mark.parametrize("code", TABLE)
def test_every_http_problem_type_of_the_demo_api_is_documented(code):
    row = TABLE[code]
    outcome = "" if row.outcome is None else row.outcome.value
    retryable = "yes" if row.is_retryable else "no"
    lines = README.read_text().splitlines()
    (line,) = [
        line for line in lines if line.startswith(f"| {row.status} | `{code}` | `{row.type}` |")
    ]
    cells = [cell.strip() for cell in line.strip("|").split("|")]
    assert cells[3].startswith(outcome) or cells[3] == "as known"
    assert cells[4] == retryable
