"""Four fake recipients: what they promise, and the faults between them and the ledger's workers.

They are HTTP transports in this process, so that the checks know what they did. Each keeps exactly the promises
of its contract: the bank forgets a key when its retention period is over, look-ups take time and may
show an older state, and a request that was given up may arrive later.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable
from typing import Final, NamedTuple

import httpx

from landed.effects.contracts import (
    Ambiguity,
    Contract,
    Expiry,
    Fence,
    Key,
    Lookup,
    PayloadEquality,
    SameKey,
    StatusMap,
    Tombstone,
    parse_expires,
    parse_fence,
)
from landed.effects.models import Finality
from tests.simulation.shop.clock import SimulatedClock
from tests.simulation.shop.scenario import Acted, Observations, RecipientTerms

CONTROL_S: Final = 6 * 3_600.0
"""For how long fences and tombstones are declared to be kept; here they are kept for good."""
HELD_S: Final = 60.0
"""How long a sender is paused, or an answer takes: longer than an attempt may take."""
_TRANSIT_S: Final = 0.2
_SLOW: Final = 0.85
"""The part of a look-up's timeout that a slow question, or a slow answer, takes."""
_SLACK_S: Final = 30.0
"""A request that arrives so long after its attempt's deadline still counts as sent in time. It is half of
the margin between the last resend and the moment at which the bank forgets the key."""
_ANSWERS: Final = StatusMap(
    success=("200",),
    is_success_durable=True,
    not_executed=("503",),
    key_conflict=("422",),
    gone=("410",),
)


def bank_contract(terms: RecipientTerms) -> Contract:
    """Remembers keys for a while, refuses older versions, and answers look-ups in some runs."""
    return Contract(
        source="the bank of this run",
        key=Key(
            same_key=SameKey.REPLAYS,
            payload_equality=PayloadEquality.REJECTED,
            retention_s=terms.retention_s,
        ),
        statuses=_ANSWERS,
        lookup=Lookup(lag_s=terms.lag_s) if terms.is_bank_asked else None,
        fence=Fence(is_key_consulted_first=True, retention_s=CONTROL_S),
        timeout_s=5.0,
        retry_window_s=terms.retention_s / 2,
    )


def post_contract(terms: RecipientTerms) -> Contract:
    """Writes a letter for each request, and answers look-ups; ``terms`` say when "not found" is final."""
    is_expiry = terms.absence is Finality.EXPIRY
    return Contract(
        source="the post of this run",
        statuses=_ANSWERS,
        lookup=Lookup(
            lag_s=terms.lag_s,
            absence=terms.absence,
            quiescence_s=_quiet_s(terms) if terms.absence is Finality.QUIESCENCE else None,
        ),
        expiry=Expiry(tolerance_s=5.0 + 2 * terms.error_s) if is_expiry else None,
        timeout_s=30.0,
    )


PAGER: Final = Contract(
    source="the pager of this run",
    statuses=_ANSWERS,
    ambiguity=Ambiguity.MANUAL,
    ambiguity_reason="nobody but the person paged can tell",
    timeout_s=5.0,
)
"""Pages for each request, and has no look-up."""
OFFICE: Final = Contract(
    source="the office of this run",
    key=Key(),
    statuses=_ANSWERS,
    tombstone=Tombstone(retention_s=CONTROL_S),
    timeout_s=5.0,
)
"""Enters each request into its register, compares no versions, and can seal a key for ever."""

_TOLD: Final = {
    "busy": "it does not act now, and says so",
    "drop": "the request is lost",
    "late": "no answer in time, and the request is still on its way",
    "slow": "it takes so long that the attempt is given up",
    "held": "the worker is paused before the request leaves, and another takes over",
    "lose": "the answer is lost",
}


class _Write(NamedTuple):
    """The HTTP request of one attempt."""

    idempotency_key: str
    body: bytes
    headers: httpx.Headers
    attempt_no: int
    timeout_s: float


class _Late(NamedTuple):
    """A request that is still on its way."""

    due_s: float
    deadline_s: float
    """When its attempt was over, at the latest."""
    recipient: str
    what: str
    call: _Write


class _Known(NamedTuple):
    """What a recipient has under a key."""

    since_s: float
    body: bytes
    result: bytes


