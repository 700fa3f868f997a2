"""``@landed.once`` does not change what a view does. The same view without the decorator is the oracle.

To rerun the shape that a failure names, add it to ``REGRESSIONS``.
"""

import itertools
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple
from uuid import uuid4

import pytest
from django.conf import settings
from django.db import connection
from django.http import JsonResponse
from django.test import Client, override_settings
from shapes import BODIES, ENDINGS, KINDS, MODES, NINJA, PLAIN, STEPS, Application, Shape
from store import access
from store.effects import landed
from store.models import Row

from landed.django import exchange, once, responses
from landed.idempotency.guard import StoredResponse
from landed.idempotency.transaction import IdempotentRequest, KeyedTransaction

pytestmark = pytest.mark.usefixtures("committed")
AUTOCOMMIT = ("autocommit", "non_atomic_view")
FAILING = ("catch", "catch_bulk", "catch_value", "catch_read", "durable")
"""The steps that Django allows in autocommit mode, but not in an ``atomic()`` block."""
REGRESSIONS = [
    "function-autocommit-write.catch.write.catch_read.catch_bulk.write-created",
    "api_view-autocommit-catch.catch_value.block-raise400",
    "api_view-atomic_requests-write.on_commit-raise400",
    "api_view-non_atomic_view-write-raise400",
    "ninja-atomic_requests-write-raise400",
    "ninja-atomic_requests-write-raise403",
    "api_on_dispatch-atomic_below-write-raise400",
    "function-atomic_middleware-write-raise404",
    "method-autocommit-catch_value-return429",
    "function-atomic_above-write-raise404",
    "api_on_dispatch-non_atomic_view-write-raise400",
    "api_dispatch_writes-atomic_requests-write-created",
    "dispatch_catches-atomic_requests-write-own302",
    "function-autocommit-write-own302",
    "function-autocommit-write.durable-created",
    "method-autocommit-read-return409-form",
    "dispatch_checks-autocommit-write-created-form",
    "dispatch_checks-atomic_requests-write-created-form",
]


def is_valid(shape):
    """Return whether Django allows the shape."""
    if "async" in shape.kind and shape.mode != "autocommit":
        return False
    if shape.kind in NINJA and shape.mode == "non_atomic_view":
        return False
    if shape.kind == "perform_create" and shape.mode == "atomic_above":
        return False  # the decorator must be the outermost one on a hook
    if shape.body == "form" and shape.kind not in PLAIN:
        return False
    if shape.ending == "busy409" and shape.kind in ("async_ninja", "perform_create"):
        return False  # these set no headers
    if shape.mode in AUTOCOMMIT:
        return shape.ending != "set_rollback"
    is_aborted = "catch_read" in shape.steps and connection.vendor == "postgresql"
    if is_aborted and (shape.mode == "atomic_below" or "on_commit" in shape.steps):
        return False  # Django misses the failure, reports success and calls on_commit functions
    return "durable" not in shape.steps


def sample(count):
    """Return random shapes. Each kind, mode and ending occurs among the first few."""
    rng, shapes = random.Random(count), []
    kinds, modes, endings = (
        itertools.cycle(rng.sample(x, len(x))) for x in (KINDS, MODES, ENDINGS)
    )
    weights = [1 if step in FAILING else 4 for step in STEPS]
    while len(shapes) < count:
        kind, mode, ending = next(kinds), next(modes), next(endings)
        while True:
            steps = ".".join(rng.choices(STEPS, weights, k=rng.randrange(5)))
            shape = Shape(kind, mode, steps, ending, rng.choice(BODIES))
            if len(shapes) < len(KINDS) and is_valid(shape):
                break
            shape = shape._replace(
                mode=rng.choice((*MODES, "autocommit")), ending=rng.choice(ENDINGS)
            )
            if is_valid(shape):
                break
        shapes.append(shape)
    return shapes


SAMPLE = [*sample(int(os.environ["SHAPES"])), *(Shape(*name.split("-")) for name in REGRESSIONS)]


