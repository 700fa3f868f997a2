"""An application imports only the parts of Landed, and the optional libraries, that it uses."""

import subprocess
import sys

import pytest

APPLICATION = """
import os
from fastapi import FastAPI
from sqlalchemy import create_engine
from sqlalchemy.orm import Session
from landed import Operator, Landed
from landed.fastapi import install
from landed.providers import Stripe

os.environ["STRIPE_WEBHOOK_SECRET"] = "whsec_" + "0123456789abcdef" * 2
landed = Landed("shop", engine := create_engine("sqlite:///shop.db"), caller="anonymous")
app = FastAPI()
install(landed, app, auth=lambda request: Operator("ada"), worker=False)
landed.webhooks(Stripe())

@landed.job(key="{order}")
def thank(db: Session, order: int): ...

@app.post("/orders")
@landed.once
def place() -> None:
    with Session(engine) as db, db.begin():
        thank.later(db, 1)
"""
SCRIPT = """
import sys
from landed import Landed

assert not [name for name in sys.modules if name.startswith(("landed.ops", "landed.providers"))]

from starlette.testclient import TestClient
from landed.cli.app import run
import shop

with TestClient(shop.app) as client:
    assert client.post("/orders", headers={"Idempotency-Key": "1"}).status_code == 200
    assert client.post("/landed/stripe", json={}).status_code in (400, 401)
    assert client.get("/landed/api/incidents").status_code == 200
assert run(["worker", "shop:landed", "--once"]) == 0
assert shop.thank.get_sync(1).state == "done"
assert not [name for name in sys.modules if name.startswith(("landed.log", "landed.aggregates"))]
assert not {"landed.providers.adyen", "landed.providers.brokers"} & sys.modules.keys()
"""


@pytest.mark.slow
def test_routes_webhooks_the_dashboard_and_the_worker_do_not_import_the_log(tmp_path):
    (tmp_path / "shop.py").write_text(APPLICATION)
    command = [sys.executable, "-c", SCRIPT]
    ran = subprocess.run(
        command, cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False
    )
    assert ran.returncode == 0, ran.stderr


def test_the_bare_install_opens_a_log_without_optional_libraries() -> None:
    blocked = [
        "fastapi",
        "starlette",
        "uvicorn",
        "sqlalchemy",
        "psycopg",
        "httpx",
        "nats",
        "uvloop",
    ]
    code = (
        "import sys\n"
        f"for name in {blocked!r}: sys.modules[name] = None\n"
        "import landed, landed.log.commands, landed.log.celeriant.pool, landed.cli\n"
        "import asyncio\n"
        "async def main():\n"
        "    log = await landed.log.connect('memory:')\n"
        "    await log.close()\n"
        "asyncio.run(main())\n"
    )
    done = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, timeout=120, check=False
    )
    assert "" == done.stderr
    assert 0 == done.returncode


JOBS_ONLY = """
from sqlalchemy import create_engine
from sqlalchemy.orm import Session
from landed import Landed

landed = Landed("shop", engine := create_engine("sqlite:///shop.db"))

@landed.job(key="{order}")
def thank(db: Session, order: int): ...
"""
JOBS_SCRIPT = """
import sys
from typing import get_type_hints
from landed import Api, Landed
from landed.cli.app import run
import shop

with shop.Session(shop.engine) as db, db.begin():
    shop.thank.later(db, 1)
assert run(["worker", "shop:landed", "--once"]) == 0
assert run(["incidents", "list", "--app", "shop:landed"]) == 0
assert shop.thank.get_sync(1).state == "done"
heavy = {"click", "cryptography", "httpx", "prometheus_client", "rich", "starlette", "uvicorn"}
assert not heavy & sys.modules.keys(), heavy & sys.modules.keys()

# Registration imports what a feature needs, so that no request or attempt has to.
other = Landed("other", shop.engine)

@other.effect(Api("crm", "https://crm.example"), key="{order}", on_unknown="incident")
def notify(api, order: int): ...

assert {"httpx", "landed.effects.call.client"} <= sys.modules.keys()
other.once(caller="anonymous")
assert "cryptography" in sys.modules
assert get_type_hints(Landed.intake.fget)["return"].__name__ == "Intake"  # a lazy name
"""


@pytest.mark.slow
def test_a_worker_with_only_jobs_imports_no_heavy_package(tmp_path):
    (tmp_path / "shop.py").write_text(JOBS_ONLY)
    command = [sys.executable, "-c", JOBS_SCRIPT]
    ran = subprocess.run(
        command, cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False
    )
    assert ran.returncode == 0, ran.stderr
