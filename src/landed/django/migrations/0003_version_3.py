"""Upgrade Landed's tables to schema version 3. Back up the database, and stop all processes first."""

from django.db import migrations

from landed.django import tables


class Migration(migrations.Migration):  # type: ignore[misc]
    """Converts the stored work in one transaction. It cannot be reversed."""

    atomic = False
    dependencies = (("landed", "0002_version_2"),)
    operations = (tables.UpgradeTables(3),)
