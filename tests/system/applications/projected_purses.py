"""An application with a projection, whose processes kill themselves.

``KILL_AT`` is ``apply:N`` (in the Nth function call), ``before_handler_commit:N`` (before the Nth commit) or
``after_handler_commit:N`` (after it).
"""

from __future__ import annotations

import os
import signal
from collections import Counter

from sqlalchemy import Column, Integer, MetaData, Table, Text, create_engine, func, insert, select
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed
from landed.aggregates import AggregateEvent, Store, projector
from tests.aggregates.shop import Card, evolve_card, issue

lines = Table(
    "lines",
    MetaData(),
    Column("number", Integer),  # no constraint, so that a duplicate would be stored
    Column("purse", Text),
    Column("version", Integer),
    Column("cents", Integer),
)


def transfer(source: Card, target: Card, cents: int):
    return issue(source, -cents), issue(target, cents)


_counts: Counter[str] = Counter()


def _reach(point: str) -> None:
    _counts[point] += 1
    if os.environ.get("KILL_AT") == f"{point}:{_counts[point]}":
        os.kill(os.getpid(), signal.SIGKILL)


def create(database: str, log: str):
    landed = Landed("purses", sessionmaker(create_engine(database)), caller="anonymous")
    store = Store(landed, log)
    purses = store.aggregate("purse", Card(), evolve_card)
    statement = store.projection(
        "statement", version=1, reset=lambda db: db.execute(lines.delete())
    )

    @statement.on(purses)
    def add_line(event: AggregateEvent, db: Session) -> None:
        number = db.scalar(select(func.count()).select_from(lines))
        db.execute(
            insert(lines).values((number, event.aggregate_id, event.version, event.data.cents))
        )
        _reach("apply")

    return landed, store, purses, statement


def from_environment() -> Landed:
    projector.PAGE = 7
    landed, *_ = create(os.environ["DATABASE"], os.environ["LOG"])
    begin = projector.AtomicCaller.__init__  # the worker command replaces the runtime's callback
    projector.AtomicCaller.__init__ = lambda self, *args, **_: begin(
        self, *args, on_event=lambda _name, fields: _reach(fields["point"])
    )
    return landed
