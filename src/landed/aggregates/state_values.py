"""Copying and comparing the attributes of aggregates."""

from __future__ import annotations

import copy
from collections import defaultdict
from collections.abc import Iterable, Mapping
from datetime import date, time, timedelta
from decimal import Decimal
from typing import Any, Final
from uuid import UUID

_EXACT: Final = frozenset({int, str, bytes, bool, type(None), UUID, date, timedelta})
"""Immutable types whose equal values are indistinguishable."""
_IMMUTABLE: Final = _EXACT | {float, Decimal, time}


def copy_attributes(attributes: Mapping[str, Any]) -> dict[str, Any]:
    """Return a deep copy. Attributes that share an object still share one in the copy."""
    memo: dict[int, Any] = {}
    return {
        name: value if type(value) in _IMMUTABLE else _copy(value, memo)
        for name, value in attributes.items()
    }


def _copy(value: Any, memo: dict[int, Any]) -> Any:
    # Flat containers are the common case, and deepcopy takes about twenty times as long.
    if id(value) not in memo and _is_flat(value):
        memo[id(value)] = value.copy()
    return copy.deepcopy(value, memo)


def _is_flat(value: Any) -> bool:
    if type(value) is dict:
        return _EXACT.issuperset(map(type, value)) and _EXACT.issuperset(map(type, value.values()))
    return type(value) in (list, set) and _EXACT.issuperset(map(type, value))


def find_difference(left: Mapping[str, Any], right: Mapping[str, Any]) -> str | None:
    """Return the name of an attribute that differs, or None.

    This is stricter than ``==``, because later events can observe more than equality: types, the
    order of a dict, the factory of a ``defaultdict``, and which objects are shared.
    """
    comparison = _Comparison()
    for name in {**left, **right}:
        if name not in left or name not in right or not comparison.is_same(left[name], right[name]):
            return name
    return None


class _Comparison:
    def __init__(self) -> None:
        # The objects are held so that the ids of temporary ones are not reused.
        self._partner_of_left: dict[int, Any] = {}
        self._partner_of_right: dict[int, Any] = {}

    def is_same(self, left: Any, right: Any) -> bool:
        if type(left) is not type(right):
            return False
        if type(left) in _EXACT:
            return bool(left == right)
        if isinstance(left, tuple):
            return self._are_same(left, right)
        if isinstance(left, float | Decimal | date | time):  # NaN, trailing zeros, time zones
            return repr(left) == repr(right)
        if isinstance(left, frozenset):
            return _is_same_set(left, right)
        if isinstance(left, str | bytes | int):  # subclasses, such as enums
            return bool(left == right)
        if id(left) in self._partner_of_left or id(right) in self._partner_of_right:
            return self._partner_of_left.get(id(left)) is right
        self._partner_of_left[id(left)], self._partner_of_right[id(right)] = right, left
        return left is right or self._has_same_content(left, right)

    def _has_same_content(self, left: Any, right: Any) -> bool:
        if isinstance(left, set):
            return _is_same_set(left, right)
        if isinstance(left, defaultdict) and left.default_factory != right.default_factory:
            return False
        if isinstance(left, dict):
            return self._are_same(left, right) and self._are_same(left.values(), right.values())
        if isinstance(left, list):
            return self._are_same(left, right)
        if callable(left):
            return bool(left == right)
        # The pickle protocol exposes the state of any object that deepcopy can copy.
        return self._are_same(_reduce(left), _reduce(right))

    def _are_same(self, left: Iterable[Any], right: Iterable[Any]) -> bool:
        left, right = list(left), list(right)
        types = list(map(type, left))
        if types != list(map(type, right)):
            return False
        return left == right if _EXACT.issuperset(types) else all(map(self.is_same, left, right))


def _is_same_set(left: Any, right: Any) -> bool:
    return bool(left == right) and set(map(type, left)) == set(map(type, right))


def _reduce(value: Any) -> list[Any]:
    _, arguments, *rest = value.__reduce_ex__(4)
    state, *items = rest or [None]
    return [arguments, state, *[list(one or ()) for one in items[:2]]]
