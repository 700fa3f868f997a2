"""The texts and actions of each kind of incident.

Summaries and buttons are fixed text, because a name from the application does not fit into a sentence.
A summary follows its subject, as in "order/77 was rejected", and a button may have the ``count``.
Descriptions may use ``function``, ``api``, ``source`` and ``detail``.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from landed.effects.store.next_step import TRY_NOW


class ActionOption(NamedTuple):
    """One way to resolve an incident: a dashboard button and a command-line resolution."""

    action: str
    label: str
    many: str = ""
    """The label for an incident with several subjects."""
    prompt: str = ""
    """The prompt for a required reason. Empty if the action needs none."""
    is_main: bool = False
    """Whether this is the primary button. It is set only for actions that are safe to repeat."""
    is_quiet: bool = False
    """Whether the action discards work. Such a button is placed away from the primary one."""
    confirmation: str = ""
    """The risk that the operator accepts. It is audited, and takes the place of a second approver."""


class IncidentText(NamedTuple):
    """The text templates and resolution options that are shown for one kind of incident."""

    summary: str
    description: str
    actions: tuple[ActionOption, ...] = ()
    summary_many: str = ""
    """Needed only if ``summary`` changes by more than the words in ``_PLURALS``."""
    description_many: str = ""


_PLURALS: Final = {"has": "have", "is": "are", "was": "were", "it": "they", "its": "their"}

PAST_TENSE: Final[Mapping[str, str]] = {
    TRY_NOW: "had Landed try it early",
    "retry": "retried it",
    "accept": "accepted it as rejected",
    "accept-both": "accepted both payloads",  # only in old rows of the audit log
    "discard": "discarded it",
    "mark-succeeded": "marked it as succeeded",
    "keep-first": "kept the first payload",
    "retry-first": "retried the oldest one",
    "mark-failed": "marked it as failed and retried it",
    "mark-failed-only": "marked it as failed",
    "reject": "rejected it",
    "enqueue": "enqueued it",
    "release": "released it from quarantine",
    "release-key": "released it",
    "respond": "stored a response for it",
    "resume": "resumed it",
    "acknowledge": "acknowledged it",
}
"""The phrase that follows the operator's name, by action."""


def past_tense(action: str, count: int) -> str:
    """Return the phrase that follows the name of an operator who applied an action to ``count`` items."""
    return PAST_TENSE[action].replace(" it", " them" if count > 1 else " it")


RESOLUTIONS: Final[Mapping[str, str]] = {
    TRY_NOW: TRY_NOW,
    "retry": "retry",
    "accept": "accept",
    "discard": "discard",
    "mark-succeeded": "mark-succeeded",
    "keep-first": "keep-first",
    "retry-first": "retry --first",
    "mark-failed": "mark-failed --retry",
    "mark-failed-only": "mark-failed",
    "reject": "discard",
    "enqueue": "enqueue",
    "release": "retry",
    "release-key": "release",
    "respond": "respond",
    "resume": "resume",
    "acknowledge": "acknowledge",
}
"""The arguments of ``landed incidents resolve``, by action."""

