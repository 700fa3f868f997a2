from benchmarks.apps.common import mark
from django.db import models


class Result(models.Model):
    key = models.BigIntegerField(primary_key=True)

    class Meta:
        db_table = "results"
        managed = False


def insert_result(key: int) -> None:
    Result.objects.create(key=key)
    mark("end", key)
