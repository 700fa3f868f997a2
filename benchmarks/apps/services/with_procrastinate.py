"""The same job for ``procrastinate worker``."""

import procrastinate
from benchmarks.apps.common import DATABASE_URL
from benchmarks.apps.services.results import commit_result

app = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=DATABASE_URL))


@app.task(name="job")
def insert(key: int) -> None:
    commit_result(key)


class Producer:
    async def open(self) -> None:
        await app.open_async()
        await app.schema_manager.apply_schema_async()

    async def enqueue(self, first: int, count: int, kind: str) -> None:
        for key in range(first, first + count):
            await app.configure_task(kind, queueing_lock=str(key)).defer_async(key=key)
