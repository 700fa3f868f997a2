"""``Receiver``: from the raw bytes of a delivery to an acknowledgement that is true.

An acknowledgement says that the event is durably held. It says nothing of later effects.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from sqlalchemy import Connection, Engine

from landed.effects.database import receiving_time
from landed.effects.database.session import AppContext, transact
from landed.effects.declaring.registry import Registry
from landed.effects.queue.wakeup import Notify, silent
from landed.shared.errors import LandedError
from landed.shared.instrumentation import EventCallback, ignore_event
from landed.shared.tracing import SpanUpdater, span
from landed.webhooks.deliveries.events import RejectedDelivery
from landed.webhooks.deliveries.producers import HEADERS_MAX, Paths
from landed.webhooks.receiving import fingerprint_forms
from landed.webhooks.receiving.admission import (
    AdmittedDelivery,
    Delivery,
    DeliveryVerifier,
    RefusedDelivery,
)
from landed.webhooks.receiving.group_commit import (
    ALONE_WAIT_MS,
    GroupLimits,
    ReceiptGroups,
    TooManyWaiting,
    refusal_of,
    unavailable,
)
from landed.webhooks.receiving.in_transaction import Acknowledged, DeliveryAnswer, keep_within
from landed.webhooks.receiving.parsing import Headers
from landed.webhooks.receiving.rate_limit import TokenBuckets
from landed.webhooks.receiving.refusals import Refusals
from landed.webhooks.records.receipts import Conflicting, KeptReceipt, NewReceipt, ReceiptResult

__all__ = ["Acknowledged", "DeliveryAnswer", "Receiver", "ReceiverLimits", "word_of"]

BEAT_S: Final = 20.0
"""How often the ingest clock is told that we can receive; well under ``receiving_time.BEAT_US``."""
WRITE_REFUSALS_S: Final = 1.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceiverLimits:
    """What one receiver takes. Sizes in bytes, times in seconds."""

    headers: int = HEADERS_MAX
    header_bytes: int = 32 * 1024
    body_s: float = 30.0
    """A body that is not here by then is given up."""
    judging: int = 2
    """Threads that authenticate and check; a user's slow check holds up one of them."""
    sizes: GroupLimits = field(default_factory=GroupLimits)


