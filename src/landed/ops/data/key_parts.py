"""The arguments in a compound key, so that ``order/77`` also names the key ``77/2``."""

from __future__ import annotations

from collections.abc import Callable
from string import Formatter


def has_part(
    template: str, key: str, reference: str, read_argument: Callable[[str], object]
) -> bool:
    """Return whether ``reference``, such as ``order/77`` or an email address, names an argument in a key.

    Args:
        template: The key's template, such as ``{order}/{attempt}``.
        key: The stored key, without its tenant.
        reference: The reference that the operator entered.
        read_argument: Returns the stored value of a field, or ``None``. It decides if the key can be
            split in several ways, as ``ann-marie-2`` can for ``{user}-{plan}``.
    """
    literals = [""]
    fields = []
    for literal, field, _, _ in Formatter().parse(template):
        literals[-1] += literal
        if field:
            fields.append(field)
            literals.append("")
    texts = _split(literals, key) if fields else []
    if not texts:
        return False
    is_ambiguous = texts != _split_from_end(literals, key)
    for field, text in zip(fields, texts, strict=True):
        value = read_argument(field) if is_ambiguous else text
        if value is None:
            continue
        if reference == f"{field.partition('.')[0]}/{value}":
            return True
        # A number without its name would match every key with that attempt or quantity.
        if reference == value and not reference.isdecimal():
            return True
    return False


def _split(literals: list[str], key: str) -> list[str]:
    """Return the texts between the literals, each as short as it can be. Empty if the key does not fit."""
    first, *middle, last = literals
    if not key.startswith(first) or not key.removeprefix(first).endswith(last):
        return []
    rest = key.removeprefix(first).removesuffix(last)
    texts = []
    for literal in middle:
        end = rest.find(literal)
        if end < 0:
            return []
        texts.append(rest[:end])
        rest = rest[end + len(literal) :]
    return [*texts, rest]


def _split_from_end(literals: list[str], key: str) -> list[str]:
    """Return the texts like ``_split``, but with the last as short as it can be."""
    texts = _split([literal[::-1] for literal in reversed(literals)], key[::-1])
    return [text[::-1] for text in reversed(texts)]
