"""What each provider takes for an event's object and subject, in the bodies that its sender publishes."""

from __future__ import annotations

import asyncio
import json
import os
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from types import MappingProxyType
from typing import Any
from urllib.parse import urlencode

import pytest

from landed import ReceivedEvent, Snooze, providers
from landed.inbox import Provider, ProviderEvent
from landed.providers import Braintree, GitHub, Stripe, Webhook
from tests.providers.published import PUBLISHED, Body, Event, Kinds, each
from tests.support.databases import AppDb, on_sqlite
from tests.support.sample_app import SECRET, SampleApp, until

DATABASES = ["postgres"]  # on SQLite, a worker runs one handler at a time

GUIDE = Path(__file__).parents[2] / "docs/guides/webhook-senders.md"
Delivery = tuple[dict[str, str], bytes]


def read(headers: Mapping[str, str], body: bytes) -> ProviderEvent:
    fields = json.loads(body)
    return ProviderEvent(fields["event"], fields["type"], subject=fields.get("subject"))


@pytest.fixture
def create(monkeypatch):
    def create(name: str, **options: Any) -> Provider:
        if name == "Webhook":
            return Webhook("acme", verify=lambda *_: True, read=read)
        provider = getattr(providers, name)(name="acme", **options)
        for variable, value in provider.with_test_secret().items():
            monkeypatch.setenv(variable, value)
        return provider

    return create


class App(SampleApp):
    """An application whose handler records events, and does not return from the slow ones until it may."""

    def __init__(self, db: AppDb, provider: Provider, types: Iterable[str]) -> None:
        super().__init__(db)
        self.source = self.landed.webhooks(provider)
        self.started: dict[str, ReceivedEvent] = {}
        self.slow: set[str] = set()
        self.errors: dict[str, Exception] = {}
        self.may_return = asyncio.Event()

        @self.source.on(*set(types), atomic=False, backoff=600, timeout=600)
        async def handle(event: ReceivedEvent) -> None:
            label = event.query["label"]
            self.started[label] = event
            if label in self.errors:
                raise self.errors[label]
            if label in self.slow:
                await self.may_return.wait()

    def sign(self, label: str, event: Event) -> Delivery:
        provider = self.source.provider
        id = re.sub(r"\W", "-", label)
        if isinstance(provider, Webhook):
            return {}, json.dumps({"event": id, "type": event.type, **event.data}).encode()
        if isinstance(provider, providers.Twilio):  # it signs the query
            provider.url = f"http://127.0.0.1/landed/acme?{urlencode({'label': label})}"
            provider.load(os.environ)
        sign = provider.sign_document if isinstance(event.data, Body) else provider.sign
        return sign(event.type, event.data, id)

    async def send(self, label: str, event: Event | Delivery) -> None:
        headers, body = self.sign(label, event) if isinstance(event, Event) else event
        response = await self.source.receive(headers, body, query=urlencode({"label": label}))
        assert response.status_code == 200

    async def check_waiting(self, *, free: Iterable[str], waiting: Iterable[str] = ()) -> None:
        """Check which events start while the slow ones run, and that the others start afterwards."""
        expected = self.slow.union(free)
        worker = self.landed.worker(concurrency=100)
        work = asyncio.create_task(worker.run())
        try:
            await self.check_started(expected)
            self.may_return.set()
            await self.check_started(expected.union(waiting))
        finally:
            self.may_return.set()
            worker.stop()
            await work

    async def check_started(self, expected: set[str]) -> None:
        with suppress(TimeoutError):  # the assertion names what is missing
            await until(lambda: expected <= self.started.keys())
        assert set(self.started) == expected


def types_of(kinds: Kinds) -> list[str]:
    return [event.type for events in kinds.values() for event in events]


def label_events(kinds: Kinds, number: int) -> dict[str, Event]:
    return {
        f"{kind} {number}.{index}": event
        for kind, events in kinds.items()
        for index, event in enumerate(events)
    }


def test_every_provider_has_published_bodies():
    classes = {getattr(providers, name) for name in providers.__all__}
    names = {cls.__name__ for cls in classes if isinstance(cls, type) and issubclass(cls, Provider)}
    assert names == set(PUBLISHED)
    for name, published in PUBLISHED.items():
        assert min(map(len, published(1).values())) >= 2, name


@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=[] if name == "Slack" else pytest.mark.slow) for name in PUBLISHED],
)
async def test_a_slow_event_holds_up_exactly_the_events_about_its_object(app_db, create, name):
    kinds = PUBLISHED[name](1)
    own = label_events(kinds, 1)
    others = label_events(PUBLISHED[name](2), 2)
    async with App(app_db, create(name), types_of(kinds)) as app:
        app.slow = {f"{kind} 1.0" for kind in kinds}
        for label, event in (own | others).items():
            await app.send(label, event)
        await app.check_waiting(free=others, waiting=own)
    for kind, events in kinds.items():
        labels = [label for label in app.started if label.startswith(f"{kind} 1.")]
        assert labels == [f"{kind} 1.{index}" for index in range(len(events))]


