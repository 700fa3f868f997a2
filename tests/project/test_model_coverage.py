"""The model test generates every public option and operator action, or says here why it does not."""

from __future__ import annotations

import functools
import inspect
from collections import defaultdict
from dataclasses import fields
from pathlib import Path
from typing import Any, get_args

import pytest

from landed import Api, Landed
from landed.cli.app import COMMANDS
from landed.effects.effect import Effect
from landed.inbox.source import Source
from landed.ops.triage.task_actions import Verb
from landed.ops.triage.wording import RESOLUTIONS
from tests.simulation.mutations.simulations import SHOP
from tests.simulation.mutations.table import MUTATIONS
from tests.simulation.shop import generator
from tests.simulation.shop.invariants import INVARIANTS
from tests.simulation.shop.operator_actions import ACTIONS
from tests.simulation.shop.scenario import Data, Deliver, Deploy, Enqueue

ROOT = Path(__file__).parents[2]
REGISTRATIONS: dict[str, Any] = {
    "app": Landed,
    "source": Landed.webhooks,
    "handler": Source.on,
    "job": Landed.job,
    "effect": Effect,
    "done": Effect.done,
    "lookup": Effect.lookup,
    "outbox": Landed.outbox,
    "api": Api,
}
ALWAYS_PASSED = {
    "app": {"name", "database", "caller"},
    "source": {"provider", "name", "tenant"},
    "handler": {"types"},
    "effect": {"runtime", "api"},
    "done": {"handles_given_up"},
    "outbox": {"name", "url_or_sink"},
    "api": {"name", "url"},
}
_ADMISSION = "It rejects a delivery before anything is stored"
_HTTP = "It affects only the HTTP exchange, which tests/effects/generated covers"
_REQUESTS = "It affects only requests, which tests/idempotency generates"
NOT_GENERATED = {
    "app.auto_migrate": "It affects only the creation of tables",
    "app.response_ttl": "Stored responses meet no background feature",
    "app.duplicate_wait": _REQUESTS,
    "app.unknown_after": _REQUESTS,
    "app.worker_engine": "It affects only the connection pool",
    "app.pool_size": "It affects only the connection pool",
    "app.using": "It needs Django",
    "source.owner": "It is only displayed",
    "source.max_body_bytes": _ADMISSION,
    "source.rate_limit": _ADMISSION,
    "source.max_event_age": _ADMISSION,
    "handler.versions": "It acts like another event type, and the model's provider has no versions",
    "outbox.secret": "It needs an HTTP sink",
    "outbox.options": "It needs a broker or an HTTP sink",
    "api.headers": _HTTP,
    **dict.fromkeys(
        ("api.verify", "api.proxy", "api.trust_env", "api.transport", "api.http"),
        "It affects only the connection, and the model has no network",
    ),
    "api.read_only": _HTTP,
    "api.public_only": _HTTP,
    "api.max_response_bytes": _HTTP,
}
COMMANDS_NOT_RUN = {
    "incidents": "It applies the dashboard's actions",
    "cancel": "It applies the dashboard's action",
    "explain": "It only reads",
    "aggregates": "The event log has its own simulation",
    "retention": "It only reads",
    "alert-rules": "It uses no database",
    "version": "It uses no database",
    "projection": "The event log has its own simulation",
    "switchover": "It needs a standby, which the cluster rehearsal has",
}


@functools.cache
def generated() -> dict[str, set[str]]:
    """Return the options that the generator has used, by registration, and its kinds of steps."""
    used: dict[str, set[str]] = defaultdict(set)
    for scenario in map(generator.generate, range(600)):
        apps = [scenario.app]
        for step in scenario.steps:
            used["steps"].add(type(step).__name__)
            if isinstance(step, Enqueue):
                used["later"] |= {one.name for one in fields(step) if getattr(step, one.name)}
            if isinstance(step, Deliver):
                used["deliveries"].add(f"{scenario.app.sender} {step.flaw}")
            if isinstance(step, Deploy) and step.change != "rollback":
                apps.append(generator.apply(apps[-1], step) or apps[-1])
        for app in apps:
            used["app"] |= set(app.options)
            used["source"] |= set(app.source)
            used["api"] |= {name for options in app.apis.values() for name in options}
            for function in app.functions:
                used[function.kind] |= set(function.options)
                used["lookup"] |= {"final_after"} if function.lookup == "final" else set()
    return used


def options_of(kind: str) -> set[str]:
    names = set(inspect.signature(REGISTRATIONS[kind]).parameters) - {"self", "function"}
    for name, parameter in inspect.signature(REGISTRATIONS[kind]).parameters.items():
        if parameter.kind is parameter.VAR_KEYWORD:  # Unpack[SomeOptions]
            group = parameter.annotation.removeprefix("Unpack[").removesuffix("]")
            defined = getattr(inspect.getmodule(REGISTRATIONS[kind]), group)
            names = names - {name} | set(defined.__annotations__)
    return names


@pytest.mark.slow_after_first
@pytest.mark.parametrize("kind", REGISTRATIONS)
def test_the_random_application_generator_uses_every_public_option_not_explicitly_exempted(
    kind: str,
) -> None:
    missing = options_of(kind) - generated()[kind] - ALWAYS_PASSED.get(kind, set())
    excused = {name.partition(".")[2] for name in NOT_GENERATED if name.startswith(f"{kind}.")}
    assert missing == excused


def test_the_random_application_generator_uses_every_keyword_option_for_enqueuing_an_effect() -> (
    None
):
    options = set(inspect.signature(Effect.options).parameters) - {"self", "wait"}
    assert "after" in options
    assert options <= generated()["later"]


def test_the_random_scenario_generator_produces_altered_missed_and_garbled_event_deliveries() -> (
    None
):
    assert generated()["deliveries"] >= {
        *(f"{sender} altered" for sender in ("webhooks", "notices", "stripe", "broker")),
        *("stripe missed", "broker garbled"),
    }


def test_the_random_scenario_generator_produces_every_step_type_that_it_defines() -> None:
    steps = {kind.__name__ for kind in Data.__subclasses__()} - {"App", "Function", "Scenario"}
    assert steps == generated()["steps"]


def test_the_random_scenario_generator_lists_every_operator_action() -> None:
    about_requests = {"release-key", "respond"}  # no request of the model needs an operator
    about_calls = {"enqueue"}  # each session of the model commits or rolls back
    assert {*ACTIONS, *about_requests, *about_calls} == {*RESOLUTIONS, *get_args(Verb)}


def test_the_random_scenario_runner_calls_every_operator_cli_command_not_explicitly_exempted() -> (
    None
):
    source = (ROOT / "tests/simulation/shop/run.py").read_text()
    missing = {name for name in COMMANDS["Operate"] if f'command("{name}"' not in source}
    assert missing == set(COMMANDS_NOT_RUN) & set(COMMANDS["Operate"])


def test_each_invariant_of_the_random_application_test_has_an_injected_bug() -> None:
    assert {one.caught_by for one in MUTATIONS if one.simulation is SHOP} == set(INVARIANTS)
