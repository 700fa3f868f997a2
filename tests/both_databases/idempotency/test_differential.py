"""``@landed.once`` does not change what an application does. The undecorated application is the oracle.

To rerun the shape that a failure names, add it to ``REGRESSIONS``.
"""

import asyncio
import functools
import itertools
import random
from contextlib import ExitStack
from typing import NamedTuple
from uuid import uuid4

import pytest
from sqlalchemy import Connection

from landed import ConfigurationError
from landed.fastapi.boundary import Boundary
from landed.fastapi.exchange import Exchange
from landed.idempotency import held
from landed.idempotency.held import HeldTransaction
from landed.idempotency.transaction import IdempotentTransaction
from landed.idempotency.writes import WriteWatch
from tests.both_databases.idempotency.shapes import (
    DEPENDENCIES,
    DRIVERS,
    FUNCTIONS,
    HAS_SCOPES,
    MIDDLEWARE,
    PLACEMENTS,
    POSTGRES_LEVELS,
    SQLITE_LEVELS,
    STRUCTURES,
    STYLES,
    Application,
    Database,
    Reply,
    Shape,
)

SAMPLE_SIZE = 100
LONG_BATCHES, LONG_BATCH_SIZE = 40, 100
REGRESSIONS = [
    "postgres_psycopg_in_async_def-serializable-engine_begin-reads-pay.commit.swallow",
    "sqlite-explicit_begin-middleware_closes-reads-pay.commit.swallow",
    "sqlite-explicit_begin-test_savepoint-reads-pay.raise429",
    "sqlite-explicit_begin-test_savepoint-commits-pay.raise429",
    "postgres_asyncpg-repeatable_read-close-reads-pay.commit.read.task",
    "postgres_asyncpg-repeatable_read-close-reads-pay.commit.write.task",
    "postgres_psycopg-read_committed-close-idle-pay.savepoints.commit.read.task",
    "sqlite_in_async_def-explicit_begin-test_savepoint-reads-pay.commit.write",
    "sqlite-explicit_begin-engine_connect-writes-pay.swallow-route",
    "sqlite_in_async_def-implicit_begin-close-writes-pay",
    "sqlite_in_async_def-implicit_begin-begin-translate_map-read",
    "aiosqlite-explicit_begin-close-writes-read.task",
    "postgres_psycopg-serializable-engine_begin-adds-add",
    "sqlite_in_async_def-implicit_begin-engine_begin-translate_map-pay.rollback",
    "aiosqlite-explicit_begin-test_savepoint-adds-pay.commit.swallow",
    "postgres_psycopg_in_async_def-read_committed-close-reads-pay.rollback.write.commit",
    "sqlite_in_async_def-implicit_begin-engine_connect-idle-listen.pay.commit",
    "postgres_asyncpg-read_committed-close-reads-pay.commit.domain-parameter-function-maps_errors",
    "sqlite-implicit_begin-close-reads-read.commit.domain-parameter-function-maps_errors",
    "aiosqlite-implicit_begin-middleware_commits-idle-pay.task",
    "postgres_psycopg-read_committed-begin-role_at_begin-pay.task",
    "postgres_asyncpg-read_committed-close-role_at_begin-pay.rollback.write.commit",
    "sqlite-implicit_begin-close-rejects_when_done-pay.commit-parameter-controller",
    "aiosqlite-implicit_begin-close-rejects_when_done-pay.commit-parameter-replica",
]
DIMENSIONS = STYLES, list(DEPENDENCIES), FUNCTIONS, PLACEMENTS, STRUCTURES, MIDDLEWARE


# --- The matrix ---------------------------------------------------------------------------------


def is_valid(shape):
    """Return whether the shape is a correct application that the guide lists as supported."""
    steps = shape.function.split(".")
    if "elsewhere" in steps and (not shape.is_postgres or shape.style.startswith("test_")):
        return False  # the second session would wait for the first, or commit a test's rows
    if not shape.is_postgres:
        if shape.dependency in ("locks", "search_path", "role", "role_at_begin"):
            return False
        if shape.style.startswith("test_") and shape.isolation == "implicit_begin":
            return False  # the driver would commit when it releases a savepoint
    if shape.dependency in ("search_path", "role") and "commit" in steps:
        # The oracle loses its tenant at the commit, while Landed keeps it until the real commit.
        later = steps[steps.index("commit") :]
        return not {"read", "add", "write", "conflict"} & set(later) and is_tested(shape)
    return is_tested(shape)


def is_tested(shape):
    """Return whether a test could use the shape, given that one transaction spans all of its requests."""
    if not shape.style.startswith("test_"):
        return True
    if shape.dependency in ("search_path", "role", "role_at_begin"):
        return False  # SET LOCAL would outlast the request
    if shape.style == "test_savepoint":
        return (
            shape.function != "pay.commit.write.task"
        )  # reported in production, but not in a test
    # Without savepoints, an error or a rollback ends the test's transaction, and a dependency's writes stay.
    ends = {"rollback", "conflict", "swallow"} & set(shape.function.split("."))
    return not ends and shape.dependency not in ("adds", "writes")


