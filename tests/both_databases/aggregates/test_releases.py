"""Stored events and snapshots under later releases of an application."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from landed import Key, Landed
from landed.aggregates import Event, Store, Value
from landed.log import UndecodableEventError


class Till(Value):
    events: tuple[str, ...] = ()


def append(till: Till, event: Any) -> list[Any]:
    return [event]


class Release:
    """The application with one definition of its event ``paid``."""

    def __init__(self, log: str, paid: type[Event], *, mark: str = "", **options: Any) -> None:
        def evolve(till: Till, event: paid) -> Till:
            self.applied += 1
            return Till((*till.events, f"{mark}{event}".rpartition(".")[2]))

        self.applied, self.landed = 0, Landed("shop")
        self.store = Store(self.landed, log)
        self.tills = self.store.aggregate("till", Till(), evolve, **options)
        self.till = self.tills["7"]

    def pay(self, event: Event, key: object) -> Any:
        return self.store.execute_sync(self.till, append, event, key=Key.shared(str(key)))

    def load(self) -> tuple[str, ...]:
        return self.store.load_sync(self.till).state.events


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
