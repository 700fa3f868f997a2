"""A process checks Landed's tables in its first call of ``run``, which must not make that call fail."""

import sqlite3
from contextlib import closing, suppress

import pytest
from sqlalchemy import create_engine, event
from sqlalchemy.orm import Session

from landed import Key, Landed, Rejected
from tests.support.internals import run
from tests.support.sqlite import wal_url


def decline(db: Session) -> None:
    raise Rejected("declined")


@pytest.mark.parametrize("auto_migrate", [False, True])
def test_a_concurrent_commit_on_sqlite_does_not_fail_the_first_call(tmp_path, auto_migrate):
    """A transaction that has read cannot write after another one's commit."""
    path = tmp_path / "shop.db"
    url = wal_url(path)
    assert run(["migrate", "--database", url]) == 0
    engine = create_engine(url)
    # SQLAlchemy's recipe for savepoints
    event.listen(engine, "connect", lambda raw, _: setattr(raw, "isolation_level", None))
    event.listen(engine, "begin", lambda conn: conn.exec_driver_sql("BEGIN"))

    @event.listens_for(engine, "after_cursor_execute")
    def commit_unless_locked(*_):
        with closing(sqlite3.connect(path, timeout=0)) as other, suppress(sqlite3.OperationalError):
            other.execute("PRAGMA user_version = 1")

    landed = Landed("shop", engine, auto_migrate=auto_migrate)
    with Session(engine) as db, pytest.raises(Rejected, match="declined"):
        landed.run_sync(decline, Key.shared("order/7"), db)
    landed.close_sync()
    engine.dispose()
