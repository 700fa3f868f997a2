"""Keep Alembic from dropping the tables that Landed makes itself in your database.

Alembic 1.18 and newer finds this module by itself. For an older one, or with filters of your own, give
``include_name`` to ``context.configure`` in your ``env.py``.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from types import ModuleType
from typing import Any, Final

from landed.db import migrations, tables
from landed.db.types import SCHEMA
from landed.idempotency.models import metadata as of_idempotency

__all__ = ["include_name", "setup"]

_OURS: Final = frozenset(
    table.name
    for metadata in (tables.metadata, of_idempotency, migrations.applied.metadata)
    for table in metadata.tables.values()
) | {"landed_cursors"}  # of table projections


def include_name(name: str | None, type_: str, parent_names: Mapping[str, Any]) -> bool:
    """Say whether Alembic should compare something that it found in the database.

    Everything but our tables: ``context.configure(..., include_name=landed.alembic.include_name)``.
    """
    if type_ == "schema":
        return name != SCHEMA
    table = name if type_ == "table" else parent_names.get("table_name")
    return parent_names.get("schema_name") != SCHEMA and table not in _OURS


def setup(plugin: Any) -> None:
    """Called by Alembic, with its ``Plugin``."""
    from alembic.util import DispatchPriority  # noqa: PLC0415  # older ones have none, and use include_name

    plugin.add_autogenerate_comparator(
        _leave_out_ours, "autogenerate", priority=DispatchPriority.FIRST
    )


def _leave_out_ours(context: Any, _operations: object) -> None:
    run = context.run_name_filters

    def run_name_filters(name: str | None, type_: str, parent_names: Any) -> bool:
        # A table that your own metadata declares is yours to migrate, whatever its name.
        is_declared = type_ == "table" and name in context.table_key_to_table
        is_included = is_declared or include_name(name, type_, parent_names)
        return is_included and bool(run(name, type_, parent_names))

    context.run_name_filters = run_name_filters


class _Plugin(ModuleType):
    """Alembic 1.18.0 takes an entry point for a list of modules, later ones for a module."""

    def __iter__(self) -> Iterator[ModuleType]:
        yield self


sys.modules[__name__].__class__ = _Plugin
