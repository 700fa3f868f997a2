"""Several replicas that share a client id and a log."""

from __future__ import annotations

import asyncio
from random import Random

from demo.banking.domain import BankOrder, Deposit, Transfer, Withdrawal, account_key
from landed.log import Done, ServiceIdentity
from landed.log.commands.models import Applied, ResponseSource, StateAt, Unresolved
from landed.log.model import ANY, Write
from tests.log.commands.scenarios.fleet import (
    OTHER_CLIENT,
    SERVICE,
    X,
    Y,
    deposit_event,
    expect_done,
    key,
    open_fleet,
)


async def test_five_replicas_and_500_requests_with_duplicates_keep_balances_correct() -> None:
    rng = Random(77)
    accounts = [X, Y, key("account Z")]
    async with open_fleet(5, balance=10_000) as fleet:
        requests: list[tuple[BankOrder, str]] = []
        for number in range(500):
            if requests and rng.random() < 0.2:
                requests.append(rng.choice(requests))
                continue
            source, target = rng.sample(accounts, 2)
            cents = rng.randint(1, 50)
            order = rng.choice(
                [Deposit(source, cents), Withdrawal(source, cents), Transfer(source, target, cents)]
            )
            requests.append((order, f"K{number}"))
        for start in range(0, len(requests), 5):
            await asyncio.gather(
                *[
                    rng.choice(fleet.replicas).execute(order, key(name))
                    for order, name in requests[start : start + 5]
                ]
            )
        assert sum(isinstance(call.outcome, Done) for call in fleet.calls) > 250


async def test_a_command_executes_although_another_service_wrote_a_different_event_with_the_same_id():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await fleet.deposit_as_other_client(X, 7, event_id=key("K1"))
        first = expect_done(await a.deposit(X, 50, key("K1")))
        assert (first.source, first.result.balance_cents) == (ResponseSource.FRESH, 157)
        await fleet.deposit_as_other_client(X, 50, client_seq=2, event_id=key("K1"))
        assert expect_done(await b.deposit(X, 50, key("K1"))).results == first.results
        assert await fleet.count(key("K1")) == 1


async def test_a_request_already_written_under_an_unknown_client_id_returns_unknown_and_writes_nothing():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await fleet.deposit_as_other_client(X, 50, event_id=key("K1"))
        assert await b.loop.read_state(account_key(X)) == StateAt(150, 2)
        for replica in (a, b):  # A finds the event while catching up, and B has already read it
            outcome = await replica.deposit(X, 50, key("K1"))
            assert isinstance(outcome, Unresolved)
            assert (outcome.applied, str(OTHER_CLIENT) in outcome.detail) == (Applied.UNKNOWN, True)
        assert await fleet.count(key("K1")) == 0


async def test_a_services_previous_client_id_counts_for_deduplication_but_not_for_client_sequences():
    new = ServiceIdentity.from_config(
        "0d9e9cd1-0000-4000-8000-000000000002", other_client_ids=[SERVICE]
    )
    async with open_fleet(1, balance=None, identity=new) as fleet:
        (a,) = fleet.replicas
        event = deposit_event(50, 700, key("K1"))
        await fleet.log.write(
            Write.to(
                account_key(X),
                [event],
                client_id=ServiceIdentity.from_config(SERVICE).client_id,
                expected_version=ANY,
            )
        )
        assert expect_done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.ORIGINAL
        expect_done(await a.deposit(X, 1, key("K2")))
        assert a.sent_seqs() == [1]


async def test_a_read_of_sufficiently_recent_cached_state_does_not_query_the_log() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        assert await a.loop.read_state(account_key(X)) == StateAt(100, 1)
        reads = len(a.log.reads)
        assert await a.loop.read_state(account_key(X), at_least=1) == StateAt(100, 1)
        assert len(a.log.reads) == reads
        assert await a.loop.read_state(account_key(X), at_least=2) == StateAt(100, 1)
        assert len(a.log.reads) == reads + 1
        assert await a.loop.read_state(account_key(Y)) == StateAt(0, 0)
