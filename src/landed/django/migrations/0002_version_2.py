"""Upgrade Landed's tables to schema version 2."""

from django.db import migrations

from landed.django import tables


class Migration(migrations.Migration):  # type: ignore[misc]
    """Takes blocked tasks out of the indexes that claims read."""

    atomic = False
    dependencies = (("landed", "0001_initial"),)
    operations = (tables.UpgradeTables(2),)
