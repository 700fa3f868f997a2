"""An aggregate's history in a real browser."""

from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.system.browser.accounts import served
from tests.system.browser.conftest import Visit, check_accessibility

HOSTILE = "<img src=x onerror=window.attacked=1>"


@pytest.mark.slow
def test_a_search_shows_an_aggregates_history_and_its_state_only_with_a_reason(
    tmp_path: Path, visit: Visit
) -> None:
    with served(tmp_path, [("ann", 500, "salary"), (HOSTILE, -120, HOSTILE)]) as url:
        page = visit(url)
        page.get_by_role("searchbox").fill("account/42")
        page.keyboard.press("Enter")
        card = page.get_by_role("region", name="History of account/42")
        expect(card.locator("tbody tr")).to_contain_text(["debited", "credited"])
        expect(page.locator("#hint")).to_be_hidden()
        card.get_by_role("button", name="Show state and fields").click()
        expect(card.locator(".button-error")).to_contain_text("reason")
        assert "salary" not in page.content()
        card.get_by_label("Reason for viewing").fill("ticket 481")
        page.keyboard.press("Enter")
        expect(card.locator(".payload")).to_have_text('{"cents": 380}')
        expect(card.locator("tbody tr")).to_contain_text([HOSTILE, "salary"])
        assert page.evaluate("window.attacked") is None
        check_accessibility(page)
        page.goto(f"{url}?find=account/43")
        expect(page.get_by_role("heading", name="No results for account/43")).to_be_visible()
