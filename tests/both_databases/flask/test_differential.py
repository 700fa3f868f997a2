"""``@landed.once`` does not change what a Flask application does. The undecorated one is the oracle."""

import functools
import io
import itertools
import random
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from typing import NamedTuple
from uuid import uuid4

import pytest
from flask import Blueprint, Flask, abort, after_this_request, g, redirect, request
from flask.views import MethodView
from flask_login import LoginManager, UserMixin, current_user, login_required
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import Connection, create_engine, delete, event, insert, select
from sqlalchemy.exc import IntegrityError

from landed import ConfigurationError, Landed
from landed.flask import views
from landed.idempotency.held import HeldTransaction
from landed.idempotency.transaction import IdempotentRequest, IdempotentTransaction
from tests.both_databases.worker_lives import together

SAMPLE_SIZE = 70
LONG_BATCHES, LONG_BATCH_SIZE = 20, 100

VALUES = {
    "database": ("sqlite", "postgres", "postgres_serializable"),
    # Who commits, apart from the view's own steps.
    "committer": ("nobody", "decorator", "after_request", "teardown", "pushed_context"),
    "before_request": ("idle", "reads", "adds", "writes", "commits"),
    "view": (
        "function",
        "blueprint",
        "async",
        "method",
        "async_method",
        "class",
        "serialized",
        "subclass",
    ),
    # A check before the view that fails once the view has written.
    "precondition": ("none", "decorator", "before_request"),
    "steps": (
        *("read", "add", "write", "add.commit", "add.commit.read", "add.commit.add.commit"),
        *("add.commit.write", "write.rollback", "write.rollback.add.commit", "add.commit.close"),
        *("conflict.add.commit", "add.commit.conflict", "savepoints.commit", "listen.add.commit"),
    ),
    "ending": (
        "json",
        "header",
        "redirect",
        "return400",
        "abort404",
        "abort429",
        "handled",
        "busy409",
    ),
    "body": ("json", "form", "parsed_form", "upload", "stream", "keyed_form"),
}
Shape = NamedTuple("Shape", [(name, str) for name in VALUES])

db = SQLAlchemy()


class User(UserMixin, db.Model):
    id = db.Column(db.Integer, primary_key=True)


class Row(db.Model):
    id = db.Column(db.Integer, primary_key=True)
    what = db.Column(db.String)


class SoldOutError(Exception):
    pass


class Outcome(NamedTuple):
    response: tuple
    is_replayed: bool
    rows: list
    side_effects: list


