from django.db import models


class Order(models.Model):
    state = models.CharField(max_length=20, default="new")


class Entry(models.Model):
    """One row for each write of a handler that was committed."""

    order = models.ForeignKey(Order, models.CASCADE)
    what = models.CharField(max_length=40)
