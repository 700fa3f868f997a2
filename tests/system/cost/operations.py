"""The operations whose cost is measured, in the order in which they run."""

from __future__ import annotations

import base64
import json
import math
import os
import re
import shlex
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from functools import partial
from unittest import mock

from sqlalchemy import select

from landed import Landed
from landed.db.statements import Prepared
from landed.ops.monitoring import probes
from landed.providers import Stripe
from landed.queue.dispatch.dispatcher import ConditionalLoop
from landed.queue.dispatch.queue_runner import QueueRunner, take
from tests.system.cost.loads import connect, enqueue_in_outage
from tests.system.cost.shop import HOUR, SECRET, MeasuredShop, Release

Operation = Callable[[MeasuredShop], object]

_REASON = {"reason": "a support ticket"}
_AS_SEEN = {**_REASON, "version": 10**17}
ROUTES: dict[str, object] = {
    **{f"GET {path}": None for path in probes.PATHS},
    "GET api/incidents": None,
    "GET api/incidents/{oldest_incident}/items": None,
    "GET api/cards?card=0,1,99999999999999999,{oldest_incident}&card=0,3,0,0123456789ab": None,
    "GET api/activity": None,
    **{f"GET api/activity?state={state}": None for state in ("running", "waiting", "retrying")},
    "GET api/activity?function=ship&state=succeeded": None,
    "GET api/activity?state=stalled": None,
    "GET api/activity?tenant=acme": None,
    "GET api/activity?failed_since=2000-01-01T00:00Z": None,
    "GET api/activity?key={tenant}order/77": None,
    "GET api/activity/{job}": None,
    "GET api/workers": None,
    "GET api/find?q={tenant}order/77": None,
    "GET api/find?q={tenant}order/imported": None,
    "GET api/find?q={event}": None,
    "GET api/find?q={tenant}77": None,
    "GET api/find?q={tenant}part/7": None,
    "GET api/aggregates?q={tenant}account/42": None,
    "GET api/events": None,
    "GET api/cancellations?function=remind": None,
    "POST api/cancellations": {"function": "remind", "as_of": 10**17, **_REASON},
    "POST api/incidents/{incident}": {"action": "retry-first", **_AS_SEEN},
    "POST api/activity": {"action": "cancel", "ids": ["{job}"], **_REASON},
    "POST api/activity/{event}/payload": _REASON,
    "POST api/aggregates/payload": {"subject": "{tenant}account/42", **_REASON},
    "POST api/pauses": {"action": "pause", "kind": "api", "name": "bank", **_REASON},
    "POST api/handled/{event}": _REASON,
    "POST api/events/{event}/again": {},
}
"""The requests to the dashboard, with their bodies."""

COMMANDS = {
    "doctor": "application shop",
    "doctor --history": "application shop",
    "migrate": "up to date",
    "migrate --check": "up to date",
    "worker --once --queues recovery": "0 failed",
    "incidents list": "incident",
    "incidents list --unknown": "unknown",
    "incidents show {oldest_incident}": "resolve",
    "incidents resolve {tenant}order/80 discard {why}": "recorded",
    "explain {tenant}order/77 --reveal": "payload",
    "explain {tenant}account/42": "is at version",
    "cancel function refund --yes {why}": "Cancelled 1 ",
    "resume api bank {why}": "esumed",
    "incidents resolve {tenant}order/81 try-now": "trying now",
    "pause source stripe {why}": "aused",
    "backfill stripe {deliveries} --approved-by bob --rate 100": "1 accepted",
    "replay stripe --since {start} --type order.returned --approved-by bob --rate 100": " replayed",
    "catch-up stripe --since {start}": "0 accepted",
    "admin audit": "ann",
    "admin audit {tenant}order/77": "payload",
    "admin digest-key": "digest key",
    "admin remove-handler ship": "Removed",
    "retention usage": "landed_tasks",
    "aggregates list": "account/42",
    "projection list": "balances",
    "projection rebuild balances --yes": "Rebuilt",
    "projection remove balances --yes --database {database}": "Removed",
    "log list {log}": "/",
    "log read {log} {short_aggregate}": "+00:00",
    "erase {tenant}order/77 --yes {why}": "rased",
    "erase {tenant}account/7 --aggregate --yes {why}": "rased",
    "erase --caller bob --yes {why}": "No stored response",
    "restore {why}": "may be lost",
}
"""The command lines, each with a part of its output, which shows that it has done its work."""