_EVIDENCE_PROMPT: Final = "How did you verify this?"
_REASON_PROMPT: Final = "Reason"
_DISCARD: Final = ActionOption(
    "discard", "Discard", "Discard all {count}", prompt=_REASON_PROMPT, is_quiet=True
)
_TRY_NOW: Final = ActionOption(TRY_NOW, "Try now", is_main=True)
_RETRY: Final = ActionOption("retry", "Retry", "Retry all {count}", is_main=True)
_MARK_SUCCEEDED: Final = ActionOption(
    "mark-succeeded", "Mark as succeeded", "Mark all {count} as succeeded", prompt=_EVIDENCE_PROMPT
)
_MARK_FAILED_ONLY: Final = ActionOption(
    "mark-failed-only", "Mark as failed", "Mark all {count} as failed", prompt=_EVIDENCE_PROMPT
)
_MARK_FAILED: Final = ActionOption(
    "mark-failed",
    "Mark as failed and send again",
    "Mark all {count} as failed and send again",
    prompt=_EVIDENCE_PROMPT,
)
_RESOLVE: Final = (_MARK_SUCCEEDED, _MARK_FAILED, _MARK_FAILED_ONLY, _DISCARD)
_ACCEPT: Final = ActionOption("accept", "Accept", "Accept all {count}", prompt=_REASON_PROMPT)
_CONFIRMED_RETRY: Final = ActionOption(
    "retry",
    "Retry",
    "Retry all {count}",
    prompt=_REASON_PROMPT,
    confirmation="A write through another client may have happened, and a retry would repeat it.",
)
_FUNCTION_ERROR: Final = (
    "Nothing was sent through `api`, apart from any reads. Landed cannot see other clients, so if "
    "the function writes through one, check at {api} first. Otherwise deploy a fix and retry."
)
_LOST_RETRY: Final = (
    "The database was restored or has failed over. No stored attempt succeeded, but the record of a "
    "retry may be lost. Check at {api} before you decide."
)
_RETRY_OR_DISCARD: Final = (_RETRY, _DISCARD)
_REJECT: Final = ActionOption(
    "reject", "Reject", "Reject all {count}", prompt=_REASON_PROMPT, is_quiet=True
)
_REJECT_REPEAT: Final = ActionOption(
    "reject", "Reject as a repeat", "Reject all {count} as repeats", _EVIDENCE_PROMPT
)
_RELEASE_OTHER: Final = ActionOption(
    "release", "Release as another event", "Release all {count} as other events", _EVIDENCE_PROMPT
)
_KEEP_FIRST: Final = ActionOption(
    "keep-first", "Acknowledge", "Acknowledge all {count}", prompt=_REASON_PROMPT
)
_ACKNOWLEDGE: Final = ActionOption("acknowledge", "Acknowledge", is_main=True)

RETRY_FIRST: Final = ActionOption("retry-first", "Retry one first", "Retry one first", is_main=True)
"""The primary action of a group. It precedes the action that retries all subjects."""

UNRECOGNIZED: Final = "unrecognized"
ABANDONING: Final = (
    "Discarding abandons a running flow. Its remaining steps never run, nothing is compensated, and a "
    "flow that has called it gets an unknown outcome."
)

