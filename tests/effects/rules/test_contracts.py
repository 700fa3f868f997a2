"""Contracts: validation, worst-case defaults, and the derived idempotency key."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from http import HTTPStatus

import pytest
from hypothesis import given
from hypothesis import strategies as st

from landed import Api
from landed.base.errors import ConfigurationError
from landed.effects.rules import states
from landed.effects.rules.contracts import (
    Contract,
    Expiry,
    Fence,
    KeySupport,
    Lookup,
    StatusMap,
    Tombstone,
    check_contract,
    contract_of,
)
from landed.effects.rules.keys import idempotency_key

SAFE = Contract(key=KeySupport(same_key="replays_first_result", retention=7 * 86_400.0))
FINE = Contract(
    key=KeySupport(
        same_key="replays_first_result",
        payload_equality="rejects_difference",
        retention=7 * 86_400.0,
    ),
    statuses=StatusMap(success=(200,), is_success_durable=True),
    stores_errors="none",
)


def check(contract):
    return check_contract(contract, api="acme")


@pytest.mark.parametrize(
    ("contract", "sentence"),
    [
        (Contract(), "the API does not deduplicate"),
        (replace(FINE, ambiguity="duplicates_tolerated"), "without a reason"),
        (replace(FINE, statuses=StatusMap(success=(200,))), "success is not durable"),
        (replace(FINE, retry_window=8 * 86_400.0), "the idempotency key expires"),
        (
            replace(FINE, lookup=Lookup(lag=None, absence="expiry")),
            "without a bound on its lag",
        ),
        (replace(FINE, lookup=Lookup(absence="quiescence")), "quiescence"),
        (replace(FINE, lookup=Lookup(absence="tombstone")), "rely on a tombstone"),
    ],
)
def test_an_inconsistent_contract_is_rejected_with_an_explanation(contract, sentence):
    with pytest.raises(ConfigurationError, match=sentence) as raised:
        check(contract)
    assert str(raised.value).startswith("The contract of acme is invalid: ")


def test_a_key_without_a_retention_period_produces_a_warning():
    (warning,) = check(replace(SAFE, key=KeySupport(same_key="replays_first_result")))
    assert "not known" in warning


def test_a_contract_description_shows_given_documentation_fields_and_marks_others_not_recorded():
    key = KeySupport(scope="tenant", payload_equality="ignores_difference")
    given = Contract(source="docs.acme.test", key=key, stores_errors="all")
    names = ("source", "key scope", "payload equality", "stored errors")
    shown = Api("acme", contract=given).contract.describe()
    assert [shown[name] for name in names] == [
        "docs.acme.test",
        "tenant",
        "ignores_difference",
        "all",
    ]
    default = Api("acme", idempotency_ttl=timedelta(days=1)).contract.describe()
    assert {default[name] for name in names} == {"not recorded"}


def test_a_contract_that_allows_no_resends_rejects_the_max_sends_option():
    with pytest.raises(ConfigurationError, match="max_sends"):
        Api("acme", contract=Contract(max_sends=3))


@given(st.integers(0, 999))
def test_a_status_that_the_apis_contract_does_not_list_is_an_unknown_outcome(code):
    assert isinstance(Contract().classify_status(code), states.Ambiguous)


@pytest.mark.parametrize("code", [200, 404, 429, 500, 503, 504])
def test_the_default_contract_classifies_http_statuses_as_ambiguous(code):
    assert isinstance(Contract().classify_status(code), states.Ambiguous)


@pytest.mark.parametrize(
    ("code", "kind"),
    [
        (200, states.Success),
        (202, states.Accepted),
        (402, states.RejectedByApi),
        (410, states.Fenced),
        (412, states.Fenced),
        (429, states.NotExecuted),
        (409, states.InFlight),
        (422, states.KeyConflict),
        (418, states.Ambiguous),
    ],
)
def test_a_contract_classifies_each_http_status_as_its_status_map_specifies(code, kind):
    contract = Contract(
        statuses=StatusMap(
            success=(200,),
            is_success_durable=True,
            accepted=(202,),
            rejections=(402,),
            not_executed=(429,),
            in_flight=(409,),
            key_conflict=(422,),
            gone=(410,),
        ),
        fence=Fence(),
    )
    assert type(contract.classify_status(code)) is kind
    weak = replace(contract, statuses=replace(contract.statuses, is_success_durable=False))
    if kind is states.Success:
        assert type(weak.classify_status(code)) is states.Accepted


def contract_with_every_part(duration):
    return Contract(
        key=KeySupport(retention=duration),
        statuses=StatusMap(success=(200,)),
        lookup=Lookup(lag=duration, quiescence=duration),
        fence=Fence(retention=duration),
        tombstone=Tombstone(retention=duration),
        expiry=Expiry(tolerance=duration),
        timeout=duration,
        retry_window=duration,
    )


@given(st.integers(1, 10**9) | st.floats(0.001, 1e9))
def test_equal_durations_give_equal_contracts_and_digests(seconds):
    in_seconds = contract_with_every_part(seconds)
    as_timedelta = contract_with_every_part(timedelta(seconds=seconds))
    assert in_seconds == as_timedelta == contract_of(in_seconds.declaration())
    assert in_seconds.digest() == as_timedelta.digest()


def test_a_stored_contract_may_have_an_unknown_field_at_any_level():
    contract = contract_with_every_part(60)
    newer = contract.declaration().replace(b'{"', b'{"added":{"later":[1]},"')
    assert newer.count(b'"added"') == 7
    assert contract_of(newer) == contract


def test_a_stored_contract_with_an_unknown_guarantee_is_rejected():
    with pytest.raises(ValueError, match="same_key must be one of"):
        contract_of(FINE.declaration().replace(b"replays_first_result", b"replays_sometimes"))


@pytest.mark.parametrize(
    ("part", "option"), [(KeySupport, "same_key"), (Lookup, "absence"), (Contract, "ambiguity")]
)
@pytest.mark.parametrize("word", ["replay", None])
def test_a_misspelled_guarantee_is_rejected(part, option, word):
    with pytest.raises(ConfigurationError, match=f"{option} must be one of"):
        part(**{option: word})


@pytest.mark.parametrize(("part", "option"), [(StatusMap, "rejections"), (Fence, "rejected_by")])
def test_status_codes_are_integers(part, option):
    assert getattr(part(**{option: [409, HTTPStatus.GONE]}), option) == (409, 410)
    for invalid in ("409", True, 4090):
        with pytest.raises(ConfigurationError, match="Pass integers from 100 to 999"):
            part(**{option: (invalid,)})


def test_a_derived_idempotency_key_matches_its_pinned_value():
    assert str(idempotency_key("tests", "acme", "collect", "invoice/1")) == (
        "47d0116d-7efc-8fe6-8bab-9d49ea802413"
    )