@pytest.mark.parametrize("name", PUBLISHED)
@on_sqlite
def test_published_bodies_get_their_default_subjects(app_db, create, name):
    events = label_events(PUBLISHED[name](1), 1)
    app = App(app_db, create(name), ["unused"])
    subjects = {}
    for label, event in events.items():
        headers, body = app.sign(label, event)
        (parsed,) = app.source.provider.read({k: [v] for k, v in headers.items()}, body)
        subjects[label] = parsed.subject
    assert subjects == {label: event.subject for label, event in events.items()}


def test_zendesks_subject_is_never_a_tickets_title_and_can_be_replaced():
    assert providers.Zendesk().subject_of({"id": "1/2", "subject": "Help"}) is None
    event = {"subject": "zen:ticket:1", "detail": {"requester_id": "7"}}
    assert providers.Zendesk(subject="user/{requester_id}").subject_of(event) == "user/7"


@pytest.mark.slow
@pytest.mark.filterwarnings(
    "ignore:Use protection_level:DeprecationWarning",
    "ignore:Use ProtectionLevel:DeprecationWarning",
    "ignore:datetime.datetime.utcnow:DeprecationWarning",
)
async def test_the_samples_of_braintrees_sdk_are_ordered_by_their_object(app_db):
    import braintree  # in the group `slow`

    gateway = braintree.BraintreeGateway(
        braintree.Configuration("sandbox", merchant_id="m", public_key="p", private_key=SECRET)
    )
    # The SDK gives the other kinds a constant id.
    kinds = {
        kind: events
        for kind, events in PUBLISHED["Braintree"](1).items()
        if kind in ("subscription", "dispute", "disbursement")
    }
    kinds["transaction"] = each("transaction_settled transaction_disbursed", {})
    own, others = label_events(kinds, 1), label_events(kinds, 2)
    async with App(app_db, Braintree(SECRET), types_of(kinds)) as app:
        app.slow = {f"{kind} 1.0" for kind in kinds}
        for id, events in ("one", own), ("two", others):
            for label, event in events.items():
                form = gateway.webhook_testing.sample_notification(event.type, id)
                await app.send(label, ({}, urlencode(form).encode()))
        await app.check_waiting(free=others, waiting=own)
    assert app.started["dispute 2.1"].subject == "two"


REPOSITORY = {"repository": {"id": 1, "full_name": "ann/shop"}, "installation": {"id": 5}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "event"),
    [
        ("GitHub", Event("fork", REPOSITORY)),
        ("GitHub", Event("workflow_dispatch", {"ref": "refs/heads/main", **REPOSITORY})),
        ("SendGrid", Event("account_status_change", {"type": "compliance_suspend"})),
        ("SendGrid", Event("bounce", {"sg_message_id": "", "email": "a@b.c"})),
        ("Shopify", Event("customers/merge", {"customer_id": 7})),
        ("Slack", Event("link_shared", {"channel": "C1", "user": "U1"})),
        ("Slack", Event("click", Body(type="click", channel={"id": "C1"}, user={"id": "U1"}))),
        ("Square", Event("catalog.version.updated", Body(data={"id": None, "object": {}}))),
    ],
)
async def test_events_without_a_known_object_do_not_wait(app_db, create, name, event):
    async with App(app_db, create(name), [event.type]) as app:
        app.slow = {"first"}
        await app.send("first", event)
        await app.send("second", event)
        await app.check_waiting(free=["second"])


@pytest.mark.slow
@pytest.mark.parametrize(("name", "field"), [("SendGrid", "email"), ("Twilio", "To")])
async def test_a_shared_subject_orders_nothing_with_a_built_in_provider(
    app_db, create, name, field
):
    first, other = (PUBLISHED[name](number)["message"][0] for number in (1, 2))
    async with App(app_db, create(name, subject=f"{{{field}}}"), [first.type]) as app:
        app.slow = {"first"}
        await app.send("first", first)
        await app.send("other", other)
        await app.check_waiting(free=["other"])
    assert app.started["first"].subject == app.started["other"].subject == first.data[field]


@pytest.mark.parametrize(
    "error", [ValueError("a bug"), Snooze(after=600)], ids=["failed", "snoozing"]
)
async def test_an_event_that_will_be_retried_does_not_hold_up_its_issue(app_db, error):
    event = Event("issues", {"issue": {"number": 1}, **REPOSITORY})
    async with App(app_db, GitHub(SECRET), ["issues"]) as app:
        app.errors = {"opened": error}
        await app.send("opened", event)
        await app.send("closed", event)
        await app.work()
    assert list(app.started) == ["opened", "closed"]


