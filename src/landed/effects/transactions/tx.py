"""What a handler writes besides its own rows: effects and publications, in the same transaction.

Nothing here commits, rolls back, opens a savepoint or keeps state that outlives a rollback.
"""

from __future__ import annotations

import functools
import json
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from typing import Any, Final, TypeVar

from msgspec.structs import replace
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session

from landed.effects.database.session import LedgerConnection, as_retry
from landed.effects.declaring.effect_type import EffectType
from landed.effects.declaring.events import ReceivedEvent, TransportRef
from landed.effects.records import changes, effects, settle
from landed.effects.records.effects import EffectRef
from landed.effects.rules.contract import Contract
from landed.effects.rules.keys import EFFECT_KEY_CHARS_MAX
from landed.effects.rules.ordering import Order
from landed.shared.errors import ConfigurationError
from landed.shared.tracing import record_effect_enqueued

P = TypeVar("P")
R = TypeVar("R")


CORRELATION_CHARS_MAX: Final = 1000


class Tx:
    """A transaction in progress. ``conn`` is SQLAlchemy's connection, for your own statements."""

    def __init__(
        self,
        db: LedgerConnection,
        *,
        cause: effects.Cause,
        event: ReceivedEvent[Any] | None = None,
        session: Session | None = None,
    ) -> None:
        self.conn = db.conn
        self._session = session
        self.db = db
        self.cause = cause
        self.event = event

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
                effect_type.name, self.run(lambda: changes.replace(self.db, replaces, intent))
            )
        return self._noted(
            effect_type.name,
            self.run(lambda: effects.request(self.db, intent)),
        )

    def cancel(self, effect_type: EffectType[Any], key: str) -> bool:
        """Give up an effect that was not begun; returns whether it never happens.

        One that is being sent is given up if that proves not to have acted.
        """
        return self.run(
            lambda: settle.cancel(
                self.db,
                effect_type.recipient,
                effect_type.name,
                key,
                has_tombstone=effect_type.sealer is not None,
            )
        )

    def reschedule(self, effect_type: EffectType[Any], key: str, *, after: timedelta) -> bool:
        """Set the time of an effect's next attempt. Return ``False`` if it is not waiting for one."""
        recipient, after_us = effect_type.recipient, after // timedelta(microseconds=1)
        return self.run(
            lambda: changes.reschedule(self.db, recipient, effect_type.name, key, after_us=after_us)
        )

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
            cause=self.cause,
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
        event = self.event
        if event is None or event.is_unique_occurrence:
            return
        if key == event.id and not effect_type.is_one_to_one_with_event:
            raise ConfigurationError(
                f"{key!r} is the event's id, not the effect's meaning; name the operation and its "
                "scope, or declare the type one_to_one_with_event"
            )

    def run(self, work: Callable[[], R]) -> R:
        """Run statements of Landed's. A deadlock or serialization failure raises ``RetryTransactionError``."""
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