def random_shapes(seed):
    rng = random.Random(seed)
    while True:
        driver = rng.choice(list(DRIVERS))
        levels = POSTGRES_LEVELS if driver.startswith("postgres") else SQLITE_LEVELS
        shape = Shape(driver, *map(rng.choice, (levels, *DIMENSIONS)))
        if is_valid(shape):
            yield shape


def covering_sample():
    """Choose each shape for the number of pairs of values that no earlier shape has."""
    shapes, covered = random_shapes("sample"), set()

    def new_pairs(shape):
        return set(itertools.combinations(enumerate(shape), 2)) - covered

    for _ in range(SAMPLE_SIZE):
        best = max(itertools.islice(shapes, 20), key=lambda shape: len(new_pairs(shape)))
        covered |= new_pairs(best)
        yield best


SAMPLE = [*covering_sample(), *(Shape(*name.split("-")) for name in REGRESSIONS)]


# --- The check ----------------------------------------------------------------------------------


class Outcome(NamedTuple):
    reply: Reply
    rows: list
    side_effects: list


async def send(app, key, *, crashes=None):
    app.crashes = crashes
    reply = await app.post(key)
    app.crashes = None
    return Outcome(reply, await app.rows(), list(app.side_effects))


def leaves_writes(shape):
    """Return whether the function returns with writes that are neither committed nor rolled back."""
    is_pending = shape.dependency in ("adds", "writes")
    for step in shape.function.split("."):
        if step in ("pay", "add", "write", "savepoints"):
            is_pending = True
        elif step in ("commit", "rollback", "close", "conflict"):
            is_pending = False
    return is_pending


def expected_error(shape, oracle, attempt):
    """Return a part of the error's message if Landed cannot do what the oracle does, or else ``None``."""
    steps = shape.function.split(".")
    if oracle.reply.status >= 500 or shape.dependency == "rejects":
        return None
    if "elsewhere" in steps:
        return "second session"
    if "domain" in steps:
        return "exception_handler(DomainError)" if oracle.rows != attempt else None
    is_split = shape.style.startswith("middleware") and "commit" in steps and leaves_writes(shape)
    return "uncommitted" if is_split else None


def allows_concurrency(shape):
    """Return whether the undecorated application could serve two requests at once."""
    if shape.style.startswith("test_"):
        return False
    if not shape.driver.endswith("in_async_def"):
        return True
    # A request would block the event loop on a lock that another request needs the loop to release.
    if shape.style.startswith(("middleware", "engine_begin")) and not shape.is_postgres:
        return False
    return not relocks(shape)


def relocks(shape):
    """Return whether the function rolls back its dependency's lock, and then needs that lock again."""
    writes_again = shape.function in ("pay.rollback.write.commit", "pay.conflict.add.commit")
    return writes_again and shape.dependency in ("locks", "writes")


def keeps_key(shape):
    """Return whether the key stays locked from the function's start until its response is stored."""
    has_error = {"conflict", "swallow"} & set(shape.function.split("."))
    return shape.isolation == "read_committed" and not has_error and not relocks(shape)


def may_conflict(shape):
    """Return whether a duplicate can meet a serialization failure, a deadlock or the loss of its key."""
    if shape.isolation != "implicit_begin":
        return not keeps_key(shape)
    steps = shape.function.split(".")
    return "commit" not in steps or bool({"rollback", "conflict"} & set(steps))


def may_drop_response(shape):
    """Return whether the stored response can join a transaction that the session's owner rolls back."""
    if "commit" in shape.function.split("."):
        return False
    if shape.style == "test_savepoint":  # the response is stored before the session is closed
        return "task" in shape.function
    has_pending = shape.dependency in ("adds", "writes") or shape.function.startswith(
        ("pay", "add", "listen")
    )
    return shape.style.startswith("middleware") and has_pending


def assert_same_side_effects(shape, actual, expected, label):
    if actual[:1] * 2 != actual[:2] and expected[:2] == expected[:1] * 2:
        expected = expected[1:]  # two commits became one, so a listener runs once
    if shape.style == "middleware_closes" and leaves_writes(shape):
        expected = [each for each in expected if each[0] != "task"]  # never after a rollback
    # The oracle's run before the real commit.
    if shape.style == "engine_begin" or ("task" in shape.function and leaves_writes(shape)):
        actual, expected = ([name for name, _ in each] for each in (actual, expected))
    assert actual == expected, f"{label}: side effects"