NOT_MEASURED = {
    "landed alert-rules": "It uses no database.",
    "landed version": "It uses no database.",
    "landed retention explain": "It uses no database.",
    "landed dev": "It serves the operations that are measured.",
    "landed receive": "It serves the operations that are measured.",
    "POST api/events": "It sends a webhook, and reads it like GET api/events.",
    "landed switchover": "It reads single rows by key, and would pause the other operations.",
    "landed admin encrypt": "Every payload is its own work.",
    "landed log copy": "Every event is its own work.",
    "landed log restored": "It changes one row of a log that no application uses.",
    "landed aggregates skip-events": "It changes one row, and rejects a load that has handlers.",
    "landed log projection rebuild": "It applies only to a PostgresProjection, which no load has.",
}


def add_subjects(shop: MeasuredShop) -> None:
    """Create the few subjects on which the operator acts. They are not part of the load."""
    start = datetime.fromtimestamp(shop.landed.runtime.clock.wall_ms() / 1000, UTC).isoformat()
    shop.enqueue(shop.ship, "77")
    shop.enqueue(shop.charge, "77")
    shop.enqueue(shop.ship.options(after=HOUR), "78")
    shop.enqueue(shop.remind.options(after=HOUR))
    shop.enqueue(shop.refund.options(after=HOUR), "78")
    shop.enqueue(shop.label, "79")
    shop.drain("handle")
    shop.enqueue(shop.label, "80")
    shop.enqueue(shop.notify, "81", "failing")
    shop.deliver("order.returned", "77")
    shop.request("POST", "/once")
    shop.credit("7")
    shop.credit("42")
    shop.drain()
    headers, body = Stripe(SECRET).sign("order.paid", {"id": "cs_saved"}, "evt_saved")
    deliveries = shop.folder / "deliveries.jsonl"
    deliveries.write_text(json.dumps({"headers": headers, "body": body.decode()}))
    shop.names |= {
        "start": start,
        "why": "--reason 'a support ticket'",
        "deliveries": str(deliveries),
        "database": os.environ["SHOP_DATABASE"],
        "log": os.environ["SHOP_LOG"],
        "job": _read_value(shop, "task_id FROM landed_tasks WHERE function = 'ship'"),
        "event": _read_value(shop, "receipt_id FROM landed_receipts"),
        "incident": _read_value(shop, "cause FROM landed_incidents"),
    }
    shop.close()
    shop.names["short_aggregate"] = shop.command("log", "list", shop.names["log"]).split()[0]


def _read_value(shop: MeasuredShop, query: str) -> str:
    with connect(shop) as conn:
        return str(conn.exec_driver_sql(f"SELECT {query} LIMIT 1").scalar_one())


def list_operations(shop: MeasuredShop) -> Iterator[tuple[str, Operation]]:
    """Yield each operation with its name. What runs between two of them is not measured."""
    oldest = "cause FROM landed_incidents WHERE state = 'open' ORDER BY opened_at"
    shop.names["oldest_incident"] = _read_value(shop, oldest)
    shop.close()
    yield "startup", _start
    yield "startup of a new release", partial(_start, is_new=True)
    yield "incidents without a worker", _list_without_worker
    yield "aggregate command", lambda shop: shop.credit("42")
    yield "request with once", lambda shop: shop.request("POST", "/once")
    yield "request with run", lambda shop: shop.request("POST", "/run")
    yield "expiry of responses", lambda shop: shop.wait(shop.landed.purge_responses(HOUR))
    yield "conditions of loops", _check_conditions
    for loop in shop.landed.worker().loops:
        if isinstance(loop, QueueRunner):
            yield f"claim {loop.name}", partial(_claim, queue=loop.name)
        elif loop.name != "housekeeping":
            yield f"round {loop.name}", partial(MeasuredShop.run_round, name=loop.name)
    yield "job", _run_job
    yield "webhook", _run_webhook
    yield "conflicting webhook", _deliver_conflict
    yield "effect", _run_effect
    enqueue_in_outage(shop, "new")
    yield "effect in an outage", partial(_run_until, queue="effect:bank", function="pay_out")
    yield "message", _send_message
    yield "enqueue behind a key", _enqueue_behind_key
    yield "round housekeeping", partial(_keep_house, postponed="_swept_ms")
    yield "retention sweep", partial(_keep_house, postponed="_gauged_ms")
    for route in ROUTES:
        yield _shorten(route), partial(_request, route=route)
    shop.close()
    for line in COMMANDS:
        yield f"landed {_shorten(line)}", partial(_run_command, line=line)
    yield "landed doctor with encryption", _run_doctor_with_key


