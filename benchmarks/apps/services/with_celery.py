"""The same job and call for ``celery worker``, without a result backend."""

import os
import threading

import httpx
from benchmarks.apps.common import PROVIDER_URL
from benchmarks.apps.services.results import commit_result
from celery import Celery

app = Celery("shop", broker=os.environ["BENCH_REDIS_URL"])
TLS = httpx.create_ssl_context()


class PerThread(threading.local):
    """Many threads that share one httpx client would spend most of their time in its pool."""

    def __init__(self) -> None:
        self.http = httpx.Client(base_url=PROVIDER_URL, timeout=60, verify=TLS)


per_thread = PerThread()


@app.task
def insert(key: int) -> None:
    commit_result(key)


@app.task
def call(key: int) -> None:
    per_thread.http.post(f"/{key}").raise_for_status()


class Producer:
    def open(self) -> None: ...

    def enqueue(self, first: int, count: int, kind: str) -> None:
        for key in range(first, first + count):
            (call if kind == "effect" else insert).delay(key)
