"""One cache of compiled SQL statements for all engines in a process.

SQLAlchemy has a cache per engine. The tests create thousands of engines, and would otherwise spend a
third of their CPU time compiling the same statements.
"""

from __future__ import annotations

from typing import Any

from sqlalchemy import Engine
from sqlalchemy.engine.interfaces import Dialect
from sqlalchemy.util import LRUCache

_STATEMENTS_MAX = 5_000


class SharedStatementCache(LRUCache[Any, Any]):
    """A cache whose entries are shared by all engines with equivalent dialects."""

    def get(self, key: Any, default: Any = None) -> Any:
        return super().get(_shared_key(key), default)

    def __setitem__(self, key: Any, value: Any) -> None:
        super().__setitem__(_shared_key(key), value)


def _shared_key(key: tuple[Any, ...]) -> tuple[Any, ...]:
    dialect: Dialect = key[0]
    dialect_key = (
        type(dialect),
        dialect.paramstyle,
        "quote_schema" in vars(dialect.identifier_preparer),  # after use_main_schema
        dialect.server_version_info,
        getattr(dialect, "_json_serializer", None),
        getattr(dialect, "_json_deserializer", None),
    )
    return (dialect_key, *key[1:])


def share_compiled_statements() -> None:
    """Make every engine that is created from now on use one cache."""
    shared = SharedStatementCache(_STATEMENTS_MAX)
    original_init = Engine.__init__

    # create_engine passes only the options that it finds among the positional parameters' names.
    def init_with_shared_cache(
        self: Engine,
        pool: Any,
        dialect: Any,
        url: Any,
        echo: Any = None,
        execution_options: Any = None,
        **options: Any,
    ) -> None:
        original_init(
            self, pool, dialect, url, echo=echo, execution_options=execution_options, **options
        )
        self._compiled_cache = shared

    Engine.__init__ = init_with_shared_cache  # type: ignore[method-assign]
