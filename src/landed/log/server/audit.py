"""Who was refused, who deleted and who trimmed: one line each, where a log is kept of what a server notes."""

from __future__ import annotations

from typing import Any, Final

from landed.log.protocol.messages import Failure, WireAnswer
from landed.log.rules import Delete, Deleted, Trim, Trimmed, Write
from landed.shared.instrumentation import EventCallback

_NAMED_MAX: Final = 3
"""Aggregates named in a line; of more it has the number."""


def record(on_event: EventCallback, who: str, request: Any, answer: WireAnswer | Failure) -> None:
    """Note a refusal, a delete or a trim.

    Args:
        note: takes it.
        who: a caller's name, or the address of one who is not known.
        request: what was asked.
        answer: what became of it.
    """
    if isinstance(answer, Failure):
        told = {"code": answer.code, "why": answer.fields.get("detail", "")}
    else:
        told = {"outcome": type(answer).__name__}
    match answer:
        case Deleted() | Trimmed():
            kind = type(answer).__name__.lower()
        case _:
            kind = "refused"
    keys = [part.key for part in getattr(request, "parts", ())] or [getattr(request, "key", None)]
    fields = {
        "who": who,
        "asked": type(request).__name__.lower(),
        "aggregates": " ".join(str(key) for key in keys[:_NAMED_MAX] if key is not None),
        "count": len(keys),
        **told,
    }
    if isinstance(request, Write | Trim | Delete):
        fields["client_id"] = str(request.client_id)
    on_event(f"audit.{kind}", fields)
