"""Columns as the server reads them: the driver reads back what was encoded."""

from __future__ import annotations

import struct
from uuid import UUID

import pytest
from hypothesis import given
from hypothesis import strategies as st
from psycopg.adapt import Transformer
from psycopg.pq import Format

from landed.log.storage.postgres.schema import blobs, ints, uuids

INTS, BLOBS, UUIDS = 1016, 1001, 2951
"""What PostgreSQL calls the array types."""


def read_back(data: bytes, oid: int) -> object:
    return Transformer().get_loader(oid, Format.BINARY).load(data)


@given(st.lists(st.integers(-(2**63), 2**63 - 1)))
def test_integer_arrays_round_trip_through_the_postgresql_array_encoding(values: list[int]) -> None:
    assert read_back(ints(values), INTS) == values


@given(st.lists(st.none() | st.binary()))
def test_byte_string_arrays_round_trip_through_the_postgresql_array_encoding(
    values: list[bytes | None],
) -> None:
    assert read_back(blobs(values), BLOBS) == values


@given(st.lists(st.none() | st.uuids()))
def test_uuid_arrays_round_trip_through_the_postgresql_array_encoding(
    values: list[UUID | None],
) -> None:
    assert read_back(uuids([value and value.bytes for value in values]), UUIDS) == values


def test_encoding_an_integer_too_large_for_bigint_raises() -> None:
    with pytest.raises(struct.error):
        ints([2**63])
