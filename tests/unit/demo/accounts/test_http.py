"""The HTTP contract: the responses, their headers, and what is never written."""

from __future__ import annotations

import asyncio
from uuid import UUID

import pytest
from fastapi import Request

from demo.accounts.problems import ProblemError
from demo.accounts.reading import read_json
from landed._internal.errors import OutcomeUnknownError
from landed.log import RetryPolicy, ServiceIdentity
from landed.log.errors import NoFeedError
from landed.log.ids import ClientId
from landed.log.model import Delete, DeletePart, Trim
from tests.simulation.fleet.bank.domain import account_key
from tests.unit.demo.accounts.replicas import CLIENT_ID, X, Y, replicas


async def test_a_retry_gets_its_first_response_on_any_replica_despite_later_changes():
    async with replicas(2) as fleet:
        first = await fleet.deposit(X, 50, key="K1")
        assert first.status_code == 200
        assert first.json() == {"accountId": str(X), "balanceCents": 50, "aggregateVersion": 1}
        assert first.headers["idempotency-result"] == "fresh"
        assert first.headers["idempotency-replayed"] == "false"
        await fleet.deposit(X, 7, key="K2", on=1)
        for on in (0, 1):
            again = await fleet.deposit(X, 50, key="K1", on=on)
            assert again.content == first.content
            assert again.headers["idempotency-result"] == "original"
            assert again.headers["idempotency-replayed"] == "true"
        assert len(await fleet.events(X)) == 2


async def test_the_demo_apis_response_headers_name_the_replica_and_the_idempotency_key():
    async with replicas() as fleet:
        responses = [
            await fleet.deposit(X, 50, key='"K 1"'),
            await fleet.deposit(X, 0, key='"K 1"'),
            await fleet.withdraw(X, 51, key='"K 1"'),
            await fleet.post(f"/api/accounts/{X}/deposit", content=b"{", key='"K 1"'),
            await fleet.get("/api/accounts"),
            await fleet.get("/nowhere"),
        ]
        assert [response.status_code for response in responses] == [200, 422, 422, 400, 200, 404]
        assert len({response.headers["request-id"] for response in responses}) == len(responses)
        assert {response.headers["service-replica"] for response in responses} == {"replica-0"}
        for response in responses[:4]:
            assert response.headers["idempotency-key"] == '"K 1"'
            assert response.headers["idempotency-window"] == "90"
        for response in responses[1:4]:
            assert response.headers["idempotency-replayed"] == "false"
            assert "idempotency-result" not in response.headers
            assert response.json()["instance"] == f"urn:uuid:{response.headers['request-id']}"


async def test_a_deposit_without_an_idempotency_key_returns_a_generated_key_that_works_for_a_retry():
    async with replicas() as fleet:
        first = await fleet.deposit(X, 500)
        second = await fleet.deposit(X, 500)
        assert second.json()["balanceCents"] == 1000
        assert first.headers["idempotency-key"] != second.headers["idempotency-key"]
        again = await fleet.deposit(X, 500, key=first.headers["idempotency-key"])
        assert again.content == first.content
        assert len({event.event_id for event in await fleet.events(X)}) == 2


async def test_a_withdrawal_rejected_for_insufficient_funds_reports_the_balance_and_can_succeed_on_retry():
    async with replicas() as fleet:
        await fleet.deposit(X, 100)
        rejected = await fleet.withdraw(X, 150, key="W")
        assert rejected.status_code == 422
        problem = rejected.json()
        assert problem["code"] == "INSUFFICIENT_FUNDS"
        assert problem["balanceCents"] == 100
        assert problem["outcome"] == "not_applied"
        assert problem["retryable"] is False
        await fleet.deposit(X, 50)
        assert (await fleet.withdraw(X, 150, key="W")).json()["balanceCents"] == 0
        assert (await fleet.withdraw(X, 150, key="W")).status_code == 200


