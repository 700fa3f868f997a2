"""Broken rules of the statements that commit by themselves, which guarantees.py must detect."""

from contextlib import ExitStack
from typing import NamedTuple

from landed.db.connections import database, single_statements
from landed.jobs.execution.call_transactions import TaskTransaction
from tests.simulation.mutations.mutation import Swap


class Mutation(NamedTuple):
    function: object
    old: str
    new: str
    caught_by: str
    is_pooled: bool = False

    def apply(self):
        Swap(ExitStack()).edit(self.function, self.old, self.new)


MUTATIONS = {
    "skips-the-standby": Mutation(
        database._choose_guard,
        "confirming_commit if",
        "(lambda c: (nullcontext if has_session_settings(c) else confirming_commit)(c)) if",
        "check_standby",
    ),
    "leaks-to-a-pooler": Mutation(
        single_statements.configure_session,
        "{pid or 'NULL'}",
        "pg_backend_pid()",
        "check_settings",
        is_pooled=True,
    ),
    "leaks-to-a-function": Mutation(
        single_statements.restore_session, "KEEPS_SETTINGS.get()", "True", "check_settings"
    ),
    "commits-unchecked": Mutation(
        TaskTransaction.try_commit, "conn, condition)", "conn, 'true')", "check_settings"
    ),
}
