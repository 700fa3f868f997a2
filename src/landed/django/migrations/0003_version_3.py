"""The step to schema version 3, on which the migrations of a project may depend."""

from django.db import migrations

from landed.django import tables


class Migration(migrations.Migration):  # type: ignore[misc]
    """A step that runs no SQL of its own, because migration 0001 creates version 3.

    It only rejects tables that are older than 0.4.0.
    """

    dependencies = (("landed", "0002_version_2"),)
    operations = (tables.UpgradeTables(3),)
