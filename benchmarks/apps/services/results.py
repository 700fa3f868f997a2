"""The work of a synchronous job, on SQLAlchemy's default pool."""

from benchmarks.apps.common import PSYCOPG_URL, mark
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

INSERT = text("INSERT INTO results VALUES (:key)")
sessions = sessionmaker(create_engine(PSYCOPG_URL))


def insert_result(db: Session, key: int) -> None:
    db.execute(INSERT, {"key": key})
    mark("end", key)
