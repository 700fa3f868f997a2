"""The conflicts that the real 0.2.0 has stored, which the migration cannot convert."""

import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from landed.db.connection import AppContext
from landed.db.engines import close_engine, open_engine
from landed.db.migrations import fetch_digest_key
from tests.ops.test_retention import event_ids, expire
from tests.support.database_tools import databases  # noqa: F401
from tests.support.databases import AppDb
from tests.system.upgrade.deployment import NEW

# ruff: noqa: F811  # the fixture `databases`
pytestmark = pytest.mark.timeout(900)


@dataclass
class Release:
    path: Path
    url: str

    def run(self, *arguments: str, check: bool = True) -> str:
        return subprocess.run(
            [sys.executable, "-m", *arguments],
            env=os.environ | {"PYTHONPATH": str(self.path), "BANK_URL": self.url},
            cwd=Path(__file__).parent,
            stdout=subprocess.PIPE,
            text=True,
            check=check,
            timeout=120,
        ).stdout

    def migrate(self) -> None:
        self.run("landed", "migrate", "--app", "bank:landed")

    def deliver(self, *events: str) -> list[str]:
        """Deliver events, and return those that are handled then. Only the tilde of an id's suffix is kept."""
        return sorted(re.sub("~[0-9a-f]{12}", "~", self.run("bank", *events)).split())

    def incidents(self, *words: str):
        options = "--app", "bank:landed", "--json"
        return json.loads(
            self.run("landed", "incidents", *words, *options, check="resolve" in words)
        )

    def resolve_all(self, resolution: str) -> int:
        """Resolve every incident, and return the number of their subjects."""
        incidents = self.incidents("list")["incidents"]
        for incident in incidents:
            self.incidents("resolve", incident["id"], resolution, "--reason", "checked")
        return sum(incident["count"] for incident in incidents)


@pytest.fixture
def releases(older, databases) -> tuple[Release, Release]:
    url = databases.create()
    return Release(older, url), Release(NEW, url)


def test_an_open_conflict_of_the_old_release_shows_its_bodies_and_can_be_redelivered(releases):
    old, new = releases
    events = "a:paid:1", "a:paid:2", "a:refunded:3"
    assert old.deliver(*events) == ["a:paid:1"]
    new.migrate()
    (shown,) = new.incidents("show", "a", "--reveal", "--reason", "checked")
    assert [json.loads(body)["cents"] for body in shown["payloads"]] == [1, 2, 3]
    assert [option["action"] for option in shown["actions"]] == ["keep-first"]
    assert (
        new.deliver("a:paid:2") == []
    )  # one is redelivered before the incident closes, and one after
    new.incidents("resolve", shown["id"], "keep-first", "--reason", "checked")
    assert new.deliver("a:refunded:3") == []
    assert new.resolve_all("retry") == 2
    assert new.deliver(*events) == ["a~:paid:2", "a~:refunded:3"]
    assert new.resolve_all("retry") == 0


def test_only_the_bodies_that_the_old_release_accepted_or_dismissed_stay_duplicates(releases):
    old, new = releases
    dismissed, accepted = ([f"{id}:paid:{cents}" for cents in (1, 2, 3)] for id in "ab")
    old.deliver(*dismissed)
    old.resolve_all("keep-first")
    old.deliver(*accepted)
    old.resolve_all("accept-both")
    assert old.deliver("a:paid:4", "b:paid:4") == ["b:paid:3"]
    new.migrate()
    assert new.resolve_all("keep-first") == 2
    assert new.deliver(*dismissed, *accepted, "a:paid:4") == []
    new.resolve_all("retry")
    assert new.deliver() == ["a~:paid:4", "b~:paid:2"]


def test_a_body_that_the_old_release_dropped_can_be_redelivered_after_retention(releases):
    old, new = releases
    events = "a:paid:1", "a:paid:2", "a:paid:3"
    old.deliver(*events)
    old.resolve_all("accept-both")
    assert old.deliver() == ["a:paid:3"]
    new.migrate()
    engine = open_engine(new.url)
    dialect = "sqlite" if engine.name == "sqlite" else "postgres"
    app_db = AppDb(dialect, new.url, AppContext("tests", fetch_digest_key(engine)), engine)
    expire(app_db, days=400)
    assert event_ids(app_db) == []
    close_engine(engine)
    new.deliver(*events)
    new.resolve_all("retry")
    assert new.deliver() == ["a~:paid:2"]
