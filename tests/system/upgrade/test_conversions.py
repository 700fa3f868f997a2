"""What a killed 0.3.0 has left keeps its meaning, and does not if any conversion is left out.

0.3.0 runs once for each database. Each test then migrates in a transaction that it rolls back.
"""

import json
import os
import re
import signal
import subprocess
import sys
from collections import Counter
from datetime import datetime
from types import SimpleNamespace

import httpx
import pytest
from sqlalchemy import make_url, select
from sqlalchemy.exc import DBAPIError

from landed.db import scripts, switchovers, tables, upgrades
from tests.system.upgrade.deployment import ROOT
from tests.system.upgrade.leftovers import DOWN, HOUR, Site

pytestmark = pytest.mark.timeout(900)

DIALECTS = {"sqlite": "sqlite", "postgres": "postgresql"}
CONVERSION = re.compile(
    r"^(?:UPDATE|DELETE FROM|INSERT INTO) (?:landed|main)\.landed_(?!migrations)"
)


def list_conversions(dialect: str) -> dict[str, str]:
    """Return the statements of version 3 that change rows, by their first words."""
    statements = scripts.read_changes(dialect, "application", 3)
    code = (re.sub(r"(?m)^--.*\n", "", statement) for statement in statements)
    return {
        f"{number} {' '.join(text.split()[1:6])}": statement
        for number, (text, statement) in enumerate(zip(code, statements, strict=True))
        if CONVERSION.match(text)
    }


@pytest.fixture(params=DIALECTS)
def left(request):
    """The URL of the database that 0.3.0 has left, and what that release saw last."""
    return request.getfixturevalue(f"left_on_{request.param}")


@pytest.fixture(scope="module")
def left_on_sqlite(old, tmp_path_factory):
    folder = tmp_path_factory.mktemp("left")
    return run_old_release(old, folder, f"sqlite:///{folder}/shop.sqlite")


@pytest.fixture(scope="module")
def left_on_postgres(old, tmp_path_factory, postgres_cluster):
    url = postgres_cluster.url(postgres_cluster.create())
    return run_old_release(old, tmp_path_factory.mktemp("left"), url)


