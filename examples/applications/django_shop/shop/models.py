from django.db import models


class Order(models.Model):
    email = models.EmailField()
    state = models.CharField(max_length=20, default="new")


class Payment(models.Model):
    """One attempt to pay an order with one card."""

    order = models.ForeignKey(Order, on_delete=models.CASCADE)