async def check(shape, database):
    """Compare a server error, the first request, a retry and concurrent duplicates with the oracle."""
    plain = Application(shape, database, is_decorated=False)
    app = Application(shape, database, is_decorated=True)
    key = uuid4().hex
    async with plain.fresh():
        oracle = await send(plain, key)
    attempt = []  # the rows that a dependency commits by itself, at every request
    if shape.dependency in ("commits", "rejects"):
        async with plain.fresh():
            attempt = (await send(plain, key, crashes="before")).rows

    async with app.fresh():
        failed = await send(app, key, crashes="after")
    assert failed.reply.status == 500 or failed.reply.content == oracle.reply.content, (
        f"server error: {failed.reply}"
    )
    assert (failed.rows, failed.side_effects) == (attempt, []), "server error: something is left"

    async with app.fresh():  # with the same key, which the error must not have used up
        first, retry = await send(app, key), await send(app, key)
    assert not first.reply.is_replayed, "first request: replayed"
    if (message := expected_error(shape, oracle, attempt)) is not None:
        assert isinstance(first.reply.error, ConfigurationError), f"first request: {first.reply}"
        assert message in str(first.reply.error)
        oracle = oracle._replace(reply=first.reply)
    if oracle.reply.status >= 500:
        oracle = Outcome(oracle.reply, attempt, [])
    if repr(first.reply.error) != repr(oracle.reply.error):
        message = f"first request: {first.reply.error!r} instead of {oracle.reply.error!r}"
        raise AssertionError(message) from first.reply.error
    assert first.reply.content == oracle.reply.content, "first request: response"
    assert first.rows == oracle.rows, "first request: rows"
    assert_same_side_effects(shape, first.side_effects, oracle.side_effects, "first request")

    assert retry.reply.content == first.reply.content, f"retry: response, {retry.reply.error!r}"
    assert retry.rows == sorted(first.rows + attempt), "retry: rows"
    status, has_writes = oracle.reply.status, oracle.rows != attempt
    is_stored = status < 500 and shape.dependency != "rejects" and (status != 429 or has_writes)
    is_stored &= "domain" not in shape.function
    if is_stored and not has_writes and not retry.reply.is_replayed and may_drop_response(shape):
        return
    assert retry.reply.is_replayed == is_stored, "retry: replayed"
    assert retry.side_effects == first.side_effects, "retry: side effects"
    if is_stored and not shape.style.startswith(("middleware", "engine_begin", "test_")):
        async with app.fresh():
            with app.failing_commit():
                failed = await send(app, uuid4().hex)
        assert (failed.reply.status, failed.reply.error) == (503, None), "failed commit: response"
        assert (failed.rows, failed.side_effects) == (attempt, []), (
            "failed commit: something is left"
        )
    if is_stored and allows_concurrency(shape):
        await check_duplicates(app, Application(shape, database, is_decorated=True), first)


async def check_duplicates(app, other, expected):
    """Send two duplicates to one instance and one to another. Both instances are in a request at once."""
    shape, key = app.shape, uuid4().hex
    app.peer, other.peer, app.calls = other, app, 0
    async with app.fresh():
        replies = await asyncio.gather(app.post(key), other.post(key), app.post(key))
        if may_conflict(shape):
            for index, reply in enumerate(replies):
                if reply.status == 503 and "retry-after" in reply.headers:
                    replies[index] = await other.post(key)
        rows = await app.rows()

    def without_attempts(rows):
        return [row for row in rows if row[1] != "attempt"]

    assert without_attempts(rows) == without_attempts(expected.rows), "duplicates: rows"
    for reply in replies:
        assert reply.content == expected.reply.content, f"duplicates: response, {reply.error!r}"
    assert sum(not reply.is_replayed for reply in replies) == 1, "duplicates: replayed"
    if keeps_key(shape):
        assert app.calls + other.calls == 1, "duplicates: calls"
    if (shape.style, shape.function) != ("middleware_commits", "listen.pay.rollback"):
        # There, SQLite's rollback lets both functions run, and the loser's listener sees an empty commit.
        names = [name for name, _ in app.side_effects + other.side_effects]
        assert names == [name for name, _ in expected.side_effects], "duplicates: side effects"


@pytest.fixture(scope="module")
def run_check(request, tmp_path_factory):
    """A function that checks a shape. All shapes share one event loop, two databases and their engines."""
    cleanup = ExitStack()
    runner = cleanup.enter_context(asyncio.Runner())

    @functools.cache
    def open_database(is_postgres):
        url = f"sqlite:///{tmp_path_factory.mktemp('differential') / 'shop.db'}"
        if is_postgres:
            cluster = request.getfixturevalue("postgres_cluster")
            url = cluster.url(name := cluster.create())
            cleanup.callback(cluster.drop, name)
        database = Database(url)
        cleanup.callback(lambda: runner.run(database.close()))
        return database

    with cleanup:
        yield lambda shape: runner.run(check(shape, open_database(shape.is_postgres)))


