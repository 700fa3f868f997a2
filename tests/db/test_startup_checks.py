"""A process starts only on the database of its own application."""

from __future__ import annotations

import pytest

from landed import ConfigurationError
from landed.db import startup_checks
from landed.db.connections.connection import AppContext


def test_startup_fails_if_the_database_belongs_to_another_application_name(app_db):
    with pytest.raises(ConfigurationError, match="belongs to the application 'tests'"):
        startup_checks.prepare_database(
            app_db.engine, AppContext("renamed", app_db.app_context.digest_key)
        )


def test_startup_fails_if_the_secret_hashing_key_is_not_the_one_the_database_was_set_up_with(
    app_db,
):
    with pytest.raises(ConfigurationError, match="digest key"):
        startup_checks.prepare_database(app_db.engine, AppContext("tests", b"lost and made anew"))
