"""What a copy of the database, a log or another client can learn about a response."""

import base64
import uuid
from typing import Annotated

import pytest
from sqlalchemy import select, update

from landed import Key, Rejected, StoredResponse
from landed.base import encryption_keys as payload_keys
from landed.idempotency import records
from landed.idempotency.tables import keys, metadata
from landed.ops.data.key_rotation import reencrypt_stored

TOKEN = "sk_live_0123456789"
KEY = str(uuid.uuid4())
PATHS = "/once", "/run", "/rejected"


@pytest.fixture
def starts(shop):
    """Add three routes that respond with the token, and return the list of their starts."""
    started = []

    def create(_db, is_rejected: bool) -> str:
        started.append("run")
        if is_rejected:
            raise Rejected("exists", TOKEN)
        return TOKEN

    @shop.route("/once")
    @shop.once
    def once(fails: bool = False):
        started.append("once")
        if fails:
            raise Rejected("failed", status=500)
        return TOKEN

    @shop.route("/{name}")
    def run(name: str, db: shop.Db, key: Annotated[Key, shop.landed.idempotency_key()]):
        assert key.value not in repr(key)
        return shop.landed.run_sync(create, key, db, name == "rejected")

    return started


def dump(shop) -> str:
    with shop.engine.connect() as conn:
        return repr(conn.execute(select(keys)).all())


def set_outcome(shop, outcome: bytes) -> None:
    with shop.engine.begin() as conn:
        conn.execute(update(keys).values(outcome=outcome))


def read_outcome(shop) -> bytes:
    with shop.engine.connect() as conn:
        return conn.scalars(select(keys.c.outcome)).one()


@pytest.mark.parametrize("path", PATHS)
async def test_only_the_clients_key_reveals_a_stored_response(shop, starts, path):
    first, retry = await shop.post(path, KEY), await shop.post(path, KEY)
    assert (TOKEN in first.text, retry.text, len(starts)) == (True, first.text, 1)
    assert (TOKEN in dump(shop), KEY in dump(shop)) == (False, False)
    status = await shop.landed.key_status(KEY, caller="anonymous")
    assert TOKEN.encode() in status.response.body


@pytest.mark.parametrize("path", PATHS[:2])
async def test_a_response_that_an_earlier_release_stored_is_replayed(shop, starts, path):
    await shop.post(path, KEY)
    set_outcome(shop, b'[["content-type", "application/json"]]\n"from 0.6.0"')
    assert [(await shop.post(path, KEY)).json() for _ in range(2)] == ["from 0.6.0"] * 2
    assert len(starts) == 1


async def test_a_modified_response_counts_as_erased(shop, starts):
    await shop.post("/once", KEY)
    stored = read_outcome(shop)
    for modified in stored[:-1] + bytes([stored[-1] ^ 1]), stored[:3]:
        set_outcome(shop, modified)
        retry = await shop.post("/once", KEY)
        assert (retry.content, retry.headers["landed-response-erased"]) == (b"", "true")
    assert len(starts) == 1


async def test_an_operators_response_is_encrypted_at_the_next_retry(shop, starts):
    await shop.post("/once?fails=1", KEY)
    digest = bytes.fromhex((await shop.post("/once?fails=1", KEY)).json()["request_id"])
    with shop.engine.begin() as conn:
        assert records.resolve(conn, digest, StoredResponse(201, TOKEN.encode()))
    assert [(await shop.post("/once?fails=1", KEY)).text for _ in range(2)] == [TOKEN] * 2
    assert (TOKEN in dump(shop), len(starts)) == (False, 1)


async def test_a_rotation_of_the_payload_keys_needs_no_clients_key(shop, starts, monkeypatch):
    old, new = (base64.b64encode(bytes([number]) * 32).decode() for number in (1, 2))

    def use(*secrets):
        monkeypatch.setattr(payload_keys, "_PROCESS_KEYS", [payload_keys.PayloadKeys(secrets)])

    use(old)
    await shop.post("/once", KEY)
    use(new, old)
    reencrypt_stored(shop.landed.runtime.database, metadata, lambda _: None)
    use(new)
    assert ((await shop.post("/once", KEY)).json(), len(starts)) == (TOKEN, 1)


# --- Anonymous keys


@pytest.mark.parametrize("path", PATHS[:2])
async def test_a_short_anonymous_key_starts_nothing_in_production(shop, starts, monkeypatch, path):
    monkeypatch.delenv("PYTEST_CURRENT_TEST")
    for key in "1", "1799154861123456789":
        response = await shop.post(path, key)
        assert (response.status_code, "Send a UUID" in response.text, starts) == (400, True, [])
    assert (await shop.post(path, "V1StGXR8_Z5jdHi6B-myT")).json() == TOKEN


@pytest.mark.parametrize("path", PATHS[:2])
async def test_a_short_key_that_is_stored_is_replayed_until_it_expires(
    shop, starts, monkeypatch, path
):
    await shop.post(path, "1")
    monkeypatch.delenv("PYTEST_CURRENT_TEST")
    assert (await shop.post(path, "1")).json() == TOKEN
    with shop.engine.begin() as conn:
        records.erase_expired(conn, -(10**6), rows_max=1)
    assert ((await shop.post(path, "1")).status_code, len(starts)) == (400, 1)


async def test_a_short_key_is_accepted_from_a_user_and_in_development(shop, monkeypatch, caplog):
    monkeypatch.delenv("PYTEST_CURRENT_TEST")
    path = f"/{uuid.uuid4()}"  # each route warns once in a process
    shop.route("/user")(shop.once(caller=lambda: "ann")(lambda: 1))
    shop.route(path)(shop.once(lambda: 2))
    assert ((await shop.post("/user", "1")).json(), caplog.text) == (1, "")
    monkeypatch.setenv("LANDED_DEV", "1")
    assert [(await shop.post(path, key)).json() for key in "12"] == [2, 2]
    assert caplog.text.count("would get a 400") == 1
