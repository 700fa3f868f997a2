"""The model that gives the dashboard its place and its permissions in the admin."""

from __future__ import annotations

from typing import Any

from django.db import models


class _NoRows(models.Manager):  # type: ignore[misc]
    def get_queryset(self) -> Any:
        return super().get_queryset().none()  # so that dumpdata works


class Incident(models.Model):  # type: ignore[misc]
    """A model without a table, which gives Landed's dashboard an entry in the Django admin.

    It defines the permissions ``landed.view_incident`` and ``landed.change_incident``.
    """

    id = models.UUIDField(primary_key=True)
    objects = _NoRows()

    class Meta:
        """Options that keep Django from creating or querying a table."""

        managed = False
        default_permissions = ("view", "change")
        base_manager_name = "objects"
