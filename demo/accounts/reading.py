"""Read paths, queries and bodies strictly: what is not plainly meant is answered with 400."""

from __future__ import annotations

import json
import re
from typing import Final, NoReturn
from uuid import UUID

from fastapi import Request
from starlette.requests import ClientDisconnect

from demo.accounts.problems import ProblemError, refuse
from tests.simulation.fleet.bank.domain import Deposit, Transfer, Withdrawal

BODY_BYTES_MAX: Final = 16 * 1024
"""A command is small. A larger body is refused before it is read to its end."""

VERSION_MAX: Final = 2**64 - 1
HISTORY_LIMIT: Final = 200
HISTORY_LIMIT_MAX: Final = 1000

_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_DIGITS: Final = re.compile(r"[0-9]{1,20}")


def account_id(text: str, *, name: str = "the account id") -> UUID:
    """Read an account's id: a UUID in its dashed form."""
    if not _UUID.fullmatch(text):
        raise refuse("BAD_REQUEST", f"{name} must be a UUID in its dashed form")
    return UUID(text)


def number(request: Request, name: str, *, low: int, high: int) -> int | None:
    """Read a number from the query; None if it is not there.

    Raises:
        ProblemError: 400: no number, outside ``low`` to ``high``, or given twice.
    """
    values = request.query_params.getlist(name)
    if not values:
        return None
    if len(values) > 1 or not _DIGITS.fullmatch(values[0]):
        raise refuse("BAD_REQUEST", f"{name} must be one whole number")
    value = int(values[0])
    if not low <= value <= high:
        raise refuse("BAD_REQUEST", f"{name} must be {low} to {high}")
    return value


async def deposit(request: Request, account: str) -> Deposit:
    """Read a deposit's body."""
    return Deposit(account_id(account), _cents(await read_json(request)))


async def withdrawal(request: Request, account: str) -> Withdrawal:
    """Read a withdrawal's body."""
    return Withdrawal(account_id(account), _cents(await read_json(request)))


async def transfer(request: Request) -> Transfer:
    """Read a transfer's body."""
    body = await read_json(request)
    source = _member_id(body, "fromAccountId")
    return Transfer(source, _member_id(body, "toAccountId"), _cents(body))


def _member_id(body: dict[str, object], name: str) -> UUID:
    value = body.get(name)
    if not isinstance(value, str):
        raise refuse("BAD_REQUEST", f"{name} must be a UUID in its dashed form")
    return account_id(value, name=name)


def _cents(body: dict[str, object]) -> int:
    """An integer literal and nothing that another parser could round."""
    value = body.get("amountCents")
    if not isinstance(value, int) or isinstance(value, bool):
        raise refuse("BAD_REQUEST", "amountCents must be a JSON integer, in cents")
    return value


async def read_json(request: Request) -> dict[str, object]:
    """Read the request's body as one JSON object.

    Integers of any size stay exact. A number with a fraction or an exponent becomes a float, even
    ``1.0`` and ``1e2``, so that a strict reader can refuse it.

    Raises:
        ProblemError: 415 not ``application/json``, 413 too large, 400 not a JSON object in UTF-8.
    """
    _check_content_type(request.headers.get("content-type", ""))
    data = await _read(request)
    try:
        text = data.decode()
        document = json.loads(text, object_pairs_hook=_unrepeated, parse_constant=_no_constant)
        if "\\u" in text:
            # Half a surrogate pair is no character: it could neither be stored nor hashed.
            json.dumps(document, ensure_ascii=False).encode()
    except (ValueError, RecursionError) as e:
        raise refuse("BAD_REQUEST", f"the body is not strict JSON: {e}") from None
    if not isinstance(document, dict):
        raise refuse("BAD_REQUEST", "the body must be a JSON object")
    return document


def _check_content_type(value: str) -> None:
    kind, _, parameters = value.partition(";")
    is_json = kind.strip().lower() == "application/json"
    charset = parameters.strip().lower().replace('"', "")
    if not is_json or charset not in ("", "charset=utf-8"):
        raise refuse("UNSUPPORTED_MEDIA_TYPE", "send application/json in UTF-8")


async def _read(request: Request) -> bytes:
    length = request.headers.get("content-length", "")
    if length.isdecimal() and int(length[:20]) > BODY_BYTES_MAX:
        raise _too_large()
    data = bytearray()
    try:
        async for chunk in request.stream():
            data += chunk
            if len(data) > BODY_BYTES_MAX:
                raise _too_large()
    except ClientDisconnect:
        # This answer reaches no one, but a closed connection is no bug of the service.
        raise refuse("BAD_REQUEST", "the caller went away before the body was whole") from None
    return bytes(data)


def _too_large() -> ProblemError:
    return refuse("CONTENT_TOO_LARGE", f"a body has at most {BODY_BYTES_MAX} bytes")


def _unrepeated(pairs: list[tuple[str, object]]) -> dict[str, object]:
    members = dict(pairs)
    if len(members) != len(pairs):
        raise ValueError("a member occurs twice in one object")
    return members


def _no_constant(text: str) -> NoReturn:
    raise ValueError(f"{text} is no JSON number")
