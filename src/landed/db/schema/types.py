"""The types of columns, for both SQLite and PostgreSQL."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import lru_cache
from hashlib import blake2b, sha256
from typing import Any, Final
from uuid import UUID

from msgspec import convert, defstruct, json
from msgspec.structs import astuple
from sqlalchemy import BigInteger, Boolean, Column, Dialect, LargeBinary, Text, Uuid, text
from sqlalchemy.types import TypeDecorator

from landed.base.encryption_keys import (
    PLACE_BYTES,
    BoundPayload,
    StoredPayload,
    UnreadablePayload,
    get_encryption_keys,
)
from landed.db.schema.encoding import escape_missing


class Id(Uuid[UUID]):
    """SQLAlchemy's ``Uuid`` type, with faster decoding for databases that store it as text."""

    def result_processor(self, dialect: Dialect, _coltype: object) -> Callable[[Any], Any] | None:
        """Return a function that parses stored UUIDs, or ``None`` if the driver parses them."""
        return None if dialect.supports_native_uuid else _parse_id


@lru_cache(2048)  # an effect's steps read the same ids repeatedly
def _parse_id(text: str | None) -> UUID | None:
    return None if text is None else convert(text, UUID)


def is_storable(text: str) -> bool:
    """Return whether the database can store a string: valid Unicode in its encoding, without NULs."""
    return text == escape_missing(to_storable(text))


def to_storable(text: str) -> str:
    """Replace each character that a database cannot store with a question mark.

    Use this for external text, such as an error message, which must be stored even if it is
    invalid.
    """
    return text.encode(errors="replace").decode().replace("\0", "?")


class Payload(TypeDecorator[StoredPayload]):
    """A bytes column that is encrypted if the application has an encryption key."""

    impl = LargeBinary
    cache_ok = True

    def process_bind_param(self, value: StoredPayload | None, dialect: Dialect) -> bytes | None:  # noqa: ARG002
        """Encrypt a value before it is stored."""
        return None if value is None else get_encryption_keys().protect(value)

    def process_result_value(self, value: bytes | None, dialect: Dialect) -> StoredPayload | None:  # noqa: ARG002
        """Decrypt a stored value."""
        return None if value is None else get_encryption_keys().read(value)


class PayloadText(TypeDecorator[str]):
    """An encrypted string column, for text that may contain payload data, such as error messages.

    It is encrypted only if the application has an encryption key. A value that cannot be decrypted
    is read as a placeholder.
    """

    impl = Text
    cache_ok = True

    def process_bind_param(self, value: str | None, dialect: Dialect) -> str | None:  # noqa: ARG002
        """Encrypt a value before it is stored."""
        return None if value is None else escape_missing(get_encryption_keys().protect_text(value))

    def process_result_value(self, value: str | None, dialect: Dialect) -> str | None:  # noqa: ARG002
        """Decrypt a stored value."""
        return None if value is None else get_encryption_keys().read_text(value)


def hash_text(text: str) -> str:
    """Return the form in which a ``HashedText`` column stores a string."""
    return sha256(text.encode()).hexdigest()[:32]


class HashedText(TypeDecorator[str]):
    """A string column that stores only hashes, for keys in rows that are never deleted.

    It can be compared with a plain string. Reading it returns the hash.
    """

    impl = Text
    cache_ok = True

    def process_bind_param(self, value: str | None, dialect: Dialect) -> str | None:  # noqa: ARG002
        """Hash a value before it is stored or compared."""
        return None if value is None else hash_text(value)


PAYLOAD: Final = Payload()
PAYLOAD_TEXT: Final = PayloadText()


