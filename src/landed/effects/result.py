"""What the application learns of an effect: its ``Result``, or the error for an outcome that is not known."""

# Annotations are not postponed, because they would be resolved in the package of `exported_from`.

from collections.abc import Mapping
from dataclasses import dataclass, fields
from functools import partial
from typing import Any

from landed.base.errors import OUTCOME_PENDING, Problem
from landed.base.exports import exported_from
from landed.jobs.definition import ResultState


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """The state of an effect, as ``now``, ``wait`` and ``get`` return it and a ``done`` function receives it.

    Attributes:
        key: The effect's key as a string, such as ``"7"``. With ``key=None``, the id in ``Enqueued.key``.
        succeeded: ``True`` if the effect succeeded. ``False`` if it was not executed and never will be.
            It is ``None`` only in the result of ``get``, in an ``OutcomePendingError``, and in a ``done``
            function with ``handles_given_up=True``. The effect may then have been executed, or may still be.
        value: The function's return value, stored as JSON. For an HTTP response, an SDK's object or a
            rejection, this is the body of the recorded response. ``None`` after the retention period.
            Reading it raises ``LookupError`` if the function returned nothing, or a value that exceeds
            32 MiB or has no JSON form, such as bytes. The effect has still succeeded, so store such content
            elsewhere, and return its address. Only the first 64 KiB of a rejection's body are stored, and
            of a response at an ``Api`` with ``public_only=True``. A longer body arrives as a string, or as
            ``None`` if it was too large to read.
        arguments: The arguments by name, as their annotated types. Empty after the retention period.
        state: For a finished effect, ``confirmed``, ``rejected``, ``cancelled``, ``fenced`` (superseded by
            a newer version) or ``given_up`` (it may have been executed). Otherwise ``pending`` (no attempt
            has started), ``sending``, ``retry`` (not executed, and waiting for a retry), ``accepted`` (the
            API has the request, and no result yet), ``unknown`` (an attempt may have been executed) or
            ``parked`` (not executed, and waiting for an operator).
        status_code: The HTTP status or SMTP reply code that ended the effect, such as 402. ``None`` if
            Landed saw no such response, and after the retention period.
    """

    key: str
    succeeded: bool | None
    value: Any
    arguments: Mapping[str, Any]
    state: ResultState
    status_code: int | None = None


class ResultWithoutValue(Result):
    """The result of an effect whose value is not stored. Reading ``value`` raises."""

    def __init__(self, problem: str, **others: Any) -> None:
        for name, value in {"_problem": problem, **others}.items():
            object.__setattr__(self, name, value)

    @property
    def value(self) -> Any:
        """Raise ``LookupError`` with the reason."""
        raise LookupError(vars(self)["_problem"])

    def _list_fields(self) -> dict[str, Any]:
        return {one.name: getattr(self, one.name) for one in fields(Result) if one.name != "value"}

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ResultWithoutValue) and self._list_fields() == other._list_fields()

    __hash__ = None  # type: ignore[assignment]  # its arguments are a dict

    def __reduce__(self) -> tuple[Any, ...]:
        return partial(ResultWithoutValue, vars(self)["_problem"], **self._list_fields()), ()

    def __repr__(self) -> str:
        return f"<Result {self.key!r}: {self.state}, without a value>"


@exported_from("landed")
class OutcomePendingError(Problem):
    """``wait`` or ``now`` has ended without an outcome. The effect may have been executed, or may still be.

    Do not compensate, and do not enqueue it under a new key. A route that does not catch this error
    responds with 409 ``outcome_pending`` and ``Retry-After``. After ``now`` with ``key=None``, or a wait
    for such an effect's handle, a retry would be another effect. That response has no ``Retry-After``.

    Attributes:
        result: The effect's last state. Its ``succeeded`` is ``None``.
    """

    def __init__(self, function: str, result: Result, *, retryable: bool = True) -> None:
        advice = "Repeat this request later, and do not" if retryable else "Do not repeat it, or"
        detail = f"The operation has no result yet. {advice} start another."
        super().__init__(OUTCOME_PENDING, detail, retryable=retryable)
        message = (
            f"{function} {result.key!r} has no outcome for its caller yet (state: {result.state}). It may "
            "have been executed, or may still be. To continue without the outcome, catch "
            "landed.OutcomePendingError."
        )
        self.args = (message,)  # `detail` is for the client
        self.result = result
