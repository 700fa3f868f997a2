"""What the tests of the records share: contracts, intents, arrivals, and steps of an effect's life."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from threading import Barrier
from typing import Any, TypeVar
from uuid import UUID

from sqlalchemy import Connection, RowMapping, event, func, select

from landed._internal.fingerprint import canonical_json, fingerprint_json
from landed.db.connection import DURABLE, AppConnection
from landed.effects import Contract, Fence, KeySupport, Lookup, StatusMap, Tombstone
from landed.effects.rules.states import Ambiguous, AttemptOutcome, Success
from landed.effects.store import attempts as beginning
from landed.effects.store import attempts as ending
from landed.effects.store import records as effect_view
from landed.effects.store import records as effects
from landed.effects.store import state_changes
from landed.inbox import receipts
from landed.inbox.classification import AcceptedEvent, Disposition, fingerprint_event
from landed.inbox.events import DeliveredEvent, IdentityRule, Verified
from landed.ops.monitoring.invariants import check as check_invariants
from landed.worker.store import claims
from landed.worker.store.incidents import IS_OPEN
from landed.worker.transaction.sessions import Cause
from tests.support.internals import metadata, tables

T = TypeVar("T")
API = "acme"

REPLAYS = Contract(
    key=KeySupport(
        same_key="replays_first_result", payload_equality="rejects_difference", retention=86_400.0
    ),
    statuses=StatusMap(
        success=(200, 201),
        is_success_durable=True,
        accepted=(202,),
        rejections=(402,),
        not_executed=(429,),
        in_flight=(409,),
        key_conflict=(422,),
        gone=(410,),
    ),
    lookup=Lookup(lag=0.0),
    retry_window=3600.0,
)
"""A payment-style API: the same key replays the first result for a day."""
FENCED = replace(REPLAYS, fence=Fence(is_key_consulted_first=True))
TOMBSTONED = replace(REPLAYS, tombstone=Tombstone())
LOOKUP_ONLY = Contract(
    statuses=StatusMap(success=(200,), is_success_durable=True, rejections=(402,)),
    lookup=Lookup(lag=0.0),
)
NOTHING = Contract(
    statuses=StatusMap(success=(200,), is_success_durable=True),
    ambiguity_reason="an operator checks the bank statement",
)
"""No key, no look-up: the worst there is."""

DELAYS = state_changes.Delays()
CAUSE = Cause(kind="local", id="test")


def intent(
    key: str,
    payload: Any = None,
    *,
    contract: Contract = REPLAYS,
    cause: Cause = CAUSE,
    order: effects.OrderedEffect | None = None,
    **more: Any,
) -> effects.EffectRequest:
    document = {"cents": 1200} if payload is None else payload
    return effects.EffectRequest(
        api=API,
        function="collect",
        effect_key=key,
        payload=canonical_json(document),
        fingerprint=fingerprint_json(document),
        contract_digest=contract.digest(),
        cause=cause,
        order=order,
        **more,
    )


def seen(conn: Connection, effect_id: UUID) -> effect_view.EffectView:
    found = effect_view.view(conn, effect_id)
    assert found is not None
    return found


def begun(
    db: AppConnection, effect_id: UUID, contract: Contract = REPLAYS
) -> beginning.BegunAttempt:
    result = beginning.begin(db, seen(db.conn, effect_id), contract, worker="w1")
    assert isinstance(result, beginning.BegunAttempt), result
    return result


def attempted(
    db: AppConnection,
    effect_id: UUID,
    result: AttemptOutcome,
    contract: Contract = REPLAYS,
    delays: state_changes.Delays = DELAYS,
) -> effect_view.EffectView:
    """Run one whole attempt that ends with this outcome."""
    start = begun(db, effect_id, contract)
    end_attempt(db, start.effect, contract, result, delays=delays)
    return seen(db.conn, effect_id)


def confirmed(db: AppConnection, key: str) -> effect_view.EffectView:
    requested = effects.request(db, intent(key))
    return attempted(db, requested.effect_id, Success(b"ok", "ref-1", "200"))


def unknown_effect(
    db: AppConnection, key: str, contract: Contract = REPLAYS
) -> effect_view.EffectView:
    requested = effects.request(db, intent(key, contract=contract))
    return attempted(db, requested.effect_id, Ambiguous("reset"), contract)


def arrival(
    id: str = "e1",
    data: bytes = b'{"cents": 1200}',
    *,
    source: str = "shop",
    event_source: str = "/shop",
    disposition: Disposition | None = None,
    handlers: tuple[str, ...] = ("bill",),
    type: str = "invoice.finalized",
    **more: Any,
) -> receipts.NewReceipt:
    received = DeliveredEvent(
        event_source=event_source,
        id=id,
        identity_rule=IdentityRule.CLOUDEVENTS,
        type=type,
        data=data,
    )
    return receipts.NewReceipt(
        event=received,
        verified=Verified(source=source, key_id="k1", method="hmac"),
        disposition=AcceptedEvent(None) if disposition is None else disposition,
        fingerprint=fingerprint_event(received),
        fingerprint_under=lambda form: fingerprint_event(received) if form == "jcs-1" else None,
        handlers=handlers,
        owner="team-billing",
        **more,
    )


def together(*works: Callable[[], T]) -> list[T | Exception]:
    """Run works at once, each on a thread of its own; what each returned or raised, in order."""
    barrier = Barrier(len(works))

    def run(work: Callable[[], T]) -> T | Exception:
        barrier.wait(60)
        try:
            return work()
        except Exception as e:  # noqa: BLE001  # the test inspects it
            return e

    with ThreadPoolExecutor(len(works)) as pool:
        return list(pool.map(run, works))


def counts(conn: Connection) -> dict[str, int]:
    """Rows of every table."""
    return {
        table.name: conn.execute(select(func.count()).select_from(table)).scalar_one()
        for table in metadata.tables.values()
    }


@contextmanager
def statements(engine):
    """Collect the statements that an engine runs, settings of a transaction apart."""
    ran: list[str] = []

    def note(_conn, _cursor, statement, *_rest):
        if not statement.startswith(
            (
                f"SELECT {DURABLE}",
                f"SELECT pg_catalog.concat({DURABLE}",
                "SELECT pg_catalog.set_config",
                "BEGIN",
                "COMMIT",
                "SAVEPOINT",
            )
        ):
            ran.append(statement)

    event.listen(engine, "before_cursor_execute", note)
    try:
        yield ran
    finally:
        event.remove(engine, "before_cursor_execute", note)


def open_reviews(conn: Connection) -> list[RowMapping]:
    """The open incidents."""
    return list(conn.execute(select(tables.incidents).where(IS_OPEN)).mappings())


def invariants(app_runtime: Any) -> None:
    """Fail if the records are inconsistent."""
    with app_runtime.engine.connect() as conn:
        assert list(check_invariants(app_runtime.app_context.on(conn))) == []


def claim(db, *, queue, owner, limit, lease_us=claims.LEASE_US) -> list[claims.Claim]:
    """Claim up to ``limit`` due tasks of one queue."""
    request = claims.ClaimRequest(limit=limit, default_limit=limit, lease_us=lease_us)
    return claims.claim_all(db, {queue: request}, owner=owner).claims


def end_attempt(db, effect, contract, outcome, *, delays, attempt_no=None) -> ending.AttemptEnd:
    """Store the outcome of one attempt, by default the latest."""
    number = effect.attempt_no if attempt_no is None else attempt_no
    finished = ending.FinishedAttempt(effect, contract, outcome, delays, number)
    return ending.end_all(db, [finished])[0]
