"""Searching stored payloads for references to a subject, such as a customer ID."""

from __future__ import annotations

import json
import re
from typing import Final
from urllib.parse import quote

CHARS_MIN: Final = 5
"""Shorter references would match too many unrelated payloads."""
DIGITS_MIN: Final = 9
"""The same for a bare number, such as a phone number."""
_BEGINS: Final = (
    rb"(?:(?<![\w.+-])|(?<=\\[bfnrt])"
    rb"|(?:(?<=%[0-7][0-9a-f])|(?<=\\u00[0-7][0-9a-f]))(?<!2[bde]))"
)
"""Matches at a word boundary, including after an escaped line break or bracket."""
BINARY: Final = re.compile(rb"(?:[\x00-\x08\x0e-\x1f]|\A[\x80-\xc1])")
"""Matches a byte that text does not contain, or the first byte of CBOR or MessagePack."""


def reference_pattern(reference: str) -> re.Pattern[bytes] | None:
    """Return a regular expression that finds an identifier, such as ``cus_9f2``, in payloads.

    The pattern also matches JSON-escaped and form-encoded spellings. For ``order/77``, it also
    matches ``{"order": 77}`` and ``{"order_id": "77"}``. In Avro and Protobuf, it matches a whole string.

    Return ``None`` if the identifier would match too many unrelated values.
    """
    spelled = []
    if len(reference) >= (DIGITS_MIN if reference.isdigit() else CHARS_MIN):
        spelled.append(_BEGINS + _escaped(reference) + rb"(?![\w-]|\.\w)")
        spelled.append(_binary_string(reference.encode()))
    kind, slash, key = reference.partition("/")
    if slash and kind and key:
        name, value = _escaped(kind), _escaped(key)
        # The quotes are escaped in JSON that is inside a string, as in an envelope of Amazon SNS.
        spelled.append(rb'"' + name + rb'(_?id)?\\?"\s*:\s*(?:\\?")?' + value + rb"(?![\w-]|\.\w)")
    return re.compile(b"|".join(spelled), re.IGNORECASE) if spelled else None


def _binary_string(value: bytes) -> bytes:
    """Return a pattern for a string in Protobuf or Avro, whose neighboring bytes can be letters.

    The string follows its length, a varint that Avro doubles.
    """
    lengths = (
        bytes([n] if n < 0x80 else [n & 0x7F | 0x80, n >> 7 & 0x7F])
        for n in (len(value), 2 * len(value))
    )
    prefix = b"|".join(map(re.escape, lengths))
    return rb"\A(?s:(?=.*?%b).*?)(?-i:%b)%b" % (BINARY.pattern, prefix, re.escape(value))


def _escaped(text: str) -> bytes:
    """Return a pattern that matches the string with any of its characters escaped."""
    return b"".join(map(_character, text))


def _character(one: str) -> bytes:
    if one.isascii() and one.isalnum():
        return one.encode()
    ways = {"+"} if one == " " else {"\\" + one, f"\\u{ord(one):04x}"} if one.isascii() else set()
    for letter in (one, one.lower(), one.upper()):
        ways |= {letter, json.dumps(letter)[1:-1], quote(letter, safe="")}
    return b"(?:" + b"|".join(re.escape(way.encode()) for way in sorted(ways)) + b")"
