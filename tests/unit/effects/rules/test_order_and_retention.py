"""Order versions, fences, retention periods and the derivation of idempotency keys."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from landed._internal.retention_periods import (
    DAY_S,
    InstallationDelays,
    RecipientDelays,
    SourceDelays,
    effect_retention,
    receipt_retention,
)
from landed.effects.contracts import idempotency_key
from landed.effects.transitions import (
    FenceVerdict,
    FreeVersion,
    SameVersion,
    classify_version,
    compare_fence,
)

H = 3600.0
HOUSE = InstallationDelays(
    backlog_s=1 * H, operator_s=2 * H, look_back_s=3 * H, clock_tolerance_s=60, erase_every_s=60
)
MARGIN = 120.0


@given(st.integers(1, 9), st.none() | st.integers(1, 9), st.booleans())
def test_a_version_is_taken_once_and_an_old_one_is_behind_the_head(version, head, is_taken):
    taken = classify_version(version, head_version=head, is_version_taken=is_taken)
    if is_taken:
        assert isinstance(taken, SameVersion)
    else:
        assert taken == FreeVersion(is_behind_head=head is not None and version <= head)


@given(st.lists(st.tuples(st.integers(1, 6), st.sampled_from("ab")), max_size=12))
def test_the_version_that_a_fence_accepts_never_decreases(requests):
    taken: tuple[int, str] | None = None
    for version, key in requests:
        verdict = compare_fence(
            version,
            key,
            taken_version=None if taken is None else taken[0],
            taken_key=None if taken is None else taken[1],
        )
        if verdict is FenceVerdict.TAKE:
            assert taken is None or version > taken[0] or (version, key) == taken
            taken = (version, key)
        else:
            assert taken is not None
            assert version < taken[0] or (version == taken[0] and key != taken[1])


@pytest.mark.parametrize(
    ("producer", "installation", "binding", "length"),
    [
        (SourceDelays(retry_s=10 * H, transit_s=0), HOUSE, "manual replay", 12 * H),
        (SourceDelays(retry_s=1 * H, transit_s=1 * H), HOUSE, "backfilled", 5 * H),
        (
            SourceDelays(retry_s=1 * H, transit_s=1 * H, replay_s=9 * H),
            HOUSE,
            "manual replay",
            13 * H,
        ),
        (
            SourceDelays(retry_s=1 * H),
            InstallationDelays(
                operator_s=0,
                look_back_s=0,
                audit_s=90 * DAY_S,
                clock_tolerance_s=60,
                erase_every_s=60,
            ),
            "audit",
            90 * DAY_S,
        ),
        (
            SourceDelays(retry_s=1 * H),
            InstallationDelays(
                operator_s=0,
                look_back_s=0,
                legal_s=99 * DAY_S,
                clock_tolerance_s=60,
                erase_every_s=60,
            ),
            "legal",
            99 * DAY_S,
        ),
        (SourceDelays(retry_s=None), HOUSE, "redelivery", None),
        (SourceDelays(retry_s=1, replay_s=None), HOUSE, "manual replay", None),
        (
            SourceDelays(retry_s=1),
            InstallationDelays(look_back_s=None, clock_tolerance_s=60, erase_every_s=60),
            "backfilled",
            None,
        ),
    ],
)
def test_the_longest_path_sets_receipt_retention_and_an_unknown_delay_is_unlimited(
    producer, installation, binding, length
):
    period = receipt_retention(producer, installation)
    assert period.binding.name == binding
    assert period.length_s == (None if length is None else length + MARGIN)
    assert bool(period.unknown_inputs) is (length is None)


@pytest.mark.parametrize(
    ("recipient", "sources", "binding", "length"),
    [
        (RecipientDelays(series_s=1 * H, key_retention_s=24 * H), (), "recipient memory", 26 * H),
        (
            RecipientDelays(
                series_s=1 * H,
                key_retention_s=1 * H,
                control_retention_s=48 * H,
                evidence_lag_s=1 * H,
            ),
            (),
            "recipient memory",
            51 * H,
        ),
        (RecipientDelays(series_s=1 * H, key_retention_s=None), (), "recipient memory", None),
        (
            RecipientDelays(series_s=1 * H, key_retention_s=1 * H),
            (SourceDelays(retry_s=72 * H, transit_s=0),),
            "manual replay",
            74 * H,
        ),
    ],
)
def test_an_effect_is_retained_as_long_as_its_key_or_any_causing_receipt(
    recipient, sources, binding, length
):
    period = effect_retention(recipient, sources, HOUSE)
    assert period.binding.name == binding
    assert period.length_s == (None if length is None else length + MARGIN)


SPANS = st.floats(0, 1e7)


@given(SPANS, SPANS, SPANS, SPANS, SPANS)
def test_a_retention_period_is_never_below_any_single_input(
    retry, transit, replay, operator, look_back
):
    producer = SourceDelays(retry_s=retry, transit_s=transit, replay_s=replay)
    installation = InstallationDelays(operator_s=operator, look_back_s=look_back)
    period = receipt_retention(producer, installation)
    assert period.length_s is not None
    assert period.length_s >= max(retry, transit, replay, operator, look_back)


@given(st.tuples(*[st.text(max_size=5)] * 4))
def test_a_recipients_key_depends_on_installation_recipient_type_and_key_alone(parts):
    made = idempotency_key(*parts)
    assert made == idempotency_key(*parts)
    assert made.version == 8
    for at in range(4):
        assert made != idempotency_key(*parts[:at], parts[at] + "x", *parts[at + 1 :])


def test_parts_of_a_key_never_run_into_each_other():
    assert idempotency_key("a", "bc", "d", "e") != idempotency_key("ab", "c", "d", "e")


def test_the_key_derivation_never_changes():
    assert str(idempotency_key("tests", "acme", "collect", "invoice/1")) == (
        "47d0116d-7efc-8fe6-8bab-9d49ea802413"
    )
