"""What needs a person, in sentences: one table for the page and for ``landed incidents list``.

Each text may name what is in braces: ``subject`` (``order/77``, or ``300 events``), ``count``, ``function``,
``act`` (the effect's function), ``recipient``, ``sum`` (``49.00 EUR``), ``source`` (a vendor), ``detail``.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple


class Way(NamedTuple):
    """One decision that ends it: a button, and a word of ``landed incidents list``."""

    do: str
    label: str
    many: str = ""
    """The label where it ends several at once."""
    ask: str = ""
    """Where only a person's knowledge decides: a question, whose answer is kept."""
    is_main: bool = False
    """Safe to press without thinking: a repeat does no harm."""
    is_quiet: bool = False
    """Giving up: far from the button that one presses in haste."""


class Kind(NamedTuple):
    """One state that does not end by itself."""

    what: str
    says: str
    ways: tuple[Way, ...] = ()
    what_many: str = ""
    says_many: str = ""


DID: Final[Mapping[str, str]] = {
    "retry": "ran it again",
    "approve": "approved it",
    "accept-both": "had the second handled too",
    "cancel": "cancelled it",
    "discard": "left it undone",
    "mark-succeeded": "said that it happened",
    "keep-first": "kept the first",
    "retry-first": "tried one first",
    "mark-failed": "said that it did not happen, and had it done",
    "reject": "rejected it",
    "release": "had it handled after all",
    "resume": "let it go on",
    "acknowledge": "has seen it",
}
"""What a person did, by the word of the decision."""

RESOLUTIONS: Final[Mapping[str, str]] = {
    "retry": "retry",
    "approve": "approve",
    "accept-both": "accept-both",
    "cancel": "discard",
    "discard": "discard",
    "mark-succeeded": "mark-succeeded",
    "keep-first": "keep-first",
    "retry-first": "retry --first",
    "mark-failed": "mark-failed --retry",
    "reject": "discard",
    "release": "retry",
    "resume": "resume",
    "acknowledge": "acknowledge",
}
"""The words of ``landed incidents resolve`` for each decision."""

_HOW: Final = "How do you know?"
_WHY: Final = "Why?"
_DROP: Final = Way(
    "discard", "Leave it undone", "Leave all {count} undone", ask=_WHY, is_quiet=True
)
_AGAIN: Final = Way("retry", "Run it again", "Run all {count} again", is_main=True)
_HAPPENED: Final = Way("mark-succeeded", "It happened", ask=_HOW)
_RESOLVE: Final = (_HAPPENED, Way("mark-failed", "It did not: {act} {sum}now", ask=_HOW), _DROP)
_RELEASE: Final = (
    Way(
        "mark-failed",
        "Nothing was executed: retry",
        "Nothing was executed: retry all {count}",
        ask=_HOW,
    ),
    _HAPPENED._replace(many="All {count} were executed"),
    _DROP,
)
_FUNCTION_ERROR: Final = (
    "No write went through `api`, but Landed cannot see other clients. If the failing line runs "
    "before the write, deploy a fix and retry. If the error comes from another client, check at "
    "{recipient} first; see single_write=True in the effects guide."
)
_NO_SINGLE_WRITE: Final = (
    "This request was not executed, but Landed cannot see whether the function wrote before it. If "
    "the function makes one write, as its last call, retry, and add single_write=True to "
    "@landed.effect so that such errors need no operator."
)
_RUN_AGAIN: Final = (_AGAIN, _DROP)
_DO_AGAIN: Final = (_AGAIN._replace(label="Do it again", many="Do all {count} again"), _DROP)
_SEEN: Final = Way("acknowledge", "Seen", is_main=True)
_HANDLED_BY_ITSELF: Final = "Nothing is lost: it waits here."

ONE_FIRST: Final = Way("retry-first", "Try one first", "Try one first", is_main=True)
"""Stands before *all again* of a group, and is the filled one there."""