class Own(Provider):
    """An application's provider, whose objects are mappings but not dictionaries."""

    name = "acme"
    _create_scheme = Stripe._create_scheme

    def object_of(self, document: Any) -> Any:
        return MappingProxyType(document["data"])

    def subject_of(self, document: Any) -> str:
        return "everyone"


async def test_an_applications_provider_orders_by_the_id_and_not_by_the_subject(app_db):
    async with App(app_db, Own(SECRET), ["updated"]) as app:
        app.slow = {"first", "first without id"}
        for label, id in ("first", 1), ("second", "1"), ("other", 2):
            await app.send(label, Event("updated", Body(data={"id": id})))
        for label in "first without id", "second without id":
            await app.send(label, Event("updated", Body(data={})))
        await app.check_waiting(free=["other", "second without id"], waiting=["second"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "kind"),
    [
        ("Adyen", "transfer"),
        ("CloudEvents", "object"),
        ("Paddle", "entity"),
        ("PayPal", "order"),
        ("Paystack", "transfer"),
        ("Shopify", "order"),
        ("Shopify", "return"),
        ("StandardWebhooks", "object"),
        ("Stripe", "API object"),
        ("Webhook", "object"),
        ("Zendesk", "ticket"),
    ],
)
async def test_an_event_waits_for_one_that_0_5_0_has_stored(
    app_db, create, monkeypatch, name, kind
):
    first, second, *_ = PUBLISHED[name](1)[kind]
    other = PUBLISHED[name](2)[kind][0]
    provider = create(name)
    async with App(app_db, provider, [first.type, second.type]) as app:
        app.slow = {"first"}
        with monkeypatch.context() as old:  # the rule of 0.5.0
            old.setattr(
                provider, "object_id_of", lambda body, _: str(provider.object_of(body)["id"])
            )
            await app.send("first", first)
        await app.send("same type", first)
        await app.send("second", second)
        await app.send("other", other)
        await app.check_waiting(free=["other"], waiting=["same type", "second"])


ODD_IDS = [None, True, 1.5, "", [], [1], {}, {"id": {}}, "a\0b", "\ud800", "x" * 200_000, 10**4000]


def with_leaves(value: Any, leaf: Any) -> Any:
    if isinstance(value, dict):
        return type(value)({name: with_leaves(member, leaf) for name, member in value.items()})
    return [with_leaves(item, leaf) for item in value] if isinstance(value, list) else leaf


@pytest.mark.slow
@pytest.mark.parametrize("name", PUBLISHED)
async def test_an_event_with_an_odd_id_is_handled(app_db, create, name):
    # Of Adyen's kinds, the first has references that the signature needs.
    kinds = list(PUBLISHED[name](1).values())
    event = kinds[1 if name == "Adyen" else 0][0]
    odd_ids = [id for id in ODD_IDS if can_send(name, id)]
    async with App(app_db, create(name), [event.type]) as app:
        for index, id in enumerate(odd_ids):
            data = with_leaves(event.data, id)
            if name in ("CloudEvents", "Webhook"):
                del data["subject"]  # the sender's or the application's own, and not a default
            await app.send(str(index), Event(event.type, data))
        await app.work()
        assert await app.incidents() == []
    assert len(app.started) == len(odd_ids)


def can_send(name: str, id: Any) -> bool:
    """Return whether a provider's format can hold a value. Forms, XML and CloudEvents need valid Unicode."""
    if id == "\ud800":
        return name not in ("Braintree", "CloudEvents", "Twilio")
    return (name, id) != ("Braintree", "a\0b")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["GitHub", "Shopify", "Square", "StandardWebhooks", "Stripe"])
async def test_an_event_whose_object_is_no_json_object_is_handled(app_db, create, name):
    values = [None, 1, "id", ["id"], [{"id": 1}]]
    async with App(app_db, create(name), ["updated"]) as app:
        for index, value in enumerate(values):
            await app.send(str(index), Event("updated", value))
        await app.work()
    assert len(app.started) == len(values)


def test_the_guide_lists_each_providers_subjects():
    table = GUIDE.read_text("utf-8").partition("## Objects and subjects")[2]
    rows = re.findall(r"^\| `(\w+)` \| .* \| (.*) \|$", table, re.MULTILINE)
    listed = {name: tuple(re.findall(r"`([^`]*\{[^`]*)`", subjects)) for name, subjects in rows}
    assert listed == {name: getattr(providers, name).subjects for name in PUBLISHED}