KINDS: Final[Mapping[str, IncidentText]] = {
    # Effects
    "unknown_outcome": IncidentText(
        "has an unknown outcome",
        "{api} may or may not have executed it. Check there.",
        _RESOLVE,
        description_many="{api} may have executed any of them. Check each one there, and resolve them "
        "together or one by one.",
    ),
    "blocked_write": IncidentText(
        "attempted a write that Landed blocked",
        "The blocked request was not sent, but a write before it may have been executed. Check at "
        "{api}, and change the function so that it makes one write.",
        _RESOLVE,
    ),
    "endpoint_changed": IncidentText(
        "changed its endpoint after a lost response",
        "The retry had another method, host or path, so {api} might not have recognized its key. It "
        "was not sent. Check there whether the earlier request was executed, and build the URL from "
        "the effect's arguments only.",
        _RESOLVE,
    ),
    "redirected": IncidentText(
        "was redirected",
        "{api} redirected the write, so it may or may not have been executed. Check there, "
        "and use the final URL.",
        _RESOLVE,
    ),
    "not_awaited": IncidentText(
        "did not await a request",
        "The function returned before its write had finished. Add the missing `await`, and check "
        "at {api} whether the write arrived. If there was nothing to write, return Found().",
        _RESOLVE,
    ),
    "error_after_write": IncidentText(
        "raised after its write succeeded",
        "{api} returned a 2xx, and then the function raised. Check whether that write was the "
        "whole effect. If you mark it as succeeded, `done` gets only the result that you enter. "
        "For an error inside the response, catch only the SDK's error, and raise Rejected outside the "
        "`except` block.",
        _RESOLVE,
    ),
    "needs_action": IncidentText(
        "is waiting for an action",
        "{api} returned a status that needs somebody to act, such as requires_action for 3-D Secure, or one that "
        "Landed does not know. Complete or cancel the operation at {api}, and Landed finds the result. If your code "
        "handles such a status, return Found(value) from the function.",
        _RESOLVE,
    ),
    "accepted": IncidentText(
        "was accepted, but has no result",
        "{api} has the request, and Landed does not send it again. Check there. The effect needs a lookup "
        "that reports its result, and the timeline shows what any lookup has returned.",
        _RESOLVE,
    ),
    "error_after_mail": IncidentText(
        "failed after it had sent a mail",
        "The mail server accepted at least one mail before this error. Sending the effect again repeats "
        "those. Enqueue one effect for each mail, so that each has its own outcome.",
        _RESOLVE,
    ),
    "function_error": IncidentText(
        "raised an exception",
        _FUNCTION_ERROR,
        (
            _CONFIRMED_RETRY,
            _MARK_FAILED_ONLY,
            _MARK_SUCCEEDED,
            _MARK_FAILED._replace(is_quiet=True),
            _DISCARD,
        ),
    ),
    "unrecorded_error": IncidentText(
        "has an unknown outcome",
        "Landed did not observe the write, and it may have been executed. Check at {api}. "
        "If this error proves that nothing was executed, add it to retry_on= or fail_on=. "
        "Pass a function there if its class also covers other errors.",
        _RESOLVE,
    ),
    "rejected_repeat": IncidentText(
        "was rejected after an unknown outcome",
        "{api} rejected the retry, possibly because an earlier request was executed. Check there.",
        _RESOLVE,
    ),
    "unknown_after_retries": IncidentText(
        "has an unknown outcome after its last retry",
        "Any of the attempts may have been executed. Check at {api}. If the error comes from your own "
        "code, deploy a fix first.",
        _RESOLVE,
    ),
    "enqueued_again": IncidentText(
        "may repeat an effect from before a restore or failover",
        "The work that enqueued it may also have run in transactions that may be lost, possibly with "
        "another id. This effect was not sent. Search {api} for the operation, not for the id.",
        _RESOLVE,
    ),
    "not_executed": IncidentText(
        "was not executed",
        "No attempt was executed.",
        _RETRY_OR_DISCARD,
    ),
    "outage": IncidentText(
        "is not getting through",
        "Calls of {function} had been failing for at least four minutes when this incident opened. Newer "
        "calls wait too. Check that {api} is up. After a 401 or a 403, check your credentials. The calls "
        "listed here were not executed. Landed keeps retrying, so repeat nothing by hand.",
        _RETRY_OR_DISCARD,
    ),
    "rejected": IncidentText(
        "was rejected",
        "{api} rejected the request, so nothing was executed.",
        (_RETRY, _ACCEPT, _DISCARD),
        description_many="{api} rejected the requests, so nothing was executed.",
    ),
    "lost_retry": IncidentText(
        "may have been executed before a restore or failover",
        _LOST_RETRY,
        (_RETRY, _ACCEPT._replace(prompt=_EVIDENCE_PROMPT), _DISCARD),
    ),
    "unknown_after_restore": IncidentText(
        "may have been executed before a restore or failover", _LOST_RETRY, _RESOLVE
    ),
    "arguments_mismatch": IncidentText(
        "cannot be called by this version",
        "{detail}. The effect stays pending, and runs when a version accepts its arguments.",
        (_DISCARD,),
        description_many="{detail}. The effects stay pending, and run when a version accepts their arguments.",
    ),
    "contradiction": IncidentText(
        "was executed unexpectedly",
        (
            "It is recorded as {state}, but {api} reports that it was executed. Check "
            "what your application did with the wrong outcome."
        ),
        (ActionOption("acknowledge", "Acknowledge", prompt="What did you do about it?"),),
    ),
    "duplicate": IncidentText(
        "may have been executed twice",
        (
            "Proof that it was executed arrived late, and its retry may have been executed too. {api} does not "
            "deduplicate, so check there for a duplicate."
        ),
        (ActionOption("acknowledge", "Acknowledge", prompt="What did you do about it?"),),
    ),
    # Requests
    "unknown_request": IncidentText(
        "has an unknown outcome",
        "The route started, and then failed or did not respond. No retry runs it until you decide. "
        "First make sure that the request is no longer running. Then check whether it took effect, "
        "in your database and in the systems that it calls. If it did, store the response that "
        "retries receive. If it did nothing, release its key, so that a retry runs.",
        (
            ActionOption("respond", "Store a response", prompt=_EVIDENCE_PROMPT),
            ActionOption(
                "release-key",
                "Release the key",
                "Release all {count} keys",
                prompt=_EVIDENCE_PROMPT,
            ),
        ),
        description_many="The route started, and then failed or did not respond. No retry runs it until "
        "you decide. First make sure that the requests are no longer running. Then check whether each "
        "took effect, in your database and in the systems that it calls. Store a response for each one "
        "that did. Release the keys of the others, so that a retry runs.",
    ),
    # Handlers, jobs, done functions and outbox messages
    "failing": IncidentText(
        "failed",
        "{retries}",
        _RETRY_OR_DISCARD,
        description_many="All have the same type of error. {retries}",
    ),
    "stalled_flow": IncidentText(
        "is stalled",
        "The flow keeps its finished steps, and continues after a fix or a rollback. {retries} "
        + ABANDONING,
        (
            _RETRY,
            _DISCARD._replace(label="Discard and abandon", many="Discard and abandon all {count}"),
        ),
        description_many="The flows have the same type of error. Each keeps its finished steps, and "
        "continues after a fix or a rollback. {retries} " + ABANDONING,
    ),
    "unread_signal": IncidentText(
        "has ended without reading a signal",
        "Nothing has handled the signal, whose value is in the payload. {retries} Discarding drops only "
        "the signal, so handle it by hand first.",
        _RETRY_OR_DISCARD,
        description_many="Nothing has handled the signals, whose values are in the payloads. {retries} "
        "Discarding drops only the signals, so handle them by hand first.",
    ),
    "worker_lost": IncidentText(
        "keeps losing its worker",
        "Three workers in a row died or froze while they held this work. The cause may be {function}, or "
        "other work that ran beside it. To hold it back, run `landed pause function {pausable}`. "
        "Otherwise Landed uses the remaining retries, and closes this incident if one succeeds.",
        _RETRY_OR_DISCARD,
        summary_many="keep losing their workers",
    ),
    "task_overdue": IncidentText(
        "is still running after its timeout",
        "Python cannot stop a thread, so Landed waits for {function} and does not start it again. This "
        "incident closes when the function ends. If it hangs, restart its worker. A retry then runs it "
        "from its beginning. If it only needs more time, raise its timeout=.",
        (_ACKNOWLEDGE,),
    ),
    "task_held_back": IncidentText(
        "is held back by calls that do not end",
        "Earlier calls of {function} are still running after their timeout, and Python cannot stop a "
        "thread. The worker starts no more of this work until one of them ends, or until you restart it. "
        "Look for an endless loop, or a network call without a timeout. This incident closes when the "
        "work succeeds.",
        (_ACKNOWLEDGE,),  # no discard, because the work that waits may not be the work that hangs
    ),
    "task_never_finishes": IncidentText(
        "is cut off by every shutdown",
        "Its worker stops before {function} can finish, so it starts again and again. Run a separate "
        "`landed worker`, or pass a longer grace=. This incident closes when the function returns.",
        (_ACKNOWLEDGE, _DISCARD),
    ),
    "unsettled": IncidentText(
        "has finished, but its done function failed",
        "The effect at {api} is complete, but your application has not recorded the outcome. "
        "A retry runs only {function} and does not send the effect again. {retries}",
        _RETRY_OR_DISCARD,
        description_many="Your application has not recorded the outcomes. A retry runs only {function} and does "
        "not send the effects again. {retries}",
    ),
    "unreadable": IncidentText(
        "cannot be processed",
        "The payload is stored unchanged, and {release} does not accept it. Deploy a version that does.",
        _RETRY_OR_DISCARD,
        description_many="The payloads are stored unchanged, and {release} does not accept them. Deploy a version "
        "that does.",
    ),
    "unregistered": IncidentText(
        "is waiting for a missing function",
        "No running worker has the code for this work, as after a rollback or a rename. The work is stored, and runs "
        "when a version with {function} returns. Later events about the same object are delayed briefly. "
        "Later work with the same order_by= key waits until this is resolved. Other work is not affected. "
        "Discarding drops only these tasks of {function}.",
        (_DISCARD,),
    ),
    "no_key": IncidentText(
        "cannot be decrypted",
        "{detail}. Processing then resumes automatically.",
        (_DISCARD,),
    ),
    "undelivered": IncidentText(
        "could not be delivered by the outbox {function}",
        (
            "The message is stored. Later messages with the same order key are blocked until "
            "you resolve this."
        ),
        _RETRY_OR_DISCARD,
        description_many="The messages are stored. Later messages with the same order keys are blocked until you "
        "resolve this.",
    ),
    "redelivering": IncidentText(
        "is not being delivered by the outbox {function}",
        "Landed keeps retrying, and closes this incident when that succeeds. Later messages with "
        "the same order key wait.",
        _RETRY_OR_DISCARD,
    ),
    "skipped": IncidentText(
        "could not be delivered by the outbox {function} and was skipped",
        (
            "Later messages are delivered as usual, because this outbox is configured to skip "
            "failures."
        ),
        (_ACKNOWLEDGE,),
    ),
    "uncommitted_call": IncidentText(
        "was never committed",
        "Its session ended without a commit, and had no other writes. The call has not run. Move it before "
        "db.commit(), or call db.rollback() if you mean to discard it.",
        (ActionOption("enqueue", "Enqueue", "Enqueue all {count}"), _DISCARD),
        description_many="Their sessions ended without a commit, and had no other writes. The calls have not "
        "run. Move that line before db.commit(), or call db.rollback() if you mean to discard its work.",
    ),
    # Events
    "quarantined": IncidentText(
        "was quarantined",
        "{detail}",
        (
            ActionOption("release", "Release to handlers", "Release all {count} to handlers"),
            _REJECT,
        ),
    ),
    "conflict": IncidentText(
        "arrived twice with different payloads",
        "{detail}.",
        (_REJECT_REPEAT, _RELEASE_OTHER),
        description_many="For the oldest, {detail}. The others may differ in other fields.",
    ),
    "erased_conflict": IncidentText(
        "arrived twice with different payloads",
        "The event was erased, so neither payload is stored. The second one has not been handled. "
        "If the change matters, look it up at the sender.",
        (_KEEP_FIRST,),
    ),
    # Queues and workers
    "stopped": IncidentText(
        "is paused",
        "{detail}. Its work stays queued until you resume it.",
        (ActionOption("resume", "Resume"),),
    ),
    "unserved": IncidentText(
        "is waiting for a worker",
        "{detail}. Its work is stored, and has been due for more than five minutes. This incident "
        "closes when such a worker starts, or when you pause the function or cancel its work. "
        "Acknowledge it only if a deploy has removed the function, because otherwise it opens again.",
        (_ACKNOWLEDGE,),
    ),
    "database_restored": IncidentText(
        "appears to be restored from a backup, so effects are paused",
        "{detail}. Run `landed restore`. If no committed transaction was lost, as after an upgrade or "
        "a move, run `landed restore --nothing-lost`.",
    ),
    "lost_events": IncidentText(
        "may have lost its latest commits, including acknowledged events",
        "{detail}. Move broker consumers back, run `landed catch-up` for Stripe, and have other "
        "webhook providers resend that interval. "
        "Duplicates are discarded. Until you acknowledge this, an event without a time may be one of "
        "the lost events, so its effects are not sent unless that is safe.",
        (ActionOption("acknowledge", "Acknowledge", prompt="How were the events recovered?"),),
    ),
    "catch_up_failed": IncidentText(
        "cannot read its provider's event list",
        "{detail}. Webhooks are still received. Landed keeps trying, and then continues where it stopped.",
        (_ACKNOWLEDGE,),
    ),
    "broker_unavailable": IncidentText(
        "cannot use its broker",
        "{detail}. The messages wait, and Landed continues as soon as it can use the broker.",
        (_ACKNOWLEDGE,),
    ),
    "projection_stopped": IncidentText(
        "has stopped",
        "{detail}. No event was skipped. The projection continues by itself once the cause is fixed.",
    ),
    "projection_stalled": IncidentText(
        "is not being updated",
        "No worker has advanced it for a minute. Start a worker that has it. If you removed it from "
        "your code, run `landed projection remove {detail}`.",
    ),
    "no_worker": IncidentText(
        "is waiting, but no worker is running",
        "Start a worker: landed worker MODULE:APP",
        summary_many="are waiting, but no worker is running",
    ),
    # It has no actions, because this release cannot know which ones are safe.
    UNRECOGNIZED: IncidentText(
        "has an incident from a newer release",
        "This release of Landed does not know the kind {stored_kind}. Resolve it with the newer release.",
        summary_many="have an incident from a newer release",
    ),
}

