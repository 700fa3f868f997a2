"""A rejection that follows an unknown outcome, with and without ``checks_key_first``."""

import io
import itertools
from contextlib import suppress
from http import HTTPStatus

import httpx
import pytest
import requests
import stripe
from sqlalchemy import update
from sqlalchemy.orm import Session

from landed import Api, ConfigurationError, Found, Rejected, Result
from landed.db.schema.tables import incidents
from landed.effects import Contract, KeySupport
from landed.idempotency.contract import Capabilities, describe_capabilities
from landed.providers import Stripe
from tests.support.databases import LONG_BACKOFF_S, on_sqlite
from tests.support.effect_shop import DAY, EffectShop, age_checks
from tests.support.internals import attempts, effects

DECLARED = {"idempotency_ttl": DAY, "checks_key_first": True}
VAGUE = (401, 403, 404, 407, 409, 425, 429)


async def attempt_twice(shop, effect, *arguments):
    """Run one effect at a time, because many failures in a row would open the circuit breaker."""
    shop.enqueue(effect, *arguments)
    await shop.retry(2)


def script(shop, *responses):
    """Give each key these responses in order, and then the last one. ``None`` is a lost response."""

    def respond(request):
        if request.method == "GET":
            return httpx.Response(200, json={"code": "sold_out"})
        key = request.headers["idempotency-key"]
        count = sum(sent.headers.get("idempotency-key") == key for sent in shop.requested)
        status = responses[min(count, len(responses)) - 1]
        if status is None:
            raise httpx.ReadError("lost")
        if status == "from the path":
            status = int(request.url.path[1:])
        return httpx.Response(status, json={"code": "sold_out"})

    shop.responses = respond


def outcomes(shop):
    return {result.key: result.succeeded for result in shop.results}


def add_effect(shop, function, **options):
    effect = shop.landed.effect(shop.api, key="{order}", **options)(function)

    @effect.done
    def record(result: Result, db: Session):
        shop.results.append(result)

    return effect


def is_sold_out(error):
    return error.response.json()["code"] == "sold_out"


def return_it(response, api):
    return response


def raise_status(response, api):
    response.raise_for_status()


def raise_rejected(response, api):
    if not response.is_success and response.status_code != 503:
        raise Rejected(response.json()["code"])
    response.raise_for_status()


def read_again(response, api):
    raise Rejected(api.get("/stock").json()["code"])


STATUSES = (404, 409, 422)
REACTIONS = {
    # What the function does with the response, its fail_on, and the statuses that are then final.
    "status": (return_it, STATUSES, {422}),
    "raised status": (raise_status, STATUSES, {422}),
    "class": (raise_status, httpx.HTTPStatusError, {422}),
    "predicate": (
        raise_status,
        lambda e: e.response.status_code < 500 and is_sold_out(e),
        {*STATUSES},
    ),
    "Rejected": (raise_rejected, None, {*STATUSES}),
    "Rejected after a read": (read_again, None, {422}),
    "unexpected": (return_it, None, set()),
}


@on_sqlite
@pytest.mark.slow
@pytest.mark.parametrize(
    ("client", "is_declared"),
    [
        ("api", True),
        ("api", False),
        ("via", True),
        pytest.param("via", False, marks=pytest.mark.long),
        ("api.key", True),
        pytest.param("api.key", False, marks=pytest.mark.long),
    ],
)
async def test_a_refused_repeat_is_final_only_with_proof(app_db, client, is_declared):
    """Try each way of handling a response with each status after a 503. The order number is the status."""
    shop = EffectShop(app_db, idempotency_ttl=DAY, checks_key_first=is_declared)
    script(shop, 503, "from the path")
    transport, options = shop.api.transport, {}
    if client == "via":
        transport = options["via"] = shop.api.record(transport, strict=True)
    sdk = httpx.Client(base_url=shop.api.url, transport=transport)

    def define(react):
        def write(api, order: int, reaction: str):
            if client == "api":
                return react(api.post(f"/{order}"), api)
            headers = {"idempotency-key": api.key} if client == "api.key" else {}
            return react(sdk.post(f"/{order}", headers=headers), api)

        return write

    defined = {
        name: add_effect(shop, define(react), name=f"write{number}", fail_on=fail_on, **options)
        for number, (name, (react, fail_on, _)) in enumerate(REACTIONS.items())
        # Without a record of the 503, Landed would believe this function's first rejection.
        if client != "api.key" or react is not read_again
    }
    expected = set()
    async with shop:
        for name, status in itertools.product(defined, STATUSES):
            await attempt_twice(shop, defined[name], status, name)
            if is_declared and client != "api.key" and status in REACTIONS[name][2]:
                expected.add((name, status, False))
    assert len(shop.requested) >= 2 * len(defined) * len(STATUSES)
    received = {(one.arguments["reaction"], int(one.key), one.succeeded) for one in shop.results}
    assert received == expected


