"""A generated run of one offline client and its gateway, for the device's queue and the browser's.

A seed chooses saves, lost and late requests, kills, backups and restores, releases on either side, bugs
of the server, revoked access, and changes of user and tenant. The oracle is a list of what the user saved.
It is compared with the aggregates' histories after every step, and never looks at a cursor or a journal.
"""

from __future__ import annotations

import json
import math
from collections import Counter, defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from dataclasses import dataclass
from datetime import UTC, datetime
from random import Random
from typing import Any, NamedTuple, Protocol
from unittest.mock import patch
from uuid import UUID, uuid4

import flask

from landed import Landed, Rejected, Tenants
from landed.aggregates import Event, Store
from landed.aggregates.gateway import admission

NAMES = ("a", "b")
LAST_RELEASE = 2
FAULTS = (*["none"] * 8, *["request", "response", "late", "race"] * 2, "proxy", "expired", "tenant")
BUGS = ("key", "key's result", "upcast", "check", "check's result", "evolve", "listing")
"""The parts of a release that can be wrong. With ``listing``, it knows tips but does not list them."""
FIRST_MS = 1_700_000_000_000
PREFIX = 2
"""The number of events that one request commits, so that short queues exceed it."""
_active_bugs: list[str | None] = [None]
"""A stack whose top is the bug of the request in progress. The oracle's own reads have none."""


def fail_in(place: str) -> None:
    if _active_bugs[-1] == place:
        raise LookupError(place)


class Login(NamedTuple):
    user: str | None
    tenant: str


QUEUES = (Login("ann", "acme"), Login("ann", "globex"), Login("bob", "acme"))


# Release 1 converts the amount to mills under the same name. Release 2 adds a field and a type.
def to_mills(old: dict[str, Any]) -> dict[str, Any]:
    fail_in("upcast")
    return {**old, "amount": old["amount"] * 10}


class Paid0(Event, name="paid"):
    number: int
    amount: int


class Paid1(Event, name="paid", upcasts=[to_mills]):
    number: int
    amount: int


class Paid2(Event, name="paid", upcasts=[to_mills]):
    number: int
    amount: int
    note: str | None = None


class Tipped(Event, name="tipped"):
    number: int
    amount: int


def evolve0(count: int, _event: Paid0) -> int:
    fail_in("evolve")
    return count + 1


def evolve1(count: int, _event: Paid1) -> int:
    fail_in("evolve")
    return count + 1


def evolve2(count: int, _event: Paid2 | Tipped) -> int:
    fail_in("evolve")
    return count + 1


RELEASES = ((evolve0, [Paid0]), (evolve1, [Paid1]), (evolve2, [Paid2, Tipped]))


@dataclass
class Saved:
    """An event that the user saved, and its expected state."""

    number: int
    id: UUID
    login: Login
    name: str
    cents: int
    extra: str | None
    """``"note"`` or ``"tip"`` if it uses something of the last release."""
    is_gone: bool = False
    """Whether the user discarded it, or a restore lost it, before it was committed."""
    is_in_order: bool = True
    has_stale_verdict: bool = False
    """Whether a backup brought back a verdict from before the event was sent again."""

    def as_event(self, release: int) -> Event:
        if self.extra == "tip":
            return Tipped(self.number, self.cents * 10)
        if release == LAST_RELEASE:
            return Paid2(self.number, self.cents * 10, self.extra)
        return Paid1(self.number, self.cents * 10) if release else Paid0(self.number, self.cents)


class View(NamedTuple):
    """What a queue shows its user, by the events' numbers."""

    pending: set[int]
    rejected: set[int]
    deferred: set[int]


class Killed(BaseException):
    """The end of the client's process."""


Network = Callable[[bytes], tuple[int, bytes] | None]
"""Takes a request's body. It returns the status and the body, or None for no response, or raises ``Killed``."""


class Client(Protocol):
    """A device or a browser, with one queue for each login. One of them is open."""

    sends_in_background: bool
    """Whether a request may be in progress after ``sync``. Its events cannot be discarded then."""

    def start(self, login: Login, release: int) -> None:
        """End the process without warning, and open a queue in a new one."""

    def save(self, name: str, event: Event, id: UUID, ms: int) -> None: ...
    def sync(self, network: Network) -> None:
        """Send until the queue has nothing to do for now."""

    def view(self) -> View: ...
    def discard(self, number: int) -> bool: ...
    def resume(self, name: str) -> None: ...
    def back_up(self) -> object: ...
    def restore(self, backup: Any) -> None: ...


