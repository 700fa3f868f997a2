"""Accounts: what is stored, what it adds up to, what a request is."""

from __future__ import annotations

import hashlib
import json
from uuid import UUID

import pytest
from hypothesis import given
from hypothesis import strategies as st

from landed.log import Accept, Reject
from landed.log.errors import UndecodableEventError
from landed.log.ids import EventId
from landed.log.model import Event
from tests.simulation.fleet.bank.decide import command_of
from tests.simulation.fleet.bank.domain import (
    AMOUNT_CENTS_MAX,
    BALANCE_CENTS_MAX,
    Accounts,
    BankEventType,
    Deposit,
    Movement,
    Transfer,
    Withdrawal,
    account_key,
    decode,
    encode,
    fingerprint_of,
)

A = UUID("aaaaaaaa-0000-4000-8000-000000000001")
B = UUID("bbbbbbbb-0000-4000-8000-000000000002")
KEY = EventId(UUID(int=7))

orders = st.one_of(
    st.builds(Deposit, st.sampled_from([A, B]), st.integers(1, AMOUNT_CENTS_MAX)),
    st.builds(Withdrawal, st.sampled_from([A, B]), st.integers(1, AMOUNT_CENTS_MAX)),
    st.builds(Transfer, st.just(A), st.just(B), st.integers(1, AMOUNT_CENTS_MAX)),
    st.builds(Transfer, st.just(B), st.just(A), st.integers(1, AMOUNT_CENTS_MAX)),
)


def stored(type_major: int, value: bytes) -> Event:
    return Event.new(type_major, value, client_seq=1, event_id=KEY)


@pytest.mark.parametrize(
    ("movement", "type_major", "payload"),
    [
        (Movement(BankEventType.DEPOSITED, 50), 1, {"AmountCents": 50}),
        (Movement(BankEventType.WITHDRAWN, 50), 2, {"AmountCents": 50}),
        (
            Movement(BankEventType.TRANSFERRED_OUT, 50, B),
            3,
            {"AmountCents": 50, "ToAccountId": str(B)},
        ),
        (
            Movement(BankEventType.TRANSFERRED_IN, 50, A),
            4,
            {"AmountCents": 50, "FromAccountId": str(A)},
        ),
    ],
)
def test_account_events_round_trip_with_the_specified_type_numbers_and_json_payloads(
    movement, type_major, payload
):
    assert int(movement.kind) == type_major
    assert json.loads(encode(movement)) == payload
    assert decode(stored(type_major, encode(movement))) == movement


@pytest.mark.parametrize(
    ("type_major", "value"),
    [
        (5, b'{"AmountCents":1}'),
        (1, b""),
        (1, b"{}"),
        (1, b'{"AmountCents":"1"}'),
        (1, b'{"AmountCents":1.5}'),
        (1, b'{"AmountCents":0}'),
        (1, b'{"AmountCents":-5}'),
        (1, b'{"AmountCents":2147483648}'),
        (3, b'{"AmountCents":1}'),
        (4, b'{"AmountCents":1,"FromAccountId":"x"}'),
        (3, b'{"AmountCents":1,"FromAccountId":"aaaaaaaa-0000-4000-8000-000000000001"}'),
    ],
)
def test_applying_an_unknown_or_malformed_event_to_an_account_raises(type_major, value):
    with pytest.raises(UndecodableEventError):
        Accounts().fold(0, stored(type_major, value), account_key(A))


def test_an_account_commands_fingerprint_is_the_sha256_of_its_operation_accounts_and_amount():
    lines = {
        Deposit(A, 50): f"fp1\ndeposit\naccount:{A}\ncents:50",
        Withdrawal(A, 50): f"fp1\nwithdraw\naccount:{A}\ncents:50",
        Transfer(A, B, 50): f"fp1\ntransfer\nfrom:{A}\nto:{B}\ncents:50",
    }
    for order, text in lines.items():
        assert fingerprint_of(order) == hashlib.sha256(text.encode()).digest()


@given(orders, st.integers(0, BALANCE_CENTS_MAX))
def test_the_hash_of_an_account_command_can_be_recomputed_from_each_of_its_events(order, balance):
    command = command_of(order, KEY)
    decision = command.decide(tuple(balance for _ in command.targets))
    if isinstance(decision, Reject):
        return
    domain = Accounts()
    total = 0
    for key, (new,) in zip(command.targets, decision.events, strict=True):
        event = stored(new.type_major, new.value)
        assert domain.fingerprint_of(event, key) == command.fingerprint
        total += domain.fold(balance, event, key) - balance
    if isinstance(order, Transfer):
        assert total == 0


@given(st.lists(orders, min_size=2, max_size=2, unique=True))
def test_different_account_commands_have_different_hashes(pair):
    first, second = pair
    assert fingerprint_of(first) != fingerprint_of(second)


@pytest.mark.parametrize("cents", [0, -1, AMOUNT_CENTS_MAX + 1, 2**70])
def test_an_account_command_with_an_out_of_range_amount_fails_validation(cents):
    for order in (Deposit(A, cents), Withdrawal(A, cents), Transfer(A, B, cents)):
        malformed = command_of(order, KEY).malformed
        assert malformed is not None
        assert malformed.code == "validation_error"


def test_a_money_transfer_from_an_account_to_itself_fails_validation():
    assert command_of(Transfer(A, A, 5), KEY).malformed is not None
    assert command_of(Transfer(A, B, 5), KEY).malformed is None


def test_a_valid_account_command_is_rejected_only_if_it_would_overdraw_or_overflow_a_balance():
    assert isinstance(command_of(Withdrawal(A, 100), KEY).decide((100,)), Accept)
    poor = command_of(Withdrawal(A, 101), KEY).decide((100,))
    assert isinstance(poor, Reject)
    assert (poor.code, poor.fields) == ("insufficient_funds", {"balanceCents": 100})
    assert isinstance(command_of(Deposit(A, 1), KEY).decide((BALANCE_CENTS_MAX - 1,)), Accept)
    rich = command_of(Deposit(A, 1), KEY).decide((BALANCE_CENTS_MAX,))
    assert isinstance(rich, Reject)
    assert rich.code == "validation_error"
    full = command_of(Transfer(A, B, 1), KEY).decide((1, BALANCE_CENTS_MAX))
    assert isinstance(full, Reject)