@pytest.mark.slow
@on_sqlite
async def test_no_bare_vague_status_is_final(app_db):
    shop = EffectShop(app_db, **DECLARED)
    script(shop, None, "from the path")

    async def write(api, order: int):
        return await api.post(f"/{order}")

    effect = add_effect(shop, write, fail_on=(*VAGUE, 410))
    async with shop:
        for status in (*VAGUE, 410):
            await attempt_twice(shop, effect, status)
    assert len(shop.requested) >= 2 * (len(VAGUE) + 1)
    assert outcomes(shop) == {"410": False}


@pytest.mark.slow
@pytest.mark.parametrize("part", ["json", "params"])
async def test_the_refusal_of_a_changed_request_is_not_final(app_db, part):
    """Under the IETF draft, the provider may reject it because it has executed the first request."""
    shop = EffectShop(app_db, **DECLARED)
    script(shop, None, 422)

    def write(api, order: str):
        is_changed = order != "same"
        response = api.post("/", **{part: {"sent": is_changed and len(shop.requested)}})
        if order == "recognized":
            raise Rejected(response.json()["code"])

    effect = add_effect(shop, write, fail_on=422)
    async with shop:
        for order in ("same", "changed", "recognized"):
            await attempt_twice(shop, effect, order)
    assert outcomes(shop) == {"same": False}


@on_sqlite
@pytest.mark.parametrize(("create", "expected"), [(bytes, {"7": False}), (io.BytesIO, {})])
async def test_a_stream_is_not_known_to_be_repeated_unchanged(app_db, create, expected):
    shop = EffectShop(app_db, **DECLARED)
    script(shop, 504, 422)
    session = shop.api.record(requests.Session(), strict=True)

    def write(api, order: int):
        body = create(b"an invoice")
        session.post(shop.api.url, data=body)
        return session.post(shop.api.url, data=body)

    effect = add_effect(shop, write, fail_on=422, via=session)
    async with shop:
        shop.enqueue(effect, 7)
        await shop.work()
    assert (len(shop.requested), outcomes(shop)) == (2, expected)


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(("react", "expected"), [(return_it, {}), (raise_rejected, {"7": False})])
async def test_a_bare_status_needs_a_record_of_the_first_request(app_db, react, expected):
    """An attempt has none if it was interrupted."""
    shop = EffectShop(app_db, **DECLARED)
    script(shop, None, 422)

    def write(api, order: int):
        return react(api.post("/"), api)

    effect = add_effect(shop, write, fail_on=422, backoff=LONG_BACKOFF_S)
    async with shop:
        shop.enqueue(effect, 7)
        await shop.work()
        app_db.transact(lambda conn: conn.execute(update(attempts).values(request_digest=None)))
        await shop.retry()
    assert (len(shop.requested), outcomes(shop)) == (2, expected)


@on_sqlite
async def test_a_refusal_before_the_write_is_not_final(app_db):
    """The function checks the stock, which its own first request may have used up."""
    shop = EffectShop(app_db, **DECLARED)
    script(shop, None)

    async def write(api, order: int):
        headers = {"idempotency-key": api.key}
        if shop.requested:
            raise Rejected("sold_out")
        return await api.post("/", headers=headers)

    effect = add_effect(shop, write)
    async with shop:
        shop.enqueue(effect, 7)
        await shop.retry(2)
    assert ([one["kind"] for one in app_db.incidents()], shop.results) == (["rejected_repeat"], [])


@on_sqlite
async def test_a_refusal_after_the_key_has_expired_is_not_final(app_db):
    shop = EffectShop(app_db, **DECLARED)
    script(shop, None, 422)
    effect = shop.effect(fail_on=422, on_unknown="retry", has_done=True, backoff=LONG_BACKOFF_S)
    async with shop:
        shop.enqueue(effect, 7)
        await shop.work()
        app_db.transact(lambda conn: conn.execute(update(effects).values(key_known_since=1)))
        await shop.retry()
    assert ([one["kind"] for one in app_db.incidents()], shop.results) == (["rejected_repeat"], [])


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ({"idempotency_ttl": DAY}, DECLARED, {"7": False}),
        (DECLARED, {"idempotency_ttl": DAY}, {}),
        ({}, DECLARED, {}),  # the provider was not known to remember the first request's key
    ],
    ids=["added", "removed", "added with the ttl"],
)
async def test_the_running_release_decides(app_db, before, after, expected):
    old, new = EffectShop(app_db, **before), EffectShop(app_db, **after)
    first, _ = (
        shop.effect(fail_on=422, on_unknown="retry", has_done=True, backoff=LONG_BACKOFF_S)
        for shop in (old, new)
    )
    script(old, 503)
    script(new, 422)
    async with old:
        old.enqueue(first, 7)
        await old.work()
    async with new:
        await new.retry()
    assert (len(new.requested), outcomes(new)) == (1, expected)


