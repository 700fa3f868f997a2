"""The work of a synchronous job, on SQLAlchemy's default pool."""

from benchmarks.apps.common import HAS_KEYS, INSERT_KEY, PSYCOPG_URL, mark
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

INSERT = text("INSERT INTO results VALUES (:key)")
MARK = text(INSERT_KEY)
sessions = sessionmaker(create_engine(PSYCOPG_URL))


def insert_result(db: Session, key: int) -> None:
    db.execute(INSERT, {"key": key})
    mark("end", key)


def commit_result(key: int) -> None:
    """Run the job for a library that opens no transaction."""
    with sessions.begin() as db:
        if not HAS_KEYS or db.scalar(MARK, {"key": key}):
            insert_result(db, key)
