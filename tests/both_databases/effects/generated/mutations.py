"""Deliberate breaks of each row of the outcome table, which the generated test must detect."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import NamedTuple

from landed.effects import client as observation
from landed.effects import outcomes as outcome
from tests.both_databases.effects.generated.grammar import REDIRECTS, Case


class Mutation(NamedTuple):
    old: str
    new: str
    is_relevant: Callable[[Case], object]
    """Selects the generated cases that reach the broken code, to keep the run short."""


CONTROL = "control: nothing is broken"
MUTATIONS = {
    CONTROL: Mutation("if attempt.blocked:", "if attempt.blocked:", lambda c: c.faults),
    "row 1: returning means succeeded": Mutation(
        "    send = attempt.sends[-1]\n",
        "    send = attempt.sends[-1] if attempt.error else Send(Success(b''))\n",
        lambda c: c.is_recorded and c.faults,
    ),
    "row 1: a returned response is ignored": Mutation(
        "(seen is None or isinstance(seen.outcome, EXECUTED))",
        "True",
        lambda c: not c.is_recorded and c.errors == "return response" and c.faults,
    ),
    "row 2: not executed is unknown": Mutation(
        "    return _limit_retries(attempt, outcome)",
        "    return _limit_retries(attempt, Ambiguous() if isinstance(outcome, NOT_EXECUTED) else outcome)",
        lambda c: c.is_plain and c.faults[:1] == ("429",),
    ),
    "row 2: a read outage is unknown": Mutation(
        "attempt.is_read_outage and not attempt.is_key_read",
        "False",
        lambda c: c.before == "token outage",
    ),
    "row 3: a rejection is retried": Mutation(
        "outcome = _refine_rejection(outcome, attempt.claim)",
        "outcome = NotExecuted()",
        lambda c: c.is_plain and c.faults[:1] == ("402",),
    ),
    "row 3: an error inside a 200 is an incident": Mutation(
        "is_error_in_body and not attempt.is_claim_indirect",
        "False",
        lambda c: "error in 200" in c.faults,
    ),
    "row 4: any exception means not sent": Mutation(
        "    if attempt.claim is not None:  # rows 2 and 3\n        return Send(attempt.claim)",
        "    if seen is None:\n        return Send(attempt.claim or NotSent())",
        lambda c: not c.is_recorded and c.after == "bug",
    ),
    "row 4: Rejected hides a lost response": Mutation(
        "outranks a claim\n        return seen",
        "outranks a claim\n        return Send(attempt.claim) if attempt.claim else seen",
        lambda c: not c.is_recorded and c.errors in ("refuse", "try again") and "lost" in c.faults,
    ),
    "row 4: single_write is assumed": Mutation(
        "(attempt.single_write or attempt.is_keyed)",
        "True",
        lambda c: not c.is_recorded and c.after == "second write",
    ),
    "row 5: a blocked write is ignored": Mutation(
        "if attempt.blocked:",
        "if False:",
        lambda c: c.is_recorded and c.after == "second write",
    ),
    "row 5: a missing await is ignored": Mutation(
        "if attempt.is_unawaited:",
        "if False:",
        lambda c: c.call == "no await",
    ),
    "row 5: a redirect is an ordinary unknown": Mutation(
        'code.startswith("3")',
        "False",
        lambda c: c.deduplicates and set(c.faults) & set(REDIRECTS),
    ),
    "row 5: an exception after a 2xx is ignored": Mutation(
        "if not attempt.error or not isinstance(send.outcome, EXECUTED):",
        "if True:",
        lambda c: c.is_recorded and c.after == "bug",
    ),
    "row 6: unknown is retried without a key": Mutation(
        "        return outcome  # the contract allows no retry",
        "        return NotSent()",
        lambda c: c.is_recorded and not c.deduplicates and "lost" in c.faults,
    ),
    "row 6: unknown is not retried with a key": Mutation(
        "if attempt.is_keyed or (stays_unknown and contract.is_same_key_safe):",
        "if False:",
        lambda c: c.is_plain and not c.is_recorded and c.deduplicates and "lost" in c.faults,
    ),
    "row 6: on_unknown is ignored": Mutation(
        "attempt.number < contract.failed_attempts_max",
        "False",
        lambda c: c.is_plain and c.retry_unknown and c.faults,
    ),
    "row 7: every rejection is final": Mutation(
        'attempt.is_keyed and (outcome.code == "402" or send.is_replay)',
        "True",
        lambda c: c.is_plain and c.faults == ("lost", "400"),
    ),
    "row 7: no rejection is final": Mutation(
        'attempt.is_keyed and (outcome.code == "402" or send.is_replay)',
        "False",
        lambda c: c.is_plain and c.deduplicates and "402" in c.faults[1:],
    ),
    "row 7: a 409 is not retried": Mutation(
        'attempt.is_keyed and outcome.code == "409"',
        "False",
        lambda c: c.is_plain and c.client == "api" and c.deduplicates and "409" in c.faults,
    ),
}


def mutate_source(name: str) -> str:
    old, new, _ = MUTATIONS[name]
    source = inspect.getsource(outcome)
    assert source.count(old) == 1, f"{name}: the code to break has changed"
    return source.replace(old, new)


def apply_mutation(name: str) -> None:
    exec(mutate_source(name), vars(outcome))
    observation.classify_attempt = outcome.classify_attempt
