"""Local fakes of Stripe, the hosting provider, the mail provider, a customer's server and a pager.

They record what they execute, and the tests check those records. `python fake_providers.py` serves
them on port 8001, and sends Stripe's webhooks to a service on port 8000. The paths under
/control show the records and cause trouble, for the README.
"""

import asyncio
import hmac
import json
import time
from collections import deque
from contextlib import asynccontextmanager
from typing import Literal
from urllib.parse import parse_qsl
from uuid import uuid4

import httpx
import uvicorn
from fastapi import APIRouter, FastAPI, HTTPException, Request
from fastapi.responses import JSONResponse

STRIPE_WEBHOOK_SECRET = b"whsec_0123456789abcdef"
GOOD_CARD = "pm_card_visa"
DECLINED_CARD = "pm_card_chargeCustomerFail"
FULL_REGION = "antarctica"

Fault = Literal["gateway-timeout", "not-found"]


def stripe_error(status: int, type: str, **details: str) -> JSONResponse:
    return JSONResponse({"error": {"type": type, "message": type, **details}}, status)


class FakeStripe:
    """The part of Stripe's API that the service uses, with idempotency keys and webhooks."""

    def __init__(self) -> None:
        self.objects: dict[str, dict] = {}
        self.undelivered: deque[dict] = deque()
        self.is_delivering = True
        self._responses: dict[str, tuple[dict, JSONResponse]] = {}
        self.router = APIRouter(prefix="/stripe/v1")
        self.router.get("/{collection}/{id}")(self._read)
        self.router.post("/{path:path}")(self._write)

    def find(self, kind: str, **fields: object) -> list[dict]:
        wanted = {"object": kind, **fields}
        return [item for item in list(self.objects.values()) if wanted.items() <= item.items()]

    def fail_renewal(self, subscription: dict, next_attempt: float) -> dict:
        """Create an invoice whose payment has failed. ``next_attempt`` is a Unix time."""
        invoice = self._create(
            "invoice",
            status="open",
            subscription=subscription["id"],
            customer_email=self.objects[subscription["customer"]]["email"],
            attempt_count=1,
            next_payment_attempt=int(next_attempt),
        )
        self._emit("invoice.payment_failed", invoice)
        self.update_subscription(subscription["id"], status="past_due")
        return invoice

    def pay(self, invoice: dict) -> None:
        invoice["status"] = "paid"
        self.update_subscription(invoice["subscription"], status="active")

    async def deliver_webhooks(self, url: str) -> None:
        """Send each event until it is acknowledged. One that fails goes to the back of the queue."""
        async with httpx.AsyncClient() as client:
            while True:
                if not (self.is_delivering and self.undelivered):
                    await asyncio.sleep(0.2)
                    continue
                body = json.dumps(self.undelivered[0])
                now = int(time.time())
                signature = hmac.digest(STRIPE_WEBHOOK_SECRET, f"{now}.{body}".encode(), "sha256")
                headers = {
                    "Content-Type": "application/json",
                    "Stripe-Signature": f"t={now},v1={signature.hex()}",
                }
                try:
                    response = await client.post(url, content=body, headers=headers)
                    response.raise_for_status()
                except httpx.HTTPError:
                    self.undelivered.rotate(-1)
                    await asyncio.sleep(1)
                else:
                    self.undelivered.popleft()

    async def _read(self, id: str) -> dict:
        return self.objects[id]

    async def _write(self, path: str, request: Request) -> JSONResponse:
        form = dict(parse_qsl((await request.body()).decode()))
        key = request.headers["Idempotency-Key"]
        if key not in self._responses:
            response = self._execute(path, form)
            self._responses[key] = (form, response)
            return response
        first_form, response = self._responses[key]
        if form != first_form:
            return stripe_error(400, "idempotency_error")
        response.headers["Idempotent-Replayed"] = "true"
        return response

    def _execute(self, path: str, form: dict) -> JSONResponse:
        card = form.get("payment_method")
        if card not in (None, GOOD_CARD, DECLINED_CARD):
            return stripe_error(400, "invalid_request_error", param="payment_method")
        match path.split("/"):
            case ["payment_intents"] if "payment_method_types[0]" in form:
                code = "payment_method_types_no_longer_supported"
                return stripe_error(400, "invalid_request_error", code=code)
            case ["customers"]:
                result = self._create("customer", email=form["email"], card=card)
            case ["subscriptions"] if self.objects[form["customer"]]["card"] == GOOD_CARD:
                result = self._subscribe(form["customer"])
            case ["payment_intents"] if card == GOOD_CARD:
                amount = int(form["amount"])
                result = self._create("payment_intent", customer=form["customer"], amount=amount)
            case ["subscriptions"] | ["payment_intents"]:
                return stripe_error(402, "card_error", code="card_declined")
            case ["subscriptions", id]:
                is_ending = form["cancel_at_period_end"].lower() == "true"
                result = self.update_subscription(id, cancel_at_period_end=is_ending)
            case ["refunds"]:
                payment = self.objects[form["payment_intent"]]
                result = self._create("refund", customer=payment["customer"])
            case _:
                return stripe_error(404, "invalid_request_error")
        return JSONResponse(result)

    def _subscribe(self, customer: str) -> dict:
        payment = self._create("payment_intent", customer=customer, amount=2900)
        subscription = self._create(
            "subscription",
            customer=customer,
            status="active",
            cancel_at_period_end=False,
            latest_invoice={"payments": {"data": [{"payment": {"payment_intent": payment["id"]}}]}},
        )
        self._emit("customer.subscription.created", subscription)
        return subscription

    def update_subscription(self, id: str, **fields: object) -> dict:
        self.objects[id].update(fields)
        self._emit("customer.subscription.updated", self.objects[id])
        return self.objects[id]

    def _create(self, kind: str, **fields: object) -> dict:
        id = f"{kind[:3]}_{uuid4().hex}"
        self.objects[id] = {"id": id, "object": kind, **fields}
        return self.objects[id]

    def _emit(self, type: str, subject: dict) -> None:
        event = {
            "id": f"evt_{uuid4().hex}",
            "type": type,
            "created": int(time.time()),
            "livemode": False,
            "data": {"object": dict(subject)},
        }
        self.undelivered.append(event)


