"""The pytest plugin, which crashes an application at every commit and await."""

from __future__ import annotations

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

# pytester unloads the modules that an in-process run imports. Importing them here avoids duplicates.

pytest_plugins = ["pytester"]

APPLICATION = """
import asyncio
from collections import Counter
from datetime import timedelta

import httpx
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed, ReceivedEvent, Result
from landed.testing import deliver
from landed import Api
from landed.providers import Stripe

class Bank:
    def __init__(self):
        self.charges = Counter()
        self.known = set()

    def charge(self, invoice, key=None):
        if key is None or key not in self.known:
            self.known.add(key)
            self.charges[invoice] += 1

class SampleApp:
    def __init__(self, folder, handle, send):
        self.folder, self.handle, self.send = folder, handle, send
        self.bank = Bank()

    def open(self, number):
        self.engine = create_engine(f"sqlite:///{self.folder}/{number}.db")
        self.sessions = sessionmaker(self.engine)
        landed = Landed(f"p{number}", self.sessions)
        bank = Api("bank", "https://bank.example", idempotency_ttl=timedelta(days=1))
        bank.transport = httpx.MockTransport(lambda request: self.send(self.bank, number, request))

        @landed.effect(bank, key="{invoice}")
        async def collect(api, invoice: str):
            await api.post("/charges", json={"invoice": invoice})

        @collect.done
        def paid(result: Result, db: Session):
            self.paid(db)

        @landed.webhooks(Stripe("whsec_of_the_tests_0123456789")).on("opened")
        def opened(event: ReceivedEvent, db: Session):
            self.handle(self, db, collect, event.object["id"])

        with self.engine.begin() as conn:
            conn.execute(text("CREATE TABLE IF NOT EXISTS bills (id TEXT, paid INT DEFAULT 0)"))
        self.collect, self.number = collect, number
        return landed

    def paid(self, db):
        db.execute(text("UPDATE bills SET paid = paid + 1"))

    async def begin(self, landed):
        with self.sessions.begin() as db:
            self.handle(self, db, self.collect, "481")

    async def check(self, landed):
        with self.engine.connect() as conn:
            bills = conn.execute(text("SELECT id, paid FROM bills")).all()
        assert [tuple(b) for b in bills] == [("481", 1)], f"the bills are {bills}"
        self.charged_once()

    def charged_once(self):
        made = self.bank.charges[str(self.number)]
        assert made == 1, f"the bank made {made} charges"

async def keyed(bank, number, request):
    await asyncio.sleep(0)
    bank.charge(str(number), request.headers["idempotency-key"])
    await asyncio.sleep(0)
    return httpx.Response(200)

async def unkeyed(bank, number, request):
    bank.charge(str(number))
    await asyncio.sleep(0)
    return httpx.Response(200)

def careful(app, db, collect, invoice):
    known = db.execute(text("SELECT id FROM bills")).first()
    if known is None:
        db.execute(text("INSERT INTO bills (id) VALUES (:id)"), {"id": invoice})
    collect.later(db, invoice)
"""
WEBHOOK = """
async def delivered(self, landed):
    await deliver(landed, "stripe", "opened", {"id": "481"})

SampleApp.begin = delivered
"""


def run(pytester: pytest.Pytester, test: str, *, webhook: bool = False) -> pytest.RunResult:
    pytester.makepyfile(APPLICATION + (WEBHOOK if webhook else "") + test)
    # The last of these collects the garbage of this whole process, several times.
    without = ("xdist", "cacheprovider", "unraisableexception")
    return pytester.runpytest_inprocess(
        "-q", "--show-capture=no", *(f"-pno:{plugin}" for plugin in without)
    )


def reported(result: pytest.RunResult) -> str:
    """Return the failure message of a run, without the surrounding lines."""
    lines = [line.strip() for line in result.outlines]
    start = next(n for n, line in enumerate(lines) if "this application" in line)
    return "\n".join(lines[start : start + 5])


def test_crash_test_passes_a_correct_application_crashed_at_every_commit_and_await(
    pytester: pytest.Pytester,
):
    result = run(
        pytester,
        """
def test_it(crash_test, tmp_path):
    app = SampleApp(tmp_path, careful, keyed)

    def begin(landed):  # synchronous functions will do
        with app.sessions.begin() as db:
            app.handle(app, db, app.collect, "481")

    def check(landed):
        app.charged_once()

    survived = crash_test(app.open, begin, check)
    what = [boundary.description for boundary in survived]
    assert sum(name == "awaiting in collect" for name in what) == 2, what
    assert any(name.startswith("before the commit of bills") for name in what), what
    assert any(name.startswith("after the commit of attempts, effects") for name in what), what
    assert [b.number for b in survived] == list(range(1, len(survived) + 1))
""",
    )
    result.assert_outcomes(passed=1)


