"""An empty step, on which the migrations of a project may depend."""

from django.db import migrations

from landed.django import tables


class Migration(migrations.Migration):  # type: ignore[misc]
    """Changes nothing in either direction, because the first migration creates version 3."""

    dependencies = (("landed", "0002_version_2"),)
    operations = (tables.UpgradeTables(3),)
