from django.db import models


class Mark(models.Model):
    kind = models.TextField()
    number = models.IntegerField()

    class Meta:
        db_table = "marks"
        managed = False


def mark(kind: str, number: int) -> dict:
    return {"id": Mark.objects.create(kind=kind, number=number).pk}
