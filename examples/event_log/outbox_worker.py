"""An outbox relay that can be killed at any point without writing a row twice.

    python examples/event_log/outbox_worker.py

Each row's id is its client sequence. An in-memory counter would restart after a crash and give an
already written row a new sequence, which the log would accept as a new event.
"""

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable
from uuid import UUID

from landed.log import AggregateKey, Log, Sequence, SequencedWriter, assert_restart_stable, connect

ORDERS = AggregateKey(org=UUID(int=1), type=UUID(int=8), id=UUID(int=1))
SERVICE = UUID("c0013700-0000-4000-8000-000000000008")  # a fixed value from your configuration


def open_shop() -> sqlite3.Connection:
    """Create the shop's database, where an order and its outbox row commit together."""
    sql = sqlite3.connect(":memory:", check_same_thread=False)
    # Without AUTOINCREMENT, SQLite reuses the id of a deleted last row.
    sql.execute("CREATE TABLE outbox (id INTEGER PRIMARY KEY AUTOINCREMENT, key TEXT, body TEXT)")
    with sql:
        for number in (1, 2, 3):
            row = (str(UUID(int=number)), f"order {number}")
            sql.execute("INSERT INTO outbox (key, body) VALUES (?, ?)", row)
    return sql


async def send_all(sql: sqlite3.Connection, log: Log) -> None:
    """Write all outbox rows to the log. Retries are omitted; they would reuse the sequence."""
    writer = SequencedWriter(log, client_id=SERVICE)
    for number, key, body in sql.execute("SELECT * FROM outbox ORDER BY id").fetchall():
        written = await writer.write(
            ORDERS, 1, body.encode(), sequence=Sequence.from_upstream(number), event_id=UUID(key)
        )
        print(written.sequence, "landed" if written.version else "was there already")
        with sql:
            sql.execute("DELETE FROM outbox WHERE id = ?", (number,))


async def main() -> None:
    sql = open_shop()
    async with await connect("memory:") as log:
        backup = sql.execute("SELECT * FROM outbox").fetchall()
        await send_all(sql, log)
        with sql:  # simulate a crash before the rows were deleted
            sql.executemany("INSERT INTO outbox VALUES (?, ?, ?)", backup)
        await send_all(sql, log)

    # Check the same relay with a kill at every possible point.
    def make_state() -> Callable[[], Callable[[Log], Awaitable[None]]]:
        fresh = open_shop()
        return lambda: lambda log: send_all(fresh, log)

    print("killed at", await assert_restart_stable(make_state), "places: one number a row")


if __name__ == "__main__":
    asyncio.run(main())
