"""The code of the one page runs as the two files that it describes."""

import sys
from pathlib import Path

from tests.support import forked
from tests.support.pages import Page

ACCESS_TEST = """

def test_the_dashboard_has_two_roles(harness, monkeypatch):
    monkeypatch.setenv("ADMIN_PASSWORD", "first")
    monkeypatch.setenv("SUPPORT_PASSWORD", "second")
    logins = ("admin", "first"), ("support", "second"), ("admin", "second"), ("other", "")
    responses = [client.post("/landed/api/nothing", json={}, auth=login) for login in logins]
    assert [response.status_code for response in responses] == [404, 403, 401, 401]
"""


def test_the_service_passes_its_tests():
    page = Page("docs/one-page.md")
    blocks = [
        page.source("class Order"),
        page.source("def create_order"),
        page.source("def find_shipment"),
        page.source("def expire"),
        page.source("def paid"),
        page.source("def staff"),
    ]
    Path("shop.py").write_text("\n\n".join(blocks))
    Path("test_shop.py").write_text(page.source("def harness") + ACCESS_TEST)
    ran = forked.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:django"], timeout=120, cwd=Path.cwd()
    )
    assert (ran.returncode, "4 passed" in ran.stdout) == (0, True), ran.stdout + ran.stderr
