"""An API over HTTP: its responses mean to a sender what its published contract states."""

from contextlib import asynccontextmanager
from urllib.parse import quote
from uuid import uuid4

import httpx
import pytest
from fastapi import Depends, FastAPI, Request
from fastapi.responses import JSONResponse
from sqlalchemy import Column, Integer, MetaData, Table, Text, func, insert, select
from sqlalchemy.orm import Session

from landed import Landed
from landed.effects.contracts import check_contract
from landed.effects.models import (
    Fenced,
    InFlight,
    KeyConflict,
    NotExecuted,
    RejectedByApi,
    Success,
)
from landed.idempotency import (
    Capabilities,
    StoredResponse,
    contract_from,
    create_tables,
    guard,
    tombstone,
)
from landed.idempotency.key_store import scope_of
from landed.idempotency.models import fences, keys

pytestmark = pytest.mark.real_loop

own = MetaData()
charges = Table("their_charges", own, Column("id", Integer, primary_key=True), Column("key", Text))
PROMISES = Capabilities(key_retention_s=86_400.0, rejections=(402,))


SCOPE = scope_of("bank", "acct")


class Api:
    """The service, and a client of it."""

    def __init__(self, db, client):
        self.db, self.client = db, client

    async def charge(self, key=None, body=b'{"cents":1200}', **headers):
        sent = {name.replace("_", "-"): value for name, value in headers.items()}
        if key is not None:
            sent["Idempotency-Key"] = key
        path = "/fenced" if "Landed-Fence" in sent else "/charges"
        return await self.client.post(path, content=body, headers=sent)

    def count(self):
        with self.db.engine.connect() as conn:
            return conn.execute(select(func.count()).select_from(charges)).scalar_one()


@asynccontextmanager
async def api(db):
    landed, app = Landed("bank", db.engine, caller="acct"), FastAPI()
    landed.install(app)
    app.include_router(landed.key_router(PROMISES))
    with db.engine.begin() as conn:
        own.create_all(conn)

    async def body_of(request: Request) -> bytes:
        return await request.body()

    def charge(db: Session, body: bytes = Depends(body_of)):
        if b"declined" in body:
            return JSONResponse({"declined": True}, 402)
        db.execute(insert(charges))
        if b"commits" in body:
            db.connection().commit()
        if b"broken" in body:
            raise ZeroDivisionError
        return JSONResponse({"charge": 1}, 201)

    for path in ("/charges", "/charges/{number}"):
        app.api_route(path, methods=["POST", "PUT"])(landed.once(wait=0.05)(charge))
    app.post("/fenced")(landed.once(fence="header")(charge))
    transport = httpx.ASGITransport(app, raise_app_exceptions=False)
    async with httpx.AsyncClient(transport=transport, base_url="http://bank") as client:
        yield Api(db, client)


async def published(api):
    document = (await api.client.get("/.well-known/landed-api")).json()
    return contract_from(document, source="its own document, read in a test")


async def test_an_api_built_with_landed_responds_as_the_contract_that_it_publishes_describes(
    app_db,
):
    async with api(app_db) as bank:
        contract = await published(bank)
        assert check_contract(contract, api="bank") == ()

        async def meaning(*args, **headers):
            response = await bank.charge(*args, **headers)
            if response.status_code >= 400 and response.status_code != 402:
                assert response.headers["content-type"] == "application/problem+json"
                assert response.json()["status"] == response.status_code
            return contract.classify_status(str(response.status_code), result=response.content)

        key = str(uuid4())
        first = await meaning(key, Landed_Fence="invoice/i1/2")
        assert first == Success(b'{"charge":1}', None, "201")
        assert await meaning(key, Landed_Fence="invoice/i1/2") == first
        assert await meaning(key, b"other") == KeyConflict("422")
        assert await meaning("old", Landed_Fence="invoice/i1/1") == Fenced("412")
        assert await meaning("late", Landed_Expires="1") == NotExecuted(None, "408")
        assert await meaning("no", b"declined") == RejectedByApi(b'{"declined":true}', "402")
        assert (await bank.client.post("/idempotency-keys/never/tombstone")).status_code == 200
        assert await meaning("never") == Fenced("410")
        if app_db.is_postgres:
            with (
                app_db.engine.begin() as conn,
                guard(conn, scope=SCOPE, key="busy", fingerprint=b"") as op,
            ):
                assert await meaning("busy") == InFlight(None, "409")
                op.response = StoredResponse(201)
        assert bank.count() == 1


async def test_missing_or_malformed_idempotency_headers_get_400_and_a_500_response_stores_no_key(
    app_db,
):
    async with api(app_db) as bank:
        assert (await bank.charge()).status_code == 400
        assert (await bank.charge("k", Landed_Fence="newest")).status_code == 400
        assert (await bank.charge("k", Landed_Expires="soon")).status_code == 400
        for path, headers in [("/fenced", {}), ("/charges", {"Landed-Fence": "d/i/1"})]:
            response = await bank.client.post(path, headers={"Idempotency-Key": "k", **headers})
            assert (response.status_code, "Landed-Fence" in response.text) == (400, True)
        assert (await bank.charge("k", b"broken")).status_code == 500
        assert (await bank.client.get("/idempotency-keys/k")).status_code == 404
        assert (await bank.charge("k")).status_code == 201
        assert bank.count() == 1


async def test_a_retrys_response_is_marked_as_replayed_and_a_fence_rejection_reports_the_current_version(
    app_db,
):
    async with api(app_db) as bank:
        for replayed in ("false", "true"):
            response = await bank.charge("k5", Landed_Fence="d/i/5")
            assert response.headers["idempotent-replayed"] == replayed
        rejected = await bank.charge("k4", Landed_Fence="d/i/4")
        assert rejected.json()["current_version"] == 5


