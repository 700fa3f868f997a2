"""``KeyStore``: a program's keys in its own database, and functions that act once under them."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from datetime import timedelta
from itertools import count
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, TypeVar
from uuid import UUID

from sqlalchemy import Connection, Engine
from sqlalchemy.exc import DBAPIError
from sqlalchemy.exc import TimeoutError as PoolTimeoutError
from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker

from landed.effects.errors import RetryTransactionError
from landed.idempotency.guard import StoredAnswer
from landed.idempotency.refusals import RefusalReason, RequestRefusedError
from landed.idempotency.status import erase
from landed.idempotency.tables import check_tables, create_tables, key_digest
from landed.idempotency.transaction import Asked, KeyedTransaction, end_reading, load_again
from landed.idempotency.turns import Turns
from landed.shared.errors import ConfigurationError
from landed.shared.fingerprint import digest_parts

if TYPE_CHECKING:
    Database = (
        sessionmaker[Session] | async_sessionmaker[AsyncSession] | Engine | AsyncEngine | None
    )

T = TypeVar("T")

TRIES_MAX: Final = 5
_ERASED_MAX: Final = 1_000
"""Answers in one transaction."""
_NAMES: Final = (str, int, UUID)
"""What a caller is known by."""
_ASKS_FOR_ANOTHER_TRY: Final = frozenset({"40001", "40P01"})
"""PostgreSQL's states after a serialisation failure and a deadlock."""


def name_of(caller: object) -> str:
    """What a caller is known by.

    Raises:
        ConfigurationError: it is nothing that lasts.
    """
    found = caller if isinstance(caller, _NAMES) else getattr(caller, "id", None)
    if not isinstance(found, _NAMES) or isinstance(found, bool) or found == "":
        # Claims with a time in them, or an object's address: the next copy would come from another caller.
        raise ConfigurationError(
            "caller= must give a text, a number or an object with an id, the same one each time, not "
            f"{type(caller).__name__}: give it `str(user.number)`, for one"
        )
    return str(found)


def scope_of(program: str, caller: str | None) -> str:
    """What separates one caller's keys from another's, and a program's own (None) from both."""
    names = (program,) if caller is None else (program, caller)
    return digest_parts(*(name.encode() for name in names)).hex()


class Preparing(Protocol):
    """What a program's functions ask for effects and jobs."""

    @property
    def is_prepared(self) -> bool: ...

    def prepare(self) -> None:
        """Make its tables."""


class Result(NamedTuple):
    """What a request is answered."""

    answer: StoredAnswer
    is_replayed: bool


class UndoneError(Exception):
    """The function said no: what it changed is undone, and this is the answer."""

    def __init__(self, answer: StoredAnswer, *, is_final: bool) -> None:
        super().__init__(answer.status)
        self.answer = answer
        self.is_final = is_final
        """Kept as the answer to every copy of the request."""


