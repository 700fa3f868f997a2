"""The arguments in a compound key, so that ``order/77`` also names the key ``77/2``."""

from __future__ import annotations

import re
from collections.abc import Callable
from string import Formatter


def has_part(
    template: str, key: str, reference: str, read_argument: Callable[[str], object]
) -> bool:
    """Return whether ``reference``, such as ``order/77`` or an email address, names an argument in a key.

    Args:
        template: The key's template, such as ``{order}/{attempt}``.
        key: The stored key, without its tenant.
        reference: What the operator asked for.
        read_argument: Returns the stored value of a field, or ``None``. It decides if the key can be
            split in several ways, as ``ann-marie-2`` can for ``{user}-{plan}``.
    """
    pieces = [(literal, field) for literal, field, _, _ in Formatter().parse(template)]
    longest = _split(pieces, key, "(.*)")
    shortest = _split(pieces, key, "(.*?)")
    for field, text in longest.items():
        value = text if longest == shortest else read_argument(field)
        if value is None:
            continue
        if reference == f"{field.partition('.')[0]}/{value}":
            return True
        # A number without its name would match every key with that attempt or quantity.
        if reference == value and not reference.isdecimal():
            return True
    return False


def _split(pieces: list[tuple[str, str | None]], key: str, group: str) -> dict[str, str]:
    pattern = "".join(re.escape(literal) + (group if field else "") for literal, field in pieces)
    match = re.fullmatch(pattern, key, re.DOTALL)
    fields = [field for _, field in pieces if field]
    return {} if match is None else dict(zip(fields, match.groups(), strict=True))