class Application:
    """A Flask application of one shape, with or without Landed."""

    def __init__(self, shape, engine, *, is_decorated):
        self.shape, self.engine = shape, engine
        self.crashes = self.is_forbidden = False
        self.side_effects, self.errors = [], []
        self.app = app = Flask("shop")
        app.logger.disabled = True
        app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"
        db.init_app(app)
        db._app_engines[app][None] = engine  # shared, because connecting takes most of the time
        LoginManager(app).request_loader(lambda r: db.session.get(User, int(r.headers["user"])))
        self._add_hooks()
        once = lambda function: function  # noqa: E731
        if is_decorated:
            landed = Landed("shop", db, caller=lambda: current_user)
            landed.init_app(app)
            once = landed.once
        self._add_view(once)

    def _add_hooks(self):
        app, shape = self.app, self.shape

        @app.before_request
        def before():
            g.pop("_login_user", None)  # a pushed context outlives the request
            if shape.body == "parsed_form":
                request.form.get("csrf_token")
            if shape.before_request == "reads":
                db.session.scalars(select(User)).all()
            elif shape.before_request != "idle":
                db.session.add(
                    Row(what="attempt" if shape.before_request == "commits" else "before")
                )
                {"writes": db.session.flush, "commits": db.session.commit}.get(
                    shape.before_request, list
                )()
            if shape.precondition == "before_request" and self._has_ordered():
                return redirect("/basket")
            return None

        @app.after_request
        def after(response):
            if shape.committer == "after_request" and response.status_code < 400:
                db.session.commit()
            response.headers.add("X-After", "1")
            return response

        @app.teardown_appcontext
        def teardown(error):
            if shape.committer == "teardown" and error is None:
                db.session.commit()

        @app.errorhandler(SoldOutError)
        def sold_out(_error):
            return {"error": "sold out"}, 409

        @app.errorhandler(500)
        def server_error(error):
            self.errors.append(error.original_exception)
            db.session.rollback()
            return "", 500

    def _has_ordered(self):
        is_allowed = current_user.is_authenticated and not self.is_forbidden
        with db.session.no_autoflush:
            return is_allowed and db.session.scalar(select(Row.id).where(Row.what.like("tea%")))

    def _add_view(self, once):
        app, kind, run = self.app, self.shape.view, self._run

        def guarded(view):
            @login_required
            @functools.wraps(view)
            def wrapper(*args, **kwargs):
                if self.is_forbidden:
                    abort(403)
                if self.shape.precondition == "decorator" and self._has_ordered():
                    abort(409)
                try:
                    returned = app.ensure_sync(view)(*args, **kwargs)
                except Exception as e:
                    is_known = isinstance(e, SoldOutError | ZeroDivisionError) or getattr(
                        e, "code", 0
                    )
                    if is_known or kind not in ("catching", "retrying"):
                        raise
                    returned = view(*args, **kwargs) if kind == "retrying" else ("unexpected", 400)
                if self.shape.committer == "decorator":
                    db.session.commit()
                if kind == "serialized" and isinstance(returned, dict):
                    return {"body": returned["body"]}  # without the secret
                return returned

            return wrapper

        def function(item):
            return run(item)

        async def async_function(item):
            return run(item)

        def method(_self, item):
            return run(item)

        async def async_method(self, item):
            return run(item)

        if kind.endswith("method"):
            post = guarded(once(method if kind == "method" else async_method))
            view = type("Orders", (MethodView,), {"post": post}).as_view("orders")
        elif kind == "subclass":
            base = type("Base", (MethodView,), {"post": once(method)})

            def post(self, item):
                db.session.add(Row(what=f"{item} subclass"))
                return base.post(self, item)

            view = type("Orders", (base,), {"post": guarded(once(post))}).as_view("orders")
        elif kind == "class":
            members = {"post": method, "decorators": [once, guarded]}
            view = type("Orders", (MethodView,), members).as_view("orders")
        else:
            view = guarded(once(async_function if kind == "async" else function))
        place = Blueprint("orders", __name__) if kind == "blueprint" else app
        place.add_url_rule("/orders/<item>", view_func=view, methods=["POST"])
        if place is not app:
            app.register_blueprint(place)

    def _run(self, item):
        if (
            self.shape.view == "retrying"
            and request.environ.setdefault("first", me := object()) is me
        ):
            raise TimeoutError
        body = {
            "json": lambda: request.json["text"],
            "upload": lambda: request.files["file"].read().decode(),
            "stream": lambda: request.stream.read().decode(),
        }.get(self.shape.body, lambda: request.form["text"])()
        for step in self.shape.steps.split("."):
            self._step(step, f"{item} {body}")
        if self.crashes:
            raise ZeroDivisionError
        match self.shape.ending:
            case "header":
                after_this_request(lambda response: (response.headers.add("X-A", "b"), response)[1])
                return "created", 201, {"Location": "/orders/1"}
            case "redirect":
                return redirect("/thanks")
            case "return400":
                return {"error": body}, 400
            case "abort404" | "abort429":
                abort(int(self.shape.ending[-3:]))
            case "busy409":
                return "busy", 409, {"Retry-After": "5"}
            case "handled":
                raise SoldOutError
        return {"body": body, "secret": "hash"}

    def _step(self, step, what):
        session = db.session
        match step:
            case "read":
                session.scalars(select(User)).all()
            case "add":
                session.add(Row(what=what))
            case "write":
                session.execute(insert(Row).values(what=what))
            case "conflict":
                with pytest.raises(IntegrityError):
                    session.execute(insert(User).values(id=1))
                session.rollback()
            case "savepoints":
                session.execute(insert(Row).values(what=what))
                with suppress(SoldOutError), session.begin_nested():
                    session.execute(insert(Row).values(what="undone"))
                    raise SoldOutError
            case "listen":
                listener = lambda _: self.side_effects.append(request.path)  # noqa: E731
                event.listen(session(), "after_commit", listener, once=True)
            case _:
                getattr(session, step)()

    def send(self, key, *, user=1, text="green"):
        content = {
            "json": lambda: {"json": {"text": text}},
            "upload": lambda: {"data": {"file": (io.BytesIO(text.encode()), "a.txt")}},
            "stream": lambda: {"data": text, "content_type": "application/octet-stream"},
        }.get(self.shape.body, lambda: {"data": {"text": text}})()
        headers = {"Idempotency-Key": key, "User": str(user)}
        if self.shape.body == "keyed_form":
            content["data"]["idempotency_key"] = headers.pop("Idempotency-Key")
        is_pushed = self.shape.committer == "pushed_context"
        with self.app.app_context() if is_pushed else nullcontext():
            response = self.app.test_client().post("/orders/tea", headers=headers, **content)
        is_replayed = response.headers.pop("Idempotent-Replayed", None) == "true"
        headers = sorted((name.lower(), value) for name, value in response.headers)
        return (response.status_code, response.data, headers), is_replayed

    def post(self, key, **options):
        return Outcome(*self.send(key, **options), self.rows(), list(self.side_effects))

    def rows(self):
        with self.engine.connect() as conn:
            return sorted(conn.scalars(select(Row.what)))

    def reset(self):
        self.side_effects.clear()
        with self.engine.begin() as conn:
            conn.execute(delete(Row))

    @contextmanager
    def setting(self, name):
        setattr(self, name, True)
        yield
        setattr(self, name, False)