async def test_a_transfer_returns_both_account_balances_and_a_retry_gets_the_same_response():
    async with replicas(2) as fleet:
        await fleet.deposit(X, 100)
        first = await fleet.transfer(X, Y, 30, key="T")
        assert first.json() == {
            "from": {"accountId": str(X), "balanceCents": 70, "aggregateVersion": 2},
            "to": {"accountId": str(Y), "balanceCents": 30, "aggregateVersion": 1},
        }
        assert (await fleet.transfer(X, Y, 30, key="T", on=1)).content == first.content
        same = await fleet.transfer(X, X, 30)
        assert (same.status_code, same.json()["code"]) == (422, "VALIDATION_ERROR")
        assert len(await fleet.events(Y)) == 1


@pytest.mark.parametrize("value", ["", "   ", "x" * 300, "a,b", '"a', "\x07", str(UUID(int=0))])
async def test_an_invalid_idempotency_key_returns_400_and_writes_nothing(value):
    async with replicas() as fleet:
        response = await fleet.deposit(X, 50, key=value)
        assert response.status_code == 400
        assert response.json()["code"] == "BAD_IDEMPOTENCY_KEY"
        assert "idempotency-key" not in response.headers
        assert await fleet.events(X) == []


async def test_two_idempotency_key_headers_return_400():
    async with replicas() as fleet:
        lines = [("Idempotency-Key", "a"), ("Idempotency-Key", "a")]
        response = await fleet.deposit(X, 50, headers=lines)
        assert (response.status_code, response.json()["code"]) == (400, "BAD_IDEMPOTENCY_KEY")
        assert await fleet.events(X) == []


@pytest.mark.parametrize(
    ("literal", "status"),
    [
        *(("10.5", 400), ("10.0", 400), ('"10"', 400), ("true", 400), ("1e2", 400)),
        *(("null", 400), ("[1]", 400), ("NaN", 400), ("1E0", 400), ("01", 400)),
        *(("0", 422), ("-1", 422), ("2147483648", 422), ("9007199254740993", 422)),
        *(("18446744073709551616", 422), ("-0", 422), ("9" * 5000, 400)),
    ],
)
async def test_a_non_integer_or_out_of_range_amount_is_rejected_and_writes_nothing(literal, status):
    async with replicas() as fleet:
        body = f'{{"amountCents":{literal}}}'
        response = await fleet.post(f"/api/accounts/{X}/deposit", content=body, key="K")
        assert response.status_code == status
        assert response.json()["outcome"] == "not_applied"
        assert await fleet.events(X) == []


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"[]",
        b'"x"',
        b"{",
        b'{"amountCents":1}x',
        b'{"amountCents":1,"amountCents":1}',
        b'{"amountCents":1,"memo":{"a":1,"a":2}}',
        b'{"amountCents":1,"memo":"\xff"}',
        b'{"amountCents":1,"memo":"\\ud800"}',
        b'\xef\xbb\xbf{"amountCents":1}',
        b'{"amountCents":1,"memo":' + b"[" * 8000,
        b"{}",
    ],
)
async def test_a_deposit_with_a_malformed_or_ambiguous_json_body_returns_400_and_writes_nothing(
    content,
):
    async with replicas() as fleet:
        response = await fleet.post(f"/api/accounts/{X}/deposit", content=content, key="K")
        assert (response.status_code, response.json()["code"]) == (400, "BAD_REQUEST")
        assert await fleet.events(X) == []


async def test_unknown_json_fields_are_ignored_even_if_they_contain_huge_numbers():
    async with replicas() as fleet:
        body = b'{"amountCents":5,"ref":18446744073709551617,"ratio":1e400}'
        response = await fleet.post(f"/api/accounts/{X}/deposit", content=body)
        assert response.json()["balanceCents"] == 5


