"""Kinds of columns, the same on both databases, and what holds all tables together."""

from __future__ import annotations

from typing import Any, Final

from sqlalchemy import BigInteger, Boolean, Column, LargeBinary, MetaData, Text, text

from landed.effects.database.ddl import prepare_refusals
from landed.effects.database.id_type import Id
from landed.effects.database.payload_type import PAYLOAD, PAYLOAD_TEXT
from landed.effects.database.schema import SCHEMA

metadata: Final = MetaData(SCHEMA)
prepare_refusals(metadata)


def only(where: str) -> dict[str, Any]:
    """The rows that a partial index holds, on both databases."""
    return {"sqlite_where": text(where), "postgresql_where": text(where)}


def uuid(name: str, *, nullable: bool = False, primary_key: bool = False) -> Column[object]:
    """An id."""
    return Column(name, Id, nullable=nullable, primary_key=primary_key)


def string(name: str, *, nullable: bool = False, default: str | None = None) -> Column[object]:
    """A text of any length."""
    return Column(name, Text, nullable=nullable, server_default=default)


def time(name: str, *, nullable: bool = False) -> Column[object]:
    """Microseconds since 1970."""
    return Column(name, BigInteger, nullable=nullable)


def number(name: str, *, nullable: bool = False, default: int | None = None) -> Column[object]:
    """A whole number of 64 bits."""
    return Column(
        name,
        BigInteger,
        nullable=nullable,
        server_default=None if default is None else text(str(default)),
    )


def blob(name: str, *, nullable: bool = False) -> Column[object]:
    """Bytes."""
    return Column(name, LargeBinary, nullable=nullable)


def payload(name: str) -> Column[object]:
    """Bytes that others sent, or were sent: see ``Payload``."""
    return Column(name, PAYLOAD, nullable=True)


def quoting(name: str, *, nullable: bool = False) -> Column[object]:
    """A text that may quote a payload: see ``PayloadText``."""
    return Column(name, PAYLOAD_TEXT, nullable=nullable)


def flag(name: str) -> Column[object]:
    """True or false."""
    return Column(name, Boolean, nullable=False)
