"""Landed in a Flask application with Flask-SQLAlchemy: what the differential test does not cover."""

import asyncio
import base64
import json
import re
import threading
from contextlib import ExitStack
from datetime import timedelta
from itertools import count
from pathlib import Path

import flask
import flask_migrate
import pytest
from flask import Flask, abort, current_app, g, request
from flask_login import LoginManager, UserMixin, current_user
from flask_sqlalchemy import SQLAlchemy
from jinja2 import DictLoader
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session

from landed import ConfigurationError, Landed, Operator
from landed.base.encryption_keys import PayloadKeys
from landed.flask import init_app
from landed.providers import Stripe
from tests.support.sqlite import wal_url

SECRET = "whsec_" + "0123456789abcdef" * 2
KEY = {"Idempotency-Key": "1"}


class FactoryShop:
    """The module-level objects of a project with an application factory."""

    def __init__(self, url, cleanup, **options):
        self.url, self._cleanup = url, cleanup
        self.db = db = SQLAlchemy()
        self.landed = Landed("shop", db, **{"caller": "anonymous", **options})
        self.blueprint = flask.Blueprint("shop", __name__)

        class Row(UserMixin, db.Model):
            id = db.Column(db.Integer, primary_key=True)
            what = db.Column(db.String)

        self.Row = Row

    def create_app(self, url=None, **config):
        app = Flask("shop")
        app.config.update(SQLALCHEMY_DATABASE_URI=url or self.url, SECRET_KEY="test", **config)
        self.db.init_app(app)
        init_app(
            self.landed,
            app,
            auth=lambda: Operator(name) if (name := request.headers.get("staff")) else None,
        )
        app.register_blueprint(self.blueprint)
        with app.app_context():
            self.db.create_all()
            self._cleanup.callback(self.db.engine.dispose)
        self._cleanup.callback(
            lambda: self.landed._resources.has_runtime and self.landed.runtime.close()
        )
        self.app = app
        return app

    def add(self, what):
        self.db.session.add(row := self.Row(what=what))
        self.db.session.flush()
        return row

    def rows(self, app=None):
        with (app or self.app).app_context():
            return [row.what for row in self.Row.query.order_by(self.Row.id)]

    def run(self, command, app=None, *, exit_code=0):
        result = (app or self.app).test_cli_runner().invoke(args=f"landed {command}")
        assert result.exit_code == exit_code, result.output or repr(result.exception)
        return result.stdout

    def add_route_with_job(self):
        @self.landed.job(key="{order}", atomic=True)
        def thank(order: str):
            self.add(f"thanked {order}")

        @self.blueprint.post("/orders/<order>")
        @self.landed.once
        def place(order):
            self.add(order)
            thank.later(self.db.session, order)
            self.db.session.commit()
            return "placed"

        return thank


@pytest.fixture
def new_shop(monkeypatch):
    monkeypatch.setenv("STRIPE_WEBHOOK_SECRET", SECRET)
    monkeypatch.setattr("landed.base.settings._FLASK_CONFIG", [])
    with ExitStack() as cleanup:
        yield lambda url, **options: FactoryShop(url, cleanup, **options)


@pytest.fixture(params=["sqlite", "postgres"])
def url(request, tmp_path):
    if request.param == "sqlite":
        yield wal_url(tmp_path / "shop.db")
        return
    cluster = request.getfixturevalue("postgres_cluster")
    name = cluster.create()
    yield cluster.url(name).replace("postgresql://", "postgresql+psycopg://")
    cluster.drop(name)


@pytest.fixture
def shop(url, new_shop):
    return new_shop(url)


@pytest.fixture
def small_shop(new_shop):
    """For behavior that does not depend on the database."""
    return new_shop("sqlite://")


def sign(id="evt_1"):
    provider = Stripe()
    provider.load({"STRIPE_WEBHOOK_SECRET": SECRET})
    headers, body = provider.sign("invoice.paid", {"id": "in_1"}, id)
    return {"headers": headers, "data": body}


# --- Views --------------------------------------------------------------------------------------