class Outcome(NamedTuple):
    response: tuple
    rows: list
    hooks: list
    is_replayed: bool

    @property
    def status(self):
        return self.response[0]


def reset(app):
    Row.objects.all().delete()
    Row.objects.create(name="taken")
    app.hooks.clear()


def send(app, key, user="ann", item="tea"):
    app.user = user
    headers = {"Idempotency-Key": key, "X-Session" if app.shape.kind in PLAIN else "X-Token": user}
    client = Client(raise_request_exception=False)
    if app.shape.body == "form":
        form = {"item": item, "idempotency_key": headers.pop("Idempotency-Key")}
        response = client.post("/rows", form, headers=headers)
    else:
        response = client.post("/rows", {"item": item}, "application/json", headers=headers)
    seen = {name.lower(): value for name, value in response.items()}
    is_replayed = seen.pop("idempotent-replayed", None) == "true"
    rows = sorted(row.name.partition("#")[0] for row in Row.objects.exclude(name="taken"))
    return Outcome((response.status_code, response.content, seen), rows, [*app.hooks], is_replayed)


def breaks_the_block(shape):
    """Return whether the view does something that fails in an ``atomic()`` block."""
    failing = set(FAILING) - ({"catch_read"} if connection.vendor == "sqlite" else set())
    return shape.ending == "set_rollback" or not failing.isdisjoint(shape.steps.split("."))


def may_be_lost(shape):
    """Return whether a response without writes may be left unstored.

    That happens if the application's own block rolls back, or if only middleware converts the error.
    """
    has_own_block = shape.mode == "atomic_above" and shape.ending.startswith("raise")
    return breaks_the_block(shape) or has_own_block or shape.ending.startswith("own")


def check(shape):
    """Compare a server error, the first request, retries and duplicates with the oracle."""
    connection.settings_dict["ATOMIC_REQUESTS"] = shape.mode in (
        "atomic_requests",
        "non_atomic_view",
    )
    plain, app, key = (
        Application(shape, lambda view: view),
        Application(shape, landed.once),
        uuid4().hex,
    )
    denials = {}
    middleware = ["store.access.envelope_middleware", *settings.MIDDLEWARE]
    if shape.mode == "atomic_middleware":
        middleware.append("store.access.atomic_middleware")
    with override_settings(ROOT_URLCONF=plain, MIDDLEWARE=middleware):
        reset(plain)
        oracle = send(plain, key)
        for name in ("authentication", "permission", "throttle"):
            access.denied.add(name)
            denials[name] = send(plain, key).response
            access.denied.clear()
    if oracle.status >= 500:
        oracle = oracle._replace(rows=[], hooks=[])

    with override_settings(ROOT_URLCONF=app, MIDDLEWARE=middleware):
        reset(app)
        app.before_ending = lambda: 1 / 0
        assert send(app, key)[1:] == ([], [], False), "server error: something is left"
        app.before_ending = lambda: None

        first, runs = send(app, key), app.runs
        if breaks_the_block(shape) and shape.mode in AUTOCOMMIT:
            assert first.status >= 400 or shape.ending == "invalid200", "broken block: success"
            assert not first.hooks, "broken block: hooks"
            assert not first.rows, "broken block: rows"
            return
        assert first.response == oracle.response, "first request: response"
        assert first[1:] == oracle[1:], "first request: rows and hooks"

        for name, denial in denials.items():
            access.denied.add(name)
            assert send(app, key) == first._replace(response=denial), f"retry: {name}"
            access.denied.clear()

        retry, has_effects = send(app, key), bool(first.rows or first.hooks)
        assert retry[:3] == first[:3], "retry: response, rows and hooks"
        invites_retry = first.status in (403, 429) or "retry-after" in first.response[2]
        is_stored = first.status < 500 and (has_effects or not invites_retry)
        if has_effects or not may_be_lost(shape):
            assert retry.is_replayed == is_stored, "retry: replayed"
        assert app.runs == runs + (not retry.is_replayed), "retry: runs"

        if retry.is_replayed and shape.kind in PLAIN:
            check_changed_request(app, key, first)

        other = send(app, key, "bob")
        assert not other.is_replayed, "another caller: replayed"
        assert b"ann" not in other.response[1], "another caller: response"
        if has_effects:
            check_duplicates(app, first)