class Server:
    """Three releases of one application on one log."""

    def __init__(self, log_url: str) -> None:
        self.release = 0
        self.barred: set[str] = set()
        self.is_strict = False
        self.bug: str | None = None
        self.meanwhile: Callable[[], object] = lambda: None
        """Runs in the middle of a request, after its lookup and before its write."""
        self.checked: defaultdict[int, set[int]] = defaultdict(set)
        """The states in which each event was checked while it was listed, by its number."""
        self._histories: dict[tuple[str, str], list[Any]] = {}
        """Each request clears this cache."""
        self._name = f"shop-{uuid4().hex}"
        self._releases = [self._deploy(log_url, *one) for one in RELEASES]

    def _deploy(self, log_url: str, evolve: Any, events: Any) -> tuple[Any, ...]:
        def key(_user: str, name: str) -> Any:
            is_barred = name in self.barred
            self.meanwhile()
            fail_in("key")
            if _active_bugs[-1] == "key's result":
                return name
            return None if is_barred else tills[name]

        def check(_user: str, _name: str, event: Any, count: int) -> Any:
            fail_in("check")
            if _active_bugs[-1] == "check's result":
                return True
            if not (_active_bugs[-1] == "listing" and isinstance(event, Tipped)):
                self.checked[event.number].add(count)
            if flask.request.headers["strict"] == "True" and event.number % 3 == 0:
                raise Rejected("not_today")
            return None

        tenants = Tenants(current=lambda: flask.request.headers["tenant"], activate=nullcontext)
        landed = Landed(
            self._name, caller=lambda: flask.request.headers.get("user"), tenants=tenants
        )
        store = Store(landed, log_url)
        # Other runs share the log, and the same aggregate name would look like a rename of theirs.
        tills = store.aggregate(f"till-of-{self._name}", 0, evolve)
        app = flask.Flask(self._name)
        gateway = store.offline_gateway(events=events, key=key, check=check)
        app.register_blueprint(gateway.flask_blueprint())
        without_tips = store.offline_gateway(events=events[:1], key=key, check=check)
        app.register_blueprint(without_tips.flask_blueprint(), name="early", url_prefix="/early")
        return landed, store, tills, app

    def prepare(self, body: bytes, login: Login) -> Callable[[], tuple[int, bytes]]:
        """Return a function that delivers a request, with the release and settings that are current now."""
        app = self._releases[self.release][-1]
        headers = {"tenant": login.tenant, "strict": str(self.is_strict)}
        headers |= {"user": login.user} if login.user else {}
        bug = self.bug
        path = "/early/events" if bug == "listing" else "/events"

        def deliver() -> tuple[int, bytes]:
            client = app.test_client()
            _active_bugs.append(bug)
            # Without a time limit, so that a seed repeats on a busy machine.
            with patch.multiple(admission, COMMIT_EVENTS_MAX=PREFIX, STEP_S=math.inf):
                response = client.post(
                    path, data=body, content_type="application/json", headers=headers
                )
            _active_bugs.pop()
            self._histories.clear()
            return response.status_code, response.data

        return deliver

    def read_history(self, tenant: str, name: str) -> list[Any]:
        landed, store, tills, _ = self._releases[LAST_RELEASE]
        if (tenant, name) not in self._histories:
            with landed.for_tenant(tenant):
                self._histories[tenant, name] = store.history_sync(tills[name])
        return self._histories[tenant, name]

    def close(self) -> None:
        with ThreadPoolExecutor(1) as thread:  # Playwright's event loop runs on this one
            for landed, *_ in self._releases:
                thread.submit(landed.close_sync).result()


