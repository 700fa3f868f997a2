"""Application shapes that ``@landed.once`` once changed or mishandled. Most run on PostgreSQL."""

import asyncio
import logging
import threading
import tracemalloc
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated, NewType
from uuid import uuid4

import anyio
import httpx
import pytest
import sqlmodel
from fastapi import (
    BackgroundTasks,
    Depends,
    FastAPI,
    Header,
    HTTPException,
    Request,
    Response,
    UploadFile,
)
from fastapi.responses import JSONResponse
from hypothesis import given
from hypothesis import strategies as st
from pydantic import BaseModel, Field, field_validator
from sqlalchemy import create_engine, event, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from landed import ConfigurationError, Landed, Rejected
from landed.idempotency.models import BodyDigest, request_fingerprint
from tests.both_databases.conftest import DIGEST_KEY

ON_POSTGRES = pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
ON_SQLITE = pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)


class Shop:
    """An application with a plain engine and a session dependency that closes without committing."""

    def __init__(self, url, caller="anonymous", **engine_options):
        self.engine = create_engine(
            url.replace("postgresql:", "postgresql+psycopg:"), **engine_options
        )
        self.sessions = sessionmaker(self.engine)
        self.app, self.landed = FastAPI(), Landed("tests", self.sessions, caller=caller)
        self.landed.install(self.app)
        self.once, self.route = self.landed.once, self.app.post
        self.Db = Annotated[Session, Depends(self.get_db)]
        self.sql("CREATE TABLE IF NOT EXISTS notes (what text)")

    def get_db(self):
        with self.sessions() as db:
            yield db

    def sql(self, statement):
        with self.engine.begin() as conn:
            result = conn.execute(text(statement))
            return list(result.scalars()) if result.returns_rows else None

    def notes(self):
        return sorted(self.sql("SELECT what FROM notes"))

    async def post(self, path="/", key="k", headers=None, **options):
        headers = {**(headers or {}), **({"idempotency-key": key} if key else {})}
        async with httpx.AsyncClient(
            transport=httpx.ASGITransport(self.app), base_url="http://shop"
        ) as http:
            return await http.post(path, headers=headers, **options)

    def own_session_in_middleware(self):
        """Commit below 400 or when the code is wrong, and return the matching dependency."""

        @self.app.middleware("http")
        async def unit_of_work(request, call_next):
            with self.sessions() as request.state.db:
                response = await call_next(request)
                if response.status_code <= 400:
                    request.state.db.commit()
            return response

        def get_db(request: Request):
            return request.state.db

        return Annotated[Session, Depends(get_db)]


@pytest.fixture
def make_shop(app_db):
    made = []

    def make(*args, **options):
        made.append(Shop(app_db.url, *args, **options))
        return made[-1]

    yield make
    for shop in made:
        asyncio.run(shop.landed.close())
        assert shop.engine.pool.checkedout() == 0, "a connection leaked"
        shop.engine.dispose()


@pytest.fixture
def shop(make_shop):
    return make_shop()


def write(db, what):
    db.execute(text("INSERT INTO notes (what) VALUES (:what)"), {"what": what})


def user(x_user: Annotated[str, Header()]):
    return x_user


# --- The dependency's transaction ----------------------------------------------------------------


@ON_POSTGRES
async def test_a_row_lock_taken_by_a_fastapi_dependency_is_held_until_the_idempotent_route_commits(
    shop,
):
    shop.sql("CREATE TABLE accounts AS SELECT 100 AS cents")

    def balance(db: shop.Db):
        return db.scalar(text("SELECT cents FROM accounts FOR UPDATE"))

    @shop.route("/")
    @shop.once
    def withdraw(cents: Annotated[int, Depends(balance)], db: shop.Db):
        if cents < 30:
            raise HTTPException(409)
        db.execute(text(f"UPDATE accounts SET cents = {cents - 30}"))
        db.commit()

    responses = await asyncio.gather(*[shop.post(key=str(n)) for n in range(10)])
    assert sorted(r.status_code for r in responses) == [200] * 3 + [409] * 7
    assert shop.sql("SELECT cents FROM accounts") == [10]


