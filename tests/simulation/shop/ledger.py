"""The ledger under test: its producers, recipients, handlers and two workers."""

from __future__ import annotations

import base64
import functools
import hashlib
import hmac
from collections.abc import Callable, Mapping
from typing import Any, Final

from sqlalchemy import insert

from landed.effects.publishing.sink import Delivered, OutgoingMessage, SendResult
from landed.effects.rules.ordering import Order, OrderPolicy
from landed.effects.sending.context import WorkerContext
from landed.shared.instrumentation import Note, forget
from landed.shared.signing_key import SigningKey
from landed.webhooks import Ledger, Ordering
from landed.webhooks.deliveries.events import IdentityRule
from landed.webhooks.deliveries.producers import Producer
from landed.webhooks.deliveries.signatures import StandardScheme
from landed.webhooks.worker import Worker, agents_of
from tests.simulation.shop.checks import DIGEST_KEY, SOURCE
from tests.simulation.shop.clock import SimulatedClock
from tests.simulation.shop.database_file import LEDGER_NAME, database_file
from tests.simulation.shop.fake_recipients import (
    OFFICE,
    PAGER,
    FakeRecipients,
    bank_contract,
    post_contract,
)
from tests.simulation.shop.recorded_rows import INSTALLATION, PRODUCER_RETRY_S, PRODUCER_TRANSIT_S
from tests.simulation.shop.scenario import (
    INVOICE,
    PRODUCERS,
    TERMS,
    RecipientTerms,
    Step,
    bills,
)

_SECRET: Final = b"a secret of the shop's own"


class ShopLedger:
    """The product's own ledger on the file of this run. After a crash another one is opened.

    Args:
        before_handling: called by each invoice's handler with the event's producer and id.
        take: what the bus does with a publication.
    """

    def __init__(
        self,
        terms: RecipientTerms,
        clock: SimulatedClock,
        recipients: FakeRecipients,
        *,
        note: Note,
        before_handling: Callable[[str, str], None],
        take: Callable[[OutgoingMessage], SendResult],
    ) -> None:
        self._terms = terms
        self._recipients = recipients
        self._before_handling = before_handling
        file = database_file()
        self.ledger = Ledger(LEDGER_NAME, file.path, digest_key=DIGEST_KEY, clock=clock, note=note)
        self.ledger.__dict__["engine"] = file.engine
        self.producers: dict[str, Producer] = {
            name: self.ledger.producer(
                name,
                authentication=StandardScheme(keys=(SigningKey(id="k", secret=_SECRET),)),
                types={INVOICE: None, TERMS: None},
                owner="the shop",
                identity=IdentityRule.CLOUDEVENTS,
                accepts_unsigned_attributes=True,
                retry_s=PRODUCER_RETRY_S,
                transit_s=PRODUCER_TRANSIT_S,
            )
            for name in PRODUCERS
        }
        self._declare_effects()
        self.ledger.destination("bus", _Bus(take))
        self.ledger.alerts(_Alerts())
        self._declare_handlers()
        self.ledger.retention(installation=INSTALLATION)
        self.ledger.prepare()
        self.ledger.chance.seed(0)
        self.worker = self.ledger.worker(concurrency=1)
        self.other_worker = self._another_worker()

    def headers(self, step: Step) -> Mapping[str, str]:
        """The signed headers of a delivery."""
        at_s = str(self.ledger.ledger_context.now_us() // 1_000_000)
        id = f"delivery of {step.event}"
        secret = b"another secret" if step.is_forged else _SECRET
        signed = f"{id}.{at_s}.{step.body}".encode()
        token = base64.b64encode(hmac.digest(secret, signed, hashlib.sha256)).decode()
        return {
            "content-type": "application/json",
            "webhook-id": id,
            "webhook-timestamp": at_s,
            "webhook-signature": f"v1,{token}",
            "ce-specversion": "1.0",
            "ce-id": step.event,
            "ce-source": SOURCE,
            "ce-type": step.type,
        }

    def _another_worker(self) -> Worker:
        context = WorkerContext(
            engine=self.ledger.engine,
            ledger_context=self.ledger.ledger_context,
            registry=self.ledger.registry,
            worker="another",
            chance=self.ledger.chance,
        )
        queues = ("handle", "effect", "reconcile", "rescue")
        return Worker(agents_of(context, queues=queues, slots=1), note=forget)

    def _declare_effects(self) -> None:
        bank = self.ledger.recipient("bank", bank_contract(self._terms))
        self._collect = bank.effect("collect", dict[str, Any])
        latest = Ordering(domain="terms", policy=OrderPolicy.LATEST_WINS)
        self._agree = bank.effect("terms", dict[str, Any], ordered=latest)
        post = self.ledger.recipient("post", post_contract(self._terms))
        pager = self.ledger.recipient("pager", PAGER)
        office = self.ledger.recipient("office", OFFICE)
        self._write = post.effect("letter", dict[str, Any])
        self._page = pager.effect("page", dict[str, Any])
        self._dial = pager.effect("dial", dict[str, Any])
        self._enter = office.effect("entry", dict[str, Any], ordered="register")
        for effect_type in (
            *(self._collect, self._agree, self._write),
            *(self._page, self._dial, self._enter),
        ):
            recipient = effect_type.recipient
            effect_type.send(functools.partial(self._recipients.send, recipient, effect_type.name))
            if effect_type.contract.lookup is not None:
                effect_type.lookup(functools.partial(self._recipients.look_up, recipient))
            if effect_type.contract.seal is not None:
                effect_type.seal(self._recipients.seal)

    def _declare_handlers(self) -> None:
        for name, producer in self.producers.items():
            self.ledger.on(producer, INVOICE, name=f"bill {name}")(
                functools.partial(self._bill, producer=name)
            )
            self.ledger.on(producer, TERMS, name=f"change {name}")(
                functools.partial(self._change, producer=name)
            )

    def _bill(self, tx: Any, event: Any, *, producer: str) -> None:
        self._before_handling(producer, event.id)
        tx.conn.execute(insert(bills).values(producer=producer, event=event.id))
        invoice = event.data
        for effect_type in (self._collect, self._write, self._page, self._dial):
            # One effect key for all: effects of one recipient differ by their type.
            tx.request(effect_type, f"invoice/{invoice['id']}", invoice)
        tx.publish("billed", {"event": f"{producer}/{event.id}"}, to="bus", key="bills")

    def _change(self, tx: Any, event: Any, *, producer: str) -> None:
        tx.conn.execute(insert(bills).values(producer=producer, event=event.id))
        version = event.data["version"]
        order = Order(event.data["id"], version=version)
        for effect_type in (self._agree, self._enter):
            tx.request(
                effect_type, f"terms/1/{version}/{effect_type.name}", event.data, order=order
            )


class _Alerts:
    """Takes every alert. Implements ``Sink``."""

    proof = "the alert was taken"
    dedup_window_s = None

    async def send(self, _message: OutgoingMessage) -> SendResult:
        return Delivered({"taken": True})

    async def close(self) -> None:
        """Nothing is open."""


class _Bus:
    """Takes publications, or not. Implements ``Sink``."""

    proof = "the bus has it"
    dedup_window_s = None

    def __init__(self, take: Callable[[OutgoingMessage], SendResult]) -> None:
        self._take = take

    async def send(self, message: OutgoingMessage) -> SendResult:
        return self._take(message)

    async def close(self) -> None:
        """Nothing is open."""
