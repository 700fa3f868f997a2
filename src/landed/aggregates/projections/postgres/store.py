"""``PostgresProjection``, a shared cache of states that can be rebuilt from the log at any time.

It uses ``synchronous_commit=off``. A crash loses the newest cursors and results together, and they
are folded again. Every operation is idempotent, so a lost acknowledgement is also harmless.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from decimal import Decimal
from enum import Enum
from hashlib import sha256
from typing import Any, Final, Generic, LiteralString, TypeVar
from uuid import UUID

import msgspec
import msgspec.inspect
import psycopg
from psycopg.types.json import Jsonb
from psycopg.types.numeric import Int8

from landed.aggregates.projections.interface import Advance, Domain, RecordedResult, View
from landed.aggregates.projections.postgres import statements
from landed.shared.errors import ConfigurationError, IncompatibleStorageError, StorageError
from landed.shared.ids import AggregateKey, ClientId, EventId
from landed.shared.instrumentation import EventCallback, ignore_event
from landed.shared.postgres import checks
from landed.shared.postgres.connections import SIZE, Connections
from landed.shared.postgres.dsn import parse_dsn
from landed.shared.postgres.failures import TransactionPhase, storage_error
from landed.shared.postgres.migrate import migrate
from landed.shared.postgres.settings import SESSION

S = TypeVar("S")

TIMEOUT_S: Final = 5.0
"""Timeout for one operation, including the wait for a connection."""
SETTINGS: Final = {
    **SESSION,
    "statement_timeout": "4000",
    "lock_timeout": "2000",
    "synchronous_commit": "off",
}
"""Session settings.

The timeouts, in milliseconds, expire before the client's, so that the server does not continue
abandoned work.
"""
OPEN_TIMEOUT_S: Final = 90.0
"""Exceeds the time that a replica waits for another replica's migration."""
CLEANUP_INTERVAL_S: Final = 10.0
"""Interval between cleanup runs."""
SWEEP_ROWS: Final = 1_000
"""Rows per DELETE, limited so that locks are held briefly."""
SWEEPS_MAX: Final = 50
"""DELETE statements per cleanup run, which allows 5,000 expired results per second."""

StateRow = tuple[Any, ...]


