"""A scenario, drawn from a seed, and what was observed while it ran."""

from __future__ import annotations

import json
from collections import Counter
from dataclasses import dataclass, field
from random import Random
from typing import Final, NamedTuple

from sqlalchemy import Column, Integer, MetaData, Table, Text

from landed.effects.models import Finality

INVOICE: Final = "invoice.finalized"
TERMS: Final = "terms.changed"
STRANGE: Final = "invoice.teleported"
ASKED_FOR: Final = ("collect", "letter", "page", "dial")
"""The effect types that the handler of an invoice asks for; all under one key."""
PRODUCERS: Final = ("shop", "branch")

own: Final = MetaData()
bills: Final = Table(
    "bills",
    own,
    Column("id", Integer, primary_key=True),
    Column("producer", Text),
    Column("event", Text),
)


class RecipientTerms(NamedTuple):
    """What the recipients promise, and how wrong the ledger's clock may be. Times are seconds."""

    retention_s: float = 7_200.0
    """For how long the bank remembers a key, from the first request with it."""
    is_bank_asked: bool = True
    """Whether the bank answers look-ups."""
    lag_s: float = 0.0
    """How far the look-ups of bank and post are behind what was done there."""
    absence: Finality = Finality.NONE
    """What makes the post's "not found" final."""
    bound_s: float = 40.0
    """For QUIESCENCE: how long after the last possible send nothing arrives at the post any more."""
    late_s: float = 100.0
    """How late a late request is, where nothing bounds it."""
    error_s: float = 0.0
    """The largest error of the ledger's clock, either way."""
    focus: str = ""
    """The one recipient whose requests meet faults; empty: all of them."""


class Step(NamedTuple):
    """One thing that is done, and the faults that it meets."""

    kind: str
    """``deliver``, ``work``, ``wait``, ``arrive``, ``rebuild``, ``set-clock`` or ``cancel``."""
    producer: str = PRODUCERS[0]
    event: str = ""
    type: str = INVOICE
    body: str = ""
    is_forged: bool = False
    faults: tuple[str, ...] = ()
    """The faults of the requests that are sent to recipients in this step, in order."""
    lookup_faults: tuple[str, ...] = ()
    """The faults of the look-ups and seals of this step, in order."""
    seconds: float = 60.0
    """How long to wait, or the error of the ledger's clock from now on."""
    crash: str = ""
    """The crash point at which the process dies; empty: none."""
    passes: int = 0
    """How often it passes there unharmed."""


class Scenario(NamedTuple):
    """What the recipients promise, and what happens then."""

    terms: RecipientTerms
    steps: tuple[Step, ...]
    deadly: str = ""
    """The event whose handler ends its worker each time; empty: none."""
    is_async: bool = False
    """Whether the application has async sessions and handlers."""


class Acted(NamedTuple):
    """One act of a recipient."""

    recipient: str
    what: str
    """The business identity: what was done, and for what."""
    version: int
    key: str
    """Under which idempotency key."""
    attempt_no: int
    """Which attempt's request it was."""
    at_s: float
    """When, seconds since the run began."""


@dataclass(slots=True)
class Observations:
    """What happened in a simulated run: all that the checks see, besides the ledger."""

    told: list[str] = field(default_factory=list)
    """The story, a line each."""
    sent: dict[tuple[str, str], set[tuple[str, str]]] = field(default_factory=dict)
    """Types and bodies acknowledged, by producer and event."""
    strange: set[tuple[str, str]] = field(default_factory=set)
    """Acknowledged events of an undeclared type."""
    held: set[tuple[str, str]] = field(default_factory=set)
    """Acknowledged events, by producer and event."""
    forged_kept: int = 0
    """Deliveries with a wrong signature that were acknowledged."""
    acted: list[Acted] = field(default_factory=list)
    answered: set[tuple[str, str]] = field(default_factory=set)
    """Effects whose success was answered to a worker that did not crash before it recorded the answer."""
    keys: dict[tuple[str, str], set[str]] = field(default_factory=dict)
    """Idempotency keys seen, by recipient and business identity."""
    deaths: Counter[str] = field(default_factory=Counter)
    """How often an event ended its worker, by producer and event."""
    arrived: set[str] = field(default_factory=set)
    """Publications that the bus took, by their data."""
    wrong: list[tuple[str, str]] = field(default_factory=list)
    """What was found wrong during the run: the check's name, and a sentence."""


def draw(seed: int) -> Scenario:
    """Draw the scenario of a seed.

    Wide scenarios have many events, and any request may meet a fault. Deep ones have few events, and
    all faults at one recipient: some errors need several faults in a row, at the right moments.
    """
    rng = Random(f"{seed}/shop")  # repeatable on purpose
    terms = _drawn_terms(rng)
    is_async = seed % 2 == 1
    if terms.focus:
        return Scenario(terms, tuple(_deep_scenario(rng, terms)), is_async=is_async)
    # Drawn apart, so that the rest of the scenario does not depend on it.
    deadly = Random(f"{seed}/deadly").choice(("", "", "", "e0"))
    return Scenario(terms, tuple(_wide_scenario(rng, terms)), deadly, is_async)


def _wide_scenario(rng: Random, terms: RecipientTerms) -> list[Step]:
    steps: list[Step] = []
    known: list[Step] = []
    for number in range(rng.randint(4, 9)):
        step = _drawn_step(rng, terms, known, number)
        steps.append(step)
        if rng.random() < 0.7:
            steps.append(_drawn_work(rng, _WIDE_FAULTS, 5))
            if rng.random() < 0.6:
                steps.append(_drawn_wait(rng, terms))
    return steps