def test_the_declaration_is_neither_stored_nor_published():
    """So an older release reads the same contract, and no service under ``landed.run`` declares it."""
    assert Api("acme", **DECLARED).contract == Api("acme", idempotency_ttl=DAY).contract
    document = describe_capabilities(Capabilities(key_retention=DAY))
    published = Contract.from_document(document, source="a service")
    assert not Api("acme", contract=published, idempotency_ttl=DAY).checks_key_first


def test_the_declaration_needs_a_replayed_response():
    with pytest.raises(ConfigurationError, match="Set idempotency_ttl"):
        Api("acme", checks_key_first=True)
    refusing = Contract(key=KeySupport(same_key="deduplicates_without_result"))
    with pytest.raises(ConfigurationError, match="deduplicates_without_result"):
        Api("acme", contract=refusing, **DECLARED)


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    ("responses", "beginning"),
    [
        ((503, 422), "Attempt 1 got status 503. acme rejected the retry"),
        ((None, 422), "Attempt 1 got no response. acme rejected the retry"),
        ((503, 409), "Attempt 1 got status 503. The last retry got status 409."),
    ],
)
async def test_the_incident_names_the_first_failure_and_the_declaration(
    app_db, responses, beginning
):
    shop = EffectShop(app_db, idempotency_ttl=DAY)
    script(shop, *responses)
    effect = shop.effect(fail_on=(409, 422), has_done=True)
    async with shop:
        shop.enqueue(effect, 7)
        await shop.retry(2)
        age_checks(app_db)
        await shop.retry()
        (incident,) = await shop.incidents()
    assert incident["description"].lower().startswith(beginning.lower())
    assert "checks_key_first=True" in incident["description"]
    assert "lost" not in incident["summary"] + incident["description"]


@on_sqlite
async def test_the_incident_of_a_repeat_within_an_attempt_names_the_first_status(app_db):
    shop = EffectShop(app_db, idempotency_ttl=DAY)
    script(shop, 503, 422)

    async def write(api, order: int):
        await api.post("/")
        return await api.post("/")

    effect = add_effect(shop, write, fail_on=422)
    async with shop:
        shop.enqueue(effect, 7)
        await shop.work()
        (incident,) = await shop.incidents()
    assert "status 503" in incident["error"]["text"]


STRIPE_REFUSALS = {
    # The responses after a 503, which are all requested, and whether the last one is final.
    "declined": ([402], True),
    "replayed": (["replay"], True),
    "stored": ([400, "replay"], True),
    "stored before a 503": ([400, 503, "replay"], True),
    "not stored": ([400, 400], False),
    "not stored before a 503": ([400, 503, 400], False),
}


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("client", ["api.stripe", "api.key", "unexpected", "an earlier call"])
async def test_stripe_refusals_are_final_if_they_are_replayed(app_db, client):
    """What the function expects decides only whether a final refusal is held."""
    shop = EffectShop(app_db)
    shop.api = Stripe.api("sk_test_x")
    scripts = {name: [503, *responses] for name, (responses, _) in STRIPE_REFUSALS.items()}
    sent = dict.fromkeys(scripts, 0)

    def respond(request):
        name = request.content.decode().removeprefix("charge=").replace("+", " ")
        sent[name] += 1
        status, body = scripts[name][: sent[name]][-1], {"error": {"code": "balance_insufficient"}}
        if status == "replay":
            return httpx.Response(400, json=body, headers={"Idempotent-Replayed": "true"})
        return httpx.Response(status, json=body)

    shop.api.transport = httpx.MockTransport(respond)

    class Network(stripe.HTTPClient):
        name = "test"

        def request(self, method, url, headers, post_data=None, **_):
            response = respond(httpx.Request(method, url, content=post_data))
            echo = {"Idempotency-Key": headers["Idempotency-Key"]}
            return response.content, response.status_code, {**response.headers, **echo}

    sdk = stripe.StripeClient("sk_test_x", http_client=Network(), max_network_retries=0)

    def refund(api, order: str):
        if client in ("api.key", "an earlier call"):
            options = {"idempotency_key": api.key}
            if client == "an earlier call":
                sdk.v1.refunds.create({"charge": order})
            return sdk.v1.refunds.create({"charge": order}, options)
        return api.stripe.v1.refunds.create({"charge": order})

    fail_on = None if client == "unexpected" else lambda error: error.http_status < 500
    effect = add_effect(shop, refund, fail_on=fail_on)
    async with shop:
        for name in STRIPE_REFUSALS:
            await attempt_twice(shop, effect, name)
            await shop.retry()
        states = {name: (await effect.get(name)).state for name in STRIPE_REFUSALS}
        descriptions = [incident["description"] for incident in await shop.incidents()]
    final = {name for name, (*_, is_final) in STRIPE_REFUSALS.items() if is_final}
    if client == "an earlier call":
        final = set()
    else:
        assert sent == {name: len(responses) for name, responses in scripts.items()}
    assert states == {name: "rejected" if name in final else "unknown" for name in STRIPE_REFUSALS}
    assert outcomes(shop) == dict.fromkeys({"declined"} if fail_on is None else final, False)
    assert descriptions
    assert "checks_key_first" not in "".join(descriptions)


