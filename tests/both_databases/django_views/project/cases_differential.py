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
from django.test import Client, override_settings
from shapes import ENDINGS, KINDS, MODES, NINJA, PLAIN, STEPS, Application, Shape
from store import access
from store.effects import landed
from store.models import Row

from landed.django import once, views
from landed.idempotency.transaction import KeyedTransaction

pytestmark = pytest.mark.usefixtures("committed")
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
]


def is_valid(shape):
    """Return whether Django allows the shape."""
    if "async" in shape.kind and shape.mode != "autocommit":
        return False
    if shape.kind in NINJA and shape.mode == "non_atomic_view":
        return False
    if shape.kind == "perform_create" and shape.mode == "atomic_above":
        return False  # the decorator must be the outermost one on a hook
    if shape.mode in ("autocommit", "non_atomic_view"):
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
    while len(shapes) < count:
        kind, mode, ending = next(kinds), next(modes), next(endings)
        while True:
            shape = Shape(kind, mode, ".".join(rng.choices(STEPS, k=rng.randrange(5))), ending)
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


def send(app, key, user="ann"):
    app.user = user
    headers = {"Idempotency-Key": key, "X-Session" if app.shape.kind in PLAIN else "X-Token": user}
    client = Client(raise_request_exception=False)
    response = client.post("/rows", {"item": "tea"}, "application/json", headers=headers)
    seen = {name.lower(): value for name, value in response.items()}
    is_replayed = seen.pop("idempotent-replayed", None) == "true"
    rows = sorted(Row.objects.exclude(name="taken").values_list("name", flat=True))
    return Outcome((response.status_code, response.content, seen), rows, [*app.hooks], is_replayed)


def is_silent_rollback(shape):
    """Return whether the view continues in a transaction that has failed."""
    caught = {"catch", "catch_bulk", "catch_value"}
    caught |= {"catch_read"} if connection.vendor == "postgresql" else set()
    has_failed = shape.ending == "set_rollback" or caught & set(shape.steps.split("."))
    return has_failed and shape.mode not in ("autocommit", "non_atomic_view")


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
    middleware = [*settings.MIDDLEWARE]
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
        assert first.response == oracle.response, "first request: response"
        assert first[1:] == oracle[1:], "first request: rows and hooks"

        for name, denial in denials.items():
            access.denied.add(name)
            assert send(app, key) == first._replace(response=denial), f"retry: {name}"
            access.denied.clear()

        retry, has_effects = send(app, key), bool(first.rows or first.hooks)
        assert retry[:3] == first[:3], "retry: response, rows and hooks"
        is_stored = first.status < 500 and (first.status not in (403, 429) or has_effects)
        if has_effects or not is_silent_rollback(shape):
            assert retry.is_replayed == is_stored, "retry: replayed"
        assert app.runs == runs + (not retry.is_replayed), "retry: runs"

        other = send(app, key, "bob")
        assert not other.is_replayed, "another caller: replayed"
        assert b"ann" not in other.response[1], "another caller: response"
        if has_effects:
            check_duplicates(app, first)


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
def test_the_decorator_changes_nothing(shape):
    check(shape)


def test_the_sample_has_every_value():
    kinds, modes, steps, endings = map(set, zip(*SAMPLE, strict=True))
    assert (kinds, modes, endings) == (set(KINDS), set(MODES), set(ENDINGS))
    assert set(".".join(steps).split(".")) >= set(STEPS)


def protect_dispatch(patch):
    """Run outside of the access checks, as a decorator on ``dispatch`` naively would."""
    respond = views.respond

    def respond_at_once(declared, _caller, function, *rest):
        function.__name__ = "post"
        return respond(declared, lambda request: request.headers["X-Session"], function, *rest)

    patch.setattr(views, "respond", respond_at_once)


def replace(owner, name, value):
    return lambda patch: patch.setattr(owner, name, value)


@pytest.mark.parametrize(
    ("sabotage", "name", "failure"),
    [
        (
            replace(once.HeldAtomic, "_isolate", lambda _, execute, *rest: execute(*rest)),
            "function-autocommit-write.catch.write-created",
            "first request",
        ),
        (protect_dispatch, "on_dispatch-autocommit-write-created", "retry: authentication"),
        (
            replace(views._NinjaExchange, "_to_response", lambda _, r: views.JsonResponse(r.value)),
            "ninja-autocommit-write-created",
            "first request: response",
        ),
        (
            replace(type(landed._key_store), "scope_of", lambda *_: "shared"),
            "api_view-autocommit-write-created",
            "another caller",
        ),
        (
            replace(once.HeldAtomic, "abort", lambda _: None),
            "method-autocommit-write-return503",
            "rows",
        ),
        (
            replace(once.HeldAtomic, "undo", lambda _: None),
            "method-atomic_requests-write-raise404",
            "rows",
        ),
        (
            replace(once._SavepointIds, "append", list.append),
            "function-autocommit-write.catch_bulk-created",
            "first",
        ),
        (
            replace(KeyedTransaction, "_store", lambda *_: True),
            "action-autocommit-write-created",
            "retry",
        ),
    ],
)
def test_the_check_detects_a_broken_mechanism(monkeypatch, sabotage, name, failure):
    shape = Shape(*name.split("-"))
    check(shape)
    sabotage(monkeypatch)
    with pytest.raises(AssertionError, match=failure):
        check(shape)
