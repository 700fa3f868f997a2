"""What a newcomer runs first, on any operating system, against an installed Landed.

Pass ``--noconftest`` to pytest, because the other tests' fixtures need POSIX. ``make test-windows`` does that under Wine.
"""

import asyncio
import os
import socket
import subprocess
import sys
import time
from contextlib import closing, suppress
from pathlib import Path
from uuid import uuid4

import httpx
import psutil
import psycopg
import pytest
from fastapi import FastAPI
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import sessionmaker

from landed import Api, ConfigurationError, Key, Landed
from landed.fastapi import install
from landed.testing import harness_sync
from tests.support.pages import ROOT

SMOKE = ROOT / "tests/system/smoke"
SHOP = (ROOT / "examples/idempotency/charge_once.py").read_text("utf-8")
CARDS = (ROOT / "examples/aggregates/redeem_once.py").read_text("utf-8")
TIMEOUT_S = 120
IS_WINDOWS = sys.platform == "win32"
only_on_windows = pytest.mark.skipif(not IS_WINDOWS, reason="only Windows differs here")


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    folder = tmp_path / "Zoë's memory cards"
    folder.mkdir()
    monkeypatch.chdir(folder)
    monkeypatch.setenv("PYTHONPATH", f"{ROOT}{os.pathsep}{ROOT / 'examples/idempotency'}")
    monkeypatch.setenv("PYTHONUNBUFFERED", "1")
    monkeypatch.setenv("PYTHONIOENCODING", "cp1252")  # as in a pipe on Windows
    monkeypatch.setenv("LANDED_DEV_TOKEN", "development")


@pytest.fixture
def postgres():
    """The URL of a new database."""
    if not (server := os.environ.get("LANDED_TEST_POSTGRES_URL")):
        pytest.skip("LANDED_TEST_POSTGRES_URL names no server")
    name = f"t{uuid4().hex}"
    with psycopg.connect(server, autocommit=True) as conn:
        conn.execute(f"CREATE DATABASE {name}")
    return f"{server.replace('postgresql:', 'postgresql+psycopg:')}/{name}"


@pytest.fixture(params=["sqlite", "postgres"])
def url(request):
    if request.param == "sqlite":
        return f"sqlite:///{Path('app.sqlite').resolve()}"
    return request.getfixturevalue("postgres")


@pytest.fixture
def start():
    """A function that starts Python with pipes. The processes end with the test."""
    processes = []

    def start(*arguments):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        processes.append(subprocess.Popen([sys.executable, *map(str, arguments)], **pipes))
        return processes[-1]

    yield start
    for process in processes:
        with process:
            kill(process)


@pytest.fixture
def http():
    """A client for a free port."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"http://127.0.0.1:{free.getsockname()[1]}"
    with httpx.Client(
        base_url=address, timeout=TIMEOUT_S, trust_env=False, headers={"Connection": "close"}
    ) as client:
        yield client


def kill(process):
    if process.poll() is None:
        children = psutil.Process(process.pid).children(recursive=True)
        for member in (process, *children):
            with suppress(psutil.Error):
                member.kill()
        process.wait(TIMEOUT_S)
        psutil.wait_procs(children, 5)


def run(*arguments, code=0):
    """Run Python, check its exit code, and return its output."""
    # A file that is opened without an encoding would use the system's code page.
    command = [sys.executable, "-X", "warn_default_encoding", *arguments]
    ran = subprocess.run(command, input=b"", capture_output=True, timeout=TIMEOUT_S, check=False)
    output = (ran.stdout + ran.stderr).decode(errors="replace")
    assert ran.returncode == code, output
    warnings = [line for line in output.splitlines() if "EncodingWarning" in line]
    assert not [line for line in warnings if f"site-packages{os.sep}landed" in line]
    return output


def wait_until(condition, server):
    deadline_s = time.monotonic() + TIMEOUT_S
    while True:
        with suppress(httpx.TransportError):
            if condition():
                return
        assert server.poll() is None, "the server has exited"
        assert time.monotonic() < deadline_s
        time.sleep(0.1)


def serve(start, http, source, *options):
    Path("app.py").write_text(source, "utf-8")
    server = start("-m", "landed", "dev", "app:app", "--port", http.base_url.port, *options)
    wait_until(lambda: http.get("/docs").is_success, server)
    return server


def post(http, path, key, **options):
    return http.post(path, headers={"Idempotency-Key": key.rjust(20, "_")}, **options)


# A test has no console of its own in which to press Ctrl-C.
INTERRUPTIBLE = """
import runpy, signal, sys, threading, time, os
def interrupt():
    while not os.path.exists("interrupt"):
        time.sleep(0.1)
    signal.raise_signal(signal.SIGINT)
