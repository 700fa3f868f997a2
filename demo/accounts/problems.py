"""The table of HTTP error responses (RFC 9457), and the mapping of command outcomes to it.

Every problem has three machine-readable members: ``code``, whether to retry with the same key
(``retryable``), and whether this request was applied (``outcome``).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

import msgspec
from fastapi import Response

from landed.log import Applied, CommandFailed, CommandRejected, Reject

MEDIA_TYPE: Final = "application/problem+json"
RETRY_AFTER_S: Final = 1
"""``Retry-After`` for 409 and 503, in seconds.

It is short, because the loop has already backed off.
"""

_RETRY_LATER: Final = frozenset({409, 503})


class ProblemRow(NamedTuple):
    """One row of the table."""

    status: int
    type: str
    """A URI reference, or ``about:blank`` if the status code is sufficient."""
    title: str
    outcome: Applied | None
    """``None`` for read-only requests."""
    is_retryable: bool


_NO = Applied.NOT_APPLIED

TABLE: Final[Mapping[str, ProblemRow]] = {
    "BAD_REQUEST": ProblemRow(400, "/problems/bad-request", "The request is malformed", _NO, False),
    "BAD_IDEMPOTENCY_KEY": ProblemRow(
        400, "/problems/bad-idempotency-key", "The Idempotency-Key is malformed", _NO, False
    ),
    "NOT_FOUND": ProblemRow(404, "about:blank", "Not Found", _NO, False),
    "METHOD_NOT_ALLOWED": ProblemRow(405, "about:blank", "Method Not Allowed", _NO, False),
    "CONFLICT": ProblemRow(409, "/problems/conflict", "Too many concurrent changes", _NO, True),
    "OUTCOME_UNKNOWN": ProblemRow(
        409,
        "/problems/outcome-unknown",
        "The outcome is unknown; retry with the same key",
        Applied.UNKNOWN,
        True,
    ),
    "RESULT_UNAVAILABLE": ProblemRow(
        409,
        "/problems/result-unavailable",
        "The change was applied, but its result is not available yet",
        Applied.APPLIED,
        True,
    ),
    "ACCOUNT_CLOSED": ProblemRow(
        410, "/problems/account-closed", "The account was closed", _NO, False
    ),
    "VERSION_NOT_REACHED": ProblemRow(
        412, "/problems/version-not-reached", "That version does not exist yet", None, True
    ),
    "CONTENT_TOO_LARGE": ProblemRow(413, "about:blank", "Content Too Large", _NO, False),
    "UNSUPPORTED_MEDIA_TYPE": ProblemRow(415, "about:blank", "Unsupported Media Type", _NO, False),
    "VALIDATION_ERROR": ProblemRow(
        422, "/problems/validation", "A value is not allowed", _NO, False
    ),
    "REJECTED": ProblemRow(
        422, "/problems/rejected", "A business rule rejected the request", _NO, False
    ),
    "IDEMPOTENCY_KEY_REUSED": ProblemRow(
        422,
        "/problems/idempotency-key-reused",
        "The key belongs to a different request",
        _NO,
        False,
    ),
    "INTERNAL_ERROR": ProblemRow(
        500,
        "/problems/internal",
        "An internal error that needs an operator",
        Applied.UNKNOWN,
        False,
    ),
    "SERVICE_UNAVAILABLE": ProblemRow(
        503, "/problems/unavailable", "Nothing was sent; try again", _NO, True
    ),
}


class Problem(NamedTuple):
    """One problem, ready to be written for one request."""

    code: str
    row: ProblemRow
    detail: str
    members: Mapping[str, object]
    """Extension members in addition to ``code``, ``retryable`` and ``outcome``."""


def problem(
    code: str,
    detail: str = "",
    *,
    outcome: Applied | None = None,
    members: Mapping[str, object] | None = None,
) -> Problem:
    """Create a problem from a row of the table. ``outcome`` overrides the row's value."""
    row = TABLE[code]
    if outcome is not None:
        row = row._replace(outcome=outcome)
    return Problem(code, row, detail or row.title, members or {})


class ProblemError(Exception):
    """Raised in a route or dependency to respond with a problem."""

    def __init__(self, problem: Problem) -> None:
        super().__init__(f"{problem.code}: {problem.detail}")
        self.problem = problem


def problem_error(
    code: str, detail: str = "", *, members: Mapping[str, object] | None = None
) -> ProblemError:
    """Create the exception for a row of the table."""
    return ProblemError(problem(code, detail, members=members))


def respond(problem: Problem, *, request_id: str) -> Response:
    """Build a problem response (RFC 9457), with ``Retry-After`` for a 409 or 503."""
    row = problem.row
    document: dict[str, object] = {
        "type": row.type,
        "title": row.title,
        "status": row.status,
        "detail": problem.detail,
        "instance": f"urn:uuid:{request_id}",
        "code": problem.code,
        "retryable": row.is_retryable,
    }
    if row.outcome is not None:
        document["outcome"] = row.outcome.value
    headers = {"Retry-After": str(RETRY_AFTER_S)} if row.status in _RETRY_LATER else {}
    return Response(
        msgspec.json.encode({**document, **problem.members}),
        status_code=row.status,
        media_type=MEDIA_TYPE,
        headers=headers,
    )


def problem_of(outcome: CommandRejected[Any] | CommandFailed) -> Problem:
    """Return the problem for an outcome other than ``Done``."""
    match outcome:
        case CommandRejected(reason=reason):
            return rejection(reason)
        case CommandFailed(kind="key_reused"):
            return problem("IDEMPOTENCY_KEY_REUSED", "send a new key for a new request")
        case CommandFailed(kind="conflicted"):
            return problem("CONFLICT", "nothing was changed; retry with the same key")
        case CommandFailed(kind="unresolved", applied=Applied.APPLIED):
            return problem("RESULT_UNAVAILABLE", outcome.detail)
        case CommandFailed(kind="unresolved"):
            return problem("OUTCOME_UNKNOWN", outcome.detail)
        case CommandFailed(kind="unavailable"):
            return problem("SERVICE_UNAVAILABLE", outcome.detail)
        case CommandFailed(kind="aggregate_closed"):
            return problem(
                "ACCOUNT_CLOSED", "the account is permanently closed", outcome=outcome.applied
            )
        case CommandFailed():
            detail = f"{outcome.kind}: {outcome.detail}".removesuffix(": ")
            return problem("INTERNAL_ERROR", detail, outcome=outcome.applied)


def rejection(reason: Reject) -> Problem:
    """Return the problem for a business rejection. The code ``sold_out`` becomes ``SOLD_OUT``.

    A code that is in the table uses that row. The rejection's fields become extension members.
    """
    code = reason.code.upper()
    if code in TABLE:
        return problem(code, reason.detail, members=reason.fields)
    plain = problem("REJECTED", reason.detail, members=reason.fields)
    words = code.lower().replace("_", " ")
    row = plain.row._replace(type=f"/problems/{words.replace(' ', '-')}", title=words.capitalize())
    return plain._replace(code=code, row=row)
