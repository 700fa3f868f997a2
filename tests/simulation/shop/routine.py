"""Generates routine events: backlogs, restarts, long tasks, short outages and bad releases.

An episode adds functions of its own, and the steps that use them. Among the faults of another scenario,
it must be safe. On an ordinary day, which has only such episodes, it must also need no operator.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from random import Random
from typing import Any

from tests.simulation.shop.scenario import (
    App,
    Cancel,
    Crash,
    Data,
    Deliver,
    Enqueue,
    Fail,
    Function,
    Heal,
    Now,
    Operate,
    Pause,
    Repair,
    Reschedule,
    Restart,
    Resume,
    Scenario,
    Wait,
)
from tests.simulation.shop.world import CUSTOMERS_API, KEY_TTL_S, LONG_TASK_S, OUTAGE


def add_routine_events(scenario: Scenario, rng: Random) -> Scenario:
    """Insert one or two episodes between the steps of a scenario."""
    episodes = _Episodes(scenario.app, rng)
    steps = [
        replace(step, is_relative=True) if isinstance(step, Enqueue) and step.deadline else step
        for step in scenario.steps
    ]
    choices = [
        *episodes.harmless(),
        episodes.rejection,
        episodes.rejection_in_order,
        episodes.failed_debounce,
    ]
    for episode in rng.sample(choices, rng.randint(1, 2)):
        start = rng.randint(1, len(steps))
        steps[start:start] = episode()
    return replace(scenario, app=episodes.app, steps=tuple(steps))


def create_ordinary_day(scenario: Scenario, rng: Random) -> Scenario:
    """Return a scenario without crashes or operators, apart from the repair of one bad release."""
    app = App(
        apis={"bank": {"idempotency_ttl": KEY_TTL_S}, "post": {}, CUSTOMERS_API: {}},
        options=scenario.app.options,
        is_async=scenario.app.is_async,
        is_ordinary=True,
    )
    episodes = _Episodes(app, rng)
    chosen = rng.sample(episodes.harmless(), 3)
    if rng.random() < 0.5:
        chosen.insert(rng.randint(0, 3), episodes.bad_release)
    steps = tuple(step for episode in chosen for step in episode())
    return replace(scenario, app=episodes.app, steps=steps)


class _Episodes:
    def __init__(self, app: App, rng: Random) -> None:
        self._rng = rng
        self.app = replace(app, grace=None, hook=self._pick("", "enter", "exit", "suppress"))

    def harmless(self) -> list[Any]:
        """Return the episodes that by themselves need no operator."""
        return [
            self.backlog,
            self.long_task,
            self.long_call,
            self.outage,
            self.hanging_endpoint,
            self.refusal,
        ]

    def _pick(self, *values: Any) -> Any:
        return self._rng.choice(values)

    def _pick_risk(self, harmless: Any, *risky: Any) -> Any:
        return harmless if self.app.is_ordinary else self._pick(harmless, *risky)

    def _add(self, id: str, options: dict[str, Any], **details: Any) -> None:
        self.app = self.app.with_function(Function(id, options, **details))

    def _add_effect(self, id: str, api: str, *, has_done: bool = True, **options: Any) -> None:
        self._add(id, options, api=api, is_sync=self._pick(False, True))
        if has_done:
            self._add(id.replace("e", "d"), {})

    def backlog(self) -> Iterator[Data]:
        """Events of two types about two objects wait for a paused handler."""
        source = self.app.source | self._pick({}, {}, {}, {"order_by": None})
        self.app = replace(self.app, source=source, has_object_ids=True)
        self._add("h70", self._pick_risk({}, {"retries": 0}, {"atomic": False}))
        self._add("h71", {}, type="order.refunded")
        yield from (Pause("h70"), Wait(3), Deliver(142, count=5), Wait(1))
        yield self._pick(Fail("h70", "raise"), self._pick_risk(Restart(), Crash(2)))
        yield from (Resume(), Wait(2))

    def long_task(self) -> Iterator[Data]:
        overdue = {"timeout": LONG_TASK_S / 2}
        self._add("j72", {"key": "{item}", "atomic": False} | self._pick_risk({}, overdue))
        yield from (Fail("j72", "long"), Enqueue("j72", 21), Wait(self._pick(2, 25)))
        change = self._pick(Restart(), Restart(), Cancel("j72", 21), Reschedule("j72", 21))
        yield self._pick_risk(change, change, Crash(), Operate())
        yield Wait(15)

    def long_call(self) -> Iterator[Data]:
        self._add_effect("e73", "post")
        yield from (Fail("e73", "long"), Enqueue("e73", 22), Restart())

    def outage(self) -> Iterator[Data]:
        """The provider that deduplicates fails for 30 seconds."""
        self._add_effect("e74", "bank")
        yield Fail("bank", self._pick("refuse", "busy", "error", "drop", "lose"), OUTAGE)
        yield from (Enqueue("e74", 23, count=2), Wait(15), self._pick(Restart(), Wait(1)), Wait(15))
        yield from (Heal(), Wait(400, 4))

    def hanging_endpoint(self) -> Iterator[Data]:
        """A recipient fails for more than ten attempts, or until the deadline."""
        api = CUSTOMERS_API if self.app.is_ordinary else "post"  # a provider's outage pages
        self._add_effect("e75", api, has_done=self._pick_risk(True, False), on_unknown="retry")
        deadline = self._pick(None, 1500, 5 * 3600)  # the last one outlasts 20 attempts
        yield Fail("post", self._pick("drop", "lose", "error", "late"), OUTAGE)
        yield Enqueue("e75", 25, deadline=deadline, is_relative=self._pick(False, True))
        yield Wait(deadline + 2100, 4 + deadline // 720) if deadline else Wait(12 * 900, 12)
        yield self._pick_risk(Wait(1), Cancel("e75", 25))
        yield from (Heal(), Wait(1800, 2))

    def refusal(self) -> Iterator[Data]:
        """A provider refuses in a way that the application expects."""
        self._add_effect("e76", "bank", fail_on=self._pick(404, (404, 422)))
        yield from (Fail("bank", self._pick("reject", "missing")), Enqueue("e76", 26), Wait(2))

    def rejection(self) -> Iterator[Data]:
        api = self._pick("bank", "post")
        self._add_effect("e77", api, has_done=self._pick(True, True, False))
        yield from self._pick((), (), [Fail(api, "lose")])
        yield Fail(api, "missing", 2)
        yield from (self._pick(Now("e77", 27), Enqueue("e77", 27, count=2)), Wait(2))
        reactions = (
            Operate(choice=self._rng.randrange(12)),
            Cancel("e77", 27),
            Enqueue("e77", 27),
            Enqueue("e77", 29, replaces=27),
            Wait(15 * 86_400),
        )
        yield from self._rng.sample(reactions, 2)

    def rejection_in_order(self) -> Iterator[Data]:
        self._add_effect("e78", "bank", order_by="{user}")
        yield from (Fail("bank", "missing"), Enqueue("e78", 31, count=3), Wait(2))

    def failed_debounce(self) -> Iterator[Data]:
        self._add("j79", {"debounce": True, "retries": 0})
        yield from (Fail("j79", "raise"), Enqueue("j79", 34), Wait(2), Enqueue("j79", 34))

    def bad_release(self) -> Iterator[Data]:
        """A typo or a wrong path breaks every call of one effect."""
        self._add_effect("e80", "post")
        yield self._pick(Fail("e80", "raise", OUTAGE), Fail("post", "missing", OUTAGE))
        yield from (Enqueue("e80", 41, count=self._pick(2, 11)), Wait(15), Heal(), Repair("e80"))
