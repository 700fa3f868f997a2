"""Rows and statements without a server: a changed column is noticed, whichever it is."""

from __future__ import annotations

from uuid import UUID
from zlib import crc32

import pytest

from landed._internal.errors import StorageDamagedError
from landed.log.model import Event, Read, ReadFilters
from landed.log.protocol.codec import encode_events
from landed.log.storage.postgres import schema as rows
from landed.log.storage.postgres.reads import page_call
from landed.log.storage.postgres.schema import (
    ENTRY_COLUMNS,
    HEAD_COLUMNS,
    MARGIN,
    ORDINAL_BITS,
    PARTS_MAX,
    STEPS,
    TRANSACTIONS_MAX,
    decode_entry,
    decode_head,
)
from landed.log.storage.postgres.sessions import Statement
from tests.conformance.suite.trial import A, key

CLIENT, USER = UUID(int=7), UUID(int=8)


def entry(**changes: object) -> tuple[object, ...]:
    body = encode_events((Event.new(1, b"v", client_seq=5, event_id=None),))
    fields = (9, 3, 1, 0, 1, 4, 4, 1, 1_000, 5 - 2**63, 5 - 2**63, len(body))
    check = rows.entry_check(fields, CLIENT.bytes, USER.bytes, body)
    made = dict(zip(ENTRY_COLUMNS, (*fields, check, CLIENT, USER, body), strict=True))
    return tuple({**made, **changes}.values())


def head(**changes: object) -> tuple[object, ...]:
    fields = (3, 1, 0, 1, 4, 4, 1, 1_000)
    check = rows._head_check(key().packed, fields, CLIENT.bytes, USER.bytes)
    made = dict(zip(HEAD_COLUMNS, (key().packed, *fields, check, CLIENT, USER), strict=True))
    return tuple({**made, **changes}.values())


@pytest.mark.parametrize("column", ENTRY_COLUMNS)
def test_decoding_a_log_entry_row_with_any_corrupted_column_raises(column: str) -> None:
    assert decode_entry(entry()).version == 4
    at = ENTRY_COLUMNS.index(column)
    for other in (changed(entry()[at]), None):
        with pytest.raises(StorageDamagedError):
            decode_entry(entry(**{column: other}))


@pytest.mark.parametrize("column", HEAD_COLUMNS)
def test_decoding_an_aggregate_metadata_row_with_any_corrupted_column_raises(column: str) -> None:
    assert decode_head(head()).head.version == 4
    at = HEAD_COLUMNS.index(column)
    for other in (changed(head()[at]), None):
        with pytest.raises(StorageDamagedError):
            decode_head(head(**{column: other}))


def changed(value: object) -> object:
    if isinstance(value, int):
        return value + 1
    if isinstance(value, UUID):
        return UUID(int=value.int ^ 1)
    assert isinstance(value, bytes)
    return value[:-1] + bytes([value[-1] ^ 1])


def test_postgres_prepared_statements_have_the_same_name_only_if_their_sql_is_the_same() -> None:
    assert Statement("SELECT 1").name == Statement("SELECT 1").name != Statement("SELECT 2").name


def test_a_read_of_one_client_sequence_filters_on_metadata_columns_in_sql() -> None:
    """Log rule R7: no payload of another batch is read."""
    filters = ReadFilters(min_client_seq=5, max_client_seq=5, include_client=A)
    call = page_call(Read(key(), filters), 1_000)
    assert (
        b"AND client = $5::uuid AND max_seq >= $6::bigint AND min_seq <= $7" in call.statement.sql
    )
    assert call.values[4:] == [A.bytes, *[(5 - 2**63).to_bytes(8, signed=True)] * 2]


def test_a_64_bit_log_position_fits_the_largest_write_and_a_century_of_transactions() -> None:
    assert (TRANSACTIONS_MAX << ORDINAL_BITS) + PARTS_MAX == 2**63 - 1
    assert TRANSACTIONS_MAX / (10_000 * 86_400 * 365) > 100
    assert TRANSACTIONS_MAX // MARGIN > 100_000, "failovers and restores"


def test_released_migrations_are_never_edited() -> None:
    assert {step.number: crc32(step.sql.encode()) for step in STEPS} == RELEASED


RELEASED = {1: 1088286631}
