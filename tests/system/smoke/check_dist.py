"""Check the files in dist/, and run each extra alone in a new environment.

``make test-dist`` builds the files and runs this module. ``make test`` does not collect it.
"""

import asyncio
import json
import os
import socket
import sqlite3
import subprocess
import sys
import tarfile
import time
import tomllib
import zipfile
from contextlib import closing
from pathlib import Path

import httpx
import pytest
from sqlalchemy import make_url

from landed import __version__
from tests.support import brokers
from tests.support.broker_peers import cloudevent, peer_of
from tests.support.pages import Page
from tests.support.tutorial import follow_tutorial

HERE = Path(__file__).parent
ROOT = HERE.parents[2]
EXAMPLES = ROOT / "examples"
WHEEL = ROOT / f"dist/landed-{__version__}-py3-none-any.whl"
SDIST = ROOT / f"dist/landed-{__version__}.tar.gz"
BROKERS = ("kafka", "nats", "rabbitmq")
SCRIPTS = {
    "": [[HERE / "core.py"], [EXAMPLES / "event_log/lost_response.py"]],
    "celeriant": [[HERE / "with_celeriant.py"]],
    "celery": [[EXAMPLES / "task_queues/celery_outbox.py"]],
    "django": [[EXAMPLES / "applications/django_shop/manage.py", "test", "shop"]],
    "fastapi": [[HERE / "with_fastapi.py"]],
    "flask": [[HERE / "with_flask.py"]],
    "speed": [[HERE / "with_speed.py"]],
    "all": [[HERE / "core.py"]],
}


def run(*command, cwd, **environ):
    ran = subprocess.run(
        command,
        cwd=cwd,
        env={**os.environ, "PYTHONPATH": str(EXAMPLES / "idempotency"), **environ},
        capture_output=True,
        text=True,
        timeout=200,
        check=False,
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout


def install(extra, folder, *, from_git=False):
    """Install the wheel, or the last commit, with one extra into a new environment, and return its bin directory."""
    uv, binaries = (sys.executable, "-m", "uv"), folder / "venv/bin"
    run(*uv, "venv", "--python", sys.executable, binaries.parent, cwd=folder)
    requirement = f"{WHEEL}[{extra}]" if extra else WHEEL
    if from_git:
        requirement = f"landed[{extra}] @ git+{ROOT.as_uri()}"
    run(*uv, "pip", "install", "--python", binaries / "python", requirement, cwd=folder)
    return binaries


def list_sources():
    """Return the files of the package that git tracks, relative to src."""
    return set(run("git", "ls-files", "landed", cwd=ROOT / "src").splitlines())


def test_the_wheel_contains_exactly_the_package():
    with zipfile.ZipFile(WHEEL) as wheel:
        names = set(wheel.namelist())
    metadata = ("METADATA", "RECORD", "WHEEL", "entry_points.txt", "licenses/LICENSE")
    assert names == list_sources() | {f"landed-{__version__}.dist-info/{name}" for name in metadata}
    assert "landed/py.typed" in names


def test_the_sdist_contains_exactly_the_package_and_its_description():
    with tarfile.open(SDIST) as sdist:
        names = {name.partition("/")[2] for name in sdist.getnames()}
    described = {"CHANGELOG.md", "LICENSE", "PKG-INFO", "README.md", "SECURITY.md"}
    sources = {f"src/{name}" for name in list_sources()}
    assert names == sources | described | {".gitignore", "pyproject.toml"}


def test_every_extra_has_a_smoke_test():
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"][
        "optional-dependencies"
    ]
    assert {"", *extras} == {*SCRIPTS, *BROKERS, "postgres"}


@pytest.mark.parametrize("extra", SCRIPTS, ids=lambda extra: extra or "plain")
def test_each_package_extra_passes_its_smoke_test_when_installed_alone(extra, tmp_path):
    binaries = install(extra, tmp_path)
    assert run(binaries / "landed", "--version", cwd=tmp_path) == f"{__version__}\n"
    for script in SCRIPTS[extra]:
        run(binaries / "python", *script, cwd=tmp_path)


def test_the_tutorial_works_from_the_wheel_alone(tmp_path):
    (folder := tmp_path / "tutorial").mkdir()
    follow_tutorial(folder, install("fastapi", tmp_path))


@pytest.mark.parametrize("origin", ["wheel", "git"])
def test_the_readmes_example_charges_once_outside_the_checkout(origin, tmp_path):
    binaries = install("fastapi", tmp_path, from_git=origin == "git")
    (folder := tmp_path / "empty").mkdir()
    (folder / "shop.py").write_text(Page("README.md").source("def charge"))
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    command = [binaries / "landed", "dev", "shop:app", "--port", str(port)]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    transport = httpx.HTTPTransport(retries=8)  # until the server listens
    with (
        subprocess.Popen(command, cwd=folder, env={"PYTHONUNBUFFERED": "1"}, **pipes) as server,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", transport=transport, timeout=60) as http,
    ):
        try:
            for _ in range(2):
                placed = http.post("/orders?card=pm_card_visa", headers={"Idempotency-Key": "1"})
                assert placed.json() == {"id": 1}
            deadline = time.monotonic() + 60
            with closing(sqlite3.connect(folder / "shop.sqlite")) as db:
                while (orders := db.execute("SELECT * FROM orders").fetchall()) != [(1, "paid")]:
                    assert time.monotonic() < deadline, orders
        finally:
            server.terminate()
        output = server.stdout.read()
    assert output.count("/v1/payment_intents") == 1, output


def test_the_postgres_extra_works_alone(tmp_path, postgres_url):
    binaries = install("postgres", tmp_path)
    url = make_url(postgres_url).set(drivername="postgresql+psycopg").render_as_string(False)
    run(binaries / "python", HERE / "core.py", cwd=tmp_path, DATABASE_URL=url)
    run(binaries / "landed", "doctor", "--database", url, cwd=tmp_path)


@pytest.mark.real_loop
@pytest.mark.parametrize("extra", BROKERS)
async def test_each_broker_extra_consumes_and_publishes_a_message_when_installed_alone(
    extra, tmp_path
):
    if extra not in os.environ.get("LANDED_TEST_BROKERS", "nats").split(","):
        pytest.skip(f"{extra} is not in LANDED_TEST_BROKERS")
    binaries = install(extra, tmp_path)
    with brokers.running(extra) as broker:
        async with peer_of(broker) as peer:
            await peer.create("orders")
            await peer.create("stock")
            order = cloudevent("1", "order.placed", {"sku": "tea", "count": 2}, "tea")
            await peer.send("orders", order, order)
            await asyncio.to_thread(
                run,
                *(binaries / "landed", "worker", "relay:landed", "--once"),
                cwd=tmp_path,
                PYTHONPATH=str(HERE),
                ORDERS_URL=broker.inbox_url("orders"),
                STOCK_URL=broker.url("stock"),
            )
            published = await peer.read_all("stock")
    assert [json.loads(message.body)["data"]["count"] for message in published] == [2]