def test_a_rejected_form_submission_gets_an_html_error_page(small_shop):
    small_shop.add_route_with_job()
    app = small_shop.create_app()
    app.jinja_loader = DictLoader(templates := {})

    def submit(accept="text/html", **fields):
        return app.test_client().post("/orders/1", data=fields, headers={"Accept": accept})

    assert "{{ idempotency_key() }}" in submit("*/*", item="tea").json["detail"]
    assert "header is required" in app.test_client().post("/orders/1", json={}).json["detail"]
    page = submit(item="tea")
    assert (page.status_code, page.mimetype) == (400, "text/html")
    assert "{{ idempotency_key() }}" in page.text
    for token in ("first", "refreshed"):
        assert submit(idempotency_key="1", item="tea", csrf_token=token).text == "placed"
    templates["landed/rejected.html"] = "{{ rejection.status }} {{ message }}"
    page = submit(idempotency_key="1", item="coffee")
    assert page.status_code == 422
    assert page.text.startswith("422 This form was already submitted.")
    assert small_shop.rows() == ["1"]


def test_an_application_without_its_webhook_secret_is_not_ready(small_shop, monkeypatch, caplog):
    small_shop.landed.webhooks(Stripe())
    client = small_shop.create_app().test_client()
    assert client.get("/landed/readyz").status_code == 200
    monkeypatch.delenv("STRIPE_WEBHOOK_SECRET")
    assert client.get("/landed/readyz").status_code == 503
    assert "STRIPE_WEBHOOK_SECRET" in caplog.text


@pytest.mark.slow
def test_secrets_and_settings_are_read_from_the_flask_config(small_shop, monkeypatch):
    monkeypatch.setattr(
        "landed.base.encryption_keys._PROCESS_KEYS", [PayloadKeys([])]
    )  # as after Landed()
    monkeypatch.setenv("STRIPE_WEBHOOK_SECRET", "whsec_" + "overridden" * 4)
    monkeypatch.setenv("STRIPE_API_URL", "http://127.0.0.1:1")
    shop, seen = small_shop, []

    @shop.landed.effect(Stripe.api(), key="{order}")
    def refund(api, order: int):
        seen.append((api.headers["authorization"], str(api.base_url)))

    @shop.landed.webhooks(Stripe()).on("invoice.paid", atomic=True)
    def paid(event):
        refund.later(shop.db.session, 1)

    client = shop.create_app(
        STRIPE_WEBHOOK_SECRET=SECRET,
        STRIPE_API_KEY="sk_test_config",
        STRIPE_API_URL=None,
        LANDED_METRICS_TOKEN="token",
        LANDED_ENCRYPTION_KEYS=[base64.b64encode(bytes(range(32))).decode()],
    ).test_client()
    assert client.post("/landed/stripe", **sign()).status_code == 200
    shop.run("worker --once")
    assert seen == [("Bearer sk_test_config", "http://127.0.0.1:1")]
    metrics = client.get("/landed/metrics", headers={"Authorization": "Bearer token"})
    assert metrics.status_code == 200
    with shop.app.app_context():
        database = Path(shop.db.engine.url.database)
    stored = b"".join(file.read_bytes() for file in database.parent.iterdir())
    assert b"invoice.paid" in stored
    assert b'"in_1"' not in stored


def test_idempotency_keys_are_scoped_to_the_flask_login_user(new_shop):
    class Member(UserMixin):
        def __init__(self, name):
            self.name = name

        def get_id(self):
            return self.name

    shop = new_shop("sqlite://", caller=lambda: ("user", current_user.get_id()))
    ids = count()
    shop.blueprint.post("/", endpoint="next")(shop.landed.once(lambda: str(next(ids))))
    app = shop.create_app()
    LoginManager(app).request_loader(
        lambda r: ("user" in r.headers and Member(r.headers["user"])) or None
    )
    client = app.test_client()
    users = ("ada", "bob", "ada")
    assert [client.post("/", headers={**KEY, "User": u}).text for u in users] == ["0", "1", "0"]
    assert client.post("/", headers=KEY).status_code == 401
    for mistake in (current_user, lambda: current_user):
        with (
            app.test_request_context(method="POST", headers={**KEY, "User": "ada"}),
            pytest.raises(ConfigurationError, match="not Member"),
        ):
            shop.landed.idempotency_key(caller=mistake)


def test_a_view_is_replayed_correctly_behind_wsgi_middleware_that_is_a_generator(small_shop):
    shop, app = small_shop, Flask("shop")
    app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"
    app.teardown_request(lambda _: shop.db.session.commit())
    app.post("/", endpoint="place")(shop.landed.once(lambda: str(shop.add("tea").id)))
    inner = app.wsgi_app
    app.wsgi_app = lambda *args: (yield from inner(*args))
    shop.db.init_app(app)
    init_app(shop.landed, app)
    with app.app_context():
        shop.db.create_all()
    assert [app.test_client().post("/", headers=KEY).text for _ in range(2)] == ["1", "1"]