def must_be_reported(shape):
    """Return whether the view commits, and leaves more writes in a session that outlives the request."""
    return shape.committer == "pushed_context" and shape.steps == "add.commit.write"


def check(shape, engine):
    """Compare a server error, the first request, retries and concurrent duplicates with the oracle."""
    plain, app = (Application(shape, engine, is_decorated=flag) for flag in (False, True))
    key = uuid4().hex
    plain.reset()
    oracle = plain.post(key)
    assert not plain.errors, "the oracle failed"
    attempt = ["attempt"] * (shape.before_request == "commits")  # committed for every request

    app.reset()
    with app.setting("crashes"):
        failed = app.post(key)
    assert failed.response[0] == 500, "server error: status"
    assert (failed.rows, failed.side_effects) == (attempt, []), "server error: something is left"

    app.reset()
    if must_be_reported(shape):
        with pytest.raises(ConfigurationError, match="uncommitted"):
            app.post(key)
        assert app.rows() == attempt
        return
    first = app.post(key)  # with the same key, which the error must not have used up
    assert first == oracle, f"first request: {app.errors[1:]}"

    retry = app.post(key)
    assert retry.response == first.response, "retry: response"
    assert retry.rows == sorted(first.rows + attempt), "retry: rows"
    assert retry.side_effects == first.side_effects, "retry: side effects"
    has_writes = first.rows != attempt
    if shape.committer == "pushed_context" and not has_writes and not retry.is_replayed:
        return  # the response joined a transaction that the context's owner rolled back
    assert retry.is_replayed == (has_writes or shape.ending not in ("abort429", "busy409")), (
        "retry: replayed"
    )
    if retry.is_replayed:
        check_changed_request(app, key, first, has_writes=has_writes)
        check_access(app, key)
        check_duplicates(app, Application(shape, engine, is_decorated=True), first)


def check_changed_request(app, key, first, *, has_writes):
    """Only a form that failed without writing may be changed under its key."""
    shape, status = app.shape, first.response[0]
    is_correctable = shape.body == "keyed_form" and status >= 400 and not has_writes
    expected = status if is_correctable else 422
    if any(row.startswith("tea") for row in first.rows):
        expected = {"decorator": 409, "before_request": 302}.get(shape.precondition, expected)
    changed = app.post(key, text="black")
    assert (changed.response[0], changed.is_replayed) == (expected, False), "another body"


def check_access(app, key):
    assert app.post(key, user=3).response[0] == 401, "access: no login"
    with app.setting("is_forbidden"):
        assert app.post(key).response[0] == 403, "access: no permission"
    assert not app.post(key, user=2).is_replayed, "access: another user"


def check_duplicates(app, other, expected):
    key = uuid4().hex
    app.reset()
    replies = together(*(functools.partial(each.send, key) for each in (app, other, app)))
    replies = [other.send(key) if reply[0][0] == 503 else reply for reply in replies]
    assert [response for response, _ in replies] == [expected.response] * 3, "duplicates: response"
    assert sum(not is_replayed for _, is_replayed in replies) == 1, "duplicates: replayed"
    rows, expected_rows = (
        [row for row in each if row != "attempt"] for each in (app.rows(), expected.rows)
    )
    assert rows == expected_rows, "duplicates: rows"
    assert app.side_effects + other.side_effects == expected.side_effects, "duplicates: effects"


def random_shapes(seed):
    rng = random.Random(seed)
    while True:
        yield Shape(*map(rng.choice, VALUES.values()))


def covering_sample():
    """Choose each shape for the number of pairs of values that no earlier shape has."""
    shapes, covered = random_shapes("sample"), set()

    def new_pairs(shape):
        return set(itertools.combinations(enumerate(shape), 2)) - covered

    for _ in range(SAMPLE_SIZE):
        best = max(itertools.islice(shapes, 20), key=lambda shape: len(new_pairs(shape)))
        covered |= new_pairs(best)
        yield best


