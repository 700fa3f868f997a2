"""For generated classes and commands, the state in each response equals a replay of the log.

The oracle is the same source code compiled as a plain Python class, which replays the stored events
from the first one. It shares no code with Landed's cache, copies or snapshots.
"""

from __future__ import annotations

import asyncio
import copy
import json
from collections import Counter
from contextlib import AsyncExitStack
from dataclasses import dataclass
from itertools import count
from random import Random
from types import ModuleType
from typing import Any, NamedTuple

import httpx
import pytest
from fastapi import FastAPI
from pydantic_core import to_jsonable_python

from landed import Aggregate, ConfigurationError, Landed, Rejected, event
from landed.log.aggregates import store as deciding
from landed.log.aggregates.snapshots import Snapshots
from landed.log.commands import base as aggregate
from landed.log.commands import snapshots


class Feature(NamedTuple):
    """Attributes of a class, the event that changes them, and a change outside of any event."""

    attributes: tuple[str, ...]
    event: str
    outside: str | None = None


@dataclass
class Line:
    item: str
    amount: int


FEATURES = {
    "number": Feature(("cents: int = 0",), "self.cents += n"),
    "text": Feature(("last: str | None = None",), "self.last = item"),
    "decimal": Feature(('price: Decimal = Decimal("0.00")',), "self.price += Decimal(n) / 4"),
    "unannotated": Feature(("rate = None",), "self.rate = (self.rate or Decimal(1)) * n"),
    "list": Feature(("items: list[str] = []",), "self.items.append(item)", "it.items.append('x')"),
    "integer_keys": Feature(
        ("sizes = {}", "distinct: int = 0"),
        "self.sizes[n] = item; self.distinct = len(self.sizes)",
        "it.sizes[len(it.sizes) + 100] = 'x'",
    ),
    "defaultdict": Feature(
        ("stock: dict[str, int] = defaultdict(int)",), "self.stock[item] += n", "it.stock['x'] += 1"
    ),
    "counter": Feature(("tally: Counter[str] = Counter()",), "self.tally[item] += 1"),
    "nested_defaultdict": Feature(
        ("groups: dict[int, dict[str, int]] = {}",),
        "self.groups.setdefault(n % 2, defaultdict(int))[item] += 1",
    ),
    "dataclass": Feature(
        ("lines: list[Line] = []",),
        "self.lines.append(Line(item, n))",
        "it.lines.insert(0, Line('x', 0))",
    ),
    "shared_object": Feature(
        ("pages: list[list[int]] = []", "page: list[int] | None = None"),
        "self.page or self.pages.append([]) or setattr(self, 'page', self.pages[-1]); "
        "self.page.append(n)",
    ),
    "private_set": Feature(
        ("_seen: set[str] = set()", "seen: int = 0"),
        "self._seen.add(item); self.seen = len(self._seen)",
        "it._seen.add(str(len(it._seen)))",
    ),
    "private_constant": Feature(("_FEE = FEE", "fees: int = 0"), "self.fees += self._FEE"),
    "assigned_constant": Feature(
        ("rights: list[str] = []", "granted: int = 0"),
        # One command must not both assign and change it, which is a documented limit.
        # The fee makes the third release replay from the start.
        "self.rights = self.rights or get_rights(); self.granted = len(self.rights) * rules.FEE; "
        "self.steps > 3 and self.rights.append(item)",
    ),
    "module_constant": Feature(
        ("taxes: int = 0",), "self.taxes += sum(rules.FEE for _ in range(n))"
    ),
}
MISTAKES = {
    "nested_event": "it.nested(1, 'x')",
    "swallowed_error": "with suppress(KeyError): it.half_applied(1, 'x')",
    "clock": "it.timed(1, 'x')",
}
SOURCE = """
from collections import defaultdict
from contextlib import suppress
from decimal import Decimal

class Thing(Base):
    steps: int = 0
    {attributes}

    @event
    def nested(self, n: int, item: str) -> None:
        self.changed(n, item)

    @event
    def half_applied(self, n: int, item: str) -> None:
        self.steps += 1
        raise KeyError(item)

    @event
    def timed(self, n: int, item: str) -> None:
        self.steps = -next(clock)

    @event
    def changed(self, n: int, item: str) -> None:
        self.steps += 1
        {statements}

def run_sync(first: Thing, second: Thing, script: str) -> Thing:
    exec(script, {{**globals(), "it": first, "other": second}})
    return first

async def run_async(first: Thing, second: Thing, script: str) -> Thing:
    return run_sync(first, second, script)
"""
IDS = ("a", "b")