KINDS: Final[Mapping[str, Kind]] = {
    # Effects
    "unknown_outcome": Kind(
        "{act} got no answer",
        "{recipient} may have done it, or not. It is not sent again until you decide.",
        _RESOLVE,
    ),
    "blocked_write": Kind(
        "{act} attempted a write that Landed blocked",
        "The blocked request was not sent, but a write before it may have been executed. Check at "
        "{recipient}, and change the function so that it makes one write.",
        _RESOLVE,
    ),
    "redirected": Kind(
        "{act} was redirected",
        "{recipient} redirected the write, so it may or may not have been executed. Check there, "
        "and use the final URL.",
        _RESOLVE,
    ),
    "not_awaited": Kind(
        "{act} did not await a request",
        "The function returned before its request had finished. Add the missing `await`, and check "
        "at {recipient} whether the write arrived.",
        _RESOLVE,
    ),
    "error_after_write": Kind(
        "{act} raised after its write succeeded",
        "{recipient} returned a 2xx, and then the function raised. Check whether that write was the "
        "whole effect. If it was a token request, mark its path with Api(read_only=...).",
        _RESOLVE,
    ),
    "function_error": Kind(
        "{act} raised an exception",
        _FUNCTION_ERROR,
        _RELEASE,
        what_many="raised the same exception in {act}",
    ),
    "no_single_write": Kind(
        "{act} failed in a client that Landed does not record",
        _NO_SINGLE_WRITE,
        _RELEASE,
        what_many="failed in a client that Landed does not record: {act}",
    ),
    "unrecorded_error": Kind(
        "{act} has an unknown outcome",
        "The write did not go through `api` and may have been executed. Check at {recipient}. "
        "single_write=True does not cover this error: Landed retries it only under an idempotency key "
        'or with on_unknown="retry".',
        _RESOLVE,
    ),
    "rejected_repeat": Kind(
        "{act} was rejected after a lost response",
        "{recipient} rejected the retry, possibly because the first request was executed. Check there.",
        _RESOLVE,
    ),
    "unknown_after_retries": Kind(
        "{act} is still unknown after its last retry",
        "Any of the attempts may have been executed. Check at {recipient}.",
        _RESOLVE,
    ),
    "absent": Kind(
        "{act} did not happen",
        "{detail}. Nothing is sent again by itself.",
        (Way("retry", "{act} {sum}now", ask=_WHY), _DROP),
        what_many="were not executed: {act}",
    ),
    "not_executed": Kind(
        "{act} was not done",
        "No attempt has acted. Mend the cause, then do it again.",
        _DO_AGAIN,
        what_many="were not done: {act}",
        says_many="No attempt has acted. Mend the cause, then do them again.",
    ),
    "rejected": Kind(
        "{act} was refused",
        "{recipient} said no: nothing was done. It is asked anew if you do it again.",
        _DO_AGAIN,
        what_many="were refused: {act}",
        says_many="{recipient} said no: nothing was done. It is asked anew if you do them again.",
    ),
    "arguments_mismatch": Kind(
        "{act} cannot be called by this release",
        "{detail}. The effect stays pending, and runs when a release accepts its arguments.",
        (_DROP,),
        what_many="cannot be called by this release: {act}",
        says_many="{detail}. The effects stay pending, and run when a release accepts their arguments.",
    ),
    "held": Kind(
        "{act} is held",
        "{detail}. Nothing is sent while it is.",
        (Way("resume", "Let it go on", is_main=True), _DROP),
    ),
    "late_success": Kind(
        "{act} happened after all",
        "A person said that it did not, but {recipient} shows that it acted. It is not sent again.",
        (_HAPPENED,),
    ),
    "contradiction": Kind(
        "{act} happened after all",
        "It is {state} on record, but {recipient} shows that it acted. Look at what followed from it.",
        (Way("acknowledge", "Seen", ask="What did you do about it?"),),
    ),
    # Functions of the program
    "failing": Kind(
        "fails in {function}",
        _HANDLED_BY_ITSELF,
        _RUN_AGAIN,
        what_many="fail in {function}",
        says_many="All with one kind of error. Nothing is lost: they wait here.",
    ),
    "unsettled": Kind(
        "{happened}, but {function} fails",
        "What was asked of {recipient} is over; your program has not noted it yet.",
        _RUN_AGAIN,
        what_many="are over at {recipient}, but {function} fails",
        says_many="Your program has not noted them yet. Nothing is lost: they wait here.",
    ),
    "unreadable": Kind(
        "cannot be read by {release}",
        "The event is kept as {source} sent it. Correct the program and deploy it: then it is handled.",
        _RUN_AGAIN,
        what_many="cannot be read by {release}",
        says_many="They are kept as {source} sent them. Correct the program and deploy it: then they are handled.",
    ),
    "no_key": Kind(
        "cannot be read: its key is missing",
        "{detail}. Then it goes on by itself.",
        (_DROP,),
        what_many="cannot be read: their key is missing",
        says_many="{detail}. Then they go on by themselves.",
    ),
    "undelivered": Kind(
        "was not taken by {function}",
        "It waits here, and what comes after it in its order as well.",
        _RUN_AGAIN,
        what_many="were not taken by {function}",
        says_many="They wait here, and what comes after them in their order as well.",
    ),
    "skipped": Kind(
        "was not taken by {function}, and was skipped",
        "What comes after it goes on without it, as you declared.",
        (_SEEN,),
        what_many="were not taken by {function}, and were skipped",
    ),
    # Events
    "quarantined": Kind(
        "was set aside",
        "{detail}",
        (
            Way("release", "Handle it after all", "Handle all {count} after all"),
            Way("reject", "Reject it", "Reject all {count}", ask=_WHY, is_quiet=True),
        ),
        what_many="were set aside",
    ),
    "conflict": Kind(
        "came twice, with two contents",
        "The first stands. The second is set aside and has changed nothing.",
        (
            Way("keep-first", "Keep the first", "Keep the first of all {count}", ask=_WHY),
            Way(
                "accept-both", "Handle the second too", "Handle all {count} a second time", ask=_WHY
            ),
        ),
        what_many="arrived in two schema versions",
        says_many="The version that arrived first is used. The other one is stored and has changed nothing.",
    ),
    "invalid_signature": Kind(
        "was refused: not signed by {source}",
        "Nothing of them was taken. None has fitted since {detail}: was the secret changed? "
        "{source} will send them again.",
        (_SEEN,),
        what_many="were refused: not signed by {source}",
    ),
    "oversized": Kind(
        "to {source} exceeded the size limit",
        "The body was not stored. If the sender is genuine, raise max_body_bytes= and have it resent.",
        (_SEEN,),
    ),
    # Queues, runs, workers, devices
    "stopped": Kind(
        "is stopped",
        "{detail}. What is to be sent there waits.",
        (Way("resume", "Let it go on", is_main=True),),
    ),
    "draft": Kind(
        "waits for approval",
        "{detail}. Nothing has begun.",
        (Way("approve", "Approve"), Way("cancel", "Cancel it", ask=_WHY, is_quiet=True)),
    ),
    "approved": Kind(
        "is approved, and has not begun",
        "{detail}.",
        (Way("cancel", "Cancel it", ask=_WHY, is_quiet=True),),
    ),
    "stalled": Kind(
        "has stopped on its way",
        "Nothing has been taken for ten minutes. It goes on where it was, and takes nothing twice.",
        (Way("cancel", "Cancel it", ask=_WHY, is_quiet=True),),
    ),
    "paused": Kind(
        "is paused",
        "{detail}. It goes on where it was.",
        (
            Way("resume", "Let it go on", is_main=True),
            Way("cancel", "Cancel it", ask=_WHY, is_quiet=True),
        ),
    ),
    "no_worker": Kind(
        "waits, and no worker runs",
        "Start one: landed worker MODULE:APP. It is handled then.",
        what_many="wait, and no worker runs",
        says_many="Start one: landed worker MODULE:APP. They are handled then.",
    ),
    "device": Kind(
        "cannot be sent",
        "{detail}. Nothing is lost, and the rest goes on.",
        (
            Way("resume", "Let it try again", is_main=True),
            Way("discard", "Skip it", ask=_WHY, is_quiet=True),
        ),
    ),
}