SAMPLE = list(covering_sample())


@pytest.fixture(scope="module")
def run_check(request, tmp_path_factory):
    """A function that checks a shape. All shapes share three databases and their engines."""
    cleanup = ExitStack()

    @functools.cache
    def open_engine(database):
        url, options = f"sqlite:///{tmp_path_factory.mktemp('flask') / 'shop.db'}", {}
        if database != "sqlite":
            cluster = request.getfixturevalue("postgres_cluster")
            url = cluster.url(name := cluster.create())
            url = url.replace("postgresql://", "postgresql+psycopg://")
            cleanup.callback(cluster.drop, name)
            options = {"isolation_level": "SERIALIZABLE"} if "serializable" in database else {}
        engine = create_engine(url, **options)
        cleanup.callback(engine.dispose)
        with engine.begin() as conn:
            db.metadata.create_all(conn)
            conn.execute(insert(User), [{"id": 1}, {"id": 2}])
        return engine

    with cleanup:
        yield lambda shape: check(shape, open_engine(shape.database))


@pytest.mark.parametrize("shape", SAMPLE, ids="-".join)
def test_a_route_behaves_the_same_with_and_without_the_once_decorator(run_check, shape):
    run_check(shape)


@pytest.mark.parametrize("view", ["catching", "retrying"])
@pytest.mark.parametrize("shape", [s for s in SAMPLE if s.database == "sqlite"][:6], ids="-".join)
def test_once_keeps_a_views_behavior_under_a_decorator_that_catches_every_exception(
    run_check, shape, view
):
    run_check(shape._replace(view=view))


def test_the_sampled_app_configurations_include_every_value_of_every_option():
    assert [set(values) for values in zip(*SAMPLE, strict=True)] == list(map(set, VALUES.values()))


@pytest.mark.long
@pytest.mark.parametrize("batch", range(LONG_BATCHES))
def test_a_route_behaves_the_same_with_and_without_the_once_decorator_in_many_random_apps(
    run_check, postgres_cluster, batch
):
    failures = []
    for shape in itertools.islice(random_shapes(batch), LONG_BATCH_SIZE):
        try:
            run_check(shape)
        except Exception as e:  # noqa: BLE001  # reported together
            failures.append(f"{'-'.join(shape)}: {e!r:.400}")
    assert not failures, "\n".join(failures)


def make_commits_real(monkeypatch):
    monkeypatch.setattr(HeldTransaction, "_commit_impl", lambda h: Connection._commit_impl(h.conn))


def store_nothing(monkeypatch):
    monkeypatch.setattr(IdempotentTransaction, "_store", lambda *_: True)


def commit_before_the_teardown(monkeypatch):
    finish = views.Exchange.finish
    monkeypatch.setattr(views.Exchange, "finish", lambda e, can_wait: finish(e, can_wait=False))


def share_keys(monkeypatch):
    monkeypatch.setattr(views, "resolve_caller", lambda caller: "anonymous")


def ignore_the_body(monkeypatch):
    monkeypatch.setattr(views, "fingerprint_request", lambda request: b"")


def send_failed_preconditions(monkeypatch):
    monkeypatch.setattr(views.Exchange, "expect", lambda *_: None)


def replace_denials(monkeypatch):
    monkeypatch.setattr(views.views, "is_denial", lambda *_: False)


def use_up_a_forms_key(monkeypatch):
    monkeypatch.setattr(IdempotentRequest, "only_identical", lambda request: request)


WRITES = Shape(
    "sqlite", "teardown", "idle", "function", "none", "add.commit.write", "json", "upload"
)
READS = WRITES._replace(steps="read", ending="return400", body="keyed_form")


@pytest.mark.parametrize(
    ("sabotage", "shape", "failure"),
    [
        (make_commits_real, WRITES, "server error"),
        (store_nothing, WRITES, "retry"),
        (commit_before_the_teardown, WRITES, "first request"),
        (share_keys, WRITES, "another user"),
        (ignore_the_body, WRITES, "another body"),
        (send_failed_preconditions, WRITES._replace(precondition="decorator"), "retry: response"),
        (replace_denials, WRITES, "no permission"),
        (use_up_a_forms_key, READS, "another body"),
    ],
)
def test_comparing_routes_with_and_without_the_once_decorator_detects_an_injected_bug(
    run_check, monkeypatch, sabotage, shape, failure
):
    run_check(shape)
    sabotage(monkeypatch)
    with pytest.raises(AssertionError, match=failure):
        run_check(shape)
