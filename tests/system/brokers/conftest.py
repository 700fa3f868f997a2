"""Tests on real brokers. They use NATS by default, and all three in ``make test-brokers``."""

import os
import secrets

import pytest

from tests.support import brokers

KINDS = os.environ.get("LANDED_TEST_BROKERS", "nats").split(",")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the tests that are marked for other brokers."""

    def applies(item: pytest.Item) -> bool:
        mark = item.get_closest_marker("only_on")
        return mark is None or item.callspec.params["broker"] in mark.args

    config.hook.pytest_deselected(items=[item for item in items if not applies(item)])
    items[:] = filter(applies, items)


@pytest.fixture(scope="session", params=KINDS)
def broker(request: pytest.FixtureRequest):
    with brokers.running(request.param) as running:
        yield running


@pytest.fixture
def name() -> str:
    """An unused name for a topic, queue or subject."""
    return f"t{secrets.token_hex(4)}"
