"""The causes by which the incidents of effects are grouped."""

from __future__ import annotations

import re
from typing import Any, Final

from sqlalchemy import Connection, func, select

from landed.db.schema.tables import attempts
from landed.db.statements import ID, NUMBER, Prepared
from landed.effects.store.restores import shared_cause
from landed.effects.store.views import EffectView
from landed.incidents import store as incidents

ATTEMPT_CODE: Final = func.coalesce(attempts.c.response_code, attempts.c.error_code)
"""The ``code`` of an attempt's outcome."""
_ERROR_TYPE: Final = re.compile(r"\w+(?=: )")
_ATTEMPT: Final = Prepared(
    lambda parts: select(ATTEMPT_CODE, *attempts.c["outcome", "error", "error_location"]).where(
        attempts.c.task_id == parts["id"], attempts.c.attempt_no == parts["number"]
    ),
    id=ID,
    number=NUMBER,
)


def unknown_cause(conn: Connection, effect: EffectView, kind: str) -> str:
    """Return the id of the incident that a function's unknown outcomes with the same error share.

    Effects that Landed may still send are kept apart from those that wait for an operator, because
    the text of an incident must be true of all its effects.
    """
    is_halted = effect.history.is_halted
    if effect.awaits_operator or is_halted:
        restore_cause = shared_cause(effect)
        if restore_cause:
            return restore_cause
    number = effect.attempt_no
    if not is_halted and effect.first_unknown_attempt:
        number = effect.first_unknown_attempt
    row: Any = _ATTEMPT.execute(conn, id=effect.effect_id, number=number).first()
    code, outcome, error, location = row or (None,) * 4
    # The message is left out, since it often has an id.
    error_type = _ERROR_TYPE.match(error or "")
    line = location if is_halted and location else ""
    parts = (is_halted and effect.reason, outcome, code, error_type and error_type[0], line)
    return incidents.cause_digest(
        kind, effect.api, effect.function, *map(str, (effect.awaits_operator, *parts))
    )


def parked_cause(effect: EffectView) -> str:
    """Return the id of the incident that a function's effects share once their retries have ended."""
    return incidents.cause_digest("not done", effect.api, effect.function)
