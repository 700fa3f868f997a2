"""The requests and responses of real processes, as a history for the simulator's checkers."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Final
from uuid import UUID

import httpx
import msgspec
import pytest

import landed.log
from demo.banking.decide import AccountResponse
from demo.banking.domain import BankOrder, Deposit, Transfer, account_key
from landed.log import CommandRejected, Done, Reject
from landed.log.commands.models import (
    Applied,
    CommandOutcome,
    Conflicted,
    Fault,
    FaultKind,
    KeyReused,
    ResponseSource,
    Unavailable,
    Unresolved,
)
from landed.log.errors import AggregateMissingError
from landed.log.ids import AggregateKey, EventId
from landed.log.model import Batch, FeedEntry, FeedRead, Read
from tests.simulation.fleet.checks import INVARIANTS
from tests.simulation.fleet.history import (
    BalanceRead,
    CallerRequest,
    FinalLog,
    History,
    RecordedCall,
)
from tests.system.log.accounts_process import CLIENT_ID, Process

BankOutcome = CommandOutcome[AccountResponse, int]
SHOWN_MAX: Final = 10
"""The number of violations to print. Later ones usually follow from the first."""


class Recorder:
    """An HTTP client that records every command and every read."""

    def __init__(self, http: httpx.AsyncClient, accounts: Sequence[UUID], *, window_s: float):
        self._http = http
        self.accounts = accounts
        names = {account_key(account): f"account {n}" for n, account in enumerate(accounts, 1)}
        self.history = History(service=UUID(CLIENT_ID), window_s=window_s, names=names)
        self.history.now = time.monotonic
        self.acknowledged: set[int] = set()
        """The numbers of the requests that succeeded."""

    def request(self, key: UUID, order: BankOrder) -> CallerRequest:
        """Record a new request, without sending it."""
        request = CallerRequest(len(self.history.requests) + 1, EventId(key), order)
        self.history.requests.append(request)
        return request

    async def call(
        self,
        replica: Process,
        request: CallerRequest,
        *,
        timeout_s: float,
        is_after_faults: bool = False,
    ) -> RecordedCall:
        """Send a request to a replica, and record the outcome."""
        path, body = _http_of(request.order)
        call = self.history.begin(request, replica.url, is_after_faults=is_after_faults)
        try:
            response = await self._http.post(
                f"{replica.url}{path}",
                json=body,
                headers={"Idempotency-Key": str(request.event_id)},
                timeout=timeout_s,
            )
        except httpx.HTTPError:
            return call
        call.outcome = _outcome_of(request.order, response)
        call.ended_at = self.history.now()
        if call.done is not None:
            self.acknowledged.add(request.number)
        return call

    async def read_balance(
        self, replica: Process, account: UUID, *, timeout_s: float
    ) -> BalanceRead | None:
        """Read a balance through one replica. Return None if the read failed."""
        began_at = self.history.now()
        try:
            response = await self._http.get(
                f"{replica.url}/api/accounts/{account}/balance", timeout=timeout_s
            )
        except httpx.HTTPError:
            return None
        if response.status_code != 200:
            assert response.json()["retryable"] is True, response.text
            return None
        reported = msgspec.json.decode(response.content, type=AccountResponse)
        read = BalanceRead(
            account_key(account),
            replica.url,
            began_at,
            self.history.now(),
            reported.balance_cents,
            reported.aggregate_version,
        )
        self.history.reads.append(read)
        return read

    async def read_log(self, url: str) -> None:
        """Record the log's final contents: each account's history, and the feed."""
        async with await landed.log.connect(url) as log:
            batches: dict[AggregateKey, tuple[Batch, ...]] = {}
            for key in self.history.names:
                with suppress(AggregateMissingError):
                    batches[key] = tuple([batch async for batch in log.read_all(Read(key))])
            feed: list[FeedEntry] = []
            after, is_at_end = 0, False
            while not is_at_end:
                entries, after, is_at_end = await log.feed(FeedRead(after))
                feed += entries
        self.history.final_log = FinalLog(batches, tuple(feed))

    def verify(self, excused: Collection[int] = ()) -> None:
        """Run the simulator's checkers, and fail if any finds a violation.

        Args:
            excused: numbers of calls that may have ended in manual review.
        """
        faults = [
            call
            for call in self.history.calls
            if isinstance(call.outcome, Fault) and call.number not in excused
        ]
        assert not faults, faults[0]
        violations = [
            violation for invariant in INVARIANTS for violation in invariant(self.history)
        ]
        assert not violations, "\n".join(violations[:SHOWN_MAX])

    def committed_ids(self) -> dict[AggregateKey, list[tuple[int, UUID | None]]]:
        """Return the version and event id of everything that the log returns, to compare with its rows."""
        reported: dict[AggregateKey, list[tuple[int, UUID | None]]] = defaultdict(list)
        for key, batches in self.history.final_log.batches.items():
            reported[key] += [
                (batch.version, event.event_id) for batch in batches for event in batch.events
            ]
        return reported

    def summarize(self) -> str:
        calls = self.history.calls
        unknown = sum(
            call.outcome is None
            or (isinstance(call.outcome, Unresolved) and call.outcome.applied is Applied.UNKNOWN)
            for call in calls
        )
        rejected = sum(isinstance(call.outcome, Unavailable | Conflicted) for call in calls)
        return (
            f"{len(self.history.requests)} requests, {len(self.acknowledged)} acknowledged, "
            f"{len(calls) - len(self.history.requests)} retried, {unknown} calls unknown, "
            f"{rejected} not applied"
        )


def add_summary(request: pytest.FixtureRequest, text: str) -> None:
    """Add a line to pytest's final summary."""
    request.node.user_properties.append(("summary", text))


