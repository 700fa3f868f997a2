"""Generated applications on typed aggregates behave like the same classes as plain Python objects."""

from __future__ import annotations

import sys
from collections import Counter

import pytest

from landed import Aggregate, ConfigurationError, Landed, event
from landed._internal.json_values import from_plain
from landed.aggregates import once, table_writes
from landed.log.commands import base, records, unit, values
from tests.both_databases.aggregates import typed_layer
from tests.both_databases.aggregates.typed_layer import check_application
from tests.both_databases.aggregates.typed_values import EXACT, LOSSY, Calendar, describe
from tests.support import forked

pytestmark = pytest.mark.real_loop


@pytest.fixture
def sqlite_url(tmp_path) -> str:
    return f"sqlite:///{tmp_path}/log.sqlite"


@pytest.mark.parametrize(
    ("framework", "database", "seeds"),
    [
        ("fastapi", "postgres", 2),
        ("flask", "sqlite", 2),
        ("django", "sqlite", 2),
        *[
            pytest.param(framework, database, 40, marks=pytest.mark.long)
            for framework in ("fastapi", "flask", "django")
            for database in ("sqlite", "postgres")
        ],
    ],
)
def test_randomly_generated_aggregates_behave_like_the_same_classes_run_as_plain_python_objects(
    request, framework, database, seeds
):
    url = request.getfixturevalue(f"{database}_url")
    if framework == "django":
        command = [sys.executable, "-m", typed_layer.__name__, url, str(seeds)]
        done = forked.run(command, timeout=120 * seeds)
        assert done.returncode == 0, done.stderr[-3000:]
        return
    seen = sum((check_application(framework, url, seed) for seed in range(seeds)), Counter())
    assert seen["ok"] > 15 * seeds, seen
    assert {"error", "too_little", "already_exists"} < seen.keys()


@pytest.mark.parametrize("name", EXACT | LOSSY)
def test_an_event_argument_is_either_replayed_exactly_or_rejected_before_it_is_stored(
    monkeypatch, name
):
    annotation, build = (EXACT | LOSSY)[name]

    def noted(self, value) -> None:
        self.seen = describe(value)

    def note(notebook) -> None:
        notebook.noted(build())

    noted.__annotations__["value"] = annotation
    kind = type("Notebook", (Aggregate,), {"seen": "", "noted": event(noted)})
    note.__annotations__["notebook"] = kind
    landed, expected = Landed("notes", "memory:"), describe(build())
    if name in LOSSY:
        with pytest.raises((ConfigurationError, TypeError), match=r"Notebook\.noted"):
            landed.run_sync(note, key=1, notebook="n")
        assert landed.aggregates.ids_sync(kind) == []
    else:
        landed.run_sync(note, key=1, notebook="n")
        monkeypatch.setattr(Calendar, "today", Calendar.today + 1)
        assert landed.aggregates.get_sync(kind, "n", version=1).seen == expected
    landed.close_sync()


def _track_without_storing(self, aggregate) -> None:
    self._objects.add(id(aggregate))
    vars(self).setdefault("kept", []).append(aggregate)


def _key_without_tenant(self, address):
    return self.aggregate(address.kind._name, address.id)


def _validate_again(kind, _known):
    return lambda value: from_plain(kind, {n: v for n, v in value.items() if n[0] != "$"})


MUTATIONS = {
    "a created aggregate is dropped": (unit.UnitOfWork, "add", _track_without_storing),
    "a copy takes events": (unit.UnitOfWork, "is_tracking", lambda *_: True),
    "tenants share keys": (records.Names, "key_of", _key_without_tenant),
    "validators run again": (values, "_build_model_loader", _validate_again),
    "a lossy value is stored": (base, "_check_survival", lambda *_: None),
    "an object is shared": (base, "_needs_copy", lambda _cls, _name, value: not value.__hash__),
    "presence is ignored": (once, "check_presence", lambda *_: None),
    "a row is written": (table_writes, "is_write", lambda _: False),
}


@pytest.mark.parametrize("mutation", MUTATIONS)
def test_comparing_aggregates_with_plain_python_objects_detects_an_injected_bug(
    sqlite_url, monkeypatch, mutation
):
    monkeypatch.setattr(*MUTATIONS[mutation])
    with pytest.raises(AssertionError):
        [check_application("flask", sqlite_url, seed) for seed in range(4)]
