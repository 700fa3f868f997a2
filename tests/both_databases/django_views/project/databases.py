"""Fixtures of the cases."""

import os

import pytest
from django.db import connection
from django.test.utils import setup_databases, teardown_databases

os.environ["NINJA_SKIP_REGISTRY"] = "1"


@pytest.fixture(scope="session")
def django_db_setup(django_test_environment, django_db_blocker):
    """All databases. pytest-django would create only those that a selected test is marked with."""
    with django_db_blocker.unblock():
        created = setup_databases(0, interactive=False, serialized_aliases=())
    yield
    with django_db_blocker.unblock():
        teardown_databases(created, 0)


@pytest.fixture
def committed(django_db_setup, django_db_blocker):
    """Real commits without ``TransactionTestCase``, whose flush is slow. Each test uses new keys."""
    from store import access, models  # needs the apps

    with django_db_blocker.unblock():
        yield
        connection.settings_dict["ATOMIC_REQUESTS"] = False
        access.denied.clear()
        models.Row.objects.all().delete()
