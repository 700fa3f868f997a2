import os

from celery import Celery

app = Celery("shop", broker=os.environ["BENCH_REDIS_URL"])
app.conf["CELERY_DB_REUSE_MAX"] = 10_000  # by default, Celery reconnects for every task


@app.task
def insert(key: int) -> None:
    # Celery imports this module before it sets Django up.
    from benchmarks.apps.services.django_shop.models import commit_result

    commit_result(key)


def enqueue(keys: range) -> None:
    for key in keys:
        insert.delay(key)
