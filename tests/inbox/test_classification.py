"""Classification and fingerprints of authentic events."""

from __future__ import annotations

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from landed.inbox.classification import (
    Invalid,
    QuarantinedEvent,
    QuarantineReason,
    SourceConfig,
    UnsupportedVersionError,
    classify,
    fingerprint_event,
    is_too_old,
)
from landed.inbox.events import DeliveredEvent, IdentityRule


def validate(event):
    if event.schema_version is not None:
        raise UnsupportedVersionError
    if b"cents" not in event.data:
        raise Invalid("cents is missing")


SHOP = SourceConfig(
    name="shop",
    types={"paid"},
    validate=validate,
    ignore=frozenset({"viewed"}),
)


def event(data=b'{"cents":5}', type="paid", **more):
    return DeliveredEvent(
        event_source="s",
        id="e",
        identity_rule=IdentityRule.CLOUDEVENTS,
        type=type,
        data=data,
        **more,
    )


@pytest.mark.parametrize(
    ("given_event", "reason"),
    [
        (event(type="acme.unknown.v1"), QuarantineReason.UNSUPPORTED_TYPE),
        (event(schema_version="9"), QuarantineReason.UNSUPPORTED_SCHEMA_VERSION),
        (event(b"{}"), QuarantineReason.SCHEMA_INVALID),
        (event(parse_error="no JSON"), QuarantineReason.UNPARSEABLE),
    ],
)
def test_each_kind_of_unprocessable_event_is_quarantined_with_its_own_reason(given_event, reason):
    disposition = classify(given_event, SHOP)
    assert isinstance(disposition, QuarantinedEvent)
    assert disposition.reason is reason


def test_excluding_fields_makes_an_events_fingerprint_ignore_them_and_changes_its_format_name():
    out = (("meta", "attempt"),)
    one = event(b'{"meta":{"attempt":1,"x":2},"a":1}')
    two = event(b'{"a":1,"meta":{"x":2,"attempt":7}}')
    other = event(b'{"a":2,"meta":{"x":2,"attempt":7}}')
    assert fingerprint_event(one, out) == fingerprint_event(two, out)
    assert fingerprint_event(one, out) != fingerprint_event(other, out)
    assert fingerprint_event(one) != fingerprint_event(two)
    assert fingerprint_event(one, out).form != fingerprint_event(one).form


def test_an_event_with_duplicate_json_keys_is_fingerprinted_by_its_raw_bytes():
    assert fingerprint_event(event(b'{"a":1,"a":2}')).form == "raw-1"


JSON = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**53) + 1, 2**53 - 1) | st.text(max_size=6),
    lambda inner: (
        st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=4), inner, max_size=3)
    ),
    max_leaves=10,
)


@pytest.mark.slow
@given(JSON)
def test_json_formatting_never_changes_an_events_fingerprint(document):
    plain = json.dumps(document).encode()
    spread = json.dumps(document, indent=2, ensure_ascii=False, sort_keys=True)
    try:
        other = spread.encode()
    except UnicodeEncodeError:
        return  # a lone surrogate has no other spelling
    assert fingerprint_event(event(plain)) == fingerprint_event(event(other))


@pytest.mark.parametrize(
    ("floor", "occurred", "is_beyond"),
    [(None, 1, False), (10, 9, True), (10, 10, False), (10, None, False)],
)
def test_an_event_is_too_old_only_if_its_time_is_before_the_floor_of_max_event_age(
    floor, occurred, is_beyond
):
    assert is_too_old(event(occurred_us=occurred), floor) is is_beyond