threading.Thread(target=interrupt, daemon=True).start()
runpy.run_module("demo", run_name="__main__")
"""


def test_the_demo_moves_money_once_despite_a_kill_and_stops_its_children(start, http):
    demo = start("-c", INTERRUPTIBLE, "--port", http.base_url.port)
    ada = "/api/accounts/ada00000-0000-4000-8000-000000000001"
    wait_until(lambda: "125000" in http.get(f"{ada}/balance").text, demo)
    for path in ("/", "/payments", "/phones", "/fleet", "/landed/"):
        assert http.get(path).status_code == 200, path
    assert "javascript" in http.get("/static/fleet.js").headers["content-type"]

    def deposit():
        return post(http, f"{ada}/deposit", "1", json={"amountCents": 7}).text

    def has_restarted():
        children = http.get("/demo/state").json()["processes"]
        return any(child["state"] == "running" and child["restarts"] for child in children)

    first = deposit()
    assert "125007" in first
    http.post("/demo/kill", json={"name": "replica-a"})
    wait_until(has_restarted, demo)
    assert {deposit() for _ in range(4)} == {first}

    children = psutil.Process(demo.pid).children(recursive=True)
    assert len(children) >= 3
    Path("interrupt").touch()
    assert demo.wait(TIMEOUT_S) == 0
    assert psutil.wait_procs(children, TIMEOUT_S)[1] == []


def test_the_readme_shop_runs_also_with_a_job_a_webhook_an_outbox_and_once(start, http):
    additions = """
from uuid import uuid4
from landed import ReceivedEvent

warehouse = landed.outbox("warehouse")

@landed.job
def restock(db: Session, order: int) -> None:
    warehouse.publish(db, "order.refunded", {"order": order}, key=str(order))
    db.get_one(Order, order).state = "refunded"

@landed.webhooks(Stripe()).on("charge.refunded")
def refunded(event: ReceivedEvent, db: Session) -> None:
    restock.later(db, int(event.object["metadata"]["order"]))

@app.post("/orders/{id}/invoice")
@landed.once
def send_invoice(id: int) -> dict:
    return {"invoice": uuid4()}
"""
    server = serve(start, http, SHOP + additions)
    for _ in range(2):
        assert post(http, "/orders?card=pm_card_visa", "1").json() == {"id": 1}
    wait_until(lambda: http.get("/orders").json() == [{"id": 1, "state": "paid"}], server)
    assert len({post(http, "/orders/1/invoice", "2").json()["invoice"] for _ in range(2)}) == 1
    event = ("--send", "stripe:charge.refunded", "--data", '{"metadata": {"order": "1"}}')
    run("-m", "landed", "dev", "app:app", "--port", str(http.base_url.port), *event)
    wait_until(lambda: http.get("/orders").json()[0]["state"] == "refunded", server)


def test_the_readme_aggregate_recognizes_a_retry_after_a_kill(start, http, url):
    source = CARDS.replace('"sqlite:///cards.sqlite"', repr(url.replace("+psycopg", "")))
    for option in ("--reload", "--no-reload"):  # Uvicorn chooses different event loops
        server = serve(start, http, source, option)
        response = post(http, "/cards/a/redeem?cents=3000", "1")
        assert response.json() == {"id": "a", "version": 1, "state": {"cents": 2000}}
        assert post(http, "/cards/a/redeem?cents=3000", "2").json()["code"] == "invalid_amount"
        kill(server)


def test_processes_share_the_log_of_their_database_while_one_is_killed(start, url):
    source = CARDS.replace(', "sqlite:///cards.sqlite"', "").replace(
        '"cards",', f'"cards", sessionmaker(create_engine({url!r})),'
    )
    script = f"""
import sys
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker
{source}
for number in range(100):
    store.execute_sync(cards["a"], redeem, 1, key=Key.shared(f"{{sys.argv[1]}}{{number}}"))
    print(number)
print(store.load_sync(cards["a"]).state)
"""
    Path("write.py").write_text(script, "utf-8")
    victim, *others = (start("write.py", name) for name in "abc")
    assert victim.stdout.readline().strip() == b"0"
    kill(victim)
    assert [process.wait(TIMEOUT_S) for process in others] == [0, 0]
    assert "Card(cents=4700)" in run("write.py", "a")


def test_a_log_that_is_open_cannot_be_marked_as_restored(start):
    holder = start("-c", f"{CARDS}\nprint(store.load_sync(cards['a']).version); input()")
    assert holder.stdout.readline().strip() == b"0"
    command = ("-m", "landed", "log", "restored", "cards.sqlite")
    assert "is in use" in run(*command, code=1)
    kill(holder)
    run(*command)


def test_a_device_queue_has_one_owner_and_syncs_its_events_after_a_kill(start, http):
    gateway = """