# --- Mistakes -----------------------------------------------------------------------------------


def test_a_wrong_flask_setup_raises_an_error_that_shows_the_fix(small_shop):
    app = Flask("shop")
    app.config.update(SQLALCHEMY_DATABASE_URI="sqlite://", TESTING=True)
    with pytest.raises(ConfigurationError, match=r"db.init_app\(app\) before"):
        init_app(small_shop.landed, app)
    small_shop.db.init_app(app)
    with pytest.raises(ConfigurationError, match=r'Landed\("shop", db\)'):
        init_app(Landed("shop", create_engine("sqlite://")), app)
    app.post("/", endpoint="place")(small_shop.landed.once(lambda: "placed"))
    with pytest.raises(ConfigurationError, match=r"init_app\(landed, app\)"):
        app.test_client().post("/", headers=KEY)


# --- Background work ----------------------------------------------------------------------------


def test_a_job_must_state_whether_it_is_atomic(small_shop):
    def thank(order: str): ...

    with pytest.raises(ConfigurationError, match="must state atomic="):
        small_shop.landed.job(key="{order}")(thank)


@pytest.mark.slow
def test_a_webhook_a_job_and_an_effect_run_with_db_session_in_an_application_context(shop):
    stripe, attempts = shop.landed.webhooks(Stripe()), count()

    @stripe.on("invoice.paid", backoff=timedelta(milliseconds=1), atomic=True)
    def paid(event):
        assert not hasattr(g, "attempt")
        g.attempt = next(attempts)
        shop.add(f"paid at {current_app.name}")
        ship.later(shop.db.session, g.attempt)
        if g.attempt == 0:
            raise ZeroDivisionError

    @shop.landed.job(key="{order}")
    def ship(session: Session, order: int):
        assert session is shop.db.session()
        shop.add(f"shipped {order}")
        notify.later(session, order)

    @shop.landed.effect(key="{order}", on_unknown="incident")
    def notify(api, order: int):
        return [current_app.name, shop.Row.query.count()]

    @notify.done(atomic=True)
    def notified(result):
        shop.add(f"notified {result.value}")

    app = shop.create_app()
    app.before_request(lambda: abort(401))  # such as a login or CSRF check
    client = app.test_client()
    assert [client.post("/landed/stripe", **sign()).status_code for _ in range(2)] == [200, 200]
    assert client.post("/landed/stripe", **sign() | {"data": b"{}"}).status_code in (400, 401)
    for _ in range(20):
        if len(shop.rows()) < 3:
            shop.run("worker --once")
    assert shop.rows() == ["paid at shop", "shipped 1", "notified ['shop', 2]"]


def test_the_flask_dashboard_and_cli_both_list_an_incident(small_shop):
    small_shop.landed.webhooks(Stripe())
    client, staff = small_shop.create_app().test_client(), {"Staff": "ada"}
    client.post("/landed/stripe", **sign())
    assert client.get("/landed/").status_code == 403
    assert "<html" in client.get("/landed", headers=staff, follow_redirects=True).text
    (incident,) = client.get("/landed/api/incidents", headers=staff).json["incidents"]
    assert "<title>Activity" in client.get("/landed/activity", headers=staff).text
    (event,) = client.get("/landed/api/activity?state=quarantined", headers=staff).json["items"]
    retry = {"action": "retry", "ids": [event["id"]]}
    assert "quarantined" in client.post("/landed/api/activity", json=retry, headers=staff).text
    assert client.get("/landed/api/activity?state=%00", headers=staff).status_code == 400
    listed = json.loads(small_shop.run("incidents list --json", exit_code=1))["incidents"]
    assert [each["id"] for each in listed] == [incident["id"]]
    assert "incidents" in small_shop.run("--help")


def test_a_job_can_be_enqueued_after_a_sql_write_in_a_flask_app_context_without_a_request(shop):
    thank = shop.add_route_with_job()
    with shop.create_app().app_context():
        shop.add("a")
        thank.later(shop.db.session, "a")
        shop.db.session.commit()
    shop.run("worker --once")
    assert shop.rows() == ["a", "thanked a"]