@ON_POSTGRES
async def test_a_database_role_set_by_a_dependency_applies_to_the_route_and_its_background_task(
    shop,
):
    role, seen = f"r{uuid4().hex}", []
    shop.sql(f"CREATE ROLE {role}")

    def as_tenant(db: shop.Db):
        db.execute(text(f"SET LOCAL ROLE {role}"))

    @shop.route("/", dependencies=[Depends(as_tenant)])
    @shop.once
    def whoami(db: shop.Db, tasks: BackgroundTasks):
        tasks.add_task(lambda: seen.append(db.scalar(text("SELECT current_user"))))
        return db.scalar(text("SELECT current_user"))

    assert [(await shop.post()).json() for _ in "ab"] == [role, role]
    assert seen == [role]


@ON_POSTGRES
@pytest.mark.parametrize("key", [None, "k"])
@pytest.mark.parametrize("commits_after_yield", [False, True])
async def test_a_database_error_that_a_route_catches_does_not_undo_its_earlier_commit(
    shop, key, commits_after_yield
):
    def get_db():
        with shop.sessions() as db:
            yield db
            if commits_after_yield:
                db.commit()

    @shop.route("/")
    @shop.once(key="optional")
    def place(db: Annotated[Session, Depends(get_db)], tasks: BackgroundTasks):
        write(db, "order")
        db.commit()
        with suppress(DBAPIError):
            db.execute(text("SELECT 1 / 0"))
        if not commits_after_yield:
            tasks.add_task(lambda: None)

    assert ((await shop.post(key=key)).status_code, shop.notes()) == (200, ["order"])


async def test_a_middleware_that_owns_the_session_commits_a_routes_writes_and_stored_response_or_neither(
    shop,
):
    @shop.route("/{status}")
    @shop.once
    def transfer(status: int, db: shop.own_session_in_middleware()):
        write(db, str(status))
        return JSONResponse({}, status)

    for status, is_replayed in [(402, "false"), (201, "true")]:
        _, retry = [await shop.post(f"/{status}", str(status)) for _ in "ab"]
        assert (retry.status_code, retry.headers["idempotent-replayed"]) == (status, is_replayed)
    assert shop.notes() == ["201"]


async def test_a_dependency_that_rejects_a_request_keeps_its_writes_in_the_middlewares_session(
    shop,
):
    session = shop.own_session_in_middleware()

    def check_code(db: session):
        write(db, "failed attempt")
        raise HTTPException(400)

    @shop.route("/", dependencies=[Depends(check_code)])
    @shop.once
    def pay(db: session): ...

    assert ((await shop.post()).status_code, shop.notes()) == (400, ["failed attempt"])


@pytest.mark.parametrize("writes", [False, True])
async def test_a_429_response_is_replayed_only_if_the_route_committed_writes(shop, writes):
    is_limited = [False, True]

    @shop.route("/")
    @shop.once
    def place(db: shop.Db):
        with db.begin():
            write(db, "attempt") if writes else db.scalar(text("SELECT count(*) FROM notes"))
        if is_limited.pop():
            raise HTTPException(429)

    assert [(await shop.post()).status_code for _ in "ab"] == [429, 429 if writes else 200]
    assert shop.notes() == ["attempt"] * writes


async def test_after_commit_listeners_and_background_tasks_run_once_after_the_database_commit(shop):
    seen = []

    @shop.route("/{end}")
    @shop.once
    def place(end: str, db: shop.Db, tasks: BackgroundTasks):
        event.listen(db, "after_commit", lambda _: seen.append(("listener", shop.notes())))
        tasks.add_task(lambda: seen.append(("task", shop.notes())))
        write(db, end)
        db.commit()
        event.listen(db, "after_commit", lambda _: seen.append("dropped"))
        write(db, "dropped")
        db.rollback()
        if end == "rejected":
            raise Rejected("sold_out")
        return Response(status_code=503 if end == "unavailable" else 200)

    for end in ("rejected", "unavailable", "ok", "ok"):
        await shop.post(f"/{end}", end)
    assert seen == [("listener", ["ok"]), ("task", ["ok"])]


async def test_a_route_can_enqueue_the_first_job_after_its_dependency_has_written(
    shop, monkeypatch
):
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())

    @shop.landed.job
    def remind(db: Session, order: int): ...

    def audit(db: shop.Db):
        write(db, "audit")

    @shop.route("/")
    @shop.once
    def place(_audit: Annotated[None, Depends(audit)], db: shop.Db):
        remind.later(db, 1)
        db.commit()

    assert ([(await shop.post()).status_code for _ in "ab"], shop.notes()) == (
        [200, 200],
        ["audit"],
    )