def _shorten(template: str) -> str:
    return re.sub(
        r"\{tenant}| \{why}| --yes| --(approved-by|rate|since|database) \S+", "", template
    )


def _fill(shop: MeasuredShop, template: str) -> str:
    return re.sub(r"\{(\w+)}", lambda field: shop.names[field[1]], template)


def _start(shop: MeasuredShop, *, is_new: bool = False) -> None:
    release = Release()
    landed = release.landed
    if is_new:
        landed.job(name="added", atomic=False)(lambda: None)
    shop.wait(landed.start())
    shop.wait(landed.close())
    release.engine.dispose()


def _list_without_worker(shop: MeasuredShop) -> None:
    with mock.patch("landed.ops.triage.derived.IDLE_US", 0):
        _request(shop, "GET api/incidents")


def _check_conditions(shop: MeasuredShop) -> None:
    loops = [loop for loop in shop.landed.worker().loops if isinstance(loop, ConditionalLoop)]
    statement = Prepared(lambda parts: select(*(loop.condition(parts) for loop in loops)))
    shop.landed.runtime.database.read_sync(lambda db: statement.execute(db).one())


def _claim(shop: MeasuredShop, queue: str) -> None:
    shop.wait(take(shop.create_loop(queue), 4))


def _run_until(shop: MeasuredShop, queue: str, function: str) -> None:
    shop.ran.clear()
    loop = shop.create_loop(queue)
    shop.wait(loop.run_once())
    if function not in shop.ran:  # a new worker learns of pauses from its first claim
        shop.wait(loop.run_once())
    assert function in shop.ran


def _run_job(shop: MeasuredShop) -> None:
    shop.enqueue(shop.recount, 1)
    _run_until(shop, "handle", "recount")


def _run_webhook(shop: MeasuredShop) -> None:
    shop.deliver("order.returned", "new")
    _run_until(shop, "handle", "returned")


def _deliver_conflict(shop: MeasuredShop) -> None:
    for about in ("", "another"):
        shop.deliver("order.paid", "reused", about=about)


def _run_effect(shop: MeasuredShop) -> None:
    shop.enqueue(shop.refund, "new")
    _run_until(shop, "effect:bank", "refund")


def _send_message(shop: MeasuredShop) -> None:
    shop.publish("sold", "new")
    shop.run_round("publish:stock")


def _enqueue_behind_key(shop: MeasuredShop) -> None:
    shop.publish("sold", "key")
    shop.deliver("order.changed", "last", "strict", about="key")
    shop.enqueue(shop.book, "last", "key")


def _keep_house(shop: MeasuredShop, postponed: str) -> None:
    """Run one of the two parts of housekeeping, which a new worker would run together."""
    loop = shop.create_loop("housekeeping")
    with mock.patch.object(loop, postponed, math.inf):
        shop.wait(loop.run_once())


def _request(shop: MeasuredShop, route: str) -> None:
    method, path = _fill(shop, route).split()
    body = json.loads(_fill(shop, json.dumps(ROUTES[route])))
    with mock.patch.object(shop.landed.runtime, "is_dev", path.startswith("api/events")):
        response = shop.request(method, f"/landed/{path}", json=body)
    assert (
        path != "metrics" or "landed_queue_depth{" in response.text
    )  # a failed scrape is a 200 too


def _run_doctor_with_key(shop: MeasuredShop) -> None:
    with mock.patch("landed.base.encryption_keys._PROCESS_KEYS", []):
        Landed("shop", encryption_keys=[base64.b64encode(os.urandom(32)).decode()])
        assert "payloads are not encrypted" in shop.command("doctor")


def _run_command(shop: MeasuredShop, line: str) -> None:
    output = shop.command(*shlex.split(_fill(shop, line)))
    assert COMMANDS[line] in output, output
