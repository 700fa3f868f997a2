"""Retake the screenshots in docs/images. Usage: python -m tests.system.browser.screenshots"""

from __future__ import annotations

import logging
import math
import random
import tempfile
import time
from pathlib import Path
from unittest.mock import patch

import httpx
from fastapi import FastAPI
from playwright.sync_api import Page, sync_playwright
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker

from landed import Landed, Operator
from landed.fastapi import install
from tests.support import serving
from tests.support.sqlite import wal_url
from tests.system.browser import accounts, marketplace, stalled_shop
from tests.system.browser.bookshop import Bookshop, served
from tests.system.browser.conftest import BROWSER, FLAGS
from tests.system.log.accounts_process import Process

IMAGES = Path(__file__).parents[3] / "docs/images"
_SHORTEN_PATHS = """folder => document.querySelectorAll(".traceback pre").forEach(
    ({firstChild: text}) => text.data = text.data.replaceAll(folder, "/srv/shop"))"""


def fill(shop: Bookshop) -> None:
    """Process some orders, and add an hour of traffic with a short outage to the chart."""
    rng = random.Random(4)
    for minute in range(60):
        is_outage = 21 <= minute <= 25
        usual = 120 + 30 * math.sin(minute / 9) + rng.randint(-14, 14)
        shop.add_attempts(minute, "succeeded", int(usual * (0.5 if is_outage else 1)))
        failed = rng.randint(25, 60) if is_outage else rng.choice([0, 0, 0, 0, 1, 3])
        shop.add_attempts(minute, "failed", failed)
        shop.add_attempts(minute, "unknown", rng.randint(4, 12) if is_outage else 0)
    shop.declined, shop.lost, shop.broken, shop.slow = {"1043"}, {"1046"}, {"1047"}, {"1048"}
    shop.run_schedule()
    with shop.sessions.begin() as db:
        shop.sync_stock.later(db, "978-0141439518")
    shop.schedule_reviews("1031", "1032", "1033")
    for order in (1041, 1042, 1043, 1044, 1045, 1047, 1046, 1048):
        shop.pay(str(order))
        time.sleep(1.5)
    pause = {
        "action": "pause",
        "kind": "function",
        "name": "request_review",
        "reason": "a typo in the email",
    }
    headers = {"x-staff": "bob@example.org"}
    httpx.post(f"{shop.url}api/pauses", json=pause, headers=headers, trust_env=False)
    shop.landed.runtime.counters.close()


def save(page: Page, name: str, *, is_full_page: bool = False) -> None:
    page.evaluate(_SHORTEN_PATHS, str(Path(__file__).parent))
    page.mouse.move(0, 0)
    page.screenshot(path=IMAGES / f"{name}.png", full_page=is_full_page)


def save_part(page: Page, name: str, selector: str) -> None:
    """Save the first matching element, with a margin."""
    page.mouse.move(0, 0)
    box, margin = page.locator(selector).first.bounding_box(), 12
    clip = {axis: box[axis] - margin for axis in "xy"}
    clip |= {size: box[size] + 2 * margin for size in ("width", "height")}
    page.screenshot(path=IMAGES / f"{name}.png", clip=clip)


def shoot_dashboard(page: Page, folder: Path) -> None:
    with served(folder) as shop:
        fill(shop)
        for name, path, ready in (
            ("incidents", "", "article"),
            ("activity", "activity", "#items tr"),
        ):
            page.goto(shop.url + path)
            page.wait_for_selector(ready)
            save(page, name)