def check_changed_request(app, key, first):
    """Only a form that failed without writing may be changed under its key."""
    shape, runs = app.shape, app.runs
    has_failed = first.status >= 400 or shape.ending == "invalid200"
    is_correctable = shape.body == "form" and has_failed and not (first.rows or first.hooks)
    changed = send(app, key, item="milk")
    assert not changed.is_replayed, "changed request: replayed"
    assert app.runs == runs + is_correctable, "changed request: runs"


def check_duplicates(app, expected):
    key, barrier = uuid4().hex, threading.Barrier(2)

    def duplicate(_):
        barrier.wait()
        try:
            return send(app, key)
        finally:
            connection.close()

    reset(app)
    with ThreadPoolExecutor(2) as pool:
        outcomes = list(pool.map(duplicate, range(2)))
    # Above READ COMMITTED, a block of the application's has a snapshot that Landed cannot renew.
    outcomes = [send(app, key) if each.status == 503 else each for each in outcomes]
    assert [each.response for each in outcomes] == [expected.response] * 2, "duplicates: response"
    assert sorted(each.is_replayed for each in outcomes) == [False, True], "duplicates: replayed"
    assert send(app, key)[1:3] == expected[1:3], "duplicates: rows and hooks"


@pytest.mark.parametrize("shape", SAMPLE, ids=str)
def test_a_route_behaves_the_same_with_and_without_the_once_decorator(shape):
    check(shape)


def test_the_sampled_app_configurations_include_every_value_of_every_option():
    kinds, modes, steps, endings, bodies = map(set, zip(*SAMPLE, strict=True))
    assert [kinds, modes, endings, bodies] == [*map(set, (KINDS, MODES, ENDINGS, BODIES))]
    assert set(".".join(steps).split(".")) >= set(STEPS)


def replace(owner, name, value):
    return lambda patch: patch.setattr(owner, name, value)


@pytest.mark.parametrize(
    ("sabotage", "name", "failure"),
    [
        (
            replace(once.HeldAtomic, "is_broken", property(lambda _: False)),
            "function-autocommit-write.catch_value-created",
            "broken block: success",
        ),
        (
            replace(exchange, "replaces_preconditions", lambda *_: False),
            "dispatch_checks-autocommit-write-created",
            "retry: response",
        ),
        (
            replace(responses._NinjaResponder, "finalize", lambda _, r: JsonResponse(r.value)),
            "ninja-autocommit-write-created",
            "first request: response",
        ),
        (
            replace(type(landed._key_store), "scope_of", lambda *_: "shared"),
            "api_view-autocommit-write-created",
            "another caller",
        ),
        (
            replace(exchange.Exchange, "_undo", lambda _: None),
            "method-atomic_requests-write-raise404",
            "rows",
        ),
        (
            replace(exchange.Exchange, "_handle_in_rest", lambda _, handle, error: handle(error)),
            "api_method-non_atomic_view-write-raise400",
            "rows",
        ),
        (
            replace(responses.Responder, "_middleware", lambda *_: []),
            "function-autocommit-write-own302",
            "rows",
        ),
        (
            replace(IdempotentRequest, "only_identical", lambda request: request),
            "function-autocommit-read-invalid200-form",
            "changed request",
        ),
        (
            replace(StoredResponse, "invites_retry", False),
            "function-autocommit-read-busy409",
            "retry: replayed",
        ),
        (
            replace(KeyedTransaction, "_store", lambda *_: True),
            "action-autocommit-write-created",
            "retry",
        ),
    ],
)
def test_comparing_routes_with_and_without_the_once_decorator_detects_an_injected_bug(
    monkeypatch, sabotage, name, failure
):
    shape = Shape(*name.split("-"))
    check(shape)
    sabotage(monkeypatch)
    with pytest.raises(AssertionError, match=failure):
        check(shape)
