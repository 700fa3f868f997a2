"""What a new worker sets up in its process."""

from __future__ import annotations

import gc
import logging
import re
import sys
from pathlib import Path

import flask
import pytest

import landed
from landed.cli.app import run
from landed.flask import init_app
from tests.support.databases import on_sqlite
from tests.support.internals import attempts
from tests.support.sample_app import SampleApp

pytestmark = on_sqlite


async def test_a_worker_enables_only_landeds_loggers_and_keeps_their_level(app_db, monkeypatch):
    sources = (path.read_text() for path in Path(landed.__file__).parent.rglob("*.py"))
    names = {name for text in sources for name in re.findall(r'getLogger\("(landed.*?)"', text)}
    for name in (*names, "landed_shop"):  # as dictConfig does by default
        monkeypatch.setattr(logging.getLogger(name), "disabled", True)
    monkeypatch.setattr(logging.getLogger("landed"), "level", logging.CRITICAL)
    async with SampleApp(app_db) as app:
        app.landed.worker()
    disabled = {name for name in (*names, "landed_shop") if logging.getLogger(name).disabled}
    assert (disabled, logging.getLogger("landed").level) == ({"landed_shop"}, logging.CRITICAL)


async def test_only_the_first_worker_scans_the_heap_for_scoped_sessions(app_db, monkeypatch):
    scans = []
    async with SampleApp(app_db) as app:
        app.landed.worker()
        monkeypatch.setattr(gc, "get_referrers", lambda *kinds: scans.append(kinds) or [])
        for _ in range(3):
            app.landed.worker()
    assert scans == []


async def test_two_workers_with_one_host_name_and_process_id_have_different_names(app_db):
    """Otherwise a restarted container would count the crash of its predecessor twice."""
    app = SampleApp(app_db)
    job = app.landed.job(name="fail", atomic=False)(lambda: {}["key"])
    async with app:
        app.enqueue(job)
        await app.retry(2)
    assert len({row.worker for row in app_db.rows(attempts.select())}) >= 2


@pytest.mark.real_loop
def test_plain_landed_worker_gives_each_call_its_own_flask_context(app_db, monkeypatch):
    app, seen = SampleApp(app_db), []

    @app.landed.job(atomic=False)
    def render() -> None:
        seen.append((flask.current_app.name, flask.g.get("user")))
        flask.g.user = "ann"

    init_app(app.landed, flask.Flask("shop"))
    for _ in range(2):
        app.enqueue(render)
    monkeypatch.setitem(sys.modules, "deployed", app)
    assert run(["worker", "deployed:landed", "--once"]) == 0
    app.sessions.kw["bind"].dispose()
    assert seen == [("shop", None)] * 2
