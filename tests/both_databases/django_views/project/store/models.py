from django.db import models


class Row(models.Model):
    name = models.CharField(max_length=50, unique=True)
    owner = models.CharField(max_length=50, default="ann")
