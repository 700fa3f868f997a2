"""Rows that share one statement are stored as each would be by itself."""

from __future__ import annotations

from uuid import UUID

import pytest
from cryptography.fernet import Fernet
from sqlalchemy import Column, LargeBinary, MetaData, Table, select, type_coerce

from landed._internal import keys as payload_keys
from landed.db.statements import BYTES, FLAG, ID, NUMBER, TEXT, Each
from landed.db.types import PAYLOAD

KINDS = {"id": ID, "word": TEXT, "number": NUMBER, "flag": FLAG, "blob": BYTES, "body": PAYLOAD}
THINGS = Table("things", MetaData(), *(Column(name, kind) for name, kind in KINDS.items()))
INSERT = Each(lambda each: each.insert(THINGS), **KINDS)
NOTHING = (UUID(int=1), None, None, None, None, None)
EMPTY = (UUID(int=2), "", 0, False, b"", b"")
ODD = (UUID(int=3), "\"[1]\\\n\x01\x7f é 😀 '", 2**63 - 1, True, bytes(range(256)), b"\0" * 70_000)
LIKE_JSON = (UUID(int=2**128 - 1), "[1, null]", -(2**63), True, b"1", b"null")


def stored(db, rows):
    with db.engine.begin() as conn:
        THINGS.create(conn)
        named = [dict(zip(KINDS, row, strict=True)) for row in rows]
        assert INSERT.run(db.on(conn), named) == len(rows)
        return conn.execute(select(THINGS).order_by(THINGS.c.id)).all()


@pytest.mark.parametrize("rows", [[NOTHING, EMPTY], [NOTHING, EMPTY, ODD, LIKE_JSON]])
def test_values_written_by_a_multi_row_sql_statement_are_read_back_unchanged(app_db, rows):
    assert stored(app_db, rows) == rows


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
def test_a_bulk_statement_does_not_truncate_a_string_at_a_nul_character(app_db):
    rows = [NOTHING, (UUID(int=2), "order\x0077", *EMPTY[2:])]
    assert stored(app_db, rows) == rows


def test_payloads_written_by_a_bulk_statement_are_encrypted(app_db, monkeypatch):
    keys = payload_keys.PayloadKeys([Fernet.generate_key().decode()])
    monkeypatch.setattr(payload_keys, "_HELD", [keys])
    assert stored(app_db, [ODD, LIKE_JSON]) == [ODD, LIKE_JSON]
    with app_db.engine.connect() as conn:
        raw = conn.scalars(select(type_coerce(THINGS.c.body, LargeBinary)))
        assert [body.startswith(payload_keys.MARK) for body in raw] == [True, True]
