"""A store on the application's own PostgreSQL driver and settings."""

from __future__ import annotations

import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from types import SimpleNamespace

import pytest
from psycopg.rows import namedtuple_row
from psycopg2.extras import DictCursor, NamedTupleConnection, NamedTupleCursor
from sqlalchemy import Engine, event, text

from landed import Problem, StorageError
from landed.aggregates import commands
from landed.cli.app import run
from landed.log import RetryPolicy
from tests.aggregates.shop import CardShop, issue, new_key, redeem
from tests.support import forked
from tests.support.logs_on_postgres import DRIVERS, create_application_engine, dsn
from tests.support.postgres_admin import query_server, role
from tests.support.standby import server_setting

pytestmark = pytest.mark.real_loop


@pytest.fixture(params=[*DRIVERS, "psycopg_async"])
def replica(request, postgres_place):
    """A function that creates a replica of the shop, given a URL and the options of its engine."""

    def create(url: str, listeners=(), **options) -> CardShop:
        engine = create_application_engine(dsn(url), request.param, **options)
        for name, listener in listeners:
            event.listen(getattr(engine, "sync_engine", engine), name, listener)
        shop = CardShop("", database=engine)
        stack.callback(shop.landed.close_sync)
        return shop

    with ExitStack() as stack:
        yield create


def change(shop: CardShop, command, cents: int) -> int:
    return shop.store.execute_sync(shop.cards["a"], command, cents, key=new_key()).state.cents


@pytest.mark.parametrize(
    "level", ["REPEATABLE READ", pytest.param("AUTOCOMMIT", marks=pytest.mark.slow)]
)
def test_replicas_spend_each_cent_once_at_any_isolation_level(
    replica, postgres_place, level, request
):
    url = postgres_place.new_log()
    if level != "AUTOCOMMIT":  # as the server's default
        name = query_server(url, "SELECT current_database()")
        query_server(url, f"ALTER DATABASE {name} SET default_transaction_isolation = '{level}'")
        request.addfinalizer(lambda: query_server(url, f"ALTER DATABASE {name} RESET ALL"))
    shops = [replica(url, isolation_level=level) for _ in range(3)]
    with ThreadPoolExecutor(3) as threads:
        # All of them create the tables at once.
        list(threads.map(lambda shop: shop.store.load_sync(shop.cards["a"]), shops))
        change(shops[0], issue, 30)
        balances = threads.map(lambda shop: change(shop, redeem, 1), shops * 10)
        assert sorted(balances) == list(range(30))


def test_the_log_calls_no_listener_of_the_engine_but_do_connect(replica, postgres_place):
    """The others may read a request's tenant, or set a role that does not own the log's tables."""
    called = set()
    names = ("do_connect", "connect", "checkout", "begin", "before_cursor_execute", "commit")
    listeners = [(name, lambda *_, name=name: called.add(name)) for name in names]
    assert change(replica(postgres_place.new_log(), listeners), issue, 5) == 5
    assert called == {"do_connect"}


@pytest.mark.parametrize("replica", ["psycopg2"], indirect=True)
def test_a_listener_may_connect_by_itself_with_its_own_timeout(replica, postgres_place):
    def remove_timeout(_dialect, _record, _args, parameters):
        del parameters["connect_timeout"]

    def connect(dialect, _record, args, parameters):
        return dialect.connect(*args, connect_timeout=9, **parameters)

    listeners = [("do_connect", remove_timeout), ("do_connect", connect)]
    assert change(replica(postgres_place.new_log(), listeners), issue, 5) == 5


@pytest.mark.parametrize(
    ("replica", "name", "factory"),
    [
        ("psycopg2", "cursor_factory", NamedTupleCursor),
        ("psycopg2", "cursor_factory", DictCursor),
        ("psycopg2", "connection_factory", NamedTupleConnection),
        ("psycopg", "row_factory", namedtuple_row),
        ("psycopg_async", "row_factory", namedtuple_row),
    ],
    indirect=["replica"],
)
def test_the_log_does_not_build_rows_as_the_application_does(
    replica, postgres_place, name, factory
):
    def add_factory(_dialect, _record, _args, parameters):
        parameters[name] = factory

    shop = replica(postgres_place.new_log(), [("do_connect", add_factory)])
    assert (change(shop, issue, 5), change(shop, redeem, 2)) == (5, 3)
    assert len(shop.store.history_sync(shop.cards["a"])) == 2


def test_a_listeners_sql_error_is_not_reported_as_an_unreachable_database(
    replica, postgres_place, request
):
    """SQLAlchemy calls the listeners of the class ``Engine`` on the log's connections too."""

    def select_tenant(conn):
        conn.execute(text("SELECT tenant FROM missing_table"))

    shop = replica(postgres_place.new_log())
    event.listen(Engine, "begin", select_tenant)
    request.addfinalizer(lambda: event.remove(Engine, "begin", select_tenant))
    with pytest.raises(
        StorageError, match=r'^the database failed: .*"missing_table" does not exist'
    ):
        change(shop, issue, 5)


WITHOUT_PSYCOPG = """
import sys
from importlib import import_module

sys.modules["psycopg"] = None
from landed import Key
from tests.aggregates.shop import CardShop, issue

url, module, function = sys.argv[1:]
shop = CardShop("", database=getattr(import_module(module), function)(url))
print(shop.store.execute_sync(shop.cards["a"], issue, 5, key=Key.shared("1")).version)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("driver", "module", "function"),
    [
        ("psycopg2", "sqlalchemy", "create_engine"),
        ("asyncpg", "sqlalchemy.ext.asyncio", "create_async_engine"),
    ],
)
def test_a_store_needs_no_second_driver(postgres_place, driver, module, function):
    url = postgres_place.new_log().replace("postgresql:", f"postgresql+{driver}:")
    done = forked.run([sys.executable, "-c", WITHOUT_PSYCOPG, url, module, function], timeout=120)
    assert done.stdout == "1\n", done.stderr


@contextmanager
def requiring_password(place, user: str):
    rules = place.cluster.sockets / "data" / "pg_hba.conf"
    before = rules.read_text()
    rules.write_text(f"local all {user} scram-sha-256\n{before}")
    with server_setting(place, "password_encryption", "scram-sha-256"):  # this reloads the rules
        try:
            yield
        finally:
            rules.write_text(before)


@pytest.mark.slow
@pytest.mark.parametrize("was_open", [False, True])
def test_a_wrong_password_is_named_in_the_log_and_by_doctor(
    replica, postgres_place, was_open, monkeypatch, caplog, capsys
):
    monkeypatch.setattr(commands, "_POLICY", RetryPolicy(attempts_max=2))
    monkeypatch.setenv("PGPASSWORD", "hunter2")
    with role(postgres_place, "rotated", "ALTER ROLE rotated PASSWORD 'another'") as url:
        shop = replica(url)
        if was_open:
            change(shop, issue, 5)
        with requiring_password(postgres_place, "rotated"):
            query_server(
                postgres_place.url(),
                "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = 'rotated'",
            )
            with pytest.raises(Problem) as raised:
                change(shop, redeem, 1)
            assert raised.value.status == 503
            reports = [caplog.text]
            for landed in shop.landed, CardShop(url).landed:
                monkeypatch.setitem(sys.modules, "rotated_shop", SimpleNamespace(landed=landed))
                assert run(["doctor", "--app", "rotated_shop:landed"]) != 0
                reports.append(capsys.readouterr().err)
    for report in reports:
        assert "password authentication failed" in report
        assert "hunter2" not in report