class Plain:
    """The oracle's base class."""

    def __init__(self) -> None:
        for name, value in vars(type(self)).items():
            if not name.startswith("__") and not callable(value):
                setattr(self, name, copy.deepcopy(value))


def compile_release(features: list[Feature], fee: int, base: type) -> dict[str, Any]:
    rules = ModuleType("rules")
    vars(rules).update(FEE=fee, RIGHTS=["read"])
    source = SOURCE.format(
        attributes="\n    ".join(line for one in features for line in one.attributes),
        statements="\n        ".join(one.event for one in features),
    )
    namespace = {**globals(), "Base": base, "FEE": fee, "rules": rules, "clock": count(1)}
    namespace |= {"__name__": "generated"}
    namespace["get_rights"] = (lambda: rules.RIGHTS) if base is Aggregate else rules.RIGHTS.copy
    namespace["event"] = event if base is Aggregate else lambda method: method
    exec(compile(source, "<generated>", "exec", dont_inherit=True), namespace)
    return namespace


class Release:
    """One process of the generated application."""

    def __init__(self, name: str, url: str, features: list[Feature], fee: int) -> None:
        self.code = compile_release(features, fee, Aggregate)
        self.oracle = compile_release(features, fee, Plain)["Thing"]
        self.landed = Landed(name, url, caller="anonymous")
        self.app = FastAPI()
        self.landed.install(self.app)
        for function in ("run_sync", "run_async"):
            once = self.landed.once(self.code[function])
            self.app.post(f"/{function}/{{first}}/{{second}}")(once)

    async def send(self, how: str, function: str, key: int, **arguments: str) -> dict[str, Any]:
        if how == "route":
            transport = httpx.ASGITransport(self.app)
            async with httpx.AsyncClient(transport=transport, base_url="http://tests") as http:
                response = await http.post(
                    f"/{function}/{arguments['first']}/{arguments['second']}",
                    params={"script": arguments["script"]},
                    headers={"Idempotency-Key": str(key)},
                )
            if response.status_code == 409:
                raise Rejected(response.json()["code"])
            return response.raise_for_status().json()
        if how == "do":
            result = await self.landed.run(self.code[function], key=key, **arguments)
        else:
            call = self.landed.run_sync
            result = await asyncio.to_thread(call, self.code[function], key=key, **arguments)
        return to_jsonable_python(result.as_dict())

    async def replay(self, id: str) -> dict[str, Any]:
        history, state = await self.landed.aggregates.history(self.code["Thing"], id), self.oracle()
        for change in history:
            getattr(state, change.event)(**change.arguments)
        public = {name: value for name, value in vars(state).items() if name[0] != "_"}
        version = history[-1].version if history else 0
        return to_jsonable_python({"id": id, "version": version, **public})


def draw_script(rng: Random, features: list[Feature]) -> tuple[str, type[Exception] | None]:
    """Return the body of a function, and the error that it must end with."""
    lines = [
        f"{rng.choice(['it', 'it', 'other'])}.changed({rng.randint(1, 5)}, {rng.choice('pqrstu')!r})"
        for _ in range(rng.choice([0, 1, 1, 2, 3]))
    ]
    draw = rng.random()
    if draw < 0.1:
        return "\n".join([*lines, "raise Rejected('no')"]), Rejected
    if draw < 0.3:
        mistakes = [*MISTAKES.values(), *[one.outside for one in features if one.outside]]
        return "\n".join([*lines, rng.choice(mistakes)]), ConfigurationError
    return "\n".join(lines), None


def assert_equal(state: dict[str, Any], replayed: dict[str, Any], where: str) -> None:
    assert json.dumps(state, sort_keys=True) == json.dumps(replayed, sort_keys=True), where