class Receiver:
    """Verifies and stores the deliveries of one application.

    Args:
        engine: of the records.
        registry: what is declared, after the start.
        note: takes events for logs and metrics.
        bounds: what is taken at most.
        is_grouping: share one commit between requests that wait together.
        notify: tells the workers of this process that something was kept.
    """

    def __init__(
        self,
        engine: Engine,
        app_context: AppContext,
        registry: Registry,
        *,
        note: EventCallback = ignore_event,
        bounds: ReceiverLimits | None = None,
        is_grouping: bool = True,
        notify: Notify = silent,
    ) -> None:
        self.bounds = bounds or ReceiverLimits()
        self.registry = registry
        self.engine = engine
        self.note = note
        self._app_context = app_context
        self._verifier: DeliveryVerifier | None = None
        self._judges = ThreadPoolExecutor(self.bounds.judging, thread_name_prefix="landed-intake")
        self._groups = ReceiptGroups(
            engine,
            app_context,
            note=note,
            sizes=self.bounds.sizes,
            is_grouping=is_grouping,
            notify=notify,
        )
        self._refusals = Refusals(engine, app_context, note=note)
        self._rates = TokenBuckets(app_context.clock)
        self._chores: asyncio.Task[None] | None = None
        self._writing: Future[None] | None = None
        self._notify = notify
        self._is_closed = False

    async def receive(self, endpoint: str, headers: Headers, body: bytes) -> DeliveryAnswer:
        """Take one delivery, and answer only once it is durable (or will never be taken).

        Args:
            endpoint: the path name it was sent to.
            headers: by lower-case name, every line of each.
            body: the raw bytes.
        """
        with span("landed.receive", endpoint=endpoint) as tell:
            answer = await self._receive(endpoint, headers, body, tell)
            _trace(tell, answer)
            return answer

    async def _receive(
        self, endpoint: str, headers: Headers, body: bytes, tell: SpanUpdater
    ) -> DeliveryAnswer:
        self._do_chores()
        if endpoint not in self.registry.producers:
            return self.refuse(
                RejectedDelivery(
                    status=403, reason="no_endpoint", detail="no endpoint has this name"
                )
            )
        loop = asyncio.get_running_loop()
        try:
            if self._verifier is None:
                await loop.run_in_executor(self._judges, self.verifier)
            verifier = self.verifier()
            admitted = await loop.run_in_executor(
                self._judges,
                partial(verifier.admit, Delivery(headers=headers, body=body), endpoint),
            )
        except LandedError as e:
            self.note("intake.failed", {"error": str(e), "members": 1})
            return unavailable()
        except Exception as e:  # noqa: BLE001  # a bug of ours is no verdict on the event
            self.note("intake.failed", {"error": type(e).__name__, "members": 1})
            return unavailable()
        if isinstance(admitted, RefusedDelivery):
            return self.refuse(admitted.rejected, admitted.namespace)
        if (rate_limited := self._throttle(admitted)) is not None:
            return self.refuse(rate_limited, admitted.producer.namespace)
        events = [one.event for one in admitted.arrivals if isinstance(one, NewReceipt)]
        tell(event=[event.id for event in events], key=[event.subject or "" for event in events])
        try:
            outcome = await self._groups.take(admitted)
        except TooManyWaiting:
            return unavailable("too much waits to be kept")
        if isinstance(outcome, RejectedDelivery):
            return self.refuse(outcome, admitted.producer.namespace)
        tell(receipt=[one.receipt_id for one in outcome if not isinstance(one, RejectedDelivery)])
        for item in outcome:
            if isinstance(item, RejectedDelivery):
                self.refuse(item, admitted.producer.namespace)
            else:
                self.note(
                    "intake.received",
                    {"namespace": admitted.producer.namespace, "disposition": word_of(item)},
                )
        return Acknowledged(outcome)

    def receive_sync(
        self, endpoint: str, headers: Headers, body: bytes, conn: Connection | None = None
    ) -> DeliveryAnswer:
        """Take one delivery on this thread, in the caller's transaction or in one of its own."""
        context = self._app_context
        # Creating the full verifier writes, which would wait for the caller's own transaction on SQLite.
        verifier = self.verifier() if conn is None else self._verifier or self._new_verifier({})
        with span("landed.receive", endpoint=endpoint) as tell:
            admitted = verifier.admit(Delivery(headers=headers, body=body), endpoint)
            answer: DeliveryAnswer
            if isinstance(admitted, RefusedDelivery):
                answer = admitted.rejected
            elif (rate_limited := self._throttle(admitted)) is not None:
                answer = rate_limited
            elif conn is not None:
                answer = keep_within(context.on(conn), admitted, note=self.note)
            else:
                answer = self._commit_alone(admitted)
            _trace(tell, answer)
        if isinstance(answer, RejectedDelivery):
            self.refuse(answer, endpoint)
            # On another thread: on SQLite, the caller's open transaction may block the write.
            if self._writing is None or self._writing.done():
                self._writing = self._judges.submit(self._refusals.write)
        return answer

    def _commit_alone(self, admitted: AdmittedDelivery) -> DeliveryAnswer:
        try:
            answer = transact(
                self.engine,
                lambda conn: keep_within(self._app_context.on(conn), admitted, note=self.note),
            )
        except LandedError as e:
            self.note("intake.failed", {"error": str(e), "members": 1})
            return refusal_of(e)
        self._notify()
        return answer

    def _throttle(self, admitted: AdmittedDelivery) -> RejectedDelivery | None:
        """Count an authentic delivery against its source's rate limit. Return a 429 if it exceeds the limit."""
        wait_s = self._rates.take(admitted.producer)
        if wait_s is None:
            return None
        detail = "more than this producer may send"
        return RejectedDelivery(
            status=429, reason="rate_limited", detail=detail, retry_after_s=wait_s
        )

    def now_us(self) -> int:
        """By the host's clock, which signed times are compared with."""
        return self._app_context.wall_us()

    def refuse(self, rejected: RejectedDelivery, namespace: str | None = None) -> RejectedDelivery:
        """Count a refusal. What may succeed when it comes again is not one."""
        if rejected.status != 503:
            self._refusals.count(namespace, rejected.reason, rejected.detail)
        return rejected

    async def write_refusals(self) -> None:
        """Write down at once what was refused; else it happens within a second or two."""
        await self._groups.on_thread(self._refusals.write)

    async def close(self) -> None:
        """Answer what was taken, write down what was counted, and let go of the threads."""
        self._is_closed = True
        if self._chores is not None:
            self._chores.cancel()
            await asyncio.gather(self._chores, return_exceptions=True)
        if self._writing is not None:
            await asyncio.wrap_future(self._writing)
        if not self._refusals.is_empty:
            await self.write_refusals()
        await self._groups.close()
        self._judges.shutdown(wait=False)

    def verifier(self) -> DeliveryVerifier:
        """Return the verifier. The first call writes to the database."""
        if self._verifier is None:
            self._verifier = self._new_verifier(
                fingerprint_forms.remember(self.engine, self.registry)
            )
        return self._verifier

    def _new_verifier(self, forms: Mapping[str, Paths]) -> DeliveryVerifier:
        return DeliveryVerifier(
            registry=self.registry,
            now_us=self._app_context.wall_us,
            forms=forms,
        )

    def _do_chores(self) -> None:
        if self._is_closed:
            return
        if self._chores is None or self._chores.done():
            self._chores = asyncio.create_task(self._keep_house(), name="landed intake")

    def start(self) -> None:
        """Begin to tell the ingest clock that we can receive; the first delivery does so as well."""
        self._do_chores()

    async def _keep_house(self) -> None:
        """Beat, and write refusals, as long as the receiver is open."""
        beaten_ms: float | None = None
        while True:
            now_ms = float(self._app_context.clock.monotonic_ms())
            if beaten_ms is None or now_ms - beaten_ms >= BEAT_S * 1000:
                beaten_ms = now_ms
                await self._groups.on_thread(self._beat)
            if not self._refusals.is_empty:
                await self.write_refusals()
            await asyncio.sleep(WRITE_REFUSALS_S)

    def _beat(self) -> None:
        try:
            transact(
                self.engine,
                lambda conn: receiving_time.beat(self._app_context.on(conn)),
                is_durable=False,
                wait_ms=ALONE_WAIT_MS,
            )
        except LandedError as e:
            self.note("intake.failed", {"error": str(e), "members": 0})


def _trace(tell: SpanUpdater, answer: DeliveryAnswer) -> None:
    if isinstance(answer, RejectedDelivery):
        tell(outcome=answer.reason, error=answer.detail)
    else:
        tell(outcome=[word_of(item) for item in answer.items])


def word_of(item: ReceiptResult | RejectedDelivery) -> str:
    """One word for what became of an event, as answers and logs carry it."""
    match item:
        case KeptReceipt(disposition=disposition):
            return disposition
        case Conflicting():
            return "conflict"
        case RejectedDelivery(reason=reason):
            return reason
        case _:
            return "duplicate"
