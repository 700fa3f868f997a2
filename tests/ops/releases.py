"""Releases of an application that differ in the options of their functions."""

from __future__ import annotations

from typing import Any

from sqlalchemy.orm import Session

from landed import Api, ReceivedEvent, Result
from tests.support.databases import AppDb
from tests.support.sample_app import SampleApp, note


def ship(db: Session, order: int, part: int = 1) -> None:
    db.execute(note("job"))


def sweep(db: Session) -> None: ...


async def refund(api: Any, order: int, user: int = 0) -> None:
    await api.post("/refunds")


def paid(event: ReceivedEvent, db: Session) -> None:
    db.execute(note("handler"))


def refunded(result: Result, db: Session) -> None:
    db.execute(note("done"))


class Release(SampleApp):
    """One function of each kind. A keyword gives that function's options, and ``None`` drops it."""

    def __init__(self, db: AppDb, **changes: dict[str, Any] | None) -> None:
        super().__init__(db)

        def add(kind: str, decorator: Any, function: Any, *args: Any, **options: Any) -> Any:
            if (given := changes.get(kind, {})) is None:
                return None
            options = {"name": function.__name__, **options, **given}
            function, first = options.pop("function", function), options.pop("first", None)
            if isinstance(first, Api):
                first.transport = self.api.transport
            return decorator(*([first] if first else args), **options)(function)

        self.keyed = add("keyed", self.landed.job, ship, key="{order}")
        self.plain = add("plain", self.landed.job, ship, name="reindex")
        add("cron", self.landed.job, sweep, cron="0 0 29 2 *")
        self.effect = add("effect", self.landed.effect, refund, self.api, key="{order}")
        add("done", self.effect.done, refunded)
        add("handler", self.stripe.on, paid, "paid")

    def enqueue(self, kind: str, **options: Any) -> None:
        with self.sessions.begin() as db:
            getattr(self, kind).options(**options).later(db, 7)