# --- Sessions ------------------------------------------------------------------------------------


async def test_a_session_parameter_without_a_dependency_comes_from_landeds_sessionmaker(make_shop):
    def login():
        with logins() as db:
            yield db.scalar(text("SELECT 'ann'"))

    shop, published = make_shop(login), []
    logins = sessionmaker(shop.engine)
    event.listen(shop.sessions, "after_commit", lambda _: published.append("order"))

    @shop.route("/")
    @shop.once
    def place(db: Session):
        write(db, "order")
        raise HTTPException(303, headers={"location": "/thanks"})

    assert [(await shop.post()).status_code for _ in "ab"] == [303, 303]
    assert shop.notes() == published == ["order"]


@ON_SQLITE
async def test_a_routes_session_is_found_behind_a_newtype_a_scoped_session_or_a_service(shop):
    writing = NewType("writing", Session)
    registry = scoped_session(shop.sessions, scopefunc=lambda: "the request")

    def get_registry():
        yield registry
        registry.remove()

    @dataclass
    class Service:
        db: shop.Db

    def new_type(db: writing = Depends(shop.get_db)):
        write(db, "a")
        db.commit()

    def scoped(db: Annotated[Session, Depends(get_registry)]):
        new_type(db)

    def unannotated(db=Depends(shop.get_db)):
        new_type(db)

    def service(service: Annotated[Service, Depends()]):
        new_type(service.db)

    def with_sqlmodel(db: sqlmodel.Session):
        assert db.exec(sqlmodel.select(1)).one() == 1
        db.connection().execute(text("INSERT INTO notes VALUES ('a')"))

    for function in (new_type, scoped, unannotated, service, with_sqlmodel):
        shop.route(f"/{function.__name__}")(shop.once(function))
        for is_replayed in ("false", "true"):
            response = await shop.post(f"/{function.__name__}", function.__name__)
            assert response.headers["idempotent-replayed"] == is_replayed
    assert shop.notes() == ["a"] * 5


async def test_an_async_route_with_a_sync_session_raises_if_it_awaits_after_committing(shop):
    shop.sql("INSERT INTO notes VALUES ('')")

    @shop.route("/")
    @shop.once
    async def count(db: shop.Db, awaits: bool = False):
        db.execute(text("UPDATE notes SET what = what || 'x'"))
        db.commit()
        if awaits:
            await anyio.lowlevel.checkpoint()

    await asyncio.gather(*[shop.post(key=str(n % 4)) for n in range(8)])
    with pytest.raises(ConfigurationError, match="awaits after committing"):
        await shop.post("/?awaits=1")
    assert shop.notes() == ["xxxx"]


@ON_POSTGRES
async def test_sync_routes_do_not_deadlock_when_the_thread_and_connection_pools_are_exhausted(
    make_shop,
):
    shop = make_shop(pool_size=1, max_overflow=0, pool_timeout=5)
    anyio.to_thread.current_default_thread_limiter().total_tokens = 2

    @shop.route("/")
    @shop.once
    def place(db: shop.Db) -> dict[str, bool]:
        write(db, "order")
        db.commit()
        return {"placed": True}

    responses = await asyncio.gather(*[shop.post(key=str(n)) for n in range(12)])
    assert [r.status_code for r in responses] == [200] * 12


@ON_SQLITE
async def test_an_idempotent_route_in_a_mounted_app_raises_until_landed_is_installed_on_that_app(
    shop,
):
    shop.app.mount("/v1", inner := FastAPI())

    @inner.post("/")
    @shop.once
    def place(db: Session):
        write(db, "order")

    with pytest.raises(ConfigurationError, match=r"landed\.install\(app\)"):
        await shop.post("/v1/")
    with pytest.raises(ConfigurationError, match=r"landed\.install\(app\)"):
        async with shop.app.router.lifespan_context(shop.app):
            pass
    assert shop.notes() == []
    shop.landed.install(inner)
    assert [(await shop.post("/v1/")).status_code for _ in "ab"] == [200, 200]
    assert shop.notes() == ["order"]


# --- Retries that a dependency or validator rejects ------------------------------------------------


