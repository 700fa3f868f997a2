"""Stored events and snapshots under later releases of an application."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from landed import ConfigurationError, Key, Landed
from landed.aggregates import Event, Store, Value
from landed.log import UndecodableEventError
from tests.aggregates.tills import Release, Till, append


@pytest.fixture
def deploy(tmp_path):
    @contextmanager
    def deploy(paid: type[Event], **options: Any) -> Iterator[Release]:
        release = Release(f"sqlite:///{tmp_path}/log.sqlite", paid, **options)
        try:
            yield release
        finally:
            release.landed.close_sync()

    return deploy


class Paid(Event, name="paid"):
    cents: int


def test_an_undecodable_event_names_its_aggregate_version_and_an_upcast_that_works(deploy):
    def define(upcasts: list[Any]) -> type[Event]:
        class New(Event, name="paid", upcasts=upcasts):
            cents: int
            currency: str = "EUR"

        return New

    with deploy(Paid) as old:
        old.pay(Paid(1), 1)
    forgetful = define([])
    with deploy(forgetful) as new:
        other = new.tills["8"]
        new.store.execute_sync(other, append, forgetful(2, "USD"), key=Key.shared("other"))
        for use in (new.load, lambda: new.pay(forgetful(2), 2)):
            with pytest.raises(UndecodableEventError, match=r"^Version 1 of till/7") as raised:
                use()
    suggested = re.search(r"upcasts=(\[.*\])", str(raised.value))[1].replace("...", "'EUR'")
    fixed = define(eval(suggested))
    with deploy(fixed) as new:
        assert new.pay(fixed(3, "GBP"), 3).state.events == (
            "New(cents=1, currency='EUR')",
            "New(cents=3, currency='GBP')",
        )
        other = new.tills["8"]
        assert new.store.load_sync(other).state.events == ("New(cents=2, currency='USD')",)


def test_an_upcast_converts_only_the_events_that_were_written_before_it(deploy):
    class New(Event, name="paid", upcasts=[lambda old: {"cents": old["cents"] * 100}]):
        cents: int

    with deploy(Paid) as old:
        old.pay(Paid(1), 1)
    for _ in range(2):
        with deploy(New) as new:
            assert new.pay(New(2), 2).state.events == ("New(cents=100)", "New(cents=2)")
    with deploy(Paid) as old, pytest.raises(UndecodableEventError, match="never remove an upcast"):
        old.load()


def test_an_event_without_a_class_is_not_skipped(deploy):
    class Renamed(Event, name="payment"):
        cents: int

    with deploy(Paid) as old:
        old.pay(Paid(1), 1)
    with deploy(Renamed) as new, pytest.raises(UndecodableEventError, match="name='paid'"):
        new.load()


class NamedTill(Value):
    events: tuple[str, ...] = ()
    name: str | None = "main"


class PaidInEuros(Event, name="paid", upcasts=[lambda old: {"cents": old["cents"] * 100}]):
    cents: int


@pytest.mark.slow
@pytest.mark.parametrize(("paid", "state"), [(Paid, NamedTill), (PaidInEuros, Till)])
def test_a_snapshot_is_not_used_after_a_new_field_of_the_state_or_an_upcast(deploy, paid, state):
    with deploy(Paid, snapshot_version=1) as release:
        for number in range(100):
            release.pay(Paid(number), number)
    loaded = []
    for version in (1, None):
        with deploy(paid, state=state, snapshot_version=version) as release:
            loaded.append(release.store.load_sync(release.till))
    assert loaded[0] == loaded[1]


def test_a_missing_case_of_evolve_does_not_reset_a_state_that_starts_as_none():
    def evolve(till: Till | None, event: Paid) -> Till | None:
        return Till() if till is None else None

    landed = Landed("shop")
    store = Store(landed, "memory:")
    till = store.aggregate("till", None, evolve)["7"]
    store.execute_sync(till, append, Paid(1), key=Key.shared("1"))
    with pytest.raises(ConfigurationError, match="cannot be None"):
        store.execute_sync(till, append, Paid(2), key=Key.shared("2"))
    assert store.load_sync(till).version == 1
    landed.close_sync()


@pytest.mark.slow
def test_a_snapshot_shortens_a_load_and_a_retry_until_its_version_changes(deploy):
    with deploy(Paid, snapshot_version=1) as release:
        results = [release.pay(Paid(number), number) for number in range(205)]
    with deploy(Paid, snapshot_version=1) as release:
        assert (release.load(), release.applied) == (results[-1].state.events, 5)
        assert (release.pay(Paid(101), 101), release.applied) == (results[101], 5 + 1 + 2)
        assert release.pay(Paid(3), 3) == results[3]
    for applied in (205, 0):
        with deploy(Paid, snapshot_version=2, mark="!") as release:
            assert (release.load()[0], release.applied) == ("!Paid(cents=0)", applied)
