"""One shop for all tests, and one browser and its devices for those of a file: each test has a list of its own."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest
from playwright.sync_api import Browser

from tests.browser.offline.devices import Device, Shop


@pytest.fixture(scope="session")
def only_shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    running = Shop(tmp_path_factory.mktemp("shop"))
    yield running
    if running.is_open:
        running.stop()
    assert "Traceback" not in running.errors(), running.errors()


@pytest.fixture
def shop(only_shop: Shop) -> Shop:
    """The shop, open: a test that failed may have left it closed."""
    if not only_shop.is_open:
        only_shop.start()
    return only_shop


@pytest.fixture
def name(request: pytest.FixtureRequest) -> str:
    """The test's own list."""
    return "".join(one if one.isalnum() else "-" for one in request.node.name)


@pytest.fixture(scope="module")
def devices() -> list[Device]:
    """Those that the next test may have."""
    return []


@pytest.fixture
def device(browser: Browser, shop: Shop, devices: list[Device]) -> Iterator[Callable[..., Device]]:
    """Creates a device. Pass ``is_own`` to change its clock or scripts: it then ends with its test."""
    lent: list[Device] = []
    own: list[Device] = []

    def make(user: str = "ann", *, is_own: bool = False) -> Device:
        one = devices.pop() if devices and not is_own else Device.new(browser, shop)
        one.login(user)
        (own if is_own else lent).append(one)
        return one

    yield make
    assert [one.errors for one in lent + own] == [[] for _ in lent + own]
    for one in own:
        one.context.close()
    for one in lent:
        one.clean()
        devices.append(one)