def test_a_query_in_the_app_factory_does_not_prevent_registering_jobs_or_forking(
    new_shop, tmp_path
):
    shop = new_shop(wal_url(tmp_path / "shop.db"))
    shop.add_route_with_job()
    shop.create_app()
    assert shop.rows() == []
    assert "engine" not in vars(shop.landed.runtime), "a forked server process could not use it"

    @shop.landed.job(key="{order}", atomic=True)
    def late(order: int):
        shop.add("late")

    with shop.app.app_context():
        late.later(shop.db.session, 1)
        shop.db.session.commit()
    shop.run("worker --once")
    assert shop.rows() == ["late"]


def test_an_around_hook_of_a_job_runs_in_the_application_context(new_shop, tmp_path):
    shop, seen = new_shop(wal_url(tmp_path / "shop.db")), []
    shop.add_route_with_job()

    @shop.landed.around
    def hook(attempt):
        seen.append(flask.has_app_context() and current_app.name)
        yield

    assert shop.create_app().test_client().post("/orders/a", headers=KEY).status_code == 200
    asyncio.run(shop.landed.worker().run_until_idle())  # the command has a context of its own
    assert (seen, shop.rows()) == (["shop"], ["a", "thanked a"])


# --- Application factories and migrations -------------------------------------------------------


def test_a_request_gets_500_while_another_flask_app_uses_the_same_landed_object_with_another_database(
    small_shop,
):
    shop, statuses = small_shop, []
    shop.add_route_with_job()

    @shop.blueprint.get("/")
    def call_other():
        def send():
            statuses.append(other.test_client().post("/orders/a", headers=KEY).status_code)

        (thread := threading.Thread(target=send)).start()
        thread.join()
        return ""

    app, other = shop.create_app(), shop.create_app()
    app.test_client().get("/")
    assert (statuses, shop.rows(other)) == ([500], [])


@pytest.mark.slow
def test_db_drop_all_also_deletes_idempotency_keys_and_jobs(shop):
    shop.add_route_with_job()
    app = shop.create_app()
    for _ in range(2):
        app.test_client().post("/orders/a", headers=KEY)
        shop.run("worker --once")
        assert shop.rows() == ["a", "thanked a"]
        with app.app_context():
            shop.db.drop_all()
            shop.db.create_all()


@pytest.mark.filterwarnings("ignore:'get_engine' is deprecated")  # in Flask-Migrate's env.py
def test_flask_migrate_leaves_landeds_tables_alone(shop, tmp_path, monkeypatch):
    monkeypatch.setattr("logging.config.fileConfig", lambda *_, **__: None)
    shop.add_route_with_job()
    app = shop.create_app()
    flask_migrate.Migrate(app, shop.db, str(tmp_path / "migrations"))
    shop.run("migrate")
    with app.app_context():
        with shop.db.engine.begin() as conn:
            conn.execute(text("CREATE TABLE obsolete (id integer)"))
        flask_migrate.init()
        flask_migrate.migrate()
    (revision,) = (tmp_path / "migrations/versions").glob("*.py")
    assert re.findall(r"drop_table\('(\w+)", revision.read_text()) == ["obsolete"]


@pytest.mark.slow
@pytest.mark.parametrize(("is_atomic", "rows"), [(True, []), (False, ["a"])])
def test_a_commit_in_a_nested_application_context_is_real_only_without_landeds_transaction(
    small_shop, is_atomic, rows
):
    shop, calls = small_shop, []

    @shop.landed.job(atomic=is_atomic, backoff=0, retries=1)
    def job():
        calls.append(1)
        with current_app.app_context():
            shop.add("a")
            shop.db.session.commit()

    with shop.create_app().app_context():
        job.later(shop.db.session)
        shop.db.session.commit()
    shop.run("worker --once")
    assert (shop.rows(), calls) == (rows, [1])


def post_twice(app):
    replies = [app.test_client().post("/orders", headers=KEY) for _ in range(2)]
    return [(each.status_code, each.headers.get("Idempotent-Replayed")) for each in replies]


def test_a_decorator_above_the_route_raises_at_the_first_request(small_shop):
    @small_shop.landed.once
    @small_shop.blueprint.post("/orders")
    def place(): ...

    with pytest.raises(ConfigurationError, match="below the route's own decorator"):
        post_twice(small_shop.create_app(TESTING=True))