async def test_generic_http_errors_are_returned_as_problem_json():
    async with replicas() as fleet:
        deposit = f"/api/accounts/{X}/deposit"
        text = [("Content-Type", "text/plain"), ("Idempotency-Key", "K")]
        latin = [("Content-Type", "application/json; charset=latin-1"), ("Idempotency-Key", "K")]
        client = fleet.clients[0]
        responses = {
            404: [await client.get("/api/account"), await client.get("/api/accounts/")],
            405: [await client.get(deposit), await client.post("/api/info", json={})],
            413: [await client.post(deposit, json={"amountCents": 1, "memo": "x" * 17_000})],
            415: [
                await client.post(deposit, content=b"{}", headers=text),
                await client.post(deposit, content=b"{}", headers=latin),
                await client.post(deposit, content=b"{}"),
            ],
        }
        for status, several in responses.items():
            for response in several:
                assert response.status_code == status
                assert response.headers["content-type"] == "application/problem+json"
                document = response.json()
                assert document["type"] == "about:blank"
                assert {"title", "status", "detail", "instance", "retryable"} <= set(document)
        assert "allow" in responses[405][0].headers
        assert responses[415][0].headers["idempotency-key"] == "K"
        assert await fleet.events(X) == []


async def test_utf_8_json_is_accepted_with_any_spelling_of_its_content_type():
    async with replicas() as fleet:
        for kind in ('Application/JSON; charset="UTF-8"', "application/json;charset=utf-8"):
            headers = {"Content-Type": kind}
            client = fleet.clients[0]
            path = f"/api/accounts/{X}/deposit"
            response = await client.post(path, content=b'{"amountCents":1}', headers=headers)
            assert response.status_code == 200


@pytest.mark.parametrize(
    "path",
    [
        "/api/accounts/abc/balance",
        f"/api/accounts/{X.hex}/balance",
        f"/api/accounts/{{{X}}}/balance",
        f"/api/accounts/{X}/balance?minVersion=-1",
        f"/api/accounts/{X}/balance?minVersion=1.0",
        f"/api/accounts/{X}/balance?minVersion=1&minVersion=2",
        f"/api/accounts/{X}/balance?minVersion=18446744073709551616",
        f"/api/accounts/{X}/balance?minVersion=%D9%A1",
        f"/api/accounts/{X}/history?limit=0",
        f"/api/accounts/{X}/history?limit=1001",
        f"/api/accounts/{X}/history?fromVersion=x",
    ],
)
async def test_the_demo_api_returns_400_for_a_malformed_account_id_or_an_invalid_query_parameter(
    path,
):
    async with replicas() as fleet:
        response = await fleet.get(path)
        assert (response.status_code, response.json()["code"]) == (400, "BAD_REQUEST")


async def test_a_balance_request_returns_412_below_min_version_and_reads_no_log_if_that_version_is_cached():
    async with replicas(2) as fleet:
        never = await fleet.get(f"/api/accounts/{X}/balance")
        assert never.json() == {"accountId": str(X), "balanceCents": 0, "aggregateVersion": 0}
        await fleet.deposit(X, 5)
        beyond = await fleet.get(f"/api/accounts/{X}/balance?minVersion=2", on=1)
        assert beyond.status_code == 412
        assert beyond.json()["code"] == "VERSION_NOT_REACHED"
        assert beyond.json()["aggregateVersion"] == 1
        huge = await fleet.get(f"/api/accounts/{X}/balance?minVersion={2**64 - 1}")
        assert huge.status_code == 412

        reads = 0
        real = fleet.log.read

        async def counted(*arguments, **options):
            nonlocal reads
            reads += 1
            return await real(*arguments, **options)

        fleet.log.read = counted
        there = await fleet.get(f"/api/accounts/{X}/balance?minVersion=1", on=1)
        assert (there.status_code, reads) == (200, 0)
        assert (await fleet.get(f"/api/accounts/{X}/balance", on=1)).status_code == 200
        assert reads == 1