QUARANTINE_TEXT: Final[Mapping[str, str]] = {
    "unparseable": "The body could not be parsed as an event. It is stored.",
    "unsupported_type": "No handler is registered for this type. Add one, or list the type in ignore=.",
    "unsupported_schema_version": "No handler accepts this schema version. Add it to versions=, then release the event.",
    "ambiguous_json": "A JSON member occurs twice, so parsers may disagree on its value.",
    "schema_invalid": "The payload does not fit the handler's model. Fix the model, then release the event.",
    "policy_hold": (
        "A rule, such as your order_by= or its source's mode, holds this event back. Correct the cause, then release it."
    ),
    "conflict": "It differs from an earlier event with its id. Release it only if it is another event.",
}
"""The description of a quarantined event, by quarantine reason."""


def format_texts(kind: str, count: int, words: Mapping[str, Any]) -> dict[str, Any]:
    """Fill in the text templates for a kind of incident with the values in ``words``.

    Returns a dict with ``kind``, ``summary``, ``description`` and ``actions``. The plural wording
    is used if ``count``, the number of affected items, is more than one.
    """
    template = KINDS[kind]
    is_many = count > 1
    words = {"count": f"{count:,}", **words}
    allowed_actions = words.get("actions")
    actions = tuple(
        option
        for option in template.actions
        if allowed_actions is None or option.action in allowed_actions
    )
    if is_many and actions and actions[0].action == "retry" and not actions[0].confirmation:
        actions = (RETRY_FIRST, actions[0]._replace(is_main=False), *actions[1:])
    if is_many:  # each request needs its own response
        actions = tuple(option for option in actions if option.action != "respond")
    # Without one of these, the incident is about something that no attempt can fix, such as a missing key.
    can_send = _RETRY in template.actions or _MARK_FAILED_ONLY in template.actions
    if can_send and TRY_NOW in (allowed_actions or ()):
        # A plain retry overrides what Try now respects, so it moves away from the first button.
        others = (
            option._replace(is_main=False, is_quiet=option.is_quiet or not option.prompt)
            for option in actions
        )
        actions = (_TRY_NOW, *others)
    # Every manual resolution of an unknown outcome is unverifiable, so it needs an approver.
    approval = (
        {"needs_approver": True}
        if any(option.action.startswith(("mark-failed", "release-key")) for option in actions)
        else {}
    )
    summary = template.summary
    description = template.description
    cause = words.get("cause", "")
    next_step_text = words.get("next", "")
    if is_many:
        plural = " ".join(_PLURALS.get(word, word) for word in summary.split())
        summary = template.summary_many or plural
        description = template.description_many or description
        cause = words.get("cause_many", cause)
        next_step_text = words.get("next_many", next_step_text)
    next_step_text += words.get("failover", "")
    if "flows" in words:
        waits = "at least one of them" if is_many else "this effect"
        next_step_text += f" A flow is waiting for {waits}.{words['flows']}"
    return {
        "kind": kind,
        "summary": summary.format(**words),
        "description": cause
        + description.format(**words)
        + words.get("advice", "")
        + next_step_text,
        "actions": [
            _format_action(option, words, is_many=is_many)
            | ({} if option.confirmation or option is _TRY_NOW else approval)
            for option in actions
        ],
    }


def _format_action(
    option: ActionOption, words: Mapping[str, Any], *, is_many: bool
) -> dict[str, Any]:
    label = option.many.format(count=words["count"]) if is_many and option.many else option.label
    document: dict[str, Any] = {"action": option.action, "label": label}
    if option.prompt:
        document["prompt"] = option.prompt
    if option.action == "mark-succeeded" and not is_many:
        document["takes_result"] = True
        if words.get("needs_result"):
            document["needs_result"] = True
    if option.confirmation:
        document["confirmation"] = option.confirmation
    if option.is_main:
        document["main"] = True
    if option.is_quiet:
        document["quiet"] = True
    return document