@pytest.mark.parametrize(
    ("test", "expected", "webhook"),
    [
        (
            # It calls the API directly, before its transaction commits.
            """
def handle(app, db, collect, invoice):
    careful(app, db, collect, invoice)
    app.bank.charge(str(app.number))

def test_it(crash_test, tmp_path):
    app = SampleApp(tmp_path, handle, keyed)
    crash_test(app.open, app.begin, app.check)
""",
            ["without any crash", "invariant: your check", "the bank made 2 charges"],
            True,
        ),
        (
            # It commits on a connection of its own.
            """
def handle(app, db, collect, invoice):
    own = create_engine(f"sqlite:///{app.folder}/own{app.number}.db")
    with own.begin() as conn:
        conn.execute(text("CREATE TABLE IF NOT EXISTS sent (id TEXT)"))
        conn.execute(text("INSERT INTO sent VALUES ('481')"))
    own.dispose()
    careful(app, db, collect, invoice)

async def check(self, landed):
    await checked(self, landed)
    own = create_engine(f"sqlite:///{self.folder}/own{self.number}.db")
    with own.connect() as conn:
        sent = conn.execute(text("SELECT count(*) FROM sent")).scalar_one()
    own.dispose()
    assert sent == 1, f"it is written {sent} times"

checked, SampleApp.check = SampleApp.check, check

def test_it(crash_test, tmp_path):
    app = SampleApp(tmp_path, handle, keyed)
    crash_test(app.open, app.begin, app.check)
""",
            ["after the commit of sent", "in handle", "it is written 2 times"],
            True,
        ),
        (
            # Its sender leaves the key out.
            """
def test_it(crash_test, tmp_path):
    app = SampleApp(tmp_path, careful, unkeyed)
    crash_test(app.open, app.begin, app.check)
""",
            ["awaiting in", "invariant: your check", "the bank made 2 charges"],
            False,
        ),
        (
            # Its handler ends the transaction that it was given.
            """
def handle(app, db, collect, invoice):
    db.connection().commit()
    careful(app, db, collect, invoice)

def test_it(crash_test, tmp_path):
    app = SampleApp(tmp_path, handle, keyed)
    crash_test(app.open, app.begin, app.check)
""",
            ["without any crash", "the bills are []"],
            True,
        ),
        (
            # It calls the network within its transaction.
            """
import socket

def handle(app, db, collect, invoice):
    socket.create_connection(("127.0.0.1", 9))

def test_it(crash_test, tmp_path):
    app = SampleApp(tmp_path, handle, keyed)
    crash_test(app.open, app.begin, app.check)
""",
            [
                "invariant: a handler sends nothing",
                "opened a connection to ('127.0.0.1', 9)",
            ],
            True,
        ),
        (
            # Its handler always fails, and the check does not notice.
            """
def test_it(crash_test, tmp_path):
    app = SampleApp(tmp_path, lambda *_: 1 / 0, keyed)
    crash_test(app.open, app.begin, lambda landed: None)
""",
            ["invariant: every handler and job commits", "ZeroDivisionError"],
            True,
        ),
        (
            # It writes to Landed's tables directly.
            """
def paid(self, db):
    db.execute(text("UPDATE landed_effects SET state = 'retry'"))

SampleApp.paid = paid

def test_it(crash_test, tmp_path):
    app = SampleApp(tmp_path, careful, keyed)
    crash_test(app.open, app.begin, app.check)
""",
            ["without any crash", "invariant: each waiting effect has a task"],
            True,
        ),
    ],
    ids=["acts", "commits", "keyless", "ends", "calls", "fails", "writes"],
)
def test_the_pytest_plugin_reports_the_first_failing_crash_point_without_a_traceback(
    pytester: pytest.Pytester, test: str, expected: list[str], webhook: bool
):
    result = run(pytester, test, webhook=webhook)
    result.assert_outcomes(failed=1)
    seen = reported(result)
    assert all(words in seen for words in expected), "\n".join(result.outlines)
    assert "Traceback" not in "\n".join(result.outlines)


def test_the_pytest_plugin_loads_without_importing_sqlalchemy_or_httpx(pytester: pytest.Pytester):
    pytester.makepyfile(
        """
        import sys

        def test_it(pytestconfig):
            assert pytestconfig.pluginmanager.has_plugin("landed")
            heavy = {"sqlalchemy", "httpx", "landed.inbox", "landed.effects.store.records"}
            assert not heavy & set(sys.modules)
        """
    )
    done = subprocess.run(
        [sys.executable, "-W", "error", "-m", "pytest", "-q", "-p", "no:cacheprovider"],
        cwd=pytester.path,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