def shoot_unknown_requests(page: Page, folder: Path) -> None:
    sessions = sessionmaker(create_engine(wal_url(f"{folder}/refunds.sqlite")))
    landed = Landed("shop", sessions, caller=lambda: "customer-481")
    install(landed, app := FastAPI(), auth=lambda _: Operator("ann@example.org"))

    def send_receipt() -> None:
        raise ConnectionRefusedError

    @app.post("/orders/{order}/refunds")
    @landed.once
    def refund(order: int) -> None:
        send_receipt()

    with serving.served(app) as url:
        for order in "1043", "1046":
            key = {"idempotency-key": f"refund-of-order-{order}"}
            httpx.post(f"{url}/orders/{order}/refunds", headers=key, trust_env=False)
        page.goto(f"{url}/landed/")
        page.get_by_text("More").first.click()
        page.get_by_role("button", name="Store a response").first.click()
        page.get_by_label("How did you verify this?").fill("refund re_3Pq is at Stripe")
        page.get_by_label("HTTP status").fill("201")
        page.get_by_label("Body as JSON").fill('{"refund": "re_3Pq"}')
        page.get_by_label("Second approver").fill("bob@example.org")
        save(page, "unknown-requests", is_full_page=True)


def shoot_aggregate(page: Page, folder: Path) -> None:
    bookings = [
        ("customer-42", 250_00, "opening deposit"),
        ("customer-42", -39_90, "order 1043"),
        ("customer-42", -12_50, "order 1046"),
        ("support-7", 39_90, "refund of order 1043"),
        ("customer-42", -80_00, "transfer to account 57"),
    ]
    with accounts.served(folder, bookings) as url:
        page.set_viewport_size({"width": 1200, "height": 780})
        page.goto(f"{url}?find=account/42")
        page.get_by_label("Reason for viewing").fill("ticket 481")
        page.get_by_role("button", name="Show state and fields").click()
        page.get_by_text("Stored fields").wait_for()
        page.evaluate("document.activeElement.blur()")
        save(page, "aggregate")


def shoot_marketplace(page: Page, folder: Path) -> None:
    with marketplace.served(folder) as url:
        for name, who, path, ready in (
            ("timeline", "ann", "?find=order/3", ".steps"),
            ("read-only", "sam", "?find=order/4", ".steps"),
            ("held-rejection", "ann", "", "article"),
        ):
            page.set_extra_http_headers({"x-staff": f"{who}@example.org"})
            page.set_viewport_size({"width": 1200, "height": 560})
            page.goto(url + path)
            page.wait_for_selector(ready)
            save(page, name, is_full_page=True)


def shoot_stalled_flow(page: Page, folder: Path) -> None:
    with stalled_shop.served(folder) as url:
        page.set_viewport_size({"width": 1200, "height": 1400})
        page.goto(url)
        page.wait_for_selector("article")
        page.evaluate(_SHORTEN_PATHS, str(Path(__file__).parent))
        page.evaluate(_SHORTEN_PATHS, str(Path(__file__).parents[3]))
        save_part(page, "stalled-flow", "article:has-text('is stalled')")


def shoot_demo(page: Page, folder: Path) -> None:
    ready = "demo ready at http://127.0.0.1:"
    with Process(module="demo", ready=ready, cwd=folder, LANDED_DEMO_PORT="0") as demo:
        page.set_viewport_size({"width": 1100, "height": 760})
        page.goto(demo.url)
        page.get_by_role("button", name="Deposit 10.00, and lose the response").click()
        for verdict in "The money moved twice.", "The money moved once.":
            page.get_by_text(verdict).wait_for()
        save_part(page, "lost-response", ".sides")
        demo.stop()


def main() -> None:
    logging.disable()
    with (
        patch("socket.gethostname", lambda: "worker-1"),
        tempfile.TemporaryDirectory() as folder,
        sync_playwright() as playwright,
    ):
        browser = playwright.chromium.launch(executable_path=BROWSER, args=FLAGS)
        for shoot in (
            shoot_dashboard,
            shoot_unknown_requests,
            shoot_aggregate,
            shoot_marketplace,
            shoot_stalled_flow,
            shoot_demo,
        ):
            with browser.new_page(
                viewport={"width": 1200, "height": 1060},
                extra_http_headers={"x-staff": "ann@example.org"},
            ) as page:
                shoot(page, Path(folder))


if __name__ == "__main__":
    main()
