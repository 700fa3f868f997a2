import os

from benchmarks.apps.common import BATCH
from benchmarks.apps.services.django_shop.models import insert_result

from landed import Batch, Landed

landed = Landed("shop")

if os.environ.get("BENCH_BATCHES"):

    @landed.job(key="{keys}", atomic=True, batch=BATCH)
    def insert(keys: Batch[int]) -> None:
        for key in keys:
            insert_result(key)

else:
    insert = landed.job(key="{key}", atomic=True)(insert_result)


def enqueue(keys: range) -> None:
    insert.later_many([(key,) for key in keys])