def _deep_scenario(rng: Random, terms: RecipientTerms) -> list[Step]:
    steps: list[Step] = []
    is_ordered = terms.focus == "office" or (terms.focus == "bank" and rng.random() < 0.3)
    for number in range(rng.randint(3, 6)):
        if number == 0 or (is_ordered and rng.random() < 0.6):
            steps.append(_drawn_terms_event(rng) if is_ordered else _drawn_invoice(rng, "e0"))
        elif rng.random() < 0.1:
            steps.append(Step("set-clock", seconds=terms.error_s * rng.choice((-1, 1))))
        drawn = _FIRST_FAULTS if terms.focus == "post" and number == 0 else _DEEP_FAULTS
        steps.append(_drawn_work(rng, drawn, 2))
        steps.append(_drawn_wait(rng, terms))
    return steps


_WIDE_FAULTS: Final = ("", "", "lose", "lose", "drop", "late", "slow", "held", "busy")
"""Of one request, drawn with equal chances. Empty: none. ``lose``: the answer is lost. ``drop``: the
request is lost. ``late``: it arrives after the attempt was given up. ``slow``: it is answered after the
attempt was given up. ``held``: the worker is paused before it sends, and another one takes over.
``busy``: the recipient answers that it does not act now."""
_DEEP_FAULTS: Final = ("lose", "lose", "lose", "drop", "late", "late", "held", "slow", "busy", "")
"""The same in a deep scenario."""
_FIRST_FAULTS: Final = ("late", "late", "late", "drop")
"""The same of the first request to the post: a look-up must not find it at once."""
_LOOKUP_FAULTS: Final = ("", "", "lose", "slow", "slow", "slow-question")
"""Of one look-up or seal. ``lose``: the answer is lost. ``slow``: the answer takes long. ``slow-question``:
the question does."""
POINTS: Final = tuple(
    f"crash-{number}" for number in (7, 8, 10, 13, 14, 15, 16, 18, 18, 19, 20, 23, 24, 25)
)
"""Where a worker may die. Crashes of the receiver are tested with real processes."""
PAUSE_S: Final = 8 * 3_600.0
"""A pause after which everything that is settled is old enough to be erased."""


def _drawn_terms(rng: Random) -> RecipientTerms:
    return RecipientTerms(
        retention_s=rng.choice((2_400.0, 7_200.0)),
        is_bank_asked=rng.random() < 0.4,
        lag_s=rng.choice((0.0, 20.0)),
        absence=rng.choice(
            (Finality.NONE, *(Finality.QUIESCENCE,) * 3, Finality.EXPIRY, Finality.EXPIRY)
        ),
        bound_s=rng.choice((10.0, 40.0)),
        late_s=rng.choice((2.0, 40.0, 1_000.0, 5_000.0)),
        error_s=rng.choice((0.0, 0.0, 15.0)),
        focus=rng.choice(("", "", "", "", "bank", "bank", "post", "post", "post", "office")),
    )


def _drawn_step(rng: Random, terms: RecipientTerms, known: list[Step], number: int) -> Step:
    kind = rng.random()
    if kind < 0.5 or not known:
        step = _drawn_delivery(rng, number)
        known.append(step)
        return step
    if kind < 0.7:
        step = rng.choice(known)
        if rng.random() < 0.4 and step.type == INVOICE:
            return step._replace(body=_invoice(rng))
        if rng.random() < 0.3:
            return step._replace(producer=rng.choice(PRODUCERS))
        return step
    if kind < 0.78:
        return Step("rebuild")
    if kind < 0.84:
        return Step("cancel", faults=rng.choice(((), ("lose",))))
    if kind < 0.9:
        return Step("set-clock", seconds=terms.error_s * rng.choice((-1, 1)))
    return Step("arrive")


def _drawn_work(rng: Random, faults: tuple[str, ...], count: int) -> Step:
    work = Step(
        "work",
        faults=tuple(rng.choice(faults) for _ in range(count)),
        lookup_faults=tuple(rng.choice(_LOOKUP_FAULTS) for _ in range(4)),
    )
    if rng.random() < 0.7:
        return work
    return work._replace(crash=rng.choice(POINTS), passes=rng.randint(0, 1))


def _drawn_wait(rng: Random, terms: RecipientTerms) -> Step:
    part = 0.6 * terms.retention_s
    waits = {
        "bank": (15.0, 60.0, part, part, part),
        "post": (5.0, 10.0, 15.0, 20.0, 30.0, 45.0),
        "office": (5.0, 60.0),
    }.get(terms.focus, (5.0, 15.0, 30.0, 60.0, 60.0, part, PAUSE_S))
    return Step("wait", seconds=rng.choice(waits))


def _drawn_delivery(rng: Random, number: int) -> Step:
    producer, event = rng.choice(PRODUCERS), f"e{number % 3}"
    kind = rng.random()
    if kind < 0.35:
        return _drawn_terms_event(rng)._replace(producer=producer)
    type = STRANGE if kind < 0.45 else INVOICE
    return Step("deliver", producer, event, type, _invoice(rng), is_forged=rng.random() < 0.1)


def _drawn_terms_event(rng: Random) -> Step:
    version = rng.randint(1, 3)
    body = json.dumps({"id": "1", "version": version})
    return Step("deliver", event=f"t{version}", type=TERMS, body=body)


def _drawn_invoice(rng: Random, event: str) -> Step:
    return Step("deliver", event=event, type=INVOICE, body=_invoice(rng))


def _invoice(rng: Random) -> str:
    return json.dumps({"id": str(rng.randint(1, 2)), "cents": rng.choice((100, 100, 250))})