def json_row_decoder(columns: Iterable[Column[Any]], apart: str) -> Callable[..., list[Any]]:
    """Return a function that reads these columns from PostgreSQL's ``row_to_json``, as a query would.

    Its second argument is the value of the column ``apart``.
    """
    types = {str(column.name): column.type for column in columns}
    fields: Any = [(name, UUID | None if isinstance(types[name], Id) else Any) for name in types]
    decoder = json.Decoder(defstruct("Row", fields))
    readers: dict[type, Callable[[str], object]] = {
        LargeBinary: lambda value: bytes.fromhex(value[2:]),
        Payload: lambda value: get_encryption_keys().read(bytes.fromhex(value[2:])),
        PayloadText: lambda value: get_encryption_keys().read_text(value),
    }
    kinds = map(type, types.values())
    encoded = [(place, readers[kind]) for place, kind in enumerate(kinds) if kind in readers]
    apart_place = list(types).index(apart)

    def decode(document: str, apart_value: object) -> list[Any]:
        values = list(astuple(decoder.decode(document)))
        for place, read in encoded:
            if values[place] is not None:
                values[place] = read(values[place])
        values[apart_place] = apart_value
        return values

    return decode


def bind_to_row(column: Column[Any], id: object, payload: Any) -> Any:
    """Prepare a payload or ``None`` for the row ``id``, so that ``check_row`` accepts it only there.

    Raises:
        PayloadUnreadableError: The payload is copied from another row, and cannot be decrypted.
    """
    if payload is None or get_encryption_keys().newest is None:
        return payload
    return BoundPayload.of(bytes(payload), _digest_place(column, id))


def check_row(column: Column[Any], id: object, payload: Any) -> Any:
    """Return a loaded payload, or an ``UnreadablePayload`` if it was not encrypted for the row ``id``.

    Without this check, write access to the database would be enough to choose a function's input.
    """
    if not isinstance(payload, bytes) or (keys := get_encryption_keys()).newest is None:
        return payload
    if not isinstance(payload, BoundPayload):
        why = "it is not encrypted. If it was stored before the key was set, run `landed admin encrypt`"
        return UnreadablePayload(payload, why)
    if payload.place != _digest_place(column, id):
        why = "it was encrypted for another row. Restore it from a backup"
        return UnreadablePayload(keys.protect(payload), why)
    return payload


def _digest_place(column: Column[Any], id: object) -> bytes:
    name = f"{column.table.name}.{column.name}/{id}"
    return blake2b(name.encode(), digest_size=PLACE_BYTES).digest()


def partial_index(where: str) -> dict[str, Any]:
    """Return the ``Index`` arguments that restrict an index to the rows that match ``where``.

    The arguments cover both PostgreSQL and SQLite.
    """
    return {"sqlite_where": text(where), "postgresql_where": text(where)}


def uuid(name: str, *, nullable: bool = False, primary_key: bool = False) -> Column[object]:
    """Return a UUID column."""
    return Column(name, Id, nullable=nullable, primary_key=primary_key)


def string(name: str, *, nullable: bool = False, default: str | None = None) -> Column[object]:
    """Return a string column."""
    return Column(name, Text, nullable=nullable, server_default=default)


def time(name: str, *, nullable: bool = False) -> Column[object]:
    """Return a timestamp column, in microseconds since the Unix epoch."""
    return Column(name, BigInteger, nullable=nullable)


def number(name: str, *, nullable: bool = False, default: int | None = None) -> Column[object]:
    """Return a 64-bit integer column."""
    return Column(
        name,
        BigInteger,
        nullable=nullable,
        server_default=None if default is None else text(str(default)),
    )


def blob(name: str, *, nullable: bool = False) -> Column[object]:
    """Return a bytes column."""
    return Column(name, LargeBinary, nullable=nullable)


def payload(name: str) -> Column[object]:
    """Return a nullable ``Payload`` column."""
    return Column(name, PAYLOAD, nullable=True)


def payload_text(name: str, *, nullable: bool = False) -> Column[object]:
    """Return a ``PayloadText`` column."""
    return Column(name, PAYLOAD_TEXT, nullable=nullable)


def flag(name: str) -> Column[object]:
    """Return a boolean column."""
    return Column(name, Boolean, nullable=False)
