"""Two processes of one application behind one address. The first one writes slowly."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import pytest
from playwright.sync_api import Browser, Route

from tests.browser.offline.devices import Device, Shop, Tab, until
from tests.integration.process import Serving

Begin = Callable[..., tuple[Tab, "Future[Any]"]]


@pytest.fixture(scope="module")
def replicas(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Shop, Shop]]:
    with Serving("memory:") as log:
        url = f"landed://127.0.0.1:{log.port}"
        first, second = (Shop(tmp_path_factory.mktemp(name), log=url) for name in "ab")
        yield first, second
        first.stop()
        second.stop()


@pytest.fixture
def begin(browser: Browser, replicas: tuple[Shop, Shop], name: str) -> Iterator[Begin]:
    """Saves an event; the first replica has it and keeps silent, and all that follows is the second's."""
    first, second = replicas
    ann = Device.new(browser, first)
    with ThreadPoolExecutor() as threads:

        def saved(what: str) -> tuple[Tab, Future[Any]]:
            late: list[Future[Any]] = []

            def balance(route: Route) -> None:
                if late:
                    path = route.request.url.removeprefix(first.url)
                    route.fulfill(response=route.fetch(url=second.url + path))
                    return
                body = json.loads(route.request.post_data or "")
                late.append(threads.submit(first.ask, "/landed/offline/events", body))
                until(lambda: first.ask("/asked") == [name])
                route.abort()

            ann.context.route("**/offline/events", balance)
            page = ann.context.new_page()
            page.clock.install()
            tab = ann.tab(name, page)
            first.ask("/rules", {"slow": [name]})
            tab.save(what)
            until(lambda: tab.status() and late)
            return tab, late[0]

        yield saved
        first.ask("/rules", {"slow": []})
    ann.context.close()


def test_an_event_commits_once_when_a_slow_replica_writes_it_after_the_browsers_retry(
    replicas, begin, name
):
    """Guards against an event that lands twice because two processes have it."""
    first, second = replicas
    tab, late = begin("milk")
    tab.is_sent()
    assert second.has(name) == ["milk"]
    first.ask("/rules", {"slow": []})
    assert late.result()["landed"] == 0  # by this request
    tab.save("bread")
    tab.is_sent()
    assert second.has(name) == ["milk", "bread"]


def test_a_browser_reports_no_rejection_while_a_slow_replica_can_still_commit_the_event(
    replicas, begin, name
):
    """Guards against "rejected" for an event that is committed a moment later."""
    first, second = replicas
    second.ask("/rules", {"forbidden": ["gin"]})  # it runs the newer release
    tab, late = begin("gin")
    until(lambda: tab.status()["lastError"] == "confirming a rejection")
    assert tab.status()["rejected"] == []
    first.ask("/rules", {"slow": []})
    assert late.result()["landed"] == 1
    tab.page.clock.fast_forward(16_000)
    tab.is_sent()
    assert tab.status()["rejected"] == []
    assert second.has(name) == ["gin"]
