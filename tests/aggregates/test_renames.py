"""A release that renames a part of the log's ids does not start."""

from __future__ import annotations

import random
import re
import shlex
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext
from types import SimpleNamespace
from uuid import uuid4

import pytest

from landed import ConfigurationError, Key, Landed, Tenants
from landed.aggregates import Store, releases
from landed.db.tables import functions, meta
from landed.log import Event, FeedRead, Write, connect
from tests.aggregates.shop import Card, evolve_card, issue
from tests.aggregates.test_handlers import Cards, recording, redeem
from tests.support.databases import on_sqlite
from tests.support.internals import run
from tests.support.logs_on_postgres import look_into
from tests.support.sample_app import SampleApp


class Release:
    """An application that has only a log."""

    def __init__(self, log, *kinds: str, name="shop", has_tenants=False, shared=False) -> None:
        tenants = Tenants(current=lambda: "acme", activate=nullcontext) if has_tenants else None
        self.landed = Landed(name, tenants=tenants)
        self.store = Store(self.landed, log)
        self.kinds = {
            kind: self.store.aggregate(kind, Card(), evolve_card, shared=shared) for kind in kinds
        }

    def issue(self, kind: str) -> int:
        """Add a cent in a process that ends afterwards, and return the balance."""
        with closing(self):
            key = Key.shared(str(uuid4()))
            return self.store.execute_sync(self.kinds[kind]["1"], issue, 1, key=key).state.cents

    def load(self) -> dict[str, int]:
        with closing(self):
            return {
                name: self.store.load_sync(kind["1"]).state.cents
                for name, kind in self.kinds.items()
            }

    def close(self) -> None:
        self.landed.close_sync()


@pytest.fixture
def file_log(tmp_path) -> str:
    return f"sqlite:///{tmp_path}/log.sqlite"


@pytest.fixture(params=["sqlite", "postgres"])
def log(request, file_log) -> str:
    return file_log if request.param == "sqlite" else request.getfixturevalue("postgres_url")


@pytest.fixture
def cli(monkeypatch, capsys):
    def call(landed: Landed, command: str) -> tuple[int, str]:
        monkeypatch.setitem(sys.modules, "renamed", SimpleNamespace(landed=landed))
        code = run([*shlex.split(command), "--app", "renamed:landed"])
        return code, "".join(capsys.readouterr())

    return call


def command_in(error: object) -> str:
    return re.search(r"first run: landed (.*) --app", str(error))[1]


