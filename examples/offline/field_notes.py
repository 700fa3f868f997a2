"""Save notes on an offline device and sync them later, without losses or duplicates.

    python examples/offline/field_notes.py note "two herons at the weir"
    python examples/offline/field_notes.py list
    python examples/offline/field_notes.py sync                  # to a local log.sqlite
    python examples/offline/field_notes.py sync celeriant://host:10000

Without arguments, it runs a short demonstration. Notes are stored in ./field-notes.db.
"""

import sys
from uuid import UUID

from landed.log import AggregateKey, DeviceQueue, QueueTransaction, connect

WEIR = AggregateKey(org=UUID(int=1), type=UUID(int=6), id=UUID(int=1))
NOTED = 1


def open_notes() -> DeviceQueue:
    queue = DeviceQueue.open("field-notes.db")  # generates the device's client id on first use
    table = "CREATE TABLE IF NOT EXISTS notes (number INTEGER PRIMARY KEY, text TEXT)"
    queue.save(lambda saving: saving.execute(table))
    return queue


def note(queue: DeviceQueue, text: str) -> None:
    def work(saving: QueueTransaction) -> int:
        saved = saving.enqueue(WEIR, NOTED, text.encode())  # assigns a permanent sequence number
        # the local view
        saving.execute("INSERT INTO notes VALUES (?, ?)", (saved.client_seq, text))
        return saved.client_seq

    print(f"saved as {queue.save(work)}")  # durable once save() returns


def show(queue: DeviceQueue) -> None:
    waiting = {entry.client_seq for _, entry in queue.pending()}
    rows = queue.save(lambda saving: saving.execute("SELECT * FROM notes").fetchall())
    for number, text in rows:
        print(f"{number}  {text}{'   (waiting)' if number in waiting else ''}")


def sync(queue: DeviceQueue, url: str = "sqlite:///log.sqlite") -> None:
    synced = queue.sync(lambda: connect(url), timeout=30)
    print(f"{synced.landed} landed, {synced.left} left")


def main() -> None:
    with open_notes() as queue:
        match sys.argv[1:]:
            case ["note", text]:
                note(queue, text)
            case ["sync", *url]:
                sync(queue, *url)
            case ["list"]:
                show(queue)
            case _:
                note(queue, "two herons at the weir")
                note(queue, "the ladder is blocked")
                show(queue)
                sync(queue)
                show(queue)


if __name__ == "__main__":
    main()