class GatewayRun:
    """One seed's steps. ``counts`` records what happened, so that a test can show its coverage."""

    def __init__(self, seed: int, client: Client, log_url: str, counts: Counter[str]) -> None:
        self.rng, self.client, self.counts = Random(seed), client, counts
        self.server = Server(log_url)
        self.queue = self.session = QUEUES[0]
        self.release, self.server.release = seed % 3, seed // 2 % 3
        self.saved: list[Saved] = []
        self.late: list[Callable[[], object]] = []
        self.backup: object = None
        self.trace = [f"seed {seed}"]

    def run(self, steps: int) -> None:
        actions = {
            self.save: 8,
            self.sync: 8,
            self.sync_without_faults: 2,
            self.save_again: 2,
            self.resume_or_discard: 2,
            self.deliver_late: 2,
            self.change_rules: 3,
            self.deploy_server: 2,
            self.deploy_client: 1,
            self.change_session: 1,
            self.change_queue: 1,
            self.back_up: 1,
            self.restore: 1,
        }
        try:
            # Every backup has every queue, because an id is only recognized by the queue that saved it.
            for login in reversed(QUEUES):
                self.client.start(login, self.release)
            for action in self.rng.choices(list(actions), list(actions.values()), k=steps):
                self.trace.append(action.__name__)
                action()
                self.check()
            self.finish()
        except AssertionError as error:
            error.add_note(" ".join(self.trace))
            raise
        finally:
            self.server.close()

    # --- The user and the client

    def restart(self) -> None:
        self.client.start(self.queue, self.release)

    def save(self) -> None:
        for _ in range(self.rng.randint(1, 3)):
            extra = (
                self.rng.choice([None, "note", "note", "tip"])
                if self.release == LAST_RELEASE
                else None
            )
            name, cents = self.rng.choice(NAMES), self.rng.randint(1, 999)
            self.saved.append(Saved(len(self.saved), uuid4(), self.queue, name, cents, extra))
            self.save_on_client(self.saved[-1])

    def save_again(self) -> None:
        if own := [one for one in self.saved if one.login == self.queue]:
            one = self.rng.choice(own)
            self.counts["saved again after its commit"] += one.number in self.read_committed()
            one.is_in_order &= not one.is_gone
            one.is_gone = False
            self.save_on_client(one)

    def save_on_client(self, one: Saved) -> None:
        self.client.save(one.name, one.as_event(self.release), one.id, FIRST_MS + one.number)

    def resume_or_discard(self) -> None:
        view = self.client.view()
        for number in sorted(view.rejected | view.deferred):
            one = self.saved[number]
            if one.has_stale_verdict or self.rng.random() < 0.5:
                self.client.resume(one.name)
            elif self.client.discard(number):
                self.counts["discarded"] += 1
                one.is_gone = True

    def deploy_client(self) -> None:
        self.release = min(LAST_RELEASE, self.release + 1)
        self.restart()

    def change_queue(self) -> None:
        self.queue = self.session = self.rng.choice(QUEUES)
        self.restart()

    def change_session(self) -> None:
        self.session = self.rng.choice([*QUEUES, Login(None, "acme")])

    def back_up(self) -> None:
        self.backup = self.client.back_up()
        self.restart()

    def restore(self) -> None:
        if self.backup is None:
            return
        self.counts["restores"] += 1
        while self.late:  # a restore takes longer than any request
            self.deliver_late()
        self.client.restore(self.backup)
        committed = self.read_committed()
        for login in QUEUES:
            self.client.start(login, self.release)
            view = self.client.view()
            for one in self.saved:
                if one.login == login:
                    is_pending = one.number in view.pending
                    one.is_in_order &= not (one.is_gone and is_pending)
                    one.is_gone = not is_pending and one.number not in committed
                    one.has_stale_verdict = one.number in view.rejected | view.deferred
        self.restart()

    # --- The server and the network

    def change_rules(self) -> None:
        self.server.barred = set(self.rng.choice([(), (), ("a",), NAMES]))
        self.server.is_strict = self.rng.random() < 0.3

    def deploy_server(self) -> None:
        self.server.release = self.rng.randint(0, LAST_RELEASE)  # also a rollback
        self.server.bug = self.rng.choice([*BUGS, *[None] * 5])
        if self.server.bug == "listing":
            self.server.release = LAST_RELEASE

    def deliver_late(self) -> None:
        if self.late:
            self.counts["late requests"] += 1
            self.late.pop(self.rng.randrange(len(self.late)))()

    def sync(self) -> None:
        if self.rng.random() < 0.3:
            self.session = self.queue
        requests_left = self.rng.randint(1, 6)

        def network(body: bytes) -> tuple[int, bytes] | None:
            nonlocal requests_left
            fault = self.rng.choice(FAULTS)
            self.trace.append(f"({fault})")
            self.counts[f"fault: {fault}"] += 1
            changes = {"expired": {"user": None}, "tenant": {"tenant": "globex"}}.get(fault, {})
            session = self.session._replace(**changes)
            deliver, response = self.server.prepare(body, session), None
            if fault == "late":
                self.late.append(deliver)
            elif fault == "race":
                response = self.race(deliver)
            elif fault != "request":
                response = deliver()
            if response is not None:
                self.count_response(*response)
            if (requests_left := requests_left - 1) < 0:
                raise Killed
            return {"response": None, "proxy": (502, b"Bad gateway")}.get(fault, response)

        try:
            self.client.sync(network)
        except Killed:
            self.counts["kills"] += 1
            self.restart()

    def sync_without_faults(self) -> None:
        """Sync until each aggregate has no pending events, or a verdict that the user can act on."""

        def network(body: bytes) -> tuple[int, bytes]:
            response = self.server.prepare(body, self.queue)()
            self.count_response(*response)
            return response

        for _ in range(200):
            self.client.sync(network)
            view = self.client.view()
            held = {self.saved[number].name for number in view.rejected | view.deferred}
            if {self.saved[number].name for number in view.pending} == held:
                break
        else:
            raise AssertionError("an event waits without a verdict")
        if view.deferred and not self.client.sends_in_background:
            assert self.client.discard(min(view.deferred)), "a deferred event cannot be discarded"
            self.saved[min(view.deferred)].is_gone = True

    def count_response(self, status: int, body: bytes) -> None:
        assert status < 500, "an event gets no verdict"
        code = describe(status, body)
        assert code in COVERED, "no rule explains this response"
        self.counts[code] += 1

    def race(self, deliver: Callable[[], tuple[int, bytes]]) -> tuple[int, bytes]:
        """Deliver a request twice, as a proxy's retry does. The second overtakes the first."""

        def overtake() -> None:
            self.server.meanwhile = lambda: None
            self.change_rules()
            responses.append(deliver())

        responses: list[tuple[int, bytes]] = []
        self.server.meanwhile = overtake
        responses.append(deliver())
        self.server.meanwhile = lambda: None
        return responses[0]

    # --- The oracle

    def read_committed(self) -> set[int]:
        """Return the numbers of the committed events. Each must be there once, and mean what was saved."""
        committed: set[int] = set()
        for tenant in "acme", "globex":
            for name in NAMES:
                last: dict[Login, int] = {}
                for event in self.server.read_history(tenant, name):
                    one = self.saved[event.data.number]
                    assert one.number not in committed, f"{one} is committed twice"
                    assert (event.caller, tenant, name) == (*one.login, one.name), (
                        f"{one} has another user, tenant or name"
                    )
                    assert event.data == one.as_event(LAST_RELEASE), f"{one} has another meaning"
                    assert event.saved_at == datetime.fromtimestamp(
                        (FIRST_MS + one.number) / 1000, UTC
                    )
                    assert event.version - 1 in self.server.checked[one.number], (
                        f"{one} was checked in another state"
                    )
                    committed.add(one.number)
                    if one.is_in_order:
                        assert last.get(one.login, -1) < one.number, f"{one} is out of order"
                        last[one.login] = one.number
        return committed

    def check(self) -> None:
        view, committed = self.client.view(), self.read_committed()
        for one in self.saved:
            if one.is_gone:
                assert one.number not in committed, f"{one} was discarded, but is committed"
            elif one.login == self.queue:
                assert one.number in committed | view.pending, f"{one} is lost"
            if one.number in view.rejected and not one.has_stale_verdict:
                assert one.number not in committed, f"{one} is committed, but shown as rejected"

    def finish(self) -> None:
        """Check that every remaining event commits, given the last release and full access."""
        self.trace.append("finish")
        self.server.release, self.server.barred, self.server.is_strict = LAST_RELEASE, set(), False
        self.server.bug = None
        for self.queue in QUEUES:
            if not any(one.login == self.queue for one in self.saved):
                continue
            self.restart()
            for name in NAMES:
                self.client.resume(name)
            for _ in range(200):
                self.client.sync(lambda body: self.server.prepare(body, self.queue)())
                if not (view := self.client.view()).pending:
                    break
            assert view == (set(), set(), set()), f"{self.queue} is stuck"
        while self.late:
            self.deliver_late()
        committed = self.read_committed()
        for one in self.saved:
            assert one.is_gone or one.number in committed, f"{one} is lost"
            assert not (one.is_gone and one.number in committed), f"{one} is gone, but is committed"
        self.counts["committed"] += len(committed)


def describe(status: int, body: bytes) -> str:
    """Return the code of a response, or else ``accepted``."""
    document = json.loads(body)
    verdict = document if status != 200 else document.get("rejected") or document.get("deferred")
    return verdict["code"] if verdict else "accepted"


COVERED = (
    *("accepted", "not_allowed", "not_today", "newer_than_server", "event_not_applicable"),
    *("wrong_user", "wrong_tenant", "unauthenticated", "kills", "restores", "late requests"),
    *("discarded", "saved again after its commit"),
)
"""The responses and situations that a test's seeds must reach."""