class PostgresProjection(Generic[S]):
    """A ``Projection`` in PostgreSQL, shared by all replicas of a service.

    Use it inside ``async with projection.running():``.

    Args:
        url: ``postgresql://user@host[,host2]/database``.
        name: The projection's name, one per domain. If the domain's fold logic changes, use a new
            name or rebuild the projection.
        client_id: The service's client id. Data folded under another id is not used.
        state_type: The type of the states. msgspec must encode and decode it without loss.
        config: Settings that all replicas must agree on. The first replica stores them.
        overwrite_config: Whether to overwrite a stored ``config`` that differs.
        size: The maximum number of connections in this process.
        timeout_s: Timeout for each operation.

    Raises:
        ConfigurationError: The URL is invalid, or the ``postgres`` extra is not installed.
    """

    def __init__(
        self,
        url: str,
        *,
        name: str,
        client_id: ClientId,
        state_type: type[S],
        config: Mapping[str, object] | None = None,
        overwrite_config: bool = False,
        size: int = SIZE,
        timeout_s: float = TIMEOUT_S,
        on_event: EventCallback = ignore_event,
        connections: Connections | None = None,
    ) -> None:
        self._connections = connections or connect(url, size=size)
        self._name = name
        self._client_id = client_id
        self._encode = msgspec.msgpack.Encoder().encode
        self._decode = msgspec.msgpack.Decoder(state_type).decode
        self._state_type = state_type
        self._state_digest = _digest_type(state_type)
        self._config = dict(config or {})
        self._overwrite_config = overwrite_config
        self._timeout_s = timeout_s
        self._on_event = on_event
        self._log: tuple[UUID, int] | None = None
        self._fold: int | None = None

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Create the tables, check the configuration, and run periodic cleanup during the block.

        Raises:
            ConfigurationError: The server is unsuitable, or the replicas' configurations differ.
            StorageError: The database is unreachable, or has the schema of a newer release.
        """
        cleanup = None
        try:
            await self._open()
            cleanup = asyncio.create_task(self._run_cleanup())
            yield
        finally:
            if cleanup is not None:
                cleanup.cancel()
                await asyncio.gather(cleanup, return_exceptions=True)
            self._connections.close()

    async def _open(self) -> None:
        try:
            await self._connections.run(
                self._prepare, timeout_s=OPEN_TIMEOUT_S, phase=TransactionPhase.COMMITTING
            )
        except StorageError as e:
            if "startup parameter" in str(e):
                raise ConfigurationError(
                    "A connection pooler rejected the session settings. Add ?prepare=off to "
                    f"the URL. ({e})"
                ) from e
            raise

    async def load(
        self, keys: Sequence[AggregateKey], event_id: EventId | None, domain: Domain[S], /
    ) -> tuple[View[S], ...]:
        """Return a view of each key. All views are empty until ``bind_log`` has been called."""
        if self._fold is None:
            return tuple([View(key, domain.initial(key), 0, 0, 0, 0, None) for key in keys])
        rows = await self._execute(
            statements.LOAD,
            {**_keys(keys), "event_id": event_id, "fold": self._fold},
            phase=TransactionPhase.WORKING,
        )
        return tuple([self._view(key, row, domain) for key, row in zip(keys, rows, strict=True)])

    async def advance(self, step: Advance[S], /) -> bool:
        """Store the result of a fold. See ``Projection.advance``."""
        ((is_taken, _),) = await self._execute(statements.ADVANCE, self._steps([step]))
        return bool(is_taken)

    async def record(self, steps: Sequence[Advance[S]], /) -> None:
        """Store the results of a write. See ``Projection.record``."""
        await self._execute(statements.RECORD, self._steps(steps))

    async def raise_floor(self, key: AggregateKey, client_seq: int, /) -> None:
        """Record that all client sequences up to this one are taken."""
        await self._execute(
            statements.RAISE_FLOOR,
            {
                "fold": self._known_fold(),
                "org": key.org,
                "type": key.type,
                "id": key.id,
                "client_seq": Decimal(client_seq),
            },
        )

    async def bind_log(self, *, log_id: UUID, restore_epoch: int) -> None:
        """Bind the projection to a log. Data from a previous log is ignored and deleted later."""
        if self._log != (log_id, restore_epoch):
            self._log, self._fold = (log_id, restore_epoch), None
        await self._find_fold()

    async def ping(self) -> None:
        """Check that the database is reachable.

        Raises:
            StorageError: The database did not respond.
        """
        await self._execute("SELECT 1", {}, phase=TransactionPhase.WORKING)

    async def sweep(self) -> int:
        """Delete expired results in bounded batches and return their number.

        This only reclaims space. Requests never call it or depend on it.

        Raises:
            StorageError: The database failed. The next call continues the work.
        """
        swept = 0
        for _ in range(SWEEPS_MAX):
            count = await self._connections.run(
                lambda c: c.execute(statements.SWEEP, {"limit": SWEEP_ROWS}).rowcount,
                timeout_s=self._timeout_s,
                phase=TransactionPhase.COMMITTING,
                is_repeatable=True,
            )
            swept += count
            if count < SWEEP_ROWS:
                break
        return swept

    async def _run_cleanup(self) -> None:
        while True:
            await asyncio.sleep(CLEANUP_INTERVAL_S)
            try:
                # Mark this fold as in use, and pick up a rebuild.
                await self._find_fold()
                await self.sweep()
                await self._connections.run(
                    lambda c: c.execute(statements.SWEEP_FOLDS, {"limit": SWEEP_ROWS}),
                    timeout_s=self._timeout_s,
                    phase=TransactionPhase.COMMITTING,
                )
            except StorageError as e:
                self._on_event("projection.not_swept", {"error": str(e)})

    async def _find_fold(self) -> None:
        """Look up the fold for the current log.

        The result is discarded if the log changed meanwhile.
        """
        log = self._log
        if log is None:
            return
        ((fold,),) = await self._execute(statements.BIND_LOG, self._place(*log))
        if self._log == log:
            self._fold = fold

    async def _execute(
        self,
        statement: LiteralString,
        values: Mapping[str, object],
        *,
        phase: TransactionPhase = TransactionPhase.COMMITTING,
    ) -> list[StateRow]:
        """Run one statement in a transaction of its own."""

        def work(connection: psycopg.Connection[Any]) -> list[StateRow]:
            cursor = connection.execute(statement, values)
            return [] if cursor.description is None else cursor.fetchall()

        return await self._connections.run(
            work, timeout_s=self._timeout_s, phase=phase, is_repeatable=True
        )

    def _known_fold(self) -> int:
        if self._fold is None:
            raise StorageError("The projection is not bound to a log yet. Call `bind_log` first.")
        return self._fold

    def _place(self, log_id: UUID, restore_epoch: int) -> dict[str, object]:
        return {
            "projection": self._name,
            "client_id": self._client_id,
            "state_type": self._state_digest,
            "log_id": log_id,
            "restore_epoch": Int8(restore_epoch),
        }

    def _view(self, key: AggregateKey, row: StateRow, domain: Domain[S]) -> View[S]:
        (
            version,
            client_seq,
            floor,
            newest_ms,
            state,
            at,
            is_exact,
            fingerprint,
            writer,
            result_state,
        ) = row
        recorded = None
        if at is not None:
            recorded = RecordedResult(self._state(result_state), at, fingerprint, is_exact, writer)
        return View(
            key,
            self._state(state) if version else domain.initial(key),
            version or 0,
            int(client_seq or 0),
            int(floor or 0),
            int(newest_ms or 0),
            recorded,
        )

    def _state(self, data: bytes) -> S:
        try:
            return self._decode(data)
        except msgspec.DecodeError as e:
            raise IncompatibleStorageError(
                f"Projection {self._name!r} contains states that cannot be decoded as "
                f"{self._state_type}. Use another name, or run `landed log projection "
                f"rebuild`. ({e})"
            ) from None

    def _steps(self, steps: Sequence[Advance[S]]) -> dict[str, object]:
        """Return the statement parameters for the updates, as parallel arrays."""
        entries = [(step.key, entry) for step in steps for entry in step.entries]
        return {
            **_keys([step.key for step in steps]),
            "fold": self._known_fold(),
            "bases": [Int8(step.base) for step in steps],
            "versions": [Int8(step.version) for step in steps],
            "client_seqs": [Decimal(step.client_seq) for step in steps],
            "newest": [Decimal(step.newest_ms) for step in steps],
            "states": [self._encode(step.state) for step in steps],
            "e_ids": [entry.event_id for _, entry in entries],
            "e_orgs": [key.org for key, _ in entries],
            "e_types": [key.type for key, _ in entries],
            "e_keys": [key.id for key, _ in entries],
            "e_versions": [Int8(entry.recorded.version) for _, entry in entries],
            "e_exact": [entry.recorded.is_exact for _, entry in entries],
            "e_prints": [entry.recorded.fingerprint for _, entry in entries],
            "e_writers": [entry.recorded.other_writer for _, entry in entries],
            "e_states": [self._encode(entry.recorded.state) for _, entry in entries],
            "e_lives": [float(entry.life_ms) for _, entry in entries],
        }

    def _prepare(self, connection: psycopg.Connection[Any]) -> None:
        """Migrate the tables and check that all replicas have the same configuration (rule S29)."""
        checks.check_server(checks.query_settings(connection))
        migrate(connection, statements.PART, statements.STEPS)
        checks.check_privileges(connection, statements.RIGHTS)
        connection.execute(
            "INSERT INTO landed.landed_projections (name, config) VALUES (%s, %s) ON CONFLICT DO NOTHING",
            (self._name, Jsonb(self._config)),
        )
        if self._overwrite_config:
            connection.execute(
                "UPDATE landed.landed_projections SET config = %s WHERE name = %s",
                (Jsonb(self._config), self._name),
            )
        row = connection.execute(
            "SELECT config FROM landed.landed_projections WHERE name = %s", (self._name,)
        ).fetchone()
        if row is not None and row[0] != self._config:
            raise ConfigurationError(
                f"The replicas of {self._name!r} have different settings: "
                f"{_differences(row[0], self._config)}. Use the same settings everywhere, or "
                "stop all replicas and start with --accept-config."
            )


def connect(url: str, *, size: int = SIZE) -> Connections:
    """Create the connection pool for a projection.

    ``?prepare=off`` disables prepared statements and session settings, for a pooler in transaction
    mode. Only the client's timeouts apply then.
    """
    dsn = parse_dsn(url, own=("prepare",))
    if dsn.options.get("prepare", "on") not in {"on", "off"}:
        raise ConfigurationError(
            f"The URL option prepare must be on or off, not {dsn.options['prepare']!r}."
        )
    if dsn.options.get("prepare") == "off":
        return Connections(dsn, size=size, prepare=_prepare_nothing)
    return Connections(dsn.with_settings(SETTINGS), size=size)


def rebuild(url: str, name: str) -> int:
    """Start a new, empty build of each fold of a projection, and return their number.

    Running replicas switch to the new build within seconds. Both builds are correct, and unexpired
    results are restored by folding.

    Raises:
        ConfigurationError: The URL is invalid, or no projection has this name.
        StorageError: The database failed.
    """
    with checks.open_connection(parse_dsn(url, own=("prepare",))) as connection:
        try:
            begun = connection.execute(statements.REBUILD, {"projection": name}).rowcount
            known = connection.execute(
                "SELECT name FROM landed.landed_projections ORDER BY 1"
            ).fetchall()
        except psycopg.errors.UndefinedTable:
            raise ConfigurationError(
                "There is no projection in this database. Check the URL."
            ) from None
        except psycopg.Error as e:
            raise storage_error(e, TransactionPhase.COMMITTING) from e
    if (name,) not in known:
        names = ", ".join(row[0] for row in known) or "none"
        raise ConfigurationError(
            f"No projection is named {name!r}. Available projections: {names}."
        )
    return begun


def _prepare_nothing(connection: psycopg.Connection[Any]) -> None:
    connection.prepare_threshold = None


def _keys(keys: Iterable[AggregateKey]) -> dict[str, object]:
    parts = list(keys)
    return {
        "orgs": [key.org for key in parts],
        "types": [key.type for key in parts],
        "ids": [key.id for key in parts],
    }


def _differences(found: Mapping[str, object], wanted: Mapping[str, object]) -> str:
    names = sorted(found.keys() | wanted.keys())
    return ", ".join(
        f"{name} is {wanted.get(name)!r} here and {found.get(name)!r} in the database"
        for name in names
        if found.get(name) != wanted.get(name)
    )


def _digest_type(state_type: type[Any]) -> str:
    """Return a digest of a type's fields that is the same in every process.

    Each digest has its own fold. A release that changes the type therefore rebuilds its states from
    the log, while replicas of the previous release keep using theirs.
    """
    seen: list[object] = []

    def describe(node: object) -> object:
        if isinstance(node, tuple):
            return [describe(item) for item in node]
        if isinstance(node, msgspec.inspect.Field):
            return node.encode_name, node.required, describe(node.type)
        if isinstance(node, type) and issubclass(node, Enum):
            return [member.value for member in node]
        if not isinstance(node, msgspec.inspect.Type):
            return node if isinstance(node, str | int | float) else None
        if hasattr(node, "fields"):
            if any(node is other for other in seen):  # types can be recursive
                return [node is other for other in seen].index(True)
            seen.append(node)
        return type(node).__name__, describe(msgspec.structs.astuple(node))

    return sha256(repr(describe(msgspec.inspect.type_info(state_type))).encode()).hexdigest()