gateway = store.offline_gateway(events=[Redeemed], key=lambda _, name: cards[name], check=lambda *_: None)
app.include_router(gateway.fastapi_router())
"""
    serve(start, http, CARDS + gateway, "--no-reload")
    opening = """
import httpx, os
from app import Redeemed
from landed.log import DeviceQueue
with DeviceQueue.open("till.db", user="anonymous") as queue:
    """
    till = start("-c", opening + "queue.add('a', Redeemed(300)); print(os.getpid()); input()")
    pid = int(till.stdout.readline())
    sync = f"queue.sync(httpx.Client(base_url='{http.base_url}', trust_env=False), timeout=60)"
    assert f"in use by pid {pid}:" in run("-c", opening + sync, code=1)
    kill(till)
    run("-c", opening + sync)
    assert post(http, "/cards/a/redeem?cents=1", "1").json()["state"] == {"cents": 4699}


def test_webhooks_jobs_effects_the_outbox_and_the_commands_run_on_async_drivers(url, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", url.replace("sqlite:", "sqlite+aiosqlite:"))
    assert "茶 🍵" in run(SMOKE / "core.py")


@pytest.mark.parametrize(
    "command",
    [
        [SMOKE / "with_fastapi.py"],
        [SMOKE / "with_flask.py"],
        [ROOT / "examples/applications/django_shop/manage.py", "test", "shop"],
    ],
    ids=["fastapi", "flask", "django"],
)
def test_idempotent_routes_run(command):
    run(*command)


def test_explain_shortens_a_traceback_to_the_applications_frames_and_hints_are_quoted():
    failing = """
import re

@landed.job(key="{name}", retries=0)
def parse(db: Session, name: str) -> None:
    re.compile("((")

with sessions.begin() as db:
    parse.later(db, "Łukasz")
"""
    Path("app.py").write_text(SHOP.partition("@app.post")[0] + failing, "utf-8")
    run("-m", "landed", "worker", "app:landed", "--once")
    output = run("-m", "landed", "explain", "parse/Łukasz", "--app", "app:landed")
    assert 'app.py", line' in output
    assert "_parser.py" not in output, output
    output = run("-m", "landed", "incidents", "list", "--app", "app:landed", "--json", code=1)
    assert (r"\"name/Łukasz\"" if IS_WINDOWS else "'name/Łukasz'") in output


def test_the_harness_does_not_take_an_event_loops_own_sockets_for_the_network():
    engine = create_engine("sqlite:///app.sqlite")
    sessions = sessionmaker(engine)
    landed = Landed("shop", sessions)

    @landed.effect(Api("mail", "https://mail.example"), key="{order}")
    def thank(api, order: int):
        with closing(asyncio.new_event_loop()) as loop:  # as an SDK may do
            loop.call_soon_threadsafe(loop.stop)
        return api.post(f"/{order}")

    with engine.begin() as conn, harness_sync(landed, conn) as harness:
        with sessions.begin() as db:
            thank.later(db, 1)
        harness.settle()
    engine.dispose()
    assert len(harness.requests) == 1


@only_on_windows
def test_worker_processes_are_rejected_with_the_alternative():
    Path("app.py").write_text(SHOP, "utf-8")
    output = run("-m", "landed", "worker", "app:landed", "--processes", "2", code=2)
    assert "Start several workers" in output


async def place(db) -> None: ...


@only_on_windows
def test_async_psycopg_on_the_default_loop_fails_at_startup_and_is_no_outage(postgres):
    sessions = async_sessionmaker(create_async_engine(postgres))
    landed = Landed("shop", sessions, caller="anonymous")
    install(landed, app := FastAPI())

    async def start_server():
        async with app.router.lifespan_context(app):
            pass

    async def call_without_startup():
        async with sessions() as db:
            await landed.run(place, Key.shared("1"), db)

    with pytest.raises(ConfigurationError, match="--loop asyncio:SelectorEventLoop"):
        asyncio.run(start_server())
    with pytest.raises(Exception, match="ProactorEventLoop"):
        asyncio.run(call_without_startup())
    with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
        runner.run(start_server())