@pytest.mark.parametrize("caller", ["anonymous", user])
async def test_a_retry_rejected_by_a_dependency_or_validator_gets_the_stored_response_except_for_401_403_429(
    make_shop, caller
):
    shop, rejection = make_shop(caller), []

    class Pickup(BaseModel):
        at: int

        @field_validator("at")
        @classmethod
        def is_in_future(cls, at):
            assert rejection != [422]
            return at

    def check():
        if rejection and rejection != [422]:
            raise HTTPException(rejection[0])

    def rows(card: str, pickup: Pickup, db: shop.Db): ...

    shop.route("/{card}", status_code=201, dependencies=[Depends(check)])(shop.once(rows))
    statuses = []
    for rejection[:] in ([], [404], [409], [422], [401], [403], [429]):
        statuses.append(
            (await shop.post("/c", headers={"x-user": "ann"}, json={"at": 1})).status_code
        )
    assert statuses == [201] * 4 + [401, 403, 429]
    rejection[:] = [404]
    for key, name in [("other", "ann"), ("k", "bob")]:
        response = await shop.post("/c", key, {"x-user": name}, json={"at": 1})
        assert response.status_code == 404


@ON_SQLITE
@pytest.mark.parametrize("caller", ["anonymous", lambda: "acme"])
async def test_a_response_stored_under_a_derived_key_is_not_replayed_to_an_unauthorized_user(
    make_shop, caller
):
    shop = make_shop(caller)

    def may_see(x_user: Annotated[str, Header()]):
        if x_user != "ann":
            raise HTTPException(404)

    @shop.route("/{project}", dependencies=[Depends(may_see)])
    @shop.once(key=lambda project: project)
    def token(project: int, db: shop.Db):
        return "secret"

    headers = [{"x-user": "ann"}, {"x-user": "bob"}, {}]
    assert [(await shop.post("/1", headers=h)).status_code for h in headers] == [200, 404, 422]


# --- Callers and keys ----------------------------------------------------------------------------


@ON_SQLITE
async def test_keys_are_scoped_by_caller_class_and_tenant_and_reuse_on_another_host_gets_422(
    make_shop,
):
    staff, customer = [type(name, (), {"id": 1})() for name in ("Staff", "Customer")]
    callers = [staff, customer, "Staff:1", 1, ("a", staff), ("b", staff), "a,Staff:1"]
    shop = make_shop(lambda x_n=Header(): callers[int(x_n)])

    @shop.route("/")
    @shop.once
    def secret(db: Session):
        return str(uuid4())

    secrets = [(await shop.post(headers={"x-n": str(n)})).text for n in [*range(7), *range(7)]]
    assert (len(set(secrets)), secrets[:7]) == (7, secrets[7:])
    assert (await shop.post(headers={"x-n": "0", "host": "other"})).status_code == 422
    direct = [shop.landed.run_sync(secret, key="k2", caller=who) for who in ("a", "b", "a")]
    assert direct[0] == direct[2] != direct[1]


@ON_POSTGRES
async def test_two_callers_with_one_key_do_not_wait_for_each_other(make_shop):
    shop, entered, leave = make_shop(user), threading.Event(), threading.Event()

    @shop.route("/")
    @shop.once(wait=30)
    def place(db: shop.Db, name: Annotated[str, Depends(user)]):
        if name == "ann":
            entered.set()
            assert leave.wait(20)

    ann = asyncio.create_task(shop.post(headers={"x-user": "ann"}))
    await asyncio.to_thread(entered.wait)
    assert (await shop.post(headers={"x-user": "bob"})).status_code == 200
    leave.set()
    assert (await ann).status_code == 200


@ON_SQLITE
async def test_startup_warns_if_the_caller_dependency_adds_authentication_to_a_public_route(
    make_shop, caplog
):
    shop = make_shop(user)

    def public(db: Session): ...

    def private(db: Session, name: Annotated[str, Depends(user)]): ...

    shop.route("/forgotten")(shop.once(public))
    shop.route("/public")(shop.once(caller="anonymous")(public))
    shop.route("/private")(shop.once(private))
    with caplog.at_level(logging.WARNING, "landed"):
        async with shop.app.router.lifespan_context(shop.app):
            assert (await shop.post("/public")).status_code == 200
    assert [record.args[0] for record in caplog.records] == ["/forgotten"]