async def test_account_history_is_paginated_from_oldest_to_newest():
    async with replicas() as fleet:
        for cents in (5, 6, 7):
            await fleet.deposit(X, cents, key=f"00000000-0000-4000-8000-00000000000{cents}")
        await fleet.transfer(X, Y, 3)
        first = (await fleet.get(f"/api/accounts/{X}/history?limit=2")).json()
        assert [event["amountCents"] for event in first["events"]] == [5, 6]
        assert (first["nextVersion"], first["currentAggregateVersion"]) == (3, 4)
        assert first["balanceCents"] == 15
        assert "availableFrom" not in first
        rest = (await fleet.get(f"/api/accounts/{X}/history?fromVersion=3")).json()
        assert "nextVersion" not in rest
        seven, out = rest["events"]
        assert seven["eventId"] == "00000000-0000-4000-8000-000000000007"
        assert seven["timestamp"].endswith("Z")
        assert (out["type"], out["toAccountId"]) == ("TransferredOut", str(Y))
        assert "fromAccountId" not in out
        (into,) = (await fleet.get(f"/api/accounts/{Y}/history")).json()["events"]
        assert (into["type"], into["fromAccountId"]) == ("TransferredIn", str(X))
        past = (await fleet.get(f"/api/accounts/{X}/history?fromVersion=99")).json()
        assert past["events"] == []


@pytest.mark.parametrize("backend", ["memory"], indirect=True)  # where a replica can be cold
async def test_a_trimmed_account_is_served_by_a_replica_that_cached_it_and_returns_500_on_another():
    async with replicas(2) as fleet:
        for cents in (5, 6, 7):
            await fleet.deposit(X, cents)
        await fleet.log.trim(Trim(account_key(X), 3, ClientId(CLIENT_ID)))
        warm = (await fleet.get(f"/api/accounts/{X}/history?limit=1")).json()
        assert warm["availableFrom"] == 3
        assert [event["aggregateVersion"] for event in warm["events"]] == [3]
        assert warm["balanceCents"] == 18
        cold = await fleet.get(f"/api/accounts/{X}/balance", on=1)
        assert (cold.status_code, cold.json()["code"]) == (500, "INTERNAL_ERROR")
        assert (await fleet.deposit(X, 1, on=1)).status_code == 500


async def test_a_deleted_account_returns_410_and_is_no_longer_listed():
    async with replicas() as fleet:
        await fleet.deposit(X, 5)
        part = DeletePart(account_key(X), None, allow_recreate=False, allow_continuation=False)
        await fleet.log.delete(Delete(ClientId(CLIENT_ID), (part,)))
        response = await fleet.deposit(X, 5)
        assert (response.status_code, response.json()["code"]) == (410, "ACCOUNT_CLOSED")
        assert (await fleet.get(f"/api/accounts/{X}/balance")).status_code == 410
        assert (await fleet.get("/api/accounts")).json() == {"accounts": []}


async def test_concurrent_deposits_with_one_idempotency_key_and_different_amounts_commit_only_one():
    async with replicas(2) as fleet:
        responses = await asyncio.gather(
            fleet.deposit(X, 50, key="K", on=0), fleet.deposit(X, 51, key="K", on=1)
        )
        assert sorted(response.status_code for response in responses) == [200, 422]
        (rejected,) = [response for response in responses if response.status_code == 422]
        assert rejected.json()["code"] == "IDEMPOTENCY_KEY_REUSED"
        assert len(await fleet.events(X)) == 1


async def test_an_idempotency_key_is_reusable_on_another_account_but_not_for_another_operation():
    async with replicas() as fleet:
        await fleet.deposit(X, 500, key="abc")
        assert (await fleet.deposit(Y, 700, key="abc")).status_code == 200
        for other in (fleet.withdraw(X, 500, key="abc"), fleet.transfer(X, Y, 500, key="abc")):
            response = await other
            assert (response.status_code, response.json()["code"]) == (
                422,
                "IDEMPOTENCY_KEY_REUSED",
            )


async def test_two_callers_with_the_same_idempotency_key_get_separate_responses():
    async with replicas(caller_header="X-Caller") as fleet:
        alice, bob = {"X-Caller": "alice"}, {"X-Caller": "bob"}
        first = await fleet.deposit(X, 500, key="abc", headers=alice)
        second = await fleet.deposit(X, 500, key="abc", headers=bob)
        assert second.json()["balanceCents"] == 1000
        again = await fleet.deposit(X, 500, key="abc", headers=alice)
        assert again.content == first.content
        nobody = await fleet.deposit(X, 500, key="abc")
        assert nobody.status_code == 400
        assert (await fleet.get("/api/accounts")).status_code == 400
        assert (await fleet.get("/healthz")).status_code == 200
        assert len(await fleet.events(X)) == 2