def run_old_release(old, folder, url):
    code = "from tests.system.upgrade.leftovers import main; main()"
    done = subprocess.run(
        [sys.executable, "-c", code, url, folder / "report.json"],
        env=os.environ | {"PYTHONPATH": f"{old}:{ROOT}"},
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert done.returncode == -signal.SIGKILL, done.stderr
    # It was killed within the migration, so every test also shows that nothing of that remains.
    report = json.loads((folder / "report.json").read_text())
    return SimpleNamespace(url=url, dialect=make_url(url).get_backend_name(), **report)


async def upgrade_and_check(left, without: str | None = None) -> None:
    site = Site(left.url)
    statements = scripts.read_changes(left.dialect, "application", 3)
    try:
        with site.engine.connect() as conn:
            conn.begin_nested()  # otherwise the script's own savepoint would commit on SQLite
            upgrades.execute_all(conn, [one for one in statements if one != without])
            async with site.running(conn, datetime.fromisoformat(left.now)):
                for check in (check_cards, check_records, check_waits, check_pages, check_work):
                    await check(site, left)
    finally:
        site.engine.dispose()


async def check_cards(site, left) -> None:
    """Each incident keeps its id, its kind and its actions, except the one that an operator has decided."""
    assert await site.summarize_cards() == {
        id: card for id, card in left.cards.items() if card[0] != "resent"
    }


async def check_records(site, left) -> None:
    """The facts that no action depends on at once are in their own columns."""
    attempts, effects = tables.attempts, tables.effects
    query = select(effects.c.function, effects.c.is_contradicted, attempts)
    query = query.join(attempts, attempts.c.task_id == effects.c.effect_id)
    rows = await site.transact(lambda db: db.conn.execute(query).all())
    first = {row.function: row for row in rows if row.attempt_no == 1}
    assert (bool(first["keyed"].request_digest), first["keyed"].response_digest) == (True, None)
    assert (first["twice"].is_contradicted, first["contradicted"].is_contradicted) == (False, True)
    assert re.fullmatch(r"leftovers.py:\d+", first["buggy"].error_location or "")
    assert "leftovers.py" not in first["buggy"].error
    assert "deferred" in {row.outcome for row in rows}
    assert (await site.effects["twice"].get(1)).value == {}
    assert {row.error_code for row in rows} == {None, "PermissionError"}
    reasons = await site.transact(
        lambda db: db.conn.scalars(select(tables.quarantine.c.reason)).all()
    )
    assert Counter(reasons) == {"conflict": 4, "unsupported_type": 1}
    cause = tables.alerts.c.cause
    strays = select(cause).where(cause.not_in(select(tables.incidents.c.cause)))
    assert await site.transact(lambda db: db.conn.scalars(strays).all()) == []
    assert await site.transact(lambda db: switchovers.read_announcement(db.conn)) is None


async def check_waits(site, left) -> None:
    assert "Retry-After" in (await site.try_now("throttled") or "")


async def check_pages(site, left) -> None:
    """The waiting pages arrive once, the conflict's only after its quiet hour, and no other is repeated."""
    # These failures leave a retry only if five 429s do not count, and Try now has added one.
    site.responses |= {"throttled": [DOWN, 200], "hurried": [DOWN, DOWN, 200]}
    site.responses["unauthorized"] = [httpx.Response(401, headers={"retry-after": str(23 * HOUR)})]
    await site.wait(70, 60)
    waiting = [("chat", "paged"), ("chat", "waiting"), ("pager", "waiting")]
    assert Counter(site.pages) == Counter(waiting)
    await site.wait(HOUR, HOUR, 4 * HOUR, 14 * HOUR)
    assert Counter(site.pages) == Counter([*waiting, ("chat", None), ("pager", None)])


async def check_work(site, left) -> None:
    """Waiting work has finished, the actions work, and a decided conflict stays decided."""
    finished = ["throttled 1", "hurried 1", "keyed 1", "resent 1", "held_back 1", "export crashing"]
    assert sorted(site.executed) == sorted(finished)
    for card in await site.list_cards():
        await site.get(f"incidents/{card['id']}/items")
    for name in site.effects:
        await site.get(f"activity/{await site.find_id(name)}")
    site.responses.clear()
    for name, action in ACTIONS.items():
        await site.click(name, action)
    for id in ("released", "rejected", "suffixed", "open"):
        await site.deliver(id, 1, 2)
    await site.wait(0)
    assert await site.summarize_cards() == {}
    assert (await site.get("incidents"))["ended"]
    finished += ["export failed", "exhausted 1", "unknown 1", "paged 1", "paged 2", "declined 1"]
    assert sorted(site.executed) == sorted(finished)
    assert [(re.sub("~[0-9a-f]{12}", "~", id), cents) for id, cents in site.handled] == [
        ("suffixed~", 2),
        ("open~", 2),
    ]


ACTIONS = {
    **dict.fromkeys(("export", "exhausted", "paged", "declined"), "retry"),
    **dict.fromkeys(("twice", "contradicted"), "acknowledge"),
    "unauthorized": "discard",
    "unknown": "mark-failed",
    "buggy": "mark-succeeded",
    "waiting": "accept",
    "conflict": "release",
    "quarantined": "reject",
}


async def test_work_incidents_decisions_and_pages_keep_their_meaning(left):
    await upgrade_and_check(left)


def test_a_forgotten_dashboard_can_only_retry_and_discard_failed_jobs(left):
    assert left.applied == [["export", "retry"], ["export", "discard"]]


@pytest.mark.parametrize(
    ("left", "conversion"),
    [
        pytest.param(name, statement, id=f"{name}-{words}")
        for name, dialect in DIALECTS.items()
        for words, statement in list_conversions(dialect).items()
    ],
    indirect=["left"],
)
async def test_each_conversion_is_needed(left, conversion):
    with pytest.raises((AssertionError, DBAPIError, ValueError)) as failure:
        await upgrade_and_check(left, without=conversion)
    print(f"It fails in {failure.traceback[2].name}.")
