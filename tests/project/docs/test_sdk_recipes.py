"""Each recipe of the guide to vendor SDKs, with the real SDK against a local server.

``make test-slow`` installs the SDKs, which are in the dependency group ``slow``.
"""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import timedelta
from functools import partial
from types import SimpleNamespace

import httpx
import pytest

from landed import Api
from tests.support.pages import Page
from tests.support.sdk_clients import LOST, serve

pytestmark = pytest.mark.slow

RECIPES = {
    # The module: the effect, its arguments, and its state after a 429.
    "resend": ("send_receipt", ("ann@example.org",), "retry"),
    "boto3": ("ship", (), "retry"),
    "twilio": ("text", ("+15550101",), "retry"),
    "openai": ("upload", ("{}",), "retry"),
    "slack_sdk": ("announce", (), "unknown"),
    "braintree": ("sell", ("10.00",), "retry"),
    "grpc": ("transfer", (), "retry"),
}
HOSTS = ("api.resend.com", "sqs.eu-west-1.amazonaws.com", "api.twilio.com")


def create_response(module, status):
    if module == "braintree" and status == 200:
        return 201, b"<transaction><id>1</id><amount>10.00</amount></transaction>"
    if module == "braintree" and status == 400:
        declined = (
            b"<transaction><status>processor_declined</status><amount>10.00</amount></transaction>"
        )
        errors = b'<errors><errors type="array"/></errors><params/><message>Declined</message>'
        return 422, b"<api-error-response>" + errors + declined + b"</api-error-response>"
    if module == "boto3" and status == 429:
        return 400, {"__type": "ThrottlingException"}
    if module == "boto3" and status == 400:
        return 400, {"__type": "InvalidMessageContents"}
    if status == 200:
        return 200, {"ok": True, "id": "1", "sid": "1"}
    error = "channel_not_found" if status == 400 else "failed"
    body = {"ok": False, "error": error, "message": error, "name": error}
    return status, {**body, "statusCode": status}


def open_channel(grpc, stack, receive):
    codes = grpc.StatusCode
    errors = {400: codes.INVALID_ARGUMENT, 429: codes.RESOURCE_EXHAUSTED, LOST: codes.UNAVAILABLE}

    def transfer(_, context):
        return b"" if (status := receive(None)) == 200 else context.abort(errors[status], "failed")

    methods = {"Transfer": grpc.unary_unary_rpc_method_handler(transfer)}
    handler = grpc.method_handlers_generic_handler("bank.Ledger", methods)
    server = grpc.server(stack.enter_context(ThreadPoolExecutor(1)), [handler])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    stack.callback(lambda: server.stop(0).wait())
    return stack.enter_context(grpc.insecure_channel(f"127.0.0.1:{port}"))


async def run_recipe(module, landed, url, stack, receive):
    """Run a recipe's block, and point its SDK to the local server. Return the page."""
    sdk = pytest.importorskip(module, reason=f"{module} is in the dependency group slow")
    names = {"Api": Api, "timedelta": timedelta, "API_KEY": "key", "ACCOUNT": "AC1"}
    page = Page("docs/guides/vendor-sdks.md", landed=landed, **names)
    page.placeholders = {f"https://{host}": url for host in (*HOSTS, "api.openai.com")}
    match module:
        case "resend":
            await page.run("import resend")
            sdk.api_url = url
        case "boto3":
            await page.run("def ship", QUEUE_URL=url)
        case "twilio":
            await page.run("from twilio.rest")
            page["sms"].api.base_url = url
        case "openai":
            await page.run("from openai")
        case "slack_sdk":
            await page.run("from slack_sdk import")
            page["slack"].base_url = f"{url}/"
        case "braintree":
            place = sdk.Environment("local", "127.0.0.1", str(httpx.URL(url).port), "", False, None)
            await page.run("import braintree", ENVIRONMENT=place, PUBLIC_KEY="public")
        case "grpc":
            await page.run("import grpc", channel=open_channel(sdk, stack, receive))
    return page


@pytest.mark.real_loop
@pytest.mark.filterwarnings("ignore")  # the SDKs' own warnings
@pytest.mark.parametrize("module", RECIPES)
async def test_each_vendor_sdk_example_maps_provider_responses_to_the_right_effect_state(
    shop, monkeypatch, module
):
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_MAX_ATTEMPTS"):
        monkeypatch.setenv(name, "2")
    name, arguments, when_limited = RECIPES[module]
    status, keys, states = 200, {}, {}

    def receive(request):
        keys.setdefault(status, []).append(request and request.headers["idempotency-key"])
        return status

    landed = SimpleNamespace(effect=partial(shop.landed.effect, backoff=3600))
    with ExitStack() as stack:
        url, _ = stack.enter_context(serve(lambda one: create_response(module, receive(one))))
        page = await run_recipe(module, landed, url, stack, receive)
        async with shop.database():
            await shop.landed.start()
            for status in (200, 400, 429, LOST):
                await shop.enqueue(page[name], status, *arguments)
                await shop.landed.worker().run_until_idle()
                states[status] = (await page[name].get(status)).state
            if module == "braintree":  # a decline is not held for an operator
                assert (await page[name].get(400)).succeeded is False
            await shop.landed.close()
    assert states == {200: "confirmed", 400: "rejected", 429: when_limited, LOST: "unknown"}
    assert len(keys[200]) == len(keys[400]) == 1
    if module == "resend":
        assert len({key for sent in keys.values() for key in sent if key}) == 4
    if module in ("braintree", "grpc"):
        assert len(keys[LOST]) == 1