SET_ASIDE: Final[Mapping[str, str]] = {
    "unparseable": "The signature is valid, but the body could not be parsed as an event. The body is stored.",
    "unsupported_type": "No handler is registered for this type. Add one, or list the type in ignore=.",
    "unsupported_schema_version": "It comes in a version that your program does not know yet.",
    "ambiguous_json": "A JSON member occurs twice, so parsers may disagree on its value.",
    "schema_invalid": "Its content does not fit your model. Correct the model, then handle it.",
    "policy_hold": "A rule of yours holds it until a person has looked.",
}
"""Why an event was set aside, by the reason on record."""


def moment(us: int | None) -> str | None:
    """Microseconds since 1970 as ISO 8601."""
    return None if us is None else datetime.fromtimestamp(us / 1_000_000, UTC).isoformat()


def told(kind: str, count: int, words: Mapping[str, Any]) -> dict[str, Any]:
    """The sentences and buttons of one thing that needs a person."""
    found = KINDS[kind]
    is_many = count > 1
    words = {"count": f"{count:,}", **words}
    ways = found.ways
    if is_many and ways and ways[0].do == "retry":
        ways = (ONE_FIRST, ways[0]._replace(is_main=False), *ways[1:])
    # Every way out of an unknown outcome declares that outcome without proof.
    approval = {"needs_approver": True} if any(way.do == "mark-failed" for way in ways) else {}
    return {
        "kind": kind,
        "summary": (found.what_many if is_many and found.what_many else found.what).format(**words),
        "description": (found.says_many if is_many and found.says_many else found.says).format(
            **words
        ),
        "actions": [_way(way, words, is_many=is_many) | approval for way in ways],
    }


def _way(way: Way, words: Mapping[str, Any], *, is_many: bool) -> dict[str, Any]:
    label = (way.many if is_many and way.many else way.label).format(**words)
    drawn: dict[str, Any] = {"action": way.do, "label": label[:1].upper() + label[1:]}
    if way.ask:
        drawn["prompt"] = way.ask
    if way.is_main:
        drawn["main"] = True
    if way.is_quiet:
        drawn["quiet"] = True
    return drawn
