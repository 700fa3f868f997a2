from benchmarks.apps.common import HAS_KEYS, INSERT_KEY, mark
from django.db import connection, models, transaction


class Result(models.Model):
    key = models.BigIntegerField(primary_key=True)

    class Meta:
        db_table = "results"
        managed = False


def insert_result(key: int) -> None:
    Result.objects.create(key=key)
    mark("end", key)


def commit_result(key: int) -> None:
    """Run the job for a library that opens no transaction."""
    if not HAS_KEYS:
        insert_result(key)
        return
    with transaction.atomic(), connection.cursor() as cursor:
        cursor.execute(INSERT_KEY.replace(":key", "%s"), [key])
        if cursor.fetchone():
            insert_result(key)
