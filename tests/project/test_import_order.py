"""Landed behaves in the same way whichever library an application imports first."""

import os
import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

OLD_AUTOGENERATE = """
class comparators:
    registered = []

    @classmethod
    def dispatch_for(cls, target):
        return cls.registered.append
"""
ALEMBIC_LAST = """
from types import SimpleNamespace as Fake
from landed import Landed

Landed("shop"), Landed("blog")

from alembic.autogenerate import comparators

(compare,) = comparators.registered
drops = Fake(ops=[Fake(table_name="landed_tasks"), Fake(table_name="orders")])
compare(Fake(table_key_to_table={}), drops, [None])
assert [one.table_name for one in drops.ops] == ["orders"]
"""
DJANGO_SETTINGS = """
INSTALLED_APPS = ["landed.django"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.sqlite"}}
"""
DJANGO_LAST = """
from landed import Landed

landed = Landed("shop")

@landed.job(atomic=True)
def thank(order: int): ...

import django
from django.core.management import call_command

django.setup()
call_command("migrate")
assert thank.later(1).created
"""


def run(script, folder, **variables):
    """Run a script in a new interpreter, since a forked one has imported the libraries."""
    command = [sys.executable, "-c", script]
    environ = os.environ | variables
    ran = subprocess.run(
        command, cwd=folder, env=environ, capture_output=True, text=True, timeout=120, check=False
    )
    assert ran.returncode == 0, ran.stderr


def install_old_alembic(folder):
    for name, content in {
        "alembic-1.13.1.dist-info/METADATA": "Name: alembic\nVersion: 1.13.1\n",
        "alembic/__init__.py": "",
    }.items():
        (folder / name).parent.mkdir()
        (folder / name).write_text(content)


def test_an_old_alembic_that_is_imported_after_landed_keeps_landeds_tables(tmp_path):
    install_old_alembic(tmp_path)
    (tmp_path / "alembic/autogenerate.py").write_text(OLD_AUTOGENERATE)
    run(ALEMBIC_LAST, tmp_path)


def test_an_application_starts_if_its_own_package_shadows_an_old_alembic(tmp_path):
    install_old_alembic(tmp_path)
    run("from landed import Landed; Landed('shop')", tmp_path)


def test_a_django_project_may_register_a_job_before_it_imports_django(tmp_path):
    (tmp_path / "settings.py").write_text(DJANGO_SETTINGS)
    run(DJANGO_LAST, tmp_path, DJANGO_SETTINGS_MODULE="settings")


def test_the_django_settings_of_another_project_are_ignored(tmp_path):
    run("from landed import Landed; Landed('shop')", tmp_path, DJANGO_SETTINGS_MODULE="blog.conf")
