"""The facts that the application, the providers and the operator recorded during a run."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple

from tests.simulation.shop.scenario import CUSTOMERS, KINDS


class Work(NamedTuple):
    """What one function does for one item. A webhook's own function is ``"event"``."""

    function: str
    tenant: str | None
    item: int

    @property
    def kind(self) -> str:
        return "event" if self.function == "event" else KINDS[self.function[0]]

    @property
    def customer(self) -> str:
        return CUSTOMERS[self.item % 2]

    @property
    def other_customer(self) -> str:
        """A second address in an effect's arguments, which may equal ``customer``."""
        return CUSTOMERS[self.item // 2 % 2]

    def of(self, function: str) -> Work:
        return self._replace(function=function)

    def __str__(self) -> str:
        return f"{self.function}({self.tenant + ':' if self.tenant else ''}i{self.item})"


@dataclass(eq=False)
class Fact:
    """Something that happened. Details are attributes, and a missing one is ``None``."""

    number: int
    at_s: float
    verb: str
    work: Work | None
    details: dict[str, Any]
    is_stored: bool
    """It is a change in the database, so a restore can lose it."""
    is_lost: bool = False

    def __getattr__(self, name: str) -> Any:
        return self.details.get(name)

    def __str__(self) -> str:
        details = " ".join(f"{name}={v}" for name, v in self.details.items() if v is not None)
        return f"{self.verb} {self.work or ''} {details}{' (lost)' * self.is_lost}"


class Violation(NamedTuple):
    invariant: str
    message: str


class History:
    """The facts of a run, in order, and the violations that were found."""

    def __init__(self, now_s: Callable[[], float], read_journal: Callable[[], set[int]]) -> None:
        self.now_s = now_s
        self.violations: list[Violation] = []
        self.names: dict[str, Work] = {}
        """The work behind each id that Landed has returned to the application."""
        self._read_journal = read_journal
        self._count = 0
        self._uncommitted: dict[int, Fact] = {}
        self._facts: dict[tuple[str, Work | None], list[Fact]] = defaultdict(list)
        self._all: list[Fact] = []

    def _create(self, verb: str, work: Work | None, details: dict[str, Any], stored: bool) -> Fact:
        self._count += 1
        return Fact(self._count, self.now_s(), verb, work, details, stored)

    def _add(self, fact: Fact) -> Fact:
        self._all.append(fact)
        for key in {(fact.verb, fact.work), (fact.verb, None)}:
            self._facts[key].append(fact)
        return fact

    def record(self, verb: str, work: Work | None = None, **details: Any) -> Fact:
        """Record a fact of the outside world."""
        return self._add(self._create(verb, work, details, False))

    def record_stored(self, verb: str, work: Work | None = None, **details: Any) -> Fact:
        """Record a change that Landed has committed."""
        return self._add(self._create(verb, work, details, True))

    def propose(self, verb: str, work: Work, **details: Any) -> int:
        """Return the number of a fact that counts once the journal has a row with that number."""
        fact = self._create(verb, work, details, True)
        self._uncommitted[fact.number] = fact
        return fact.number

    def proposed(self, verb: str, work: Work) -> list[Fact]:
        """Return the proposed facts whose transaction is still open, or was rolled back."""
        return [f for f in self._uncommitted.values() if (f.verb, f.work) == (verb, work)]

    def refresh(self) -> None:
        """Add the proposed facts that have been committed."""
        if self._uncommitted:
            for number in sorted(self._read_journal() & set(self._uncommitted)):
                self._add(self._uncommitted.pop(number))

    def lose_since(self, backup: Fact) -> None:
        for fact in self._all:
            fact.is_lost |= fact.is_stored and fact.number > backup.number

    def find(self, verb: str, work: Work | None = None, *, with_lost: bool = False) -> list[Fact]:
        """Return the facts with a verb, oldest first. With ``work``, only those about it."""
        found = self._facts.get((verb, work), ())
        return sorted((f for f in found if with_lost or not f.is_lost), key=lambda f: f.number)

    def first(self, verb: str, work: Work | None = None) -> Fact | None:
        return next(iter(self.find(verb, work)), None)

    def works(self, verb: str, *kinds: str) -> list[Work]:
        found: Iterable[Any] = dict.fromkeys(fact.work for fact in self.find(verb))
        return [work for work in found if not kinds or work.kind in kinds]

    def fail(self, invariant: str, message: str) -> None:
        self.violations.append(Violation(invariant, message))

    def timeline(self) -> list[str]:
        facts = sorted(self._all, key=lambda fact: fact.number)
        return [f"{fact.at_s - facts[0].at_s:12.3f}  {fact}" for fact in facts]