async def test_a_retried_request_body_is_compared_by_json_content_and_not_by_formatting():
    async with replicas(2) as fleet:
        bodies = {
            '{"amountCents":100,"memo":"x"}': 200,
            '{"memo":"x","amountCents":100}': 200,
            ' {\n"memo" : "\\u0078", "amountCents" : 100 } ': 200,
            '{"amountCents":100.0,"memo":"x"}': 400,
            '{"amountCents":1e2,"memo":"x"}': 400,
            '{"amountCents":101,"memo":"x"}': 422,
        }
        for number, (body, status) in enumerate(bodies.items()):
            path = f"/api/accounts/{str(X).upper() if number % 2 else X}/deposit"
            response = await fleet.post(path, content=body, key="K", on=number % 2)
            assert response.status_code == status, body
        assert response.json()["code"] == "IDEMPOTENCY_KEY_REUSED"
        assert len(await fleet.events(X)) == 1


async def test_twelve_concurrent_deposits_with_one_idempotency_key_on_three_replicas_commit_once():
    async with replicas(3) as fleet:
        await fleet.deposit(X, 1000)
        responses = await asyncio.gather(
            *(fleet.deposit(X, 500, key="K", on=number % 3) for number in range(12))
        )
        for number, response in enumerate(responses):
            if response.status_code != 200:
                assert response.json()["retryable"] is True
                responses[number] = await fleet.deposit(X, 500, key="K", on=number % 3)
        await asyncio.sleep(60)
        responses += [await fleet.deposit(X, 500, key="K", on=(n + 1) % 3) for n in range(12)]
        assert {response.status_code for response in responses} == {200}
        assert len({response.content for response in responses}) == 1
        assert responses[0].json()["balanceCents"] == 1500
        assert len(await fleet.events(X)) == 2


async def test_a_client_disconnect_does_not_cancel_its_request():
    async with replicas(2) as fleet:
        real, writing = fleet.log.write, asyncio.Event()

        async def seen(*arguments, **options):
            writing.set()
            return await real(*arguments, **options)

        fleet.log.write = seen
        requesting = asyncio.create_task(fleet.deposit(X, 50, key="K"))
        await writing.wait()
        requesting.cancel()
        with pytest.raises(asyncio.CancelledError):
            await requesting
        again = await fleet.deposit(X, 50, key="K", on=1)
        assert again.headers["idempotency-result"] == "original"
        assert len(await fleet.events(X)) == 1
        # The replica that was left alone recorded what it had begun: it responds without a read.
        fleet.log.read = None
        there = await fleet.get(f"/api/accounts/{X}/balance?minVersion=1")
        assert there.json()["balanceCents"] == 50


async def test_a_deposit_to_an_account_that_the_replica_has_cached_makes_one_log_write_and_no_read():
    async with replicas() as fleet:
        await fleet.deposit(X, 5)
        requested: list[str] = []

        def counted(name):
            real = getattr(fleet.log, name)

            async def send(*arguments, **options):
                requested.append(name)
                return await real(*arguments, **options)

            return send

        for name in ("read", "write", "details", "info"):
            setattr(fleet.log, name, counted(name))
        assert (await fleet.deposit(X, 5)).status_code == 200
        assert requested == ["write"]


async def test_a_deposit_without_an_idempotency_key_returns_400_when_keys_are_required():
    async with replicas(is_key_required=True) as fleet:
        response = await fleet.deposit(X, 50)
        assert (response.status_code, response.json()["code"]) == (400, "BAD_IDEMPOTENCY_KEY")
        assert await fleet.events(X) == []