class KeyStore:
    """The keys of one program.

    Args:
        name: of the program; two programs in one database share no keys.
        database: a session maker or an engine, of either kind.
        is_migrating: make missing tables.
    """

    def __init__(self, name: str, database: Database, *, is_migrating: bool = True) -> None:
        self.name = name
        self._is_migrating = is_migrating
        if isinstance(database, Engine):
            database = sessionmaker(database)
        elif isinstance(database, AsyncEngine):
            database = async_sessionmaker(database)
        if database is not None and not isinstance(database, sessionmaker | async_sessionmaker):
            raise ConfigurationError(
                "a function that takes a session needs your sessionmaker, async_sessionmaker or engine: "
                f'Landed("{name}", sessionmaker(engine)), not {type(database).__name__}'
            )
        if database is not None and database.kw.get("binds"):
            raise ConfigurationError(
                "a session with several databases (binds=) has no single transaction: give Landed a "
                "sessionmaker with one engine"
            )
        self._sessions = database
        self._turns = Turns()
        self.background: Preparing | None = None
        """Its tables have to be there before a function's transaction, which holds SQLite's one lock."""

    @property
    def is_async(self) -> bool:
        return isinstance(self._sessions, async_sessionmaker)

    @property
    def sessions(self) -> sessionmaker[Session] | async_sessionmaker[AsyncSession] | None:
        """Where sessions come from."""
        return self._sessions

    @property
    def has_database(self) -> bool:
        """Without one the functions write through Django, and so do we."""
        return self._sessions is not None

    def open_session(self) -> Any:
        """A session as the program's own; the caller closes it."""
        if self._sessions is None:
            raise ConfigurationError('say where your rows are: Landed("name", your_sessionmaker)')
        return self._sessions()

    def scope_of(self, caller: object) -> str:
        """What separates one caller's keys from another's, and a program's own (None) from both.

        Raises:
            ConfigurationError: ``caller`` says nobody.
        """
        return scope_of(self.name, None if caller is None else name_of(caller))

    async def erase_answers(self, older_than: timedelta) -> int:
        """Empty answers that were given longer ago; their keys stay. Returns how many."""
        now_us = time.time_ns() // 1_000
        before_us = now_us - older_than // timedelta(microseconds=1)

        def _erase(conn: Connection) -> int:
            (create_tables if self._is_migrating else check_tables)(conn)
            return erase(conn, older_than_us=before_us, now_us=now_us, rows_max=_ERASED_MAX)

        def _erase_on(engine: Engine) -> int:
            with engine.begin() as conn:
                return _erase(conn)

        engine = None if self._sessions is None else self._sessions.kw.get("bind")
        erased, found = 0, _ERASED_MAX
        while engine is not None and found == _ERASED_MAX:
            if isinstance(engine, AsyncEngine):
                async with engine.begin() as conn:
                    found = await conn.run_sync(_erase)
            else:
                found = await asyncio.to_thread(_erase_on, engine)
            erased += found
        return erased

    def act(
        self, session: Session, asked: Asked, work: Callable[[], StoredAnswer], *, wait_s: float
    ) -> Result:
        """Run ``work`` once for a request, in one transaction with its answer; else give that answer.

        Raises:
            RequestRefusedError: another request has the key, or the database is busy.
        """
        end_reading(session, asked.reading)
        if (background := self._unprepared(session)) is not None:
            background.prepare()
        loaded, runs_again = list(session), False
        turn = self._turn(asked, lambda name: self._turns.taken(name, wait_s=wait_s))
        with turn or nullcontext():
            for attempt in count(1):
                transaction = KeyedTransaction(
                    asked, wait_s=wait_s, is_migrating=self._is_migrating
                )
                try:
                    if (found := transaction.begin(session)) is not None:
                        return Result(found, is_replayed=True)
                    try:
                        if runs_again:
                            load_again(session, loaded)
                        with transaction.running():
                            answer = _decided(work())
                    except BaseException:
                        transaction.rollback(session)
                        raise
                    transaction.commit(session, answer)
                    return Result(answer, is_replayed=False)
                except UndoneError as undone:
                    if not undone.is_final:
                        return Result(undone.answer, is_replayed=False)
                    work = _giving(undone.answer)
                except (RetryTransactionError, DBAPIError, PoolTimeoutError) as e:
                    time.sleep(_pause_s(e, attempt, asked))
                    runs_again = True
        raise AssertionError("unreachable")

    async def act_async(
        self,
        session: AsyncSession,
        asked: Asked,
        work: Callable[[], Awaitable[StoredAnswer]],
        *,
        wait_s: float,
    ) -> Result:
        """``act`` for async code."""
        await session.run_sync(end_reading, asked.reading)
        if (background := self._unprepared(session)) is not None:
            await asyncio.to_thread(background.prepare)
        loaded, runs_again = list(session), False
        turn = self._turn(asked, lambda name: self._turns.taken_async(name, wait_s=wait_s))
        async with turn or nullcontext():
            for attempt in count(1):
                transaction = KeyedTransaction(
                    asked, wait_s=wait_s, is_migrating=self._is_migrating
                )
                try:
                    found = await session.run_sync(transaction.begin)
                    if found is not None:
                        return Result(found, is_replayed=True)
                    try:
                        if runs_again:
                            await session.run_sync(load_again, loaded)
                        with transaction.running():
                            answer = _decided(await work())
                    except BaseException:
                        # Also when the request is cancelled, perhaps a second time meanwhile.
                        undoing = session.run_sync(transaction.rollback)
                        await asyncio.shield(asyncio.ensure_future(undoing))
                        raise
                    await session.run_sync(transaction.commit, answer)
                    return Result(answer, is_replayed=False)
                except UndoneError as undone:
                    if not undone.is_final:
                        return Result(undone.answer, is_replayed=False)
                    work = _giving_async(undone.answer)
                except (RetryTransactionError, DBAPIError, PoolTimeoutError) as e:
                    await asyncio.sleep(_pause_s(e, attempt, asked))
                    runs_again = True
        raise AssertionError("unreachable")

    def _unprepared(self, session: Session | AsyncSession) -> Preparing | None:
        if self.background is None or self.background.is_prepared:
            return None
        # On a connection of its own a test may hold the database already.
        return self.background if isinstance(session.get_bind(), Engine) else None

    @staticmethod
    def _turn(asked: Asked, take: Callable[[bytes], T]) -> T | None:
        return None if asked.key is None else take(key_digest(asked.scope, asked.key))


def _decided(answer: StoredAnswer) -> StoredAnswer:
    """An error of the service decides nothing, also one that is returned and not raised."""
    if answer.status >= 500:
        raise UndoneError(answer, is_final=False)
    return answer


def _giving(answer: StoredAnswer) -> Callable[[], StoredAnswer]:
    return lambda: answer


def _giving_async(answer: StoredAnswer) -> Callable[[], Awaitable[StoredAnswer]]:
    async def give() -> StoredAnswer:
        return answer

    return give


def _pause_s(error: Exception, attempt: int, asked: Asked) -> float:
    """How long to wait before the whole transaction runs again, seconds.

    Of a commit whose answer was lost the next try finds out: its key is there, or it never landed. Without
    a key there is no other try.

    Raises:
        Exception: the error itself, where another try would not help.
        RequestRefusedError: there were enough tries.
    """
    if isinstance(error, DBAPIError) and not (
        (error.connection_invalidated and asked.key is not None)
        or getattr(error.orig, "sqlstate", None) in _ASKS_FOR_ANOTHER_TRY
        or "database is locked" in str(error.orig)
    ):
        raise error
    if attempt >= TRIES_MAX or isinstance(error, PoolTimeoutError):
        raise RequestRefusedError(
            RefusalReason.TRY_AGAIN, "the database is busy; send it again with the same key"
        ) from error
    return 0.01 * attempt