@contextmanager
def unrecorded() -> Iterator[None]:
    """Behave like version 0.1.0, which neither reads nor writes the records."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(releases.SharedLog, "is_in_memory", True)
        yield


async def read_feed(url: str) -> object:
    async with await connect(url) as log:
        return await log.feed(FeedRead(0))


@pytest.mark.parametrize(
    ("before", "kind", "after", "fix"),
    [
        ({}, "gift_card", {}, 'store.aggregate("card", …)'),
        ({}, "card", {"name": "cards"}, 'Landed("shop", …)'),
        ({}, "card", {"has_tenants": True}, "Keep tenants="),
        ({"has_tenants": True}, "card", {}, "Keep tenants="),
        ({"has_tenants": True}, "card", {"has_tenants": True, "shared": True}, "shared=False"),
    ],
)
def test_a_rename_is_rejected_until_it_is_confirmed(log, cli, before, kind, after, fix):
    """``landed doctor`` reports it too, and a rollback finds its events again."""
    Release(log, "card", **before).issue("card")
    renamed = Release(log, kind, **after)
    for use in (renamed.load, lambda: renamed.issue(kind)):
        with pytest.raises(ConfigurationError, match=re.escape(fix)) as raised:
            use()
    code, output = cli(renamed.landed, "doctor")
    assert (code, output.count("deploy:"), fix in output) == (1, 1, True)

    assert cli(renamed.landed, command_in(raised.value))[0] == 0
    assert cli(renamed.landed, "doctor")[0] == 0
    assert renamed.issue(kind) == 1
    assert Release(log, "card", **before).issue("card") == 2
    assert Release(log, kind, **after).issue(kind) == 2


@pytest.mark.parametrize("seed", range(3))
def test_only_a_new_release_that_replaces_a_name_with_data_is_rejected(file_log, seed):
    rng = random.Random(seed)
    started, recorded, balances = [], set(), dict.fromkeys("abcde", 0)
    for _ in range(20):
        kinds = set(rng.sample("abcde", rng.randint(1, 3)))
        release = Release(file_log, *kinds)
        has_lost_data = any(balances[kind] for kind in recorded - kinds)
        if kinds not in started and kinds - recorded and has_lost_data:
            with pytest.raises(ConfigurationError, match="looks like a rename"):
                release.load()
            continue
        assert release.load() == {kind: balances[kind] for kind in kinds}
        recorded = recorded | kinds if kinds in started else kinds
        started.append(kinds)
        if rng.random() < 0.4:
            balances[min(kinds)] = release.issue(min(kinds))


async def test_a_lifespan_records_and_checks_without_holding_the_log(file_log):
    """The events are those of a release that has recorded nothing."""
    with unrecorded():
        old = Release(file_log, "card")
        await old.store.execute(old.kinds["card"]["1"], issue, 1, key=Key.shared("first"))
        await old.landed.close()
    async with Release(file_log, "card").landed.lifespan():
        feed = await read_feed(file_log)
    with pytest.raises(ConfigurationError, match="aggregate card"):
        async with Release(file_log, "gift_card").landed.lifespan():
            pytest.fail("It has started.")
    assert await read_feed(file_log) == feed


async def test_a_rejected_release_changes_nothing_in_the_database(app_db, cli):
    async with recording(app_db) as cards:
        await cards.do(redeem, "7", 1)
    before = cards.rows(meta), cards.rows(functions)
    renamed = SampleApp(app_db)
    renamed.store = Store(renamed.landed)
    renamed.cards = renamed.store.aggregate("gift_card", Card(), evolve_card)
    Cards.record(renamed)
    with pytest.raises(ConfigurationError, match="aggregate card"):
        await renamed.landed.start()
    await renamed.__aexit__()
    assert (cards.rows(meta), cards.rows(functions)) == before
    code, output = cli(renamed.landed, "doctor")
    assert (code, "deploy: The application no longer has aggregate card" in output) == (1, True)


@on_sqlite
async def test_a_renamed_projection_is_rejected(app_db):
    """During the deploy, both would apply each event to the same tables."""

    def release(name: str) -> Cards:
        cards = Cards(app_db)
        cards.store.projection(name, version=1, reset=lambda db: None).on(cards.cards)(
            lambda event, db: None
        )
        return cards

    async with release("totals") as cards:
        await cards.do(redeem, "7", 1)
    renamed = release("sums")
    with pytest.raises(ConfigurationError, match=r'store.projection\("totals"'):
        await renamed.landed.start()
    await renamed.__aexit__()


def test_a_module_that_is_not_imported_keeps_its_names(file_log, tmp_path, monkeypatch):
    (tmp_path / "vouchers.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    first = Release(file_log)
    scope = {"__name__": "vouchers", "store": first.store, "arguments": (Card(), evolve_card)}
    first.kinds["voucher"] = eval("store.aggregate('voucher', *arguments)", scope)
    first.issue("voucher")
    assert Release(file_log, "card").issue("card") == 1
    monkeypatch.setitem(sys.modules, "vouchers", SimpleNamespace())
    with pytest.raises(ConfigurationError, match="aggregate voucher"):
        Release(file_log, "card", "coupon").load()


def test_a_name_that_is_declared_after_the_first_use_is_checked(file_log):
    Release(file_log, "card").load()
    Release(file_log, "card", "voucher").issue("voucher")
    late = Release(file_log, "card")
    late.load()
    late.kinds["coupon"] = late.store.aggregate("coupon", Card(), evolve_card)
    with pytest.raises(ConfigurationError, match="aggregate voucher"):
        late.load()


def test_applications_that_share_a_log_need_no_confirmation(log):
    """One has its own aggregate names, and one had events before names were recorded."""
    with unrecorded():
        Release(log, "card", name="older").issue("card")
    assert Release(log, "card").issue("card") == 1
    assert Release(log, "cart", name="other").issue("cart") == 1
    assert Release(log, "card", name="older").issue("card") == 2


def test_a_name_counts_as_used_while_a_transaction_hides_the_feed(postgres_url, monkeypatch):
    monkeypatch.setattr(releases, "SEARCH_S", 0.1)
    Release(postgres_url, "card").load()
    with look_into(postgres_url) as connection, connection.transaction():
        connection.execute("SELECT pg_current_xact_id()")
        Release(postgres_url, "card").issue("card")
        with pytest.raises(ConfigurationError, match="aggregate card"):
            Release(postgres_url, "gift_card").load()


def test_a_process_that_may_only_read_starts_without_a_record(postgres_url):
    Release(postgres_url, "card").issue("card")
    role = f"reader_{uuid4().hex}"
    with look_into(postgres_url) as connection:
        connection.execute(f"CREATE ROLE {role} LOGIN IN ROLE pg_read_all_data")
    reader = Release(postgres_url.replace("postgres@", f"{role}@"), "card", "cart")
    assert reader.load() == {"card": 1, "cart": 0}


async def test_a_record_that_another_writer_has_replaced_counts_as_missing(file_log):
    async with Release(file_log, "card").landed.lifespan():
        pass
    async with await connect(file_log) as log:
        for entry in (await log.feed(FeedRead(0))).entries:
            event = Event.new(1, b"\xff", client_seq=1, event_id=None)
            await log.write(Write.to(entry.key, [event], client_id=uuid4(), expected_version=1))
    async with (release := Release(file_log, "card")).landed.lifespan():
        assert (await release.store.load(release.kinds["card"]["1"])).version == 0


def test_doctor_creates_no_log(file_log, cli, tmp_path):
    code, output = cli(Release(file_log, "card").landed, "doctor")
    assert (code != 0, "no event log" in output, list(tmp_path.iterdir())) == (True, True, [])


def test_development_mode_allows_a_rename(file_log, monkeypatch):
    Release(file_log, "card").issue("card")
    monkeypatch.setenv("LANDED_DEV", "1")
    assert Release(file_log, "gift_card").issue("gift_card") == 1
