"""The code around an idempotent view or a webhook: decorators, error handlers and request hooks."""

from importlib.metadata import version

import pytest
from flask import g, make_response, request

from landed import ConfigurationError
from landed.providers import Stripe
from tests.both_databases.flask.test_flask import KEY, new_shop, sign, small_shop

__all__ = ["new_shop", "small_shop"]


def post_twice(app):
    replies = [app.test_client().post("/orders", headers=KEY) for _ in range(2)]
    return [(each.status_code, each.headers.get("Idempotent-Replayed")) for each in replies]


def test_landeds_responses_pass_a_catch_all_error_handler_and_a_serializing_decorator(small_shop):
    shop = small_shop
    shop.blueprint.errorhandler(Exception)(lambda error: ("handled", 200))
    view = shop.landed.once(lambda: "placed")
    shop.blueprint.post("/orders")(lambda: {"data": str(view())})
    app = shop.create_app()
    assert post_twice(app) == [(200, None), (200, "true")]
    assert app.test_client().post("/orders").status_code == 400


def read_with_own_limit():
    request.max_content_length = 100
    return request.form["a"]


@pytest.mark.parametrize("headers", [KEY, {}])
@pytest.mark.parametrize(
    "read",
    [
        lambda: request.environ["wsgi.input"].read(request.content_length),
        lambda: request.data or "no data",
        lambda: request.stream.read(3) + b"|" + request.get_data(),
        pytest.param(
            read_with_own_limit,
            marks=pytest.mark.skipif(version("flask") < "3.1", reason="new in Flask 3.1"),
        ),
    ],
)
def test_a_view_reads_its_body_as_it_does_without_once(small_shop, read, headers):
    small_shop.blueprint.post("/plain", endpoint="plain")(read)
    small_shop.blueprint.post("/once", endpoint="once")(
        small_shop.landed.once(key="optional")(read)
    )
    client = small_shop.create_app(
        MAX_CONTENT_LENGTH=50 if read is not read_with_own_limit else 5
    ).test_client()
    plain, once = (
        client.post(path, data={"a": "1" * 20}, headers=headers) for path in ("/plain", "/once")
    )
    assert (once.status_code, once.data) == (200, plain.data)


def test_a_function_of_call_on_close_runs_after_the_response(small_shop):
    closed = []

    @small_shop.blueprint.post("/")
    @small_shop.landed.once
    def place():
        (response := make_response("placed")).call_on_close(lambda: closed.append(1))
        return response

    with small_shop.create_app().test_client().post("/", headers=KEY):
        assert closed == []
    assert closed == [1]


def test_a_decorator_above_the_route_raises_at_the_first_request(small_shop):
    @small_shop.landed.once
    @small_shop.blueprint.post("/orders")
    def place(): ...

    with pytest.raises(ConfigurationError, match="below the route's own decorator"):
        post_twice(small_shop.create_app(TESTING=True))


def test_webhooks_and_health_probes_skip_before_request_and_after_request_hooks(small_shop):
    small_shop.landed.webhooks(Stripe()).on("invoice.paid", name="paid", atomic=True)(
        lambda event: None
    )
    app, seen = small_shop.create_app(), []
    app.before_request(lambda: setattr(g, "path", request.path))
    app.after_request(lambda response: (seen.append(g.path), response)[1])
    client = app.test_client()
    assert client.post("/landed/stripe", **sign()).status_code == 200
    assert client.get("/landed/healthz").status_code == 200
    client.get("/other")
    assert seen == ["/other"]