class FakeRecipients:
    """All recipients of one simulated run."""

    def __init__(
        self,
        terms: RecipientTerms,
        clock: SimulatedClock,
        seen: Observations,
        take_over: Callable[[], Awaitable[None]],
    ) -> None:
        self.faults: list[str] = []
        """The faults of the next requests and publications; empty: none."""
        self.lookup_faults: list[str] = []
        """The faults of the next look-ups and seals."""
        self._terms = terms
        self._clock = clock
        self._seen = seen
        self._take_over = take_over
        self._late: list[_Late] = []
        self._known: dict[tuple[str, str], _Known] = {}
        self._fences: dict[str, tuple[int, str]] = {}
        self._sealed: set[str] = set()

    # --- Requests -------------------------------------------------------------------------------

    async def handle(self, request: httpx.Request) -> httpx.Response:
        """Serve a write (``POST /effect``), a lookup (``GET /key``) or a tombstone (``PUT /key``)."""
        recipient, name = request.url.host, request.url.path[1:]
        timeout_s = request.extensions["timeout"]["read"]
        if request.method == "GET":
            return await self._look_up(recipient, name, timeout_s)
        if request.method == "PUT":
            return await self._seal(name, timeout_s)
        key, attempt_no = request.headers["idempotency-key"], request.extensions["attempt_no"]
        write = _Write(key, request.content, request.headers, attempt_no, timeout_s)
        return await self._write(recipient, name, write)

    async def _write(self, recipient: str, effect_type: str, call: _Write) -> httpx.Response:
        has_faults = self._terms.focus in ("", recipient)
        fault = next_of(self.faults) if has_faults else ""
        what = what_of(effect_type, call.body)
        identity = (recipient, what)
        self._seen.keys.setdefault(identity, set()).add(call.idempotency_key)
        doing = f"{recipient} is asked for {what}, attempt {call.attempt_no}"
        self._tell(f"{doing}; {_TOLD[fault]}" if fault else doing)
        deadline_s = self._clock.now_s() + call.timeout_s
        match fault:
            case "busy":
                return httpx.Response(503)
            case "drop":
                raise httpx.ReadError(fault)
            case "late":
                due_s = self._due_s(recipient, call, deadline_s)
                self._late.append(_Late(due_s, deadline_s, recipient, what, call))
                raise httpx.ReadTimeout(fault)
            case "held":
                await self._take_over()
                held = _Late(0.0, deadline_s, recipient, what, call)
                if not self._still_arrives(held, self._clock.now_s()):
                    raise httpx.ReadTimeout(fault)
            case _:
                await self._travel(_TRANSIT_S)
        code, result = self._act(recipient, what, call, self._clock.now_s())
        if fault == "slow":
            await self._take_over()
        if fault == "lose":
            raise httpx.ReadError(fault)
        if code == "200":
            self._seen.answered.add(identity)
        return httpx.Response(int(code), content=result)

    def arrive(self) -> None:
        """All requests that are still on their way arrive now."""
        late, self._late = self._late, []
        for one in late:
            self._arrived(one, self._clock.now_s())

    def let_pass(self, seconds: float) -> None:
        """Let time pass; what is due meanwhile arrives at its own moment."""
        end_s = self._clock.now_s() + seconds
        for one in sorted(self._late, key=lambda one: one.due_s):
            if one.due_s < end_s:
                self._clock.let_pass(max(0.0, one.due_s - self._clock.now_s()))
                self._arrive_due()
        self._clock.let_pass(max(0.0, end_s - self._clock.now_s()))

    async def _travel(self, seconds: float) -> None:
        """Let time pass in which others go on."""
        await asyncio.sleep(seconds)
        self._arrive_due()

    def _arrive_due(self) -> None:
        now_s = self._clock.now_s()
        due = [one for one in self._late if one.due_s <= now_s]
        self._late = [one for one in self._late if one.due_s > now_s]
        for one in due:
            self._arrived(one, one.due_s)

    def _arrived(self, one: _Late, at_s: float) -> None:
        if self._still_arrives(one, at_s):
            self._tell(f"a late request arrives at the {one.recipient}")
            self._act(one.recipient, one.what, one.call, at_s)

    def _due_s(self, recipient: str, call: _Write, deadline_s: float) -> float:
        """The latest moment that the contract allows; without a bound, ``late_s`` after the deadline."""
        if "Landed-Expires" in call.headers:
            now_s = self._clock.now_s()
            expires_ms = parse_expires(call.headers["Landed-Expires"]) / 1000
            return now_s + (expires_ms - self._clock.wall_ms_at(now_s)) / 1000
        if recipient == "post" and self._terms.absence is Finality.QUIESCENCE:
            return deadline_s + self._terms.bound_s
        return deadline_s + self._terms.late_s

    def _still_arrives(self, one: _Late, at_s: float) -> bool:
        """Whether a late request counts; if not, it is lost.

        A contract promises nothing for a request that comes after the recipient has forgotten its key,
        or after the bound by which every request was declared to have arrived.
        """
        key = one.call.idempotency_key
        if one.recipient == "bank" and at_s > one.deadline_s + _SLACK_S:
            known = self._known.get(("bank", key))
            is_over = known is not None and not self._remembers(known, at_s)
        else:
            is_bounded = self._terms.absence is Finality.QUIESCENCE
            bound_s = one.deadline_s + self._terms.bound_s
            is_over = one.recipient == "post" and is_bounded and at_s > bound_s
        if is_over:
            self._tell(f"a request to the {one.recipient} is too late to count, and is dropped")
        return not is_over

    # --- What they do ---------------------------------------------------------------------------

    def _act(self, recipient: str, what: str, call: _Write, at_s: float) -> tuple[str, bytes]:
        """Act, or answer as the contract says. ``at_s``: when it arrived, which may be earlier than now."""
        key = call.idempotency_key
        known = self._known.get((recipient, key))
        if recipient == "bank" and known is not None and self._remembers(known, at_s):
            return ("200", known.result) if known.body == call.body else ("422", b"")
        if recipient == "office" and key in self._sealed:
            self._tell(f"  the office refuses {what}: it is sealed")
            return "410", b""
        if "Landed-Expires" in call.headers:
            expires_ms = parse_expires(call.headers["Landed-Expires"]) / 1000
            if self._clock.wall_ms_at(at_s) > expires_ms:
                self._tell(f"  the {recipient} refuses {what}: it came after its deadline")
                return "408", b""
        if "Landed-Fence" in call.headers:
            fence = parse_fence(call.headers["Landed-Fence"])
            version, holder = self._fences.get(fence.key, (0, ""))
            if fence.version < version or (fence.version == version and holder != key):
                self._tell(f"  the {recipient} refuses version {fence.version}: it has {version}")
                return "412", b""
            self._fences[fence.key] = (fence.version, key)
        self._tell(f"  the {recipient} acts: {what}")
        self._seen.acted.append(
            Acted(
                recipient, what, json.loads(call.body).get("version", 0), key, call.attempt_no, at_s
            )
        )
        self._known[recipient, key] = _Known(at_s, call.body, json.dumps(f"{what} done").encode())
        return "200", self._known[recipient, key].result

    def _remembers(self, known: _Known, at_s: float) -> bool:
        return at_s < known.since_s + self._terms.retention_s

    # --- Questions ------------------------------------------------------------------------------

    async def _look_up(self, recipient: str, key: str, timeout_s: float) -> httpx.Response:
        """The look-up of every effect type: the question travels, then the answer does."""
        fault = next_of(self.lookup_faults)
        slow_s = _SLOW * timeout_s
        await self._travel(slow_s if fault == "slow-question" else _TRANSIT_S)
        shown_s = self._clock.now_s() - self._terms.lag_s
        is_there = any(
            (one.recipient, one.key) == (recipient, key) and one.at_s <= shown_s
            for one in self._seen.acted
        )
        self._tell(f"the {recipient} is asked, and {'has' if is_there else 'does not have'} it")
        await self._travel(slow_s if fault == "slow" else _TRANSIT_S)
        if fault == "lose":
            raise httpx.ReadError(fault)
        if not is_there:
            return httpx.Response(404)
        return httpx.Response(200, content=self._known[recipient, key].result)

    async def _seal(self, key: str, timeout_s: float) -> httpx.Response:
        """The office seals a key, unless it has acted for it."""
        fault = next_of(self.lookup_faults)
        await self._travel(_SLOW * timeout_s if fault == "slow-question" else _TRANSIT_S)
        known = self._known.get(("office", key))
        self._tell(f"the office {'acted already' if known else 'seals it'}")
        if known is None:
            self._sealed.add(key)
        await self._travel(_SLOW * timeout_s if fault == "slow" else _TRANSIT_S)
        if fault == "lose":
            raise httpx.ReadError(fault)
        return httpx.Response(201) if known is None else httpx.Response(200, content=known.result)

    def _tell(self, line: str) -> None:
        self._seen.told.append(line)


def next_of(faults: list[str]) -> str:
    """Take the fault of the next one; empty once all are used up."""
    return faults.pop(0) if faults else ""


def what_of(effect_type: str, body: bytes) -> str:
    """The business identity of a request: what is done, and for what."""
    document = json.loads(body)
    if "version" in document:
        return f"terms {document['version']}"
    return f"{effect_type} of invoice {document['id']}"


def _quiet_s(terms: RecipientTerms) -> float:
    """The bound that is declared: the true one, and the largest difference of two clock readings."""
    return terms.bound_s + 2 * terms.error_s