async def check_application(url: str, seed: int, names: list[str] | None = None) -> None:
    """Run three releases in turn. The second is a plain restart, and the third changes a constant."""
    rng, keys = Random(seed), count()
    names = names or rng.sample(sorted(FEATURES), rng.randint(1, 3))
    features = [FEATURES[name] for name in names]
    for fee in (1, 1, 2):
        async with AsyncExitStack() as stack:
            replicas = [
                Release(f"generated-{seed}", url, features, fee)
                for _ in range(2 if url.startswith("postgres") else 1)
            ]
            for replica in replicas:
                stack.push_async_callback(replica.landed.close)
            for _ in range(10):
                await check_command(rng, rng.choice(replicas), features, next(keys))


async def check_command(rng: Random, release: Release, features: list[Feature], key: int) -> None:
    first, second = rng.sample(IDS, 2)
    script, expected_error = draw_script(rng, features)
    how, function = rng.choice(["route", "do", "run_sync"]), rng.choice(["run_sync", "run_async"])
    where = f"{how} {function} on {features}: {script!r}"
    before = [await release.replay(id) for id in IDS]
    try:
        state = await release.send(how, function, key, first=first, second=second, script=script)
    except Exception as error:  # noqa: BLE001  # any other error fails the assertion
        assert type(error) is expected_error, f"{where} raised {error!r}"  # noqa: PT017
        assert [await release.replay(id) for id in IDS] == before, where
    else:
        assert_equal(state, await release.replay(first), where)
        assert expected_error is None, where
    loaded = await release.landed.aggregates.get(release.code["Thing"], second)
    assert_equal(to_jsonable_python(loaded.as_dict()), await release.replay(second), where)


@pytest.fixture(autouse=True)
def snapshots_used(monkeypatch: pytest.MonkeyPatch) -> Counter[bool]:
    """Take a snapshot every second version, and count the loads that found one."""
    monkeypatch.setattr(Snapshots, "every", 2)
    monkeypatch.setattr(Snapshots, "lookup_after", 1)
    used: Counter[bool] = Counter()
    load = Snapshots.load

    async def counted(*args: Any) -> Any:
        found = await load(*args)
        used[found is not None] += 1
        return found

    monkeypatch.setattr(Snapshots, "load", counted)
    return used


@pytest.fixture
def sqlite_url(tmp_path) -> str:
    return f"sqlite:///{tmp_path}/log.sqlite"


@pytest.mark.parametrize("name", FEATURES)
async def test_each_kind_of_aggregate_attribute_has_the_same_value_in_a_response_as_when_rebuilt_from_events(
    sqlite_url, snapshots_used, name
):
    await check_application(sqlite_url, 1, [name])
    is_lost_in_json = name in ("unannotated", "integer_keys", "nested_defaultdict", "shared_object")
    assert bool(snapshots_used[True]) != is_lost_in_json


@pytest.mark.parametrize("database", ["sqlite", "postgres"])
@pytest.mark.parametrize("seeds", [2, pytest.param(150, marks=pytest.mark.long)])
async def test_each_response_of_random_commands_equals_the_aggregate_state_rebuilt_from_the_stored_events(
    request, database, seeds
):
    url = request.getfixturevalue(f"{database}_url")
    for seed in range(seeds):
        await check_application(url, seed)


def _copy_each_separately(attributes: dict[str, Any]) -> dict[str, Any]:
    return {name: copy.deepcopy(value) for name, value in attributes.items()}


def _compare_with_equality(left: dict[str, Any], right: dict[str, Any]) -> str | None:
    return None if left == right else "state"


def _trust_the_function(_before: Aggregate, decided: Aggregate) -> Aggregate:
    return decided


@pytest.mark.parametrize(
    ("module", "name", "broken", "feature"),
    [
        (deciding, "replay_decision", _trust_the_function, "list"),
        (aggregate, "copy_attributes", _copy_each_separately, "shared_object"),
        (snapshots, "find_difference", _compare_with_equality, "nested_defaultdict"),
        (snapshots, "compute_code_digest", lambda _kind: "same", "private_constant"),
    ],
    ids=["no replay check", "sharing lost", "lossy snapshot", "snapshot of other code"],
)
async def test_comparing_command_responses_with_state_rebuilt_from_events_detects_an_injected_bug(
    sqlite_url, monkeypatch, module, name, broken, feature
):
    monkeypatch.setattr(module, name, broken)
    with pytest.raises((AssertionError, KeyError)):
        await check_application(sqlite_url, 1, [feature])
