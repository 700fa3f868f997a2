"""The shutdown of ``landed worker`` when its database is unresponsive."""

import os
import subprocess
import sys

import pytest
from sqlalchemy import make_url

from tests.support import forked
from tests.support.faulty_proxy import FaultyProxy

APPLICATION = """
import asyncio, os, sys
from sqlalchemy import create_engine, text
from sqlalchemy.orm import sessionmaker
from landed import Landed

sessions = sessionmaker(create_engine(os.environ["URL"]))
landed = Landed("shop", sessions)

def query():
    with sessions() as db:
        db.connection()
        print("connected", flush=True)
        sys.stdin.readline()
        db.execute(text("SELECT 1"))

@landed.job(atomic=False)
async def report() -> None:
    await asyncio.to_thread(query)  # Python waits for this thread when it exits

with sessions.begin() as db:
    report.later(db)
"""


@pytest.mark.slow
def test_a_worker_blocked_by_a_silent_database_exits_with_1(
    postgres_cluster, empty_postgres, tmp_path
):
    (tmp_path / "shop.py").write_text(APPLICATION)
    command = [sys.executable, "-m", "landed", "worker", "shop:landed", "--grace", "1"]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with FaultyProxy(f"{postgres_cluster.sockets}/.s.PGSQL.{postgres_cluster.port}") as proxy:
        url = make_url(empty_postgres).set(host="127.0.0.1", port=proxy.port, query={})
        with forked.Popen(
            command, cwd=tmp_path, env=os.environ | {"URL": str(url)}, text=True, **pipes
        ) as worker:
            try:
                assert "connected\n" in worker.stdout, worker.stderr.read()
                proxy.silence()
                worker.terminate()
                _, errors = worker.communicate("\n", timeout=120)
            finally:
                worker.kill()
    assert worker.returncode == 1
    assert "did not respond" in errors.splitlines()[-1]
