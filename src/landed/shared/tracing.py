"""Spans for OpenTelemetry, where the program has set up a tracer provider; without one, nothing is done.

No table has a column for a trace's context, so spans are joined by their attributes: ``landed.receipt``
from an event to its functions, ``landed.effect`` from what asked for an effect to its attempts.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any, Final, Protocol

from landed.shared.extras import import_optional

_TRACE: Final = import_optional("opentelemetry.trace")
_IS_NAMED: Final = "OTEL_PYTHON_TRACER_PROVIDER" in os.environ


class SpanUpdater(Protocol):
    """Add attributes to a span, as they become known. ``error``: what went wrong without an exception."""

    def __call__(self, *, error: str | None = None, **attributes: object) -> None: ...


def span(name: str, **attributes: object) -> AbstractContextManager[SpanUpdater]:
    """Time what is done within the block; an exception that leaves it is recorded."""
    return _recorded(_TRACE, name, attributes) if _is_traced() else _UNTRACED


def record_effect_enqueued(effect_id: object, key: str) -> None:
    """Note on the span around it, also one of the program's own, that an effect was asked for."""
    if _is_traced():
        attributes = _named({"effect": effect_id, "key": key})
        _TRACE.get_current_span().add_event("landed.effect.requested", attributes)


def _is_traced() -> bool:
    """Many programs have the API through another package, and record nothing: they pay nothing."""
    # Asking for a provider that is not set searches the environment each time.
    if _TRACE is None or not (_IS_NAMED or getattr(_TRACE, "_TRACER_PROVIDER", True)):
        return False
    return not isinstance(_TRACE.get_tracer_provider(), _TRACE.ProxyTracerProvider)


def _ignore(*, error: str | None = None, **attributes: object) -> None:
    """Nobody listens."""


_UNTRACED: Final = nullcontext(_ignore)


@contextmanager
def _recorded(trace: Any, name: str, attributes: dict[str, object]) -> Iterator[SpanUpdater]:
    with trace.get_tracer("landed").start_as_current_span(
        name, attributes=_named(attributes)
    ) as current:

        def tell(*, error: str | None = None, **attributes: object) -> None:
            current.set_attributes(_named(attributes))
            if error is not None:
                current.set_status(trace.StatusCode.ERROR, error)

        yield tell


def _named(attributes: dict[str, object]) -> dict[str, str | int | list[str]]:
    """Attributes as OpenTelemetry takes them; a list only where there are several."""
    named: dict[str, str | int | list[str]] = {}
    for name, value in attributes.items():
        if isinstance(value, Sequence) and not isinstance(value, str):
            texts = [str(one) for one in value]
            named[f"landed.{name}"] = texts[0] if len(texts) == 1 else texts
        elif value is not None:
            named[f"landed.{name}"] = value if isinstance(value, int) else str(value)
    return named
