"""``manage.py flush``, extended to Landed's tables. ``TransactionTestCase`` calls it after each test."""

from __future__ import annotations

from typing import Any
from unittest.mock import patch

from django.core.management.commands import flush
from django.db import connections

from landed.django.tables import flush_statements


class Command(flush.Command):  # type: ignore[misc]
    """Django's ``flush`` command, which also empties Landed's tables."""

    def handle(self, **options: Any) -> Any:
        """Flush the project's tables and Landed's tables in one transaction."""
        wrapper = connections[options["database"]]
        execute = wrapper.ops.execute_sql_flush

        def execute_all(statements: list[str]) -> None:
            execute([*statements, *flush_statements(wrapper)])

        # Django calls this only after the confirmation, and runs the statements in one transaction.
        with patch.object(wrapper.ops, "execute_sql_flush", execute_all):
            return super().handle(**options)
