"""Strict parsing of paths, queries and bodies. Ambiguous input gets a 400."""

from __future__ import annotations

import json
import re
from typing import Final, NoReturn
from uuid import UUID

from fastapi import Request
from starlette.requests import ClientDisconnect

from demo.accounts.problems import ProblemError, problem_error
from demo.banking.domain import Deposit, Transfer, Withdrawal

BODY_BYTES_MAX: Final = 16 * 1024
"""A larger body is rejected before it is read completely."""

VERSION_MAX: Final = 2**64 - 1
HISTORY_LIMIT: Final = 200
HISTORY_LIMIT_MAX: Final = 1000

_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_DIGITS: Final = re.compile(r"[0-9]{1,20}")


def account_id(text: str, *, name: str = "the account id") -> UUID:
    """Read an account's id: a UUID in its dashed form."""
    if not _UUID.fullmatch(text):
        raise problem_error("BAD_REQUEST", f"{name} must be a UUID in its dashed form")
    return UUID(text)


def number(request: Request, name: str, *, low: int, high: int) -> int | None:
    """Return an integer from the query string, or ``None`` if it is absent.

    Raises:
        ProblemError: 400 if the value is not an integer, is out of range, or is repeated.
    """
    values = request.query_params.getlist(name)
    if not values:
        return None
    if len(values) > 1 or not _DIGITS.fullmatch(values[0]):
        raise problem_error("BAD_REQUEST", f"{name} must be one whole number")
    value = int(values[0])
    if not low <= value <= high:
        raise problem_error("BAD_REQUEST", f"{name} must be {low} to {high}")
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
        raise problem_error("BAD_REQUEST", f"{name} must be a UUID in its dashed form")
    return account_id(value, name=name)


def _cents(body: dict[str, object]) -> int:
    """Return the amount.

    Only an integer literal is accepted, because other parsers may round floats.
    """
    value = body.get("amountCents")
    if not isinstance(value, int) or isinstance(value, bool):
        raise problem_error("BAD_REQUEST", "amountCents must be a JSON integer, in cents")
    return value


async def read_json(request: Request) -> dict[str, object]:
    """Parse the request's body as one JSON object.

    Integers of any size stay exact. A number with a fraction or an exponent becomes a float, even
    ``1.0`` and ``1e2``, so that the caller can reject it.

    Raises:
        ProblemError: 415 for another media type, 413 if too large, 400 if not a JSON object in
            UTF-8.
    """
    _check_content_type(request.headers.get("content-type", ""))
    data = await _read(request)
    try:
        text = data.decode()
        document = json.loads(text, object_pairs_hook=_unrepeated, parse_constant=_no_constant)
        if "\\u" in text:
            # A lone surrogate cannot be stored or hashed.
            json.dumps(document, ensure_ascii=False).encode()
    except (ValueError, RecursionError) as e:
        raise problem_error("BAD_REQUEST", f"the body is not strict JSON: {e}") from None
    if not isinstance(document, dict):
        raise problem_error("BAD_REQUEST", "the body must be a JSON object")
    return document


def _check_content_type(value: str) -> None:
    kind, _, parameters = value.partition(";")
    is_json = kind.strip().lower() == "application/json"
    charset = parameters.strip().lower().replace('"', "")
    if not is_json or charset not in ("", "charset=utf-8"):
        raise problem_error("UNSUPPORTED_MEDIA_TYPE", "send application/json in UTF-8")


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
        # The client will not see this response, but a disconnect must not be logged as a bug.
        raise problem_error(
            "BAD_REQUEST", "the client disconnected before the body was complete"
        ) from None
    return bytes(data)


def _too_large() -> ProblemError:
    return problem_error("CONTENT_TOO_LARGE", f"a body has at most {BODY_BYTES_MAX} bytes")


def _unrepeated(pairs: list[tuple[str, object]]) -> dict[str, object]:
    members = dict(pairs)
    if len(members) != len(pairs):
        raise ValueError("a member occurs twice in one object")
    return members


def _no_constant(text: str) -> NoReturn:
    raise ValueError(f"{text} is not a JSON number")