async def test_the_key_lookup_and_tombstone_endpoints_report_whether_a_request_was_executed(app_db):
    async with api(app_db) as bank:
        await bank.charge("k")
        found = await bank.client.get("/idempotency-keys/k")
        assert (found.status_code, found.content) == (200, b'{"charge":1}')
        assert found.headers["landed-key-state"] == "completed"
        assert found.headers["landed-response-status"] == "201"
        executed = await bank.client.post("/idempotency-keys/k/tombstone")
        assert (executed.status_code, executed.content) == (409, b'{"charge":1}')
        await bank.client.post("/idempotency-keys/k2/tombstone")
        assert (await bank.client.get("/idempotency-keys/k2")).json() == {"state": "tombstoned"}


async def test_key_lookups_and_tombstones_report_a_stored_402_as_rejected(app_db):
    async with api(app_db) as bank:
        assert (await bank.charge("k", b"declined")).status_code == 402
        found = await bank.client.get("/idempotency-keys/k")
        assert (found.status_code, found.headers["landed-key-state"]) == (404, "rejected")
        tombstoned = await bank.client.post("/idempotency-keys/k/tombstone")
        assert (tombstoned.status_code, tombstoned.headers["landed-key-state"]) == (200, "rejected")
        assert (await bank.charge("k", b"declined")).headers["idempotent-replayed"] == "true"
        assert bank.count() == 0


# --- One key, one request ------------------------------------------------------------------------


async def test_quoted_and_unquoted_forms_of_a_key_execute_once(app_db):
    """Guards against readers of keys that differ from each other."""
    async with api(app_db) as bank:
        for spelling in ("k1", '"k1"', ' "k1" '):
            assert (await bank.charge(spelling)).status_code == 201
        assert bank.count() == 1


async def test_a_different_request_with_a_used_key_never_gets_the_stored_response(app_db):
    """Guards against a key that is bound to less than the whole request."""
    async with api(app_db) as bank:

        async def status_of(method, url, body):
            headers = {"Idempotency-Key": "k", "Content-Type": "application/json"}
            response = await bank.client.request(method, url, content=body, headers=headers)
            return response.status_code

        assert await status_of("POST", "/charges/1?currency=EUR", b'{"a": 1, "b": 2}') == 201
        assert await status_of("POST", "/charges/1?currency=EUR", b'{"b":2,"a":1}') == 201
        for other in (
            ("POST", "/charges/2?currency=EUR", b'{"a": 1, "b": 2}'),
            ("POST", "/charges/1?currency=USD", b'{"a": 1, "b": 2}'),
            ("PUT", "/charges/1?currency=EUR", b'{"a": 1, "b": 2}'),
            ("POST", "/charges/1?currency=EUR", b'{"a": 1, "b": 3}'),
        ):
            assert await status_of(*other) == 422, other
        assert bank.count() == 1


@pytest.mark.parametrize("name", ["Idempotency-Key", "Landed-Fence", "Landed-Expires"])
async def test_a_repeated_idempotency_fence_or_expiry_header_gets_400(app_db, name):
    """Guards against taking one of two values, where a proxy may have taken the other."""
    value = {"Idempotency-Key": "k2", "Landed-Fence": "d/i/1", "Landed-Expires": str(2**50)}[name]
    headers = [("Idempotency-Key", "k1"), (name, value)]
    headers += [(name, value)] if name != "Idempotency-Key" else []
    async with api(app_db) as bank:
        assert (await bank.client.post("/charges", headers=headers)).status_code == 400
        assert bank.count() == 0


@pytest.mark.parametrize(
    "key", ["a/b", "a/tombstone", '"a b"', r'"a\"b"', "%2F", '"100%"', '".."', "a//"]
)
async def test_every_valid_idempotency_key_works_with_the_lookup_and_tombstone_endpoints(
    app_db, key
):
    """Guards against a lookup that returns "not found" for an executed key."""
    header = key if key != "%2F" else '"%2F"'
    path = f"/idempotency-keys/{quote(key, safe='')}"
    async with api(app_db) as bank:
        absent = await bank.client.get(path)
        assert (absent.status_code, absent.headers["landed-key-state"]) == (404, "absent")
        assert (await bank.charge(header)).status_code == 201
        assert (await bank.client.get(path)).headers["landed-key-state"] == "completed"
        assert (await bank.client.post(f"{path}/tombstone")).headers[
            "landed-key-state"
        ] == "completed"


async def test_a_lookup_of_an_invalid_key_is_rejected_instead_of_reported_absent(app_db):
    """Guards against "absent" as the response to a malformed lookup."""
    async with api(app_db) as bank:
        for path in (
            "/idempotency-keys/",
            f"/idempotency-keys/{'x' * 256}",
            "/idempotency-keys/k%C3%A4se",
        ):
            assert (await bank.client.get(path)).status_code == 400


async def test_the_idempotency_tables_never_store_the_callers_identity_in_plain_text(app_db):
    """Guards against credentials that lie readable in the database."""
    with app_db.engine.begin() as conn:
        create_tables(conn)
        for key in ("k", "s"):
            operation = guard(
                conn, scope="Bearer s3cr3t", key=key, fingerprint=b"", fence=("d", key, 1)
            )
            with operation as op:
                op.response = StoredResponse(201)
        tombstone(conn, scope="Bearer s3cr3t", key="tombstoned")
        kept = [tuple(row) for table in (keys, fences) for row in conn.execute(select(table))]
    assert len(kept) == 5
    assert "s3cr3t" not in repr(kept)


async def test_a_route_that_commits_and_then_fails_leaves_no_rows(app_db):
    async with api(app_db) as it:
        assert (await it.charge("k", b'"commits, then is broken"')).status_code == 500
        assert it.count() == 0
