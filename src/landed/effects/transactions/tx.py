"""What a handler writes besides its own rows: effects and publications, in the same transaction.

Nothing here commits, rolls back, opens a savepoint or keeps state that outlives a rollback.
"""

from __future__ import annotations

import functools
import json
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from typing import Any, Final, TypeVar
from uuid import UUID

from msgspec.structs import replace
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session

from landed.effects.database.session import LedgerConnection, as_retry
from landed.effects.declaring.effect_type import EffectType, to_json
from landed.effects.declaring.events import ReceivedEvent, TransportRef
from landed.effects.declaring.registry import Destination, Registry
from landed.effects.errors import PayloadMismatchError, ScheduleMismatchError
from landed.effects.queue import outbox, reviews
from landed.effects.records import changes, effects, settle
from landed.effects.records.effects import EffectRef
from landed.effects.rules.contract import Contract
from landed.effects.rules.keys import EFFECT_KEY_CHARS_MAX
from landed.effects.rules.ordering import Order
from landed.shared.errors import ConfigurationError
from landed.shared.fingerprint import canonical_json
from landed.shared.tracing import record_effect_enqueued

P = TypeVar("P")
R = TypeVar("R")


CORRELATION_CHARS_MAX: Final = 1000
_MICROSECOND: Final = timedelta(microseconds=1)
_SAME_TIME_US: Final = 60_000_000


