from benchmarks.apps.services.django_shop.models import insert_result
from django_tasks import task


@task()
def insert(key: int) -> None:
    insert_result(key)


def enqueue(keys: range) -> None:
    for key in keys:
        insert.enqueue(key)
