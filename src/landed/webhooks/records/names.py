"""The names of a program's functions, as its database has seen them.

What was asked for is known by the name of its function. Under another name it would be done again for every
key, and what waits under the old one would never be done.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

from sqlalchemy import Connection, select, update

from landed.effects.database import metadata
from landed.effects.database.tables import meta
from landed.effects.queue import subscriptions

_PREFIX: Final = "function/"
_ABOUT: Final = "about/"
_IN_USE, _RETIRED = "in use", "retired"


def release() -> str:
    """What people call the program that runs now."""
    name = os.environ.get("LANDED_RELEASE")
    return f"release {name}" if name else "the program"


class Renamed(NamedTuple):
    """What a program no longer has, and what it has for the first time. Both: perhaps a new name."""

    gone: tuple[str, ...]
    new: tuple[str, ...]


def compare(conn: Connection, declared: Collection[str]) -> Renamed:
    """Compare what a program declares, each as ``effect refund``, with what the database remembers."""
    rows = conn.execute(select(meta.c.name, meta.c.value).where(meta.c.name.startswith(_PREFIX)))
    known = {row.name.removeprefix(_PREFIX): row.value for row in rows}
    return Renamed(
        tuple(sorted(n for n, state in known.items() if state == _IN_USE and n not in declared)),
        tuple(sorted(name for name in declared if name not in known)),
    )


def remember(conn: Connection, declared: Collection[str]) -> None:
    """The program has these functions."""
    for name in sorted(declared):
        metadata.write(conn, _PREFIX + name, _IN_USE)


def remember_abouts(conn: Connection, abouts: Mapping[str, str]) -> None:
    """What the keys of effects and jobs are about: ``order``, by the name of the function."""
    for name, about in sorted(abouts.items()):
        metadata.write(conn, _ABOUT + name, about)


def abouts(conn: Connection) -> Mapping[str, str]:
    """What the keys of effects and jobs are about; the same for tools that do not load the program."""
    rows = conn.execute(select(meta.c.name, meta.c.value).where(meta.c.name.startswith(_ABOUT)))
    return {row.name.removeprefix(_ABOUT): row.value for row in rows}


def retire(conn: Connection, name: str) -> list[str]:
    """Remove every function of this name, or one event type of a handler. Return the removed names."""
    rows = conn.execute(select(meta.c.name).where(meta.c.name.startswith(_PREFIX))).scalars()
    found = [row for row in rows if name in (row.removeprefix(_PREFIX), row.rpartition(" ")[2])]
    conn.execute(update(meta).where(meta.c.name.in_(found)).values(value=_RETIRED))
    removed = subscriptions.remove(conn, name.removeprefix("handler "))
    return [row.removeprefix(_PREFIX) for row in found] or removed


def retire_aliases(conn: Connection, aliases: Collection[str]) -> None:
    """Mark the former names of renamed functions as no longer in use. Their subscriptions stay."""
    for name in sorted(aliases):
        conn.execute(update(meta).where(meta.c.name == _PREFIX + name).values(value=_RETIRED))
