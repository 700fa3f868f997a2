"""Audit events for rejected requests, deletes and trims."""

from __future__ import annotations

from typing import Any, Final

from landed.log.protocol.messages import Failure, WireResponse
from landed.log.rules import Delete, Deleted, Trim, Trimmed, Write
from landed.shared.instrumentation import EventCallback

_NAMED_MAX: Final = 3
"""Maximum aggregate keys listed in one event."""


def record(
    on_event: EventCallback, who: str, request: Any, response: WireResponse | Failure
) -> None:
    """Emit an audit event for a rejection, delete or trim.

    Args:
        on_event: Receives the event.
        who: The caller's name, or its address if it is not authenticated.
        request: The request.
        response: The response.
    """
    if isinstance(response, Failure):
        details = {"code": response.code, "why": response.fields.get("detail", "")}
    else:
        details = {"outcome": type(response).__name__}
    match response:
        case Deleted() | Trimmed():
            kind = type(response).__name__.lower()
        case _:
            kind = "rejected"
    keys = [part.key for part in getattr(request, "parts", ())] or [getattr(request, "key", None)]
    fields = {
        "who": who,
        "asked": type(request).__name__.lower(),
        "aggregates": " ".join(str(key) for key in keys[:_NAMED_MAX] if key is not None),
        "count": len(keys),
        **details,
    }
    if isinstance(request, Write | Trim | Delete):
        fields["client_id"] = str(request.client_id)
    on_event(f"audit.{kind}", fields)