class Tx:
    """A transaction in progress. ``conn`` is SQLAlchemy's connection, for your own statements."""

    def __init__(
        self,
        db: LedgerConnection,
        registry: Registry,
        *,
        cause: effects.Cause,
        event: ReceivedEvent[Any] | None = None,
        session: Session | None = None,
    ) -> None:
        self.conn = db.conn
        self._session = session
        self._db = db
        self._registry = registry
        self._cause = cause
        self._event = event

    @property
    def session(self) -> Session:
        """An ORM session on this very transaction: the joined one, or one of its own.

        Its ``commit`` commits nothing here: the transaction belongs to the code that began it. Its
        ``rollback`` fails the handler; ``begin_nested`` undoes a part.
        """
        if self._session is None:
            self._session = Session(bind=self.conn, join_transaction_mode="rollback_only")
        return self._session

    def flush(self) -> None:
        """Send to the database what the ORM session still holds back."""
        if self._session is not None:
            self._session.flush()

    def request(
        self,
        effect_type: EffectType[P],
        key: str,
        payload: P,
        *,
        order: Order | None = None,
        after: timedelta | None = None,
        not_after: datetime | None = None,
        correlation: Mapping[str, str] | None = None,
        replaces: str | None = None,
    ) -> EffectRef:
        """Find or create the one effect of a type and key; nothing is sent before your commit.

        Args:
            effect_type: what is to be done, and where.
            key: its meaning and scope, as ``invoice/481/revision/3``; the same type and key are
                the same effect, for ever.
            payload: what the effect type takes; the same key with another payload is refused.
            order: within what and at which version, for an ordered type.
            after: how long it must wait, from now on.
            not_after: a business deadline, with a time zone; past it an effect that was never
                begun is cancelled.
            correlation: values by which the recipient can be asked later, and by which its events prove
                this effect: together they belong to no other one of the type. Kept readable.
            replaces: the key of an effect to cancel in favor of this one.

        Raises:
            PayloadMismatchError: a changed intention needs a key of its own (``revise``).
            OrderConflictError: another effect has this version.
            RetryTransactionError: run your whole transaction again.
        """
        intent = self._intent(effect_type, key, payload, order, not_after, correlation)
        if after is not None:
            intent = replace(intent, after_us=int(after.total_seconds() * 1_000_000))
        if replaces is not None:
            return self._noted(
                effect_type.name, self._run(lambda: changes.replace(self._db, replaces, intent))
            )
        return self._noted(
            effect_type.name,
            self._run(lambda: effects.request(self._db, intent)),
        )

    def cancel(self, effect_type: EffectType[Any], key: str) -> bool:
        """Give up an effect that was not begun; returns whether it never happens.

        One that is being sent is given up if that proves not to have acted.
        """
        return self._run(
            lambda: settle.cancel(
                self._db,
                effect_type.recipient,
                effect_type.name,
                key,
                has_tombstone=effect_type.sealer is not None,
            )
        )

    def reschedule(self, effect_type: EffectType[Any], key: str, *, after: timedelta) -> bool:
        """Set the time of an effect's next attempt. Return ``False`` if it is not waiting for one."""
        recipient, after_us = effect_type.recipient, after // timedelta(microseconds=1)
        return self._run(
            lambda: changes.reschedule(
                self._db, recipient, effect_type.name, key, after_us=after_us
            )
        )

    def do_once(
        self, job: str, key: str, arguments: bytes, *, after: timedelta | None
    ) -> tuple[outbox.OutboxRow, bool]:
        """Find or create the job with this name and key. Return its row, and whether it is new.

        Raises:
            PayloadMismatchError: The key was enqueued with other arguments.
            ScheduleMismatchError: The key was enqueued for another time, or is that of the running job.
        """
        self._reject_running_job(job, key)
        digest = self._db.context.content_digest(arguments)
        after_us = 0 if after is None else after // _MICROSECOND
        message = outbox.OutboxMessage(
            kind="job",
            destination=f"handler:{job}",
            message_id=key,
            cause_kind=self._cause.kind,
            cause_id=None,
            type=job,
            body=arguments,
            queue="handle",
            headers=json.dumps({"digest": digest.hex(), "after_us": after_us}),
        )
        found, is_new = self._run(
            lambda: outbox.add_once(self._db, message, after_us=after_us or None)
        )
        first = json.loads(found.headers)
        if first["digest"] != digest.hex():
            recorded = bytes.fromhex(first["digest"])
            raise PayloadMismatchError(job, key, recorded=recorded, requested=digest)
        if first["after_us"] != after_us and found.state in ("queued", "cancelled"):
            self._reject_another_time(found, first["after_us"], after_us)
        return found, is_new

    def _reject_another_time(self, found: outbox.OutboxRow, first_us: int, after_us: int) -> None:
        """Accept a duplicate that computed its delay from a fixed time, as in ``after=visit - now``."""
        now_us = self._db.now_us()
        requested_us = now_us + max(0, after_us)
        for due_us in (found.created_at + first_us, found.not_before or found.created_at):
            if abs(max(due_us, now_us) - requested_us) <= _SAME_TIME_US:
                return
        fix = (
            "It was cancelled since, so use a new key."
            if found.state == "cancelled"
            else f"To move it, call {found.type}.reschedule(db, key, after=…)."
        )
        raise ScheduleMismatchError(
            f"Job {found.type} {found.message_id!r} was already enqueued for another time. {fix}"
        )

    def _reject_running_job(self, job: str, key: str) -> None:
        if (self._cause.kind, self._cause.id) == ("job", f"{job}/{key}"):
            raise ScheduleMismatchError(
                f"Job {job} {key!r} runs once and cannot schedule itself again. Enqueue the next run "
                "with a new key, or use cron=."
            )

    def reschedule_job(self, job: str, key: str, *, after: timedelta) -> bool:
        """Move a pending job to ``after`` from now. Return whether there was one."""
        self._reject_running_job(job, key)
        return self._run(
            lambda: outbox.reschedule(
                self._db,
                destination=f"handler:{job}",
                message_id=key,
                after_us=after // _MICROSECOND,
            )
        )

    def cancel_job(self, job: str, key: str) -> bool:
        """Give up a job; returns whether it is never done."""
        found = outbox.find(self.conn, destination=f"handler:{job}", message_id=key)
        if found is None or found.state == "done":
            return False
        if found.state != "cancelled":
            ids = [found.outbox_id]
            if not outbox.give_up(self.conn, ids, why="cancelled by the program"):
                return False
            reviews.close_subjects(self._db, ids)
        return True

    def revise(
        self,
        previous: EffectRef | UUID,
        effect_type: EffectType[P],
        key: str,
        payload: P,
        *,
        order: Order | None = None,
        not_after: datetime | None = None,
        correlation: Mapping[str, str] | None = None,
    ) -> EffectRef:
        """Record a changed intention under a key of its own, linked to the one before.

        Raises:
            EffectInProgressError: the one before may still act; settle, seal or cancel it first.
        """
        before = previous.effect_id if isinstance(previous, EffectRef) else previous
        intent = self._intent(effect_type, key, payload, order, not_after, correlation)
        return self._noted(
            effect_type.name,
            self._run(lambda: effects.revise(self._db, before, intent)),
        )

    def publish(
        self,
        type: str,
        data: object,
        *,
        to: str | None = None,
        key: str | None = None,
        domain: str = "events",
    ) -> UUID:
        """Record an event to be handed on after your commit; returns its message id.

        Args:
            type: the event's type.
            data: JSON, or anything an effect's payload may be.
            to: the destination's name; may be left out if there is only one.
            key: events of one key go out in the order of their commits.
            domain: within what the key is unique.
        """
        destination = self._destination(to)
        body = canonical_json(to_json(data))
        if destination.body_bytes_max is not None and len(body) > destination.body_bytes_max:
            raise ConfigurationError(
                f"{destination.name} takes {destination.body_bytes_max} bytes at most, not {len(body)}"
            )
        message_id = self._db.new_id()
        self._run(lambda: self._add(destination, message_id, type, body, key, domain))
        return message_id

    def _add(
        self,
        destination: Destination,
        message_id: UUID,
        type: str,
        body: bytes,
        key: str | None,
        domain: str,
    ) -> None:
        order_seq = None
        if key is not None:
            order_seq = outbox.next_seq(self.conn, domain=f"{destination.name}:{domain}", key=key)
        receipt_id = None if self._event is None else self._event.receipt_id
        outbox.add(
            self._db,
            [
                outbox.OutboxMessage(
                    kind="event",
                    destination=destination.name,
                    message_id=str(message_id),
                    cause_kind=self._cause.kind,
                    cause_id=receipt_id,
                    type=type,
                    body=body,
                    queue=f"publish:{destination.name}",
                    headers=json.dumps({"source": f"{self._db.context.ledger}/{domain}"}),
                    order_domain=None if key is None else domain,
                    order_key=key,
                    order_seq=order_seq,
                    origin=self._cause.origin,
                )
            ],
        )

    def _destination(self, name: str | None) -> Destination:
        destinations = self._registry.destinations
        if name is None and len(destinations) == 1:
            return next(iter(destinations.values()))
        if name is None or name not in destinations:
            raise ConfigurationError(
                f"publish to={name!r}: declared destinations are {', '.join(destinations) or 'none'}"
            )
        return destinations[name]

    def _intent(
        self,
        effect_type: EffectType[P],
        key: str,
        payload: P,
        order: Order | None,
        not_after: datetime | None,
        correlation: Mapping[str, str] | None,
    ) -> effects.EffectRequest:
        self._check_key(effect_type, key)
        if (order is None) != (effect_type.ordering is None):
            raise ConfigurationError(
                f"effect {effect_type.recipient}.{effect_type.name} is "
                + ("ordered: say order=Order(...)" if order is None else "not declared ordered")
            )
        body, fingerprint = effect_type.encode(payload)
        placed = None
        if order is not None and effect_type.ordering is not None:
            placed = effects.Ordered(
                domain=f"{effect_type.recipient}/{effect_type.ordering.domain}",
                key=order.key,
                version=order.version,
                policy=effect_type.ordering.policy,
            )
        return effects.EffectRequest(
            recipient=effect_type.recipient,
            effect_type=effect_type.name,
            effect_key=key,
            payload=body,
            fingerprint=fingerprint,
            contract_digest=_digest_of(effect_type.contract),
            cause=self._cause,
            order=placed,
            not_after_us=None if not_after is None else _micros(not_after),
            correlation=_kept(effect_type, payload, correlation),
        )

    def _check_key(self, effect_type: EffectType[Any], key: str) -> None:
        """Refuse a key that is another identity in disguise."""
        if isinstance(key, TransportRef):
            raise ConfigurationError("a transport's offset is evidence and never an effect key")
        if not key or len(key) > EFFECT_KEY_CHARS_MAX:
            raise ConfigurationError(f"an effect key has 1 to {EFFECT_KEY_CHARS_MAX} characters")
        event = self._event
        if event is None or event.is_unique_occurrence:
            return
        if key == event.id and not effect_type.is_one_to_one_with_event:
            raise ConfigurationError(
                f"{key!r} is the event's id, not the effect's meaning; name the operation and its "
                "scope, or declare the type one_to_one_with_event"
            )

    def _run(self, work: Callable[[], R]) -> R:
        try:
            if self._session is not None and self._session.in_nested_transaction():
                self._session.connection()  # only now it sets the savepoint that is to undo this
            return work()
        except DBAPIError as e:
            raise (as_retry(e) or e) from e.__cause__

    def _noted(self, effect_type: str, requested: EffectRef) -> EffectRef:
        record_effect_enqueued(requested.effect_id, f"{effect_type}/{requested.key}")
        return requested


@functools.cache
def _digest_of(contract: Contract) -> bytes:
    """Computed once: contracts are few, and never change."""
    return contract.digest()


def _micros(moment: datetime) -> int:
    if moment.tzinfo is None:
        raise ConfigurationError("a deadline needs a time zone")
    return int(moment.timestamp() * 1_000_000)


def _kept(effect_type: EffectType[P], payload: P, correlation: Mapping[str, str] | None) -> str:
    if correlation is None and effect_type.correlate is not None:
        correlation = effect_type.correlate(payload)
    text = json.dumps(dict(correlation or {}), sort_keys=True)
    if len(text) > CORRELATION_CHARS_MAX:
        raise ConfigurationError(
            f"effect {effect_type.recipient}.{effect_type.name}: its correlation values have more than "
            f"{CORRELATION_CHARS_MAX} characters"
        )
    return text
