"""Reads values from a delivery's headers, query string and body, for the providers."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final
from urllib.parse import parse_qsl

from landed.base.text import decode_text, first_character
from landed.inbox.events import QUERY, DeliveredEvent

Headers = Mapping[str, Sequence[str]]
"""All values of each request header, by lower-case name."""


def find_other_header(event: DeliveredEvent, first: DeliveredEvent, *names: str) -> str | None:
    """Return an event's header if the first event has another value. ``names`` are its spellings."""
    value, first_value = (
        next(filter(None, map(one.headers.get, names)), None) for one in (event, first)
    )
    return value if first_value not in (None, value) else None


def first_header(headers: Headers, name: str) -> str:
    """Return the first value of a header, or ``""``."""
    return next(iter(headers.get(name, ())), "")


def split_json_array(body: bytes) -> tuple[bytes, ...]:
    """Split a JSON array into the exact bytes of its items. Return any other body as the only item.

    Raises:
        ValueError: The array is too long or invalid.
    """
    if first_character(body) != b"[":
        return (body,)
    array_text = decode_text(body)
    items: list[bytes] = []
    offset = array_text.index("[") + 1
    count = len(json.loads(array_text))
    if count > MEMBERS_MAX:
        raise ValueError(describe_large_batch(count))
    for _ in range(count):
        offset = _GAP.match(array_text, offset).end()  # type: ignore[union-attr]  # it always matches
        _, end = _DECODER.raw_decode(array_text, offset)
        items.append(array_text[offset:end].encode())
        offset = end
    return tuple(items)


def describe_large_batch(count: int) -> str:
    """Return the error about a batch with more than ``MEMBERS_MAX`` events."""
    return f"The batch has {count} events, and the limit is {MEMBERS_MAX}."


def text_at(document: Any, path: str) -> str:
    """Return the string or integer at a dotted path as a string, or ``""`` if there is none.

    ``*`` stands for the first member or item that has the rest of the path.
    """
    name, _, rest = path.partition(".")
    if name == "*" and isinstance(document, dict | list):
        members = document.values() if isinstance(document, dict) else document
        return next(filter(None, (text_at(member, rest) for member in members)), "")
    document = document.get(name) if isinstance(document, dict) else None
    if rest:
        return text_at(document, rest)
    is_plain = isinstance(document, str | int) and not isinstance(document, bool)
    return str(document) if is_plain else ""


MEMBERS_MAX: Final = 10_000
"""The most events in a batch. An item of only two bytes becomes a row, so the size limit is not enough."""
_GAP: Final = re.compile(r"[\s,]*")
_DECODER: Final = json.JSONDecoder()


def parse_form(body: bytes) -> dict[str, str]:
    """Parse a URL-encoded form.

    Raises:
        ValueError: The body is not a valid form in UTF-8.
    """
    text = decode_text(body)
    return dict(parse_qsl(text, keep_blank_values=True, strict_parsing=True, errors="strict"))


def id_from_bytes(signed: bytes) -> str:
    """Return the hex SHA-256 hash of the signed bytes, as the id of an event that has none.

    Events with the same signed bytes therefore count as duplicates.
    """
    return hashlib.sha256(signed).hexdigest()


def query_parameter(headers: Headers, name: str) -> str:
    """Return the first value of a parameter in the request's query string, undecoded, or ``""``."""
    query = f"&{first_header(headers, QUERY)}"
    _, _, rest = query.partition(f"&{name}=")
    return rest.partition("&")[0]


def single_header(headers: Headers, name: str) -> str:
    """Return the value of the header ``name``.

    Raise an error if it is missing, empty or repeated.
    """
    (value,) = headers[name]
    return require_text(value)


def require_text(value: object) -> str:
    """Return an event's id or type as a string.

    Raise ``ValueError`` if it is empty or not a string or integer.
    """
    if isinstance(value, bool) or not isinstance(value, str | int) or value == "":
        raise ValueError(
            "An event's id and type must each be a non-empty string or an integer, not "
            f"{value!r:.50}."
        )
    return str(value)