class FakeHosting:
    """A slow provider without idempotency keys. Every request creates another workspace."""

    def __init__(self) -> None:
        self.provisioning_s = 15.0
        self.usage_s = 3.3
        self.workspaces: list[dict] = []
        self.calls_started = 0
        self.calls_cut_off = 0
        self.next_fault: Fault | None = None
        self.router = APIRouter(prefix="/hosting")
        self.router.post("/workspaces", status_code=201)(self._create_workspace)
        self.router.get("/workspaces")(self.find_workspaces)
        self.router.get("/usage")(self._read_usage)

    def find_workspaces(self, account: int) -> list[dict]:
        return [workspace for workspace in self.workspaces if workspace["account"] == account]

    async def _create_workspace(self, workspace: dict, request: Request) -> dict:
        self.calls_started += 1
        fault, self.next_fault = self.next_fault, None
        if fault == "not-found":
            raise HTTPException(404)
        await asyncio.sleep(self.provisioning_s)
        if await request.is_disconnected():
            self.calls_cut_off += 1
        if workspace["region"] == FULL_REGION:
            raise HTTPException(422, "The region is full.")
        self.workspaces.append(workspace)
        if fault == "gateway-timeout":  # the workspace exists, but the service is not told
            raise HTTPException(504)
        return workspace

    async def _read_usage(self, account: int, month: int) -> dict:
        await asyncio.sleep(self.usage_s)
        return {"requests": account * month}


class FakeProviders:
    """All fakes in one application. Without ``service_url``, Stripe's events stay undelivered."""

    def __init__(self, service_url: str | None = None) -> None:
        self.stripe = FakeStripe()
        self.hosting = FakeHosting()
        self.mails: list[dict] = []
        self.webhooks: list[dict] = []
        self.pages: list[dict] = []
        self._service_url = service_url
        self.app: FastAPI = FastAPI(lifespan=self._deliver_webhooks if service_url else None)
        self.app.include_router(self.stripe.router)
        self.app.include_router(self.hosting.router)
        self.app.post("/mail/messages")(self._receive_mail)
        self.app.post("/customer/{status}")(self._receive_webhook)
        self.app.post("/pager")(self._receive_page)
        self.app.get("/control/records")(self._count_records)
        self.app.get("/control/mails")(self._list_mails)
        self.app.get("/control/pages")(self._list_pages)
        self.app.post("/control/fail-renewal")(self._fail_renewal)
        self.app.post("/control/break-hosting")(self._break_hosting)

    @asynccontextmanager
    async def _deliver_webhooks(self, app: FastAPI):
        url = f"{self._service_url}/landed/stripe"
        delivery = asyncio.create_task(self.stripe.deliver_webhooks(url))
        yield
        delivery.cancel()

    async def _receive_mail(self, mail: dict) -> None:
        self.mails.append(mail)

    async def _receive_webhook(self, status: int, request: Request) -> JSONResponse:
        self.webhooks.append({"headers": dict(request.headers), "body": await request.body()})
        return JSONResponse({}, status)

    async def _receive_page(self, page: dict) -> None:
        self.pages.append(page)

    async def _count_records(self) -> dict:
        return {
            "payments": len(self.stripe.find("payment_intent")),
            "refunds": len(self.stripe.find("refund")),
            "workspaces": len(self.hosting.workspaces),
        }

    async def _list_mails(self) -> list[str]:
        return [mail["template"] for mail in self.mails]

    async def _list_pages(self) -> list[str]:
        return [page["summary"] for page in self.pages]

    async def _fail_renewal(self) -> dict:
        """Fail the first subscription's renewal, so that its reminder is due in ten seconds."""
        subscription = self.stripe.find("subscription")[0]
        invoice = self.stripe.fail_renewal(subscription, next_attempt=time.time() + 86_400 + 10)
        return {"invoice": invoice["id"]}

    async def _break_hosting(self, fault: Fault) -> dict:
        self.hosting.next_fault = fault
        return {"next_call": fault}


if __name__ == "__main__":
    uvicorn.run(FakeProviders("http://127.0.0.1:8000").app, port=8001)
