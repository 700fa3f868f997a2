"""An Alembic plugin that keeps autogenerate from dropping Landed's tables.

Alembic 1.18 and later load it automatically. With an older version, pass ``include_name`` to
``context.configure`` in your ``env.py``.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from types import ModuleType
from typing import Any, Final

from landed.db import migrations, tables
from landed.db.types import SCHEMA
from landed.idempotency.models import metadata as key_metadata

__all__ = ["include_name", "setup"]

_LANDED_TABLES: Final = frozenset(
    table.name
    for metadata in (tables.metadata, key_metadata, migrations.applied.metadata)
    for table in metadata.tables.values()
) | {"landed_cursors"}  # of table projections


def include_name(name: str | None, type_: str, parent_names: Mapping[str, Any]) -> bool:
    """Return ``False`` for Landed's tables and schema, so that Alembic ignores them.

    Use it as ``context.configure(..., include_name=landed.alembic.include_name)``.
    """
    if type_ == "schema":
        return name != SCHEMA
    table = name if type_ == "table" else parent_names.get("table_name")
    return parent_names.get("schema_name") != SCHEMA and table not in _LANDED_TABLES


def setup(plugin: Any) -> None:
    """Make Alembic's autogenerate ignore Landed's tables. Alembic calls this to load the plugin."""
    from alembic.util import DispatchPriority  # noqa: PLC0415  # new in Alembic 1.18

    plugin.add_autogenerate_comparator(
        _exclude_landed_tables, "autogenerate", priority=DispatchPriority.FIRST
    )


def _exclude_landed_tables(context: Any, _operations: object) -> None:
    run = context.run_name_filters

    def run_name_filters(name: str | None, type_: str, parent_names: Any) -> bool:
        # A table in the application's own metadata is compared, even if it has one of Landed's
        # names.
        is_declared = type_ == "table" and name in context.table_key_to_table
        is_included = is_declared or include_name(name, type_, parent_names)
        return is_included and bool(run(name, type_, parent_names))

    context.run_name_filters = run_name_filters


class _Plugin(ModuleType):
    """A plugin module that also acts as a one-item list, because Alembic 1.18.0 expects a list."""

    def __iter__(self) -> Iterator[ModuleType]:
        yield self


sys.modules[__name__].__class__ = _Plugin
