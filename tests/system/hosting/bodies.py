"""Webhooks that are chunked, cut off or malformed, and an upload that is cut off.

Their sender does not sign its bodies, so only Landed's own check can notice that a part is missing.
"""

from __future__ import annotations

import json
import socket
from contextlib import suppress

from tests.system.hosting.deployment import Deployment
from tests.system.hosting.traffic import PATIENCE_S, Exchange, Traffic

_CHUNKED = "Transfer-Encoding: chunked"
_UPLOAD = bytes(2_000_000)


def send_bodies(deployment: Deployment, traffic: Traffic) -> str:
    """Send each kind of body, and then repeat it whole. Return how a chunked webhook was treated.

    The oracle later requires exactly one mark for each event, from a handler that got its whole body.
    """
    number = traffic.take_number()
    body = _encode_event(number)
    chunks = _encode_chunk(body[:9]) + _encode_chunk(body[9:]) + _encode_chunk(b"")
    status = _send(deployment, "/landed/sms", number, _CHUNKED, chunks)
    row = deployment.row
    # Under WSGI, Django never sees such a body. Flask does if the server marks its end.
    is_hidden = row.server.interface == "wsgi" and row.framework == "django"
    is_hidden |= not row.server.ends_wsgi_input
    assert status == (400 if is_hidden else 200), f"A chunked webhook got {status}."
    if is_hidden:
        _repeat(deployment, traffic, "sms", number, body)
    else:
        traffic.exchanges.append(Exchange("sms", number, status, "", False, traffic.phase))

    for fault, framing, damage in (
        ("cut off", f"Content-Length: {len(body)}", lambda body: body[:2000]),
        ("cut off after its headers", f"Content-Length: {len(body)}", lambda _: b""),
        ("cut off in a chunk", _CHUNKED, lambda body: _encode_chunk(body)[:2000]),
        ("cut off after a chunk", _CHUNKED, lambda body: _encode_chunk(body[:2000])),
        ("malformed", _CHUNKED, lambda body: _encode_chunk(body[:2000]) + b"zz\r\n"),
    ):
        if framing == _CHUNKED and not row.server.reports_broken_chunks:
            continue  # docs/operations/hosting.md describes this
        number = traffic.take_number()
        body = _encode_event(number)
        status = _send(deployment, "/landed/sms", number, framing, damage(body), leaves=True)
        assert status in (400, None), f"A webhook that was {fault} got {status}."
        _repeat(deployment, traffic, "sms", number, body)

    number = traffic.take_number()
    framing = f"Content-Length: {len(_UPLOAD)}"
    status = _send(deployment, f"/once/{number}", number, framing, _UPLOAD[:1_500_000], leaves=True)
    assert status in (400, None), f"An upload that was cut off got {status}."
    _repeat(deployment, traffic, "once", number, _UPLOAD)
    return "rejected" if is_hidden else "whole"


def _encode_event(number: int) -> bytes:
    return json.dumps({"text": "x" * 5000, "number": f"{number:09}"}).encode()


def _encode_chunk(data: bytes) -> bytes:
    return b"%x\r\n%b\r\n" % (len(data), data)


def _repeat(deployment: Deployment, traffic: Traffic, route: str, number: int, body: bytes) -> None:
    path = "/landed/sms" if route == "sms" else f"/{route}/{number}"
    status = _send(deployment, path, number, f"Content-Length: {len(body)}", body)
    traffic.exchanges.append(Exchange(route, number, status, "", False, traffic.phase))


def _send(
    deployment: Deployment,
    path: str,
    number: int,
    framing: str,
    data: bytes,
    *,
    leaves: bool = False,
) -> int | None:
    """Send a request's exact bytes, and return the status, or ``None`` if no response arrives."""
    lines = [f"POST {path} HTTP/1.1", "Host: shop", "Connection: close", framing]
    lines += ["Content-Type: application/json", f"X-Id: {number}"]
    lines += [f"Idempotency-Key: body-{number:020}"] * path.startswith("/once")
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(PATIENCE_S)
        connection.connect(str(deployment.socket))
        with suppress(ConnectionError):  # a server may respond and close before it has read all
            connection.sendall("\r\n".join([*lines, "", ""]).encode() + data)
            if leaves:
                connection.shutdown(socket.SHUT_WR)
        with suppress(ConnectionError), connection.makefile("rb") as response:
            if status_line := response.readline():
                with suppress(ConnectionError):
                    response.read()  # a server logs an error if its client leaves first
                return int(status_line.split()[1])
    return None
