"""Run Django's migrations on a database, in another process."""

import sys

from sqlalchemy import make_url

from tests.support import forked

_SETUP = """
import django
from django.conf import settings
from django.core.management import call_command
apps = ["django.contrib.contenttypes", "django.contrib.auth", "landed.django"]
settings.configure(DATABASES={{"default": {database!r}}}, INSTALLED_APPS=apps)
django.setup()
"""


def build_django_script(url: str, code: str) -> str:
    """Return a script that runs ``code`` in a project that has only Landed."""
    parts = make_url(url)
    database = {
        "ENGINE": "django.db.backends." + parts.get_backend_name().replace("sqlite", "sqlite3"),
        "NAME": parts.database,
        "USER": parts.username,
        "HOST": parts.query.get("host", parts.host),
        "PORT": parts.port,
    }
    return _SETUP.format(database=database) + code


def run_django(url: str, code: str) -> str:
    """Run ``code`` in a project that has only Landed, and return its output."""
    done = forked.run([sys.executable, "-c", build_django_script(url, code)], timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout
