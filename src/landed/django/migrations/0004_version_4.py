"""Bring Landed's tables to schema version 4."""

from django.db import migrations

from landed.django import tables


class Migration(migrations.Migration):  # type: ignore[misc]
    """The step to schema version 4, on which releases before 0.7.0 do not start."""

    dependencies = (("landed", "0003_version_3"),)
    operations = (tables.UpgradeTables(4),)
