"""The type of columns that hold what others sent, or were sent: encrypted if the program has a key."""

from __future__ import annotations

from typing import Final

from sqlalchemy import ColumnElement, Dialect, LargeBinary, Text, func, literal
from sqlalchemy.types import TypeDecorator

from landed.shared.payload_keys import MARK, StoredPayload, get_encryption_keys


class Payload(TypeDecorator[StoredPayload]):
    """Bytes that only the program can read."""

    impl = LargeBinary
    cache_ok = True

    def process_bind_param(self, value: StoredPayload | None, dialect: Dialect) -> bytes | None:  # noqa: ARG002
        return None if value is None else get_encryption_keys().protect(value)

    def process_result_value(self, value: bytes | None, dialect: Dialect) -> StoredPayload | None:  # noqa: ARG002
        return None if value is None else get_encryption_keys().read(value)


class PayloadText(TypeDecorator[str]):
    """A text that may quote a payload, such as an error; one that cannot be read says so."""

    impl = Text
    cache_ok = True

    def process_bind_param(self, value: str | None, dialect: Dialect) -> str | None:  # noqa: ARG002
        return None if value is None else get_encryption_keys().protect_text(value)

    def process_result_value(self, value: str | None, dialect: Dialect) -> str | None:  # noqa: ARG002
        return None if value is None else get_encryption_keys().read_text(value)


PAYLOAD: Final = Payload()
PAYLOAD_TEXT: Final = PayloadText()


def is_protected(column: ColumnElement[StoredPayload | None]) -> ColumnElement[bool]:
    """Whether what a column holds can be looked through by nobody but the program."""
    return func.substr(column, 1, len(MARK), type_=LargeBinary) == literal(MARK, LargeBinary)
