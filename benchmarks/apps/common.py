"""Settings and timestamps shared by the applications that the benchmarks start."""

import os
import time

DATABASE_URL = os.environ["BENCH_DATABASE_URL"]
PSYCOPG_URL = DATABASE_URL.replace("postgresql:", "postgresql+psycopg:", 1)
BATCH = 50
PROVIDER_URL = os.environ["BENCH_PROVIDER_URL"]
_MARKS = os.open(os.environ["BENCH_MARKS"], os.O_WRONLY | os.O_APPEND)
HAS_KEYS = bool(os.environ.get("BENCH_KEYS"))
"""Whether another library's job commits a key with its row, so that a repeated job writes nothing."""
INSERT_KEY = "INSERT INTO finished VALUES (:key) ON CONFLICT DO NOTHING RETURNING true"


def mark(event: str, key: int) -> None:
    """Record the time of an event. The monotonic clock is shared by all processes."""
    os.write(_MARKS, f"{event} {key} {time.monotonic()}\n".encode())
