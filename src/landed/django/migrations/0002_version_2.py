"""Check that Landed's tables have schema version 2."""

from django.db import migrations

from landed.django import tables


class Migration(migrations.Migration):  # type: ignore[misc]
    """Rejects the tables of 0.1.0, whose first migration created version 1."""

    atomic = False
    dependencies = (("landed", "0001_initial"),)
    operations = (tables.UpgradeTables(2),)
