"""Whether a stored content speaks of a thing or a person, by the reference that they are known by."""

from __future__ import annotations

import json
import re
from typing import Final
from urllib.parse import quote

CHARS_MIN: Final = 5
"""A shorter reference, or a bare number, stands in many contents that are about something else."""
_BEGINS: Final = (
    rb"(?:(?<![\w.+-])|(?<=\\[bfnrt])"
    rb"|(?:(?<=%[0-7][0-9a-f])|(?<=\\u00[0-7][0-9a-f]))(?<!2[bde]))"
)
"""Nothing stands before it that belongs to a longer word; an escaped line break or bracket does not."""


def reference_pattern(reference: str) -> re.Pattern[bytes] | None:
    """What finds a reference in a content: ``cus_9f2``, an address, or ``order/77``.

    Of the last also ``{"order": 77}`` and ``{"order_id": "77"}`` speak. It is found as JSON and forms
    escape it, too. None: it says too little to be looked for.
    """
    spelled = []
    if len(reference) >= CHARS_MIN and not reference.isdigit():
        spelled.append(_BEGINS + _escaped(reference) + rb"(?![\w-]|\.\w)")
    kind, slash, key = reference.partition("/")
    if slash and kind and key:
        name, value = _escaped(kind), _escaped(key)
        spelled.append(rb'"' + name + rb'(_?id)?"\s*:\s*"?' + value + rb"(?![\w-]|\.\w)")
    return re.compile(b"|".join(spelled), re.IGNORECASE) if spelled else None


def _escaped(text: str) -> bytes:
    """Finds a text as it is, and with any of its characters escaped."""
    return b"".join(map(_character, text))


def _character(one: str) -> bytes:
    if one.isascii() and one.isalnum():
        return one.encode()
    ways = {"+"} if one == " " else {"\\" + one, f"\\u{ord(one):04x}"} if one.isascii() else set()
    for letter in (one, one.lower(), one.upper()):
        ways |= {letter, json.dumps(letter)[1:-1], quote(letter, safe="")}
    return b"(?:" + b"|".join(re.escape(way.encode()) for way in sorted(ways)) + b")"