# --- Tests --------------------------------------------------------------------------------------


@pytest.mark.parametrize("shape", SAMPLE, ids=str)
def test_a_route_behaves_the_same_with_and_without_the_once_decorator(run_check, shape):
    if shape.style == "function_scope" and not HAS_SCOPES:
        pytest.skip("this FastAPI has no dependency scopes")
    run_check(shape)


def test_the_sampled_app_configurations_include_every_value_of_every_option():
    expected = DRIVERS, POSTGRES_LEVELS + SQLITE_LEVELS, *DIMENSIONS
    assert [set(values) for values in zip(*SAMPLE, strict=True)] == list(map(set, expected))


@pytest.mark.long
@pytest.mark.parametrize("batch", range(LONG_BATCHES))
def test_a_route_behaves_the_same_with_and_without_the_once_decorator_in_many_random_apps(
    run_check, postgres_cluster, batch
):
    failures = []
    for shape in itertools.islice(random_shapes(batch), LONG_BATCH_SIZE):
        try:
            if HAS_SCOPES or shape.style != "function_scope":
                run_check(shape)
        except Exception as e:  # noqa: BLE001  # reported together
            failures.append(f"{shape}: {e!r:.400}")
    assert not failures, "\n".join(failures)


def commit_the_dependency_first(monkeypatch):
    hold = HeldTransaction.__init__

    def commit_and_hold(self, session, *args, **options):
        session.commit()
        hold(self, session, *args, **options)

    monkeypatch.setattr(HeldTransaction, "__init__", commit_and_hold)


def make_commits_real(monkeypatch):
    monkeypatch.setattr(HeldTransaction, "_commit_impl", lambda h: Connection._commit_impl(h.conn))


def commit_a_retry(monkeypatch):
    close = IdempotentTransaction.close

    def commit_if_replayed(self):
        close(self) if self.stored is None else self.held.commit()

    monkeypatch.setattr(IdempotentTransaction, "close", commit_if_replayed)


def store_nothing(monkeypatch):
    monkeypatch.setattr(IdempotentTransaction, "_store", lambda self, *_: True)


def drop_listeners(monkeypatch):
    monkeypatch.setattr(HeldTransaction, "call_listeners", lambda self: None)


def release_the_key_in_a_rollback(monkeypatch):
    monkeypatch.setattr(held, "roll_back_keeping_lock", lambda conn, name: False)


def hide_failures_from_middleware(monkeypatch):
    fail = Exchange._fail

    def fail_quietly(self, error):
        fail(self, error)
        if self._replacement is not None:
            self._failure = None

    monkeypatch.setattr(Exchange, "_fail", fail_quietly)


def trust_middleware(monkeypatch):
    ignored = property(lambda self: None, lambda self, error: None)
    monkeypatch.setattr(Boundary, "lost_writes", ignored, raising=False)


def allow_other_sessions(monkeypatch):
    monkeypatch.setattr(WriteWatch, "is_exposed", lambda *_: False)


POSTGRES = "postgres_asyncpg-read_committed"


@pytest.mark.parametrize(
    ("sabotage", "name", "failure"),
    [
        (commit_the_dependency_first, f"{POSTGRES}-close-locks-pay.commit", "first request"),
        (commit_the_dependency_first, f"{POSTGRES}-close-role-pay.commit", "first request"),
        (make_commits_real, "sqlite-implicit_begin-close-reads-pay.commit", "server error"),
        (commit_a_retry, "aiosqlite-implicit_begin-commit_after_yield-writes-pay", "retry: rows"),
        (store_nothing, "sqlite-implicit_begin-begin-reads-pay", "retry"),
        (drop_listeners, "sqlite-implicit_begin-close-idle-listen.pay.commit", "side effects"),
        (
            release_the_key_in_a_rollback,
            f"{POSTGRES}-close-reads-pay.raise402",
            "duplicates",
        ),
        (allow_other_sessions, f"{POSTGRES}-close-idle-elsewhere.pay.commit", "server error"),
        (
            hide_failures_from_middleware,
            "aiosqlite-implicit_begin-begin-idle-pay-parameter-function-sends_jobs",
            "failed commit",
        ),
        (
            trust_middleware,
            "sqlite-implicit_begin-close-idle-pay.commit.domain-parameter-function-maps_errors",
            "first request",
        ),
    ],
)
def test_comparing_routes_with_and_without_the_once_decorator_detects_an_injected_bug(
    run_check, monkeypatch, sabotage, name, failure
):
    shape = Shape(*name.split("-"))
    run_check(shape)
    sabotage(monkeypatch)
    with pytest.raises(AssertionError, match=failure):
        run_check(shape)
