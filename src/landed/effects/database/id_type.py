"""The type of columns that hold ids."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import Any
from uuid import UUID

from msgspec import convert
from sqlalchemy import Dialect, Uuid


class Id(Uuid[UUID]):
    """SQLAlchemy's ``Uuid``, read three times as fast where it is kept as text: every step of an effect reads several."""

    def result_processor(self, dialect: Dialect, _coltype: object) -> Callable[[Any], Any] | None:
        return None if dialect.supports_native_uuid else _id_of


@lru_cache(2048)  # the steps of one effect read the same ids, a few hundred effects at a time
def _id_of(text: str | None) -> UUID | None:
    return None if text is None else convert(text, UUID)
