"""The shop of the asynchronous guides, with synchronous sessions and a harness."""

from contextlib import contextmanager

import pytest
from sqlalchemy import create_engine, select
from sqlalchemy.orm import sessionmaker

from landed import Landed
from landed.testing import harness_sync
from tests.project.docs.shop import Base, Item, Order


class SyncShop:
    def __init__(self, **options):
        self.engine = create_engine("sqlite:///shop.sqlite")
        self.sessions = sessionmaker(self.engine)
        self.landed = Landed("shop", self.sessions, caller="anonymous", **options)
        self.names = {"landed": self.landed, "Order": Order, "Item": Item}

    @contextmanager
    def harness(self, *rows):
        with self.engine.connect() as conn, conn.begin():
            Base.metadata.create_all(conn)
            with harness_sync(self.landed, conn) as harness:
                with self.sessions.begin() as db:
                    db.add_all(rows)
                yield harness
        self.engine.dispose()

    def column(self, column):
        with self.sessions() as db:
            return db.scalars(select(column)).all()


@pytest.fixture
def shop():
    return SyncShop()
