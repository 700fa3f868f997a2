"""Pure functions from an order to a command: its writes, its rejections and its result."""

from __future__ import annotations

from collections.abc import Callable
from uuid import UUID

import msgspec

from demo.banking.domain import (
    AMOUNT_CENTS_MAX,
    BALANCE_CENTS_MAX,
    BankEventType,
    BankOrder,
    Deposit,
    Movement,
    Transfer,
    Withdrawal,
    account_key,
    encode,
    fingerprint_of,
)
from landed.log import Accept, AggregateKey, Command, NewEvent, Reject


class AccountResponse(msgspec.Struct, rename="camel"):
    """What a caller receives about one account."""

    account_id: UUID
    balance_cents: int
    aggregate_version: int


Decision = Accept | Reject
Decide = Callable[[tuple[int, ...]], Decision]


def command_of(order: BankOrder, event_id: UUID) -> Command[int, AccountResponse]:
    """Make the command that carries an order out, under its request's event id."""
    targets, decide = _plan(order)
    return Command(
        event_id=event_id,
        fingerprint=fingerprint_of(order),
        targets=targets,
        decide=decide,
        respond=response_of,
        malformed=_malformed(order),
        may_skip_targets=isinstance(order, Withdrawal) and order.guarantor is not None,
    )


def response_of(key: AggregateKey, balance_cents: int, version: int) -> AccountResponse:
    """Say where an account stands."""
    return AccountResponse(key.id, balance_cents, version)


def _malformed(order: BankOrder) -> Reject | None:
    """What is wrong with an order whatever the balances are; then nothing is read."""
    if not 1 <= order.amount_cents <= AMOUNT_CENTS_MAX:
        return Reject("validation_error", f"an amount is 1 to {AMOUNT_CENTS_MAX} cents")
    if isinstance(order, Transfer) and order.source == order.target:
        return Reject("validation_error", "a transfer needs two different accounts")
    return None


def _plan(order: BankOrder) -> tuple[tuple[AggregateKey, ...], Decide]:
    match order:
        case Deposit():
            return (account_key(order.account),), lambda states: _deposit(order, states)
        case Withdrawal():
            accounts = [one for one in (order.account, order.guarantor) if one is not None]
            return tuple(map(account_key, accounts)), lambda states: _withdraw(order, states)
        case Transfer():
            targets = (account_key(order.source), account_key(order.target))
            return targets, lambda states: _transfer(order, states)


def _deposit(order: Deposit, states: tuple[int, ...]) -> Decision:
    (balance,) = states
    event = _event(Movement(BankEventType.DEPOSITED, order.amount_cents))
    return _too_rich(balance, order.amount_cents) or Accept(((event,),))


def _withdraw(order: Withdrawal, states: tuple[int, ...]) -> Decision:
    event = _event(Movement(BankEventType.WITHDRAWN, order.amount_cents, order.guarantor))
    events = ((event,),) if order.guarantor is None else ((event,), ())
    return _too_poor(min(states), order.amount_cents) or Accept(events)


def _transfer(order: Transfer, states: tuple[int, ...]) -> Decision:
    source, target = states
    out = _event(Movement(BankEventType.TRANSFERRED_OUT, order.amount_cents, order.target))
    into = _event(Movement(BankEventType.TRANSFERRED_IN, order.amount_cents, order.source))
    return (
        _too_poor(source, order.amount_cents)
        or _too_rich(target, order.amount_cents)
        or Accept(((out,), (into,)))
    )


def _event(movement: Movement) -> NewEvent:
    return NewEvent(movement.kind, encode(movement))


def _too_poor(balance: int, cents: int) -> Reject | None:
    if balance >= cents:
        return None
    detail = f"the balance is {balance} cents, {cents} are asked for"
    return Reject("insufficient_funds", detail, {"balanceCents": balance})


def _too_rich(balance: int, cents: int) -> Reject | None:
    if balance + cents <= BALANCE_CENTS_MAX:
        return None
    return Reject("validation_error", "the balance would be beyond what 64 bits hold")