async def test_the_info_endpoint_returns_the_same_config_digest_only_for_replicas_with_equal_settings():
    digests = []
    for settings in ({}, {"caller_header": "X-Caller"}, {"identity": _other_identity()}):
        async with replicas(2, **settings) as fleet:
            headers = {"X-Caller": "me"}
            infos = [(await fleet.get("/api/info", on=on, headers=headers)).json() for on in (0, 1)]
            assert infos[0]["configDigest"] == infos[1]["configDigest"]
            assert infos[0]["replica"] != infos[1]["replica"]
            assert infos[0]["windowSeconds"] == 90
            assert infos[0]["backend"] == "memory"
            digests.append(infos[0]["configDigest"])
    assert len(set(digests)) == 3


def _other_identity() -> ServiceIdentity:
    return ServiceIdentity.from_config("0d9e9cd1-0000-4000-8000-000000000002")


async def test_the_account_list_includes_configured_accounts_and_one_just_created_on_another_replica():
    async with replicas(2, names={Y: "Ada"}) as fleet:
        await fleet.deposit(X, 5)
        listed = (await fleet.get("/api/accounts", on=1)).json()
        assert listed == {"accounts": [{"id": str(Y), "name": "Ada"}, {"id": str(X), "name": ""}]}


async def test_a_replica_is_ready_and_accepts_deposits_if_the_log_server_does_not_support_the_info_call():
    """Readiness must not rest on an extension that only this product's servers have."""

    async def info(**_):
        raise NoFeedError

    async with replicas() as fleet:
        fleet.log.info = info
        assert (await fleet.get("/readyz")).status_code == 200
        assert (await fleet.deposit(X, 5)).status_code == 200


async def test_only_configured_accounts_are_listed_when_the_log_has_no_change_feed():
    async def feed(*_, **__):
        raise NoFeedError

    async with replicas(names={Y: "Ada"}) as fleet:
        fleet.log.feed = feed
        listed = await fleet.get("/api/accounts")
        assert listed.json() == {"accounts": [{"id": str(Y), "name": "Ada"}]}


async def test_a_replica_is_ready_only_while_its_log_responds():
    async with replicas() as fleet:
        assert (await fleet.get("/readyz")).status_code == 200
        await fleet.log._log.close()
        response = await fleet.get("/readyz")
        assert response.status_code == 503
        assert response.headers["retry-after"] == "1"
        assert (await fleet.get("/healthz")).status_code == 200
        rejected = await fleet.deposit(X, 5)
        assert rejected.status_code in (409, 503)
        assert rejected.json()["retryable"] is True


async def test_a_deposit_with_an_unknown_outcome_returns_409_and_succeeds_on_retry():
    async with replicas(policy=RetryPolicy(attempts_max=1)) as fleet:

        async def lost(_write, **_options):
            raise OutcomeUnknownError("timeout")

        fleet.log.write = lost
        response = await fleet.deposit(X, 5, key="K")
        assert (response.status_code, response.json()["outcome"]) == (409, "unknown")
        assert int(response.headers["retry-after"]) >= 1
        del fleet.log.write
        assert (await fleet.deposit(X, 5, key="K")).json()["balanceCents"] == 5


async def test_a_stopping_replica_finishes_running_requests_before_closing_the_log():
    async with replicas() as fleet:
        real, writing, kept = fleet.log.write, asyncio.Event(), []

        async def slow(write, **options):
            writing.set()
            await asyncio.sleep(3)
            return await real(write, **options)

        async def close():
            kept.extend(await fleet.events(X))

        fleet.log.write, fleet.log.close = slow, close
        requesting = asyncio.create_task(fleet.deposit(X, 5))
        await writing.wait()
        requesting.cancel()
        with pytest.raises(asyncio.CancelledError):
            await requesting
    assert len(kept) == 1


async def test_a_client_disconnect_in_the_middle_of_the_body_is_reported_as_a_bad_request():
    messages = [
        {"type": "http.request", "body": b'{"by":', "more_body": True},
        {"type": "http.disconnect"},
    ]

    async def receive():
        return messages.pop(0)

    scope = {"type": "http", "headers": [(b"content-type", b"application/json")]}
    with pytest.raises(ProblemError) as raised:
        await read_json(Request(scope, receive))
    assert raised.value.problem.code == "BAD_REQUEST"
