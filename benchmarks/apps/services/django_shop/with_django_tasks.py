from benchmarks.apps.services.django_shop.models import commit_result
from django.tasks import task


@task()
def insert(key: int) -> None:
    commit_result(key)


def enqueue(keys: range) -> None:
    for key in keys:
        insert.enqueue(key)
