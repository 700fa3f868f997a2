"""The fields of a return value that hold an object's status, as in ``return refund.id, refund.status``.

The ``done`` function runs when that status is final, and must not store the outdated one.
"""

from __future__ import annotations

import re
from typing import Any, Final

from landed.effects.call.results import decode_result, encode_result

_NAME: Final = re.compile(
    r"(?:status|state|stripe|payment|intent|charge|refund|payout|_)+", re.IGNORECASE
)
"""The names of such a field, and of those that contain it. Any other name has a meaning of its own."""


def update_status_fields(stored: bytes, old: str, new: str) -> bytes:
    """Return a stored value that has the status ``new`` in place of ``old``."""

    def update(value: Any) -> Any:
        if isinstance(value, dict):
            return {k: update(item) if _NAME.fullmatch(k) else item for k, item in value.items()}
        if isinstance(value, list):
            return list(map(update, value))
        return new if value == old else value

    updated = update(value := decode_result(stored))
    return stored if updated == value else encode_result(updated)
