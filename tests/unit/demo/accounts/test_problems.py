"""One table defines the response for every outcome."""

from __future__ import annotations

import json

import pytest

from demo.accounts.problems import TABLE, problem, problem_of, respond
from landed.log import CommandRejected, Done, Reject
from landed.log.commands.models import (
    Applied,
    Conflicted,
    Fault,
    FaultKind,
    KeyReused,
    ResponseSource,
    Unavailable,
    Unresolved,
)


def reported(outcome):
    response = problem_of(outcome)
    assert response is not None
    row = response.row
    return row.status, row.type, response.code, row.outcome, row.is_retryable


@pytest.mark.parametrize(
    ("outcome", "expected"),
    [
        (Conflicted(), (409, "/problems/conflict", "CONFLICT", Applied.NOT_APPLIED, True)),
        (
            Unresolved(Applied.UNKNOWN),
            (409, "/problems/outcome-unknown", "OUTCOME_UNKNOWN", Applied.UNKNOWN, True),
        ),
        (
            Unresolved(Applied.APPLIED),
            (409, "/problems/result-unavailable", "RESULT_UNAVAILABLE", Applied.APPLIED, True),
        ),
        (
            Unavailable(),
            (503, "/problems/unavailable", "SERVICE_UNAVAILABLE", Applied.NOT_APPLIED, True),
        ),
        (
            KeyReused(),
            (
                *(422, "/problems/idempotency-key-reused", "IDEMPOTENCY_KEY_REUSED"),
                *(Applied.NOT_APPLIED, False),
            ),
        ),
        (
            CommandRejected(Reject("insufficient_funds"), (5,)),
            (
                *(422, "/problems/insufficient-funds", "INSUFFICIENT_FUNDS"),
                *(Applied.NOT_APPLIED, False),
            ),
        ),
        (
            CommandRejected(Reject("validation_error"), ()),
            (422, "/problems/validation", "VALIDATION_ERROR", Applied.NOT_APPLIED, False),
        ),
        (
            Fault(FaultKind.CLOSED, Applied.NOT_APPLIED),
            (410, "/problems/account-closed", "ACCOUNT_CLOSED", Applied.NOT_APPLIED, False),
        ),
        (
            Fault(FaultKind.CLOSED, Applied.UNKNOWN),
            (410, "/problems/account-closed", "ACCOUNT_CLOSED", Applied.UNKNOWN, False),
        ),
        (
            Fault(FaultKind.TRIMMED, Applied.NOT_APPLIED),
            (500, "/problems/internal", "INTERNAL_ERROR", Applied.NOT_APPLIED, False),
        ),
        (
            Fault(FaultKind.REJECTED, Applied.UNKNOWN, code=9001),
            (500, "/problems/internal", "INTERNAL_ERROR", Applied.UNKNOWN, False),
        ),
    ],
)
def test_each_failed_command_outcome_maps_to_its_http_problem_type(outcome, expected):
    assert reported(outcome) == expected


def test_a_successful_command_maps_to_no_http_problem_response():
    assert problem_of(Done((1,), (1,), ResponseSource.FRESH)) is None


@pytest.mark.parametrize("code", TABLE)
def test_every_problem_response_has_the_expected_json_fields_and_headers(code):
    response = respond(problem(code, "why", members={"extra": 2**63}), request_id="r-1")
    document = json.loads(response.body)
    row = TABLE[code]
    assert response.status_code == document["status"] == row.status
    assert response.headers["content-type"] == "application/problem+json"
    assert document["type"] == row.type
    assert document["instance"] == "urn:uuid:r-1"
    assert document["detail"] == "why"
    assert document["title"] == row.title
    assert document["code"] == code
    assert document["retryable"] is row.is_retryable
    assert document.get("outcome") == (row.outcome and row.outcome.value)
    assert document["extra"] == 2**63
    is_to_be_retried = row.status in (409, 503)
    assert ("retry-after" in response.headers) is is_to_be_retried
    if is_to_be_retried:
        assert int(response.headers["retry-after"]) >= 1
        assert row.is_retryable


def test_a_custom_command_rejection_keeps_its_name_and_fields_in_the_http_problem_response():
    reason = Reject("sold_out", "nothing left", {"left": 0})
    response = problem_of(CommandRejected(reason, (0,)))
    assert response is not None
    assert response.code == "SOLD_OUT"
    assert response.row.type == "/problems/sold-out"
    assert response.row.title == "Sold out"
    assert response.members == {"left": 0}
