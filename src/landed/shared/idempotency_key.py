"""What an ``Idempotency-Key`` header says. Every part of the library that takes keys reads them here.

The grammar is the IETF draft's "The Idempotency-Key HTTP Header Field" (a structured-field string,
RFC 9651), and the bare words that clients send in practice.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final
from uuid import UUID

KEY_LENGTH_MAX: Final = 255
"""Characters of a key's text; what every proxy and log lets through."""

_BARE: Final = re.compile(r"[A-Za-z0-9_.:~+/=-]+")
_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
"""Only the dashed form, in any letter case."""

_STRING: Final = r'"(?:[ !#-\[\]-~]|\\["\\])*"'
_BARE_ITEM: Final = (
    rf"(?:{_STRING}|%{_STRING}|@?-?[0-9]{{1,15}}(?:\.[0-9]{{1,3}})?|\?[01]|:[A-Za-z0-9+/=]*:"
    r"|[A-Za-z*][A-Za-z0-9!#$%&'*+.^_`|~:/-]*)"
)
_ITEM: Final = re.compile(rf"({_STRING})(?:; *[a-z*][a-z0-9_.*-]*(?:={_BARE_ITEM})?)*")


class BadKeyError(ValueError):
    """The header is no key. The text says how to write one; no other key is taken in its place."""


def parse_key_header(lines: Sequence[str]) -> str:
    """Return the text of a request's one key.

    Args:
        lines: the values of every ``Idempotency-Key`` line of the request.

    Raises:
        BadKeyError: none, several, or one that cannot be read.
    """
    if not lines:
        raise BadKeyError(
            "send an Idempotency-Key header: a new random text, such as a UUID, for each thing you "
            "want done, and the same one again when you retry it"
        )
    if len(lines) > 1:
        raise BadKeyError("more than one Idempotency-Key line: send one")
    return key_text(lines[0])


def key_text(value: str) -> str:
    """Return the text that a header value means: quoted and bare forms of a text are one key.

    Raises:
        BadKeyError: empty, blank, too long, the nil UUID, or outside both grammars.
    """
    value = value.strip(" \t")
    if item := _ITEM.fullmatch(value):
        text = re.sub(r"\\(.)", r"\1", item[1][1:-1])
    elif _BARE.fullmatch(value):
        text = value
    else:
        raise BadKeyError(
            'a key is a quoted string such as "8e03978e-40d5-43e8-bc93-6894a57f9324", or bare '
            "letters, digits and -_.:~+/="
        )
    if not text.strip():
        raise BadKeyError("the key is blank")
    if len(text) > KEY_LENGTH_MAX:
        raise BadKeyError(f"a key has at most {KEY_LENGTH_MAX} characters, not {len(text)}")
    if not _UUID.fullmatch(text):
        return text
    if UUID(text).int == 0:
        raise BadKeyError("the nil UUID names nothing")
    return text.lower()


def key_in_path(segment: str) -> str:
    """Return the key that a URL asks about, its percent-encoding undone: the header's value, or its text.

    Raises:
        BadKeyError: no header could say this key.
    """
    try:
        return key_text(segment)
    except BadKeyError:
        quoted = segment.replace("\\", "\\\\").replace('"', '\\"')
        return key_text(f'"{quoted}"')
