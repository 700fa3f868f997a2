"""The places to which a function has copied an object's status, as in ``return refund.id, refund.status``.

Its ``done`` function runs when that status is final, and must not store the outdated one.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from functools import reduce
from operator import getitem
from typing import Any

import msgspec

from landed.effects.call.results import decode_result, encode_result, to_builtins

Path = tuple[str | int, ...]


def find_copies(returned: object, status: str) -> tuple[Path, ...]:
    """Return the paths of the strings in a return value that are the object's status.

    An equal word from the application's source, such as a constant or an enum's value, has a meaning of its own.
    Python interns those words, and not the strings that it parses from a response.
    """
    try:
        document = msgspec.to_builtins(returned, enc_hook=to_builtins, str_keys=True)
    except Exception:  # noqa: BLE001  # such a value is not stored
        return ()
    constant = sys.intern(status.encode().decode())
    return tuple(
        path
        for path, text in _iter_strings(document, ())
        if text == status and text is not constant
    )


def update_copies(stored: bytes, paths: Sequence[Path], status: str) -> bytes:
    """Return a stored value that has ``status`` at each of the paths."""
    root = [decode_result(stored)]
    strings = dict(_iter_strings(root[0], ()))
    if not paths or not strings.keys() >= set(paths):  # the value may have been too large to store
        return stored
    for path in paths:
        *parents, last = 0, *path
        parent: Any = reduce(getitem, parents, root)
        parent[last] = status
    return encode_result(root[0])


def _iter_strings(value: object, path: Path) -> Iterator[tuple[Path, str]]:
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, dict | list | tuple):
        for name, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _iter_strings(item, (*path, name))