async def test_a_key_derived_from_arguments_is_scoped_per_function_and_deduplicates_direct_calls(
    shop,
):
    @shop.route("/pay/{order}")
    @shop.once(key=lambda order: order)
    def pay(order: int, db: Session):
        write(db, f"pay {order}")

    @shop.route("/ship/{order}")
    @shop.once(key=lambda order: (order, "parcel"))
    def ship(order: int, db: Session):
        write(db, f"ship {order}")

    for path in ("/pay/7", "/ship/7") * 2:
        assert (await shop.post(path, None)).status_code == 200
    for _ in "ab":
        pay(8)
        with shop.sessions.begin() as db:
            write(db, "the caller's own")
            pay(9, db)
    assert shop.notes() == ["pay 7", "pay 8", "pay 9", "ship 7"] + ["the caller's own"] * 2
    with pytest.raises(ConfigurationError, match="not a valid key"):
        pay(object())


@ON_SQLITE
async def test_the_stored_request_hash_changes_with_the_applications_secret_hashing_key(
    make_shop, monkeypatch
):
    def sign_up(email: str, password: str, db: Session): ...

    fingerprints = []
    for secret in ("a" * 16, "a" * 16, "b" * 16):
        monkeypatch.setenv("LANDED_DIGEST_KEY", secret)
        shop = make_shop()
        shop.route("/")(shop.once(key=lambda email: email)(sign_up))
        await shop.post("/?email=ann&password=summer", None)
        fingerprints += shop.sql("DELETE FROM landed_idempotency_keys RETURNING fingerprint")
    assert fingerprints[0] == fingerprints[1] != fingerprints[2]


async def test_a_fence_derived_from_arguments_rejects_older_versions(shop):
    @shop.route("/{account}/{version}")
    @shop.once(fence=lambda account, version: (account, version))
    def set_plan(account: str, version: int, db: Session):
        write(db, f"{account}{version}")

    paths = ["/a/2", "/a/1", "/b/1", "/a/3", "/a/2"]
    assert [(await shop.post(p, p)).status_code for p in paths] == [200, 412, 200, 200, 200]
    assert shop.notes() == ["a2", "a3", "b1"]


# --- Bodies and results --------------------------------------------------------------------------


@ON_SQLITE
async def test_fingerprinting_a_large_upload_does_not_load_it_into_memory(shop):
    @shop.route("/")
    @shop.once
    def upload(file: UploadFile, db: Session):
        return file.size

    def send(boundary):
        async def body():
            yield f'--{boundary}\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\n'.encode()
            for _ in range(256):
                yield b"x" * 65536
            yield f"\r\n--{boundary}--\r\n".encode()

        kind = {"content-type": f"multipart/form-data; boundary={boundary}"}
        return shop.post(headers=kind, content=body())

    assert (await send("first")).json() == 16 << 20
    tracemalloc.start()
    try:
        retry = await send("second")
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert (retry.headers["idempotent-replayed"], peak < 8 << 20) == ("true", True)


@given(st.lists(st.sampled_from([b"-", b"--", b"a", b"b", b"--ab", b"x"])))
def test_the_hash_of_a_request_does_not_depend_on_how_its_body_is_split_into_chunks(chunks):
    kind = "multipart/form-data; boundary=ab"
    digest = BodyDigest(kind)
    for chunk in chunks:
        digest.update(chunk)
    whole = request_fingerprint("POST", "/", "", kind, b"".join(chunks))
    assert digest.fingerprint("POST", "/", "") == whole


class Placed(BaseModel):
    order_id: int = Field(alias="orderId")


@ON_SQLITE
async def test_repeating_landed_run_returns_the_stored_result_or_raises_the_stored_rejection(shop):
    def place(db: Session) -> Placed:
        return Placed(orderId=1)

    def reject(again: bool, db: Session) -> None:
        raise Rejected("no", retryable=again)

    def unreadable(db: Session) -> int:
        write(db, "order")
        return "seven"

    assert [await shop.landed.run(place, key="a") for _ in "ab"] == [Placed(orderId=1)] * 2
    for again in (True, False):
        with pytest.raises(Rejected) as caught:
            await shop.landed.run(reject, key="b", again=again)
        assert caught.value.retryable is again
    await shop.landed.purge_responses(timedelta(seconds=-60))
    with pytest.raises(Rejected, match="erased"):
        await shop.landed.run(reject, key="b", again=False)
    with pytest.raises(ConfigurationError, match="cannot be read back"):
        await shop.landed.run(unreadable, key="c")
    assert shop.notes() == []
