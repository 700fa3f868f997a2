"""The schema as SQL, for ``landed migrate --sql`` and Alembic.

The folder ``sql`` has one file per version, group of tables and dialect, and one with the grants of that
version. They are stored instead of generated, so that a released version never changes. Statements
are separated by a semicolon and an empty line.
"""

from __future__ import annotations

from importlib.resources import files
from typing import Final

from landed._internal.errors import ConfigurationError

GROUPS: Final = {"postgresql": ("application", "log"), "sqlite": ("application",)}
"""The groups of tables by dialect. A log on SQLite is a separate file, which creates its own tables."""
SEPARATOR: Final = ";\n\n"
ROLE: Final = ':"role"'
"""The placeholder in the files of grants, in the notation of psql."""
_ROLE_BYTES_MAX: Final = 63


def read_changes(dialect: str, group: str, version: int) -> list[str]:
    """Return the statements that bring a group of tables from the previous version to ``version``.

    Raises:
        ConfigurationError: The dialect, the group or the version does not exist.
    """
    return _read(dialect, group, version, dialect)


def read_grants(dialect: str, group: str, version: int, role: str) -> list[str]:
    """Return the statements that give ``role`` all that it needs to use the tables of ``version``.

    Raises:
        ConfigurationError: The database is SQLite, or ``role`` is not a valid name.
    """
    if dialect == "sqlite":
        raise ConfigurationError(f"SQLite has no roles. Remove the role {role!r}.")
    if not role.isprintable() or not 0 < len(role.encode()) <= _ROLE_BYTES_MAX or role == "public":
        raise ConfigurationError(f"{role!r} is not a role. Name the role of your application.")
    quoted = '"' + role.replace('"', '""') + '"'
    return [
        statement.replace(ROLE, quoted) for statement in _read(dialect, group, version, "grants")
    ]


def _read(dialect: str, group: str, version: int, kind: str) -> list[str]:
    if dialect not in GROUPS:
        raise ConfigurationError(f"Landed supports PostgreSQL and SQLite, not {dialect}.")
    if group not in GROUPS[dialect]:
        known_groups = " or ".join(map(repr, GROUPS[dialect]))
        raise ConfigurationError(f"There are no {group} tables on {dialect}. Use {known_groups}.")
    file = files("landed.db") / "sql" / f"{version}.{group}.{kind}.sql"
    if not file.is_file():
        raise ConfigurationError(
            f"This release of Landed has no schema version {version!r}. Versions start at 1. For a "
            "later one, upgrade Landed."
        )
    return file.read_text(encoding="utf-8").removesuffix(";\n").split(SEPARATOR)