STORING = {"idempotency_ttl": DAY, "contract": Contract(stores_errors="all")}


@pytest.mark.slow
async def test_another_process_knows_that_a_refusal_was_already_sent_again(app_db):
    old, new = EffectShop(app_db, **STORING), EffectShop(app_db, **STORING)
    first, _ = (shop.effect(fail_on=422, backoff=LONG_BACKOFF_S) for shop in (old, new))
    script(old, None, 422, 503)
    script(new, 422)
    async with old:
        await attempt_twice(old, first, 7)
    async with new:
        await new.retry(2)
    assert (len(old.requested), len(new.requested)) == (3, 1)
    assert [one["kind"] for one in app_db.incidents()] == ["rejected_repeat"]


@on_sqlite
async def test_a_refusal_of_the_last_retry_is_not_sent_again(app_db):
    shop = EffectShop(app_db, **STORING)
    script(shop, None, 422)
    effect = shop.effect(fail_on=422, retries=1)
    async with shop:
        await attempt_twice(shop, effect, 7)
    assert (len(shop.requested), app_db.incidents()[0]["kind"]) == (2, "rejected_repeat")


@pytest.mark.slow
@on_sqlite
async def test_a_refusal_that_awaits_its_replay_opens_no_incident(app_db):
    shop = EffectShop(app_db, **STORING)
    script(shop, 503, 503, 422, 402)
    effect = shop.effect(has_done=True)
    async with shop:
        await attempt_twice(shop, effect, 7)
        age_checks(app_db)
        await shop.retry()
    assert (outcomes(shop), app_db.count(incidents)) == ({"7": False}, 0)


@pytest.mark.parametrize(
    ("responses", "despite", "expected"),
    [
        ((409,), 409, [True]),
        ((None, 409), 409, [True]),
        ((404,), HTTPStatus.NOT_FOUND, [True]),
        ((410,), (404, 410), [True]),
        ((409,), (404, 410), []),
        ((409,), None, []),
        ((402,), None, [False]),
        ((402,), 409, [False]),
        ((None, 422), 409, []),
        ((None,), 409, []),
    ],
)
async def test_found_overrules_only_the_rejection_that_it_names(
    app_db, responses, despite, expected
):
    shop = EffectShop(app_db)
    script(shop, *responses)

    def create(api, order: int):
        with suppress(httpx.TransportError):
            api.post("/orders")
        return Found({"id": order}, despite=despite)

    effect = add_effect(shop, create, on_unknown="retry")
    async with shop:
        await attempt_twice(shop, effect, 7)
    assert list(outcomes(shop).values()) == expected
    assert all(result.value == {"id": 7} for result in shop.results if result.succeeded)


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("is_recorded", [True, False])
async def test_found_with_the_response_overrules_no_status_that_is_retried_or_unknown(
    app_db, is_recorded
):
    shop = EffectShop(app_db)
    script(shop, "from the path")

    async def create(api, order: int):
        response = httpx.Response(order, json={"code": "sold_out"})
        return Found(await api.post(f"/{order}") if is_recorded else response, despite=order)

    effect = add_effect(shop, create, on_unknown="retry")
    async with shop:
        for status in (404, 409, 412, 401, 403, 408, 429, 503):
            shop.enqueue(effect, status)
            await shop.retry(1)
    assert {result.key: (result.value, result.status_code) for result in shop.results} == {
        str(status): ({"code": "sold_out"}, status) for status in (404, 409, 412)
    }