def _http_of(order: BankOrder) -> tuple[str, dict[str, object]]:
    if isinstance(order, Transfer):
        source, target = str(order.source), str(order.target)
        body = {"fromAccountId": source, "toAccountId": target, "amountCents": order.amount_cents}
        return "/api/transfers", body
    verb = "deposit" if isinstance(order, Deposit) else "withdraw"
    return f"/api/accounts/{order.account}/{verb}", {"amountCents": order.amount_cents}


class _TransferResponse(msgspec.Struct):
    """The response to a transfer."""

    from_: AccountResponse = msgspec.field(name="from")
    to: AccountResponse


def _outcome_of(order: BankOrder, response: httpx.Response) -> BankOutcome:
    """Convert an HTTP response back to the loop's outcome."""
    if response.status_code == 200:
        if isinstance(order, Transfer):
            both = msgspec.json.decode(response.content, type=_TransferResponse)
            results: tuple[AccountResponse, ...] = (both.from_, both.to)
        else:
            results = (msgspec.json.decode(response.content, type=AccountResponse),)
        source = ResponseSource(response.headers["Idempotency-Result"])
        return Done(results, tuple([one.aggregate_version for one in results]), source)
    problem = response.json()
    outcome = _problem_of(problem["code"], Applied(problem["outcome"]), problem["detail"])
    assert outcome.is_retryable is problem["retryable"], response.text
    return outcome


def _problem_of(code: str, applied: Applied, detail: str) -> BankOutcome:
    match code:
        case "CONFLICT":
            return Conflicted()
        case "OUTCOME_UNKNOWN" | "RESULT_UNAVAILABLE":
            return Unresolved(applied, detail)
        case "SERVICE_UNAVAILABLE":
            return Unavailable(detail)
        case "IDEMPOTENCY_KEY_REUSED":
            return KeyReused()
        case "INSUFFICIENT_FUNDS":
            return CommandRejected(Reject(code, detail), ())
        case _:
            return Fault(FaultKind.REJECTED, applied, f"{code}: {detail}")
