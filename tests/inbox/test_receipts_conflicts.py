"""A delivery that differs from the stored event with its id is a quarantined event of its own."""

import asyncio
import json

import pytest
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.cli.app import run as run_cli
from tests.support.conflict_bank import Bank
from tests.support.databases import AppDb
from tests.support.expiry import event_ids, expire
from tests.support.internals import run
from tests.support.replay_shop import sync_and_async
from tests.support.stored_values import stored


def erase_names(app_db: AppDb, reference: str) -> int:
    return run(["erase", reference, "--names", "--yes", "--database", app_db.url])


def has_text(app_db: AppDb, text: bytes) -> bool:
    return any(text in value for values in stored(app_db).values() for value in values)


def alerted_severities(caplog: pytest.LogCaptureFixture) -> list[str]:
    alerts = [record.getMessage() for record in caplog.records if record.name == "landed.alerts"]
    return [json.loads(alert.removeprefix("conflict "))["severity"] for alert in alerts]


@pytest.mark.slow
@sync_and_async
async def test_each_conflict_is_decided_alone_and_reaches_the_handler_of_its_own_type(
    app_db, driver
):
    async def send_all() -> None:
        await bank.send("paid", 1)
        await bank.send("paid", 2)
        await bank.send("paid", 3, memo="x")
        await bank.send("refunded", 4)
        await bank.work()

    async with Bank(app_db, driver) as bank:
        await send_all()
        await send_all()
        assert bank.notes() == ["paid paid 1"]
        payments, refund = await bank.incidents()
        second, third = await bank.members(payments)
        assert dict(second["details"])["Differs in"] == "cents"
        assert dict(third["details"])["Differs in"] == "cents, memo"
        path = f"/api/activity/{third['payload_id']}/payload"
        shown = (await bank.http("POST", path, json={"reason": "to compare"})).json()["payloads"]
        assert [json.loads(payload["text"])["cents"] for payload in shown] == [1, 3]
        for incident, action in (second, "release"), (third, "reject"), (refund, "release"):
            assert await bank.resolve(incident, action) == 200
        for _ in range(2):
            await send_all()
            assert bank.notes() == ["paid paid 1", "paid paid 2", "refunded refunded 4"]
            assert await bank.incidents() == []
            expire(app_db, days=400)
        assert event_ids(app_db) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("button", "label", "payments"),
    [(0, "Reject all 3 as repeats", 3), (1, "Release all 3 as other events", 6)],
)
async def test_both_decisions_are_offered_and_the_first_credits_a_repeat_once(
    app_db, capsys, button, label, payments
):
    bank, credited = Bank(app_db), []

    @bank.landed.job(key="{id}")
    def credit(db: Session, id: str) -> None:
        credited.append(id)

    @bank.source.on("deposited")
    def deposited(event: ReceivedEvent, db: Session) -> None:
        credit.later(db, event.id)

    async with bank:
        for attempt in 1, 2:
            for id in "abc":
                await bank.send("deposited", 1, id=id, attempt=attempt)
        await bank.work()
        (card,) = await bank.incidents()
        assert [("main" in one, "quiet" in one) for one in card["actions"]] == [(False, False)] * 2
        await asyncio.to_thread(run_cli, ["incidents", "list", "--database", app_db.url])
        command = capsys.readouterr().out.splitlines()[button - 2]
        assert card["actions"][button]["label"] == label
        assert command.endswith(label)
        assert f" {('discard', 'retry')[button]} " in command
        assert await bank.resolve(card, card["actions"][button]["action"]) == 200
        assert (len(credited), await bank.incidents()) == (payments, [])


@pytest.mark.slow
async def test_a_flood_under_one_id_pages_once_and_holds_up_no_key(app_db, caplog):
    async with Bank(app_db, order_by="{account}") as bank:
        await bank.send("paid", 0, account="a")
        await asyncio.gather(
            *(
                bank.send(("paid", "refunded")[n % 2], n, account="a", **{f"field{n}": 1})
                for n in [*range(1, 21)] * 2
            )
        )
        await bank.send("paid", 99, id="p2", account="a")
        await bank.work()
        assert bank.notes() == ["paid paid 0", "paid paid 99"]
        assert [(one["kind"], one["count"]) for one in await bank.incidents()] == [
            ("conflict", 10)
        ] * 2
        await bank.deliver_pages()
    assert alerted_severities(caplog) == ["critical"]


async def test_an_api_upgrade_is_one_warning_but_another_type_is_critical(app_db, caplog):
    async with Bank(app_db) as bank:
        for type in ("paid", "refunded"):
            await bank.send(type, 1, id=type)
            await bank.send(type, 1, id=type, version="2", added=1)
        await bank.send("refunded", 2, id="paid", version="2")
        await bank.work()
        assert [one["count"] for one in await bank.incidents()] == [2, 1]
        await bank.deliver_pages()
    assert sorted(alerted_severities(caplog)) == ["critical", "warning"]


async def test_a_field_that_became_volatile_after_the_first_event_makes_no_second_conflict(app_db):
    async with Bank(app_db) as bank:
        await bank.send("paid", 1, attempt=1)
    async with Bank(app_db, volatile=["attempt"]) as bank:
        for attempt in (1, 2):
            await bank.send("paid", 2, attempt=attempt)
        assert [one["count"] for one in await bank.incidents()] == [1]


async def test_after_retention_a_redelivery_is_a_duplicate_and_a_conflict_can_be_released(app_db):
    async with Bank(app_db) as bank:
        await bank.send("paid", 1)
        await bank.work()
        expire(app_db, days=400)
        assert event_ids(app_db) == []
        assert await bank.send("paid", 1) == "duplicate"
        assert await bank.send("refunded", 2) == "conflict"
        expire(app_db, days=400)
        await bank.resolve(*await bank.incidents(), "release")
        assert bank.notes() == ["paid paid 1", "refunded refunded 2"]


@pytest.mark.slow
@pytest.mark.parametrize(("reference", "action"), [("ann", "release"), ("thank/1", "reject")])
async def test_an_erasure_covers_the_conflicts_of_its_subject_once_they_are_decided(
    app_db, reference, action
):
    async with Bank(app_db) as bank:
        await bank.send("paid", 1, customer="ann", street="Elm Street")
        await bank.send("paid", 2, street="Elm Street")
        await bank.send("refunded", 3, customer="bob", street="Oak Street")
        await bank.work()
        own, _ = await bank.incidents()
        if action == "reject":
            assert erase_names(app_db, reference) == 1
        await bank.resolve(own, action)
        assert erase_names(app_db, reference) == 0
        await bank.send("paid", 4, street="Elm Street")
        assert (has_text(app_db, b"Elm Street"), has_text(app_db, b"Oak Street")) == (False, True)
        assert [one["kind"] for one in await bank.incidents()] == ["conflict", "erased_conflict"]


@pytest.mark.slow
@pytest.mark.parametrize(("reference", "is_kept"), [("ann", False), ("1", True)])
async def test_a_second_erasure_covers_the_work_of_a_conflict_that_was_released_after_the_first(
    app_db, reference, is_kept
):
    """The key of one effect covers the events that caused it, but not their other work."""
    async with Bank(app_db) as bank:
        await bank.send("paid", 1, customer="ann")
        await bank.send("paid", 2, street="Elm Street")
        await bank.work()
        assert [erase_names(app_db, reference) for _ in range(2)] == [1, 1]
        assert await bank.resolve(*await bank.incidents(), "release") == 200
        assert erase_names(app_db, reference) == 0
        assert has_text(app_db, b"Elm Street") is is_kept


@pytest.mark.slow
@pytest.mark.parametrize("is_first_deleted", [False, True])
@pytest.mark.parametrize("subject", [{"customer": "ann@example.org"}, {}], ids=["named", "unnamed"])
async def test_a_delivery_that_differs_again_from_an_erased_conflict_is_not_stored(
    app_db, is_first_deleted, subject
):
    async with Bank(app_db) as bank:
        await bank.send("paid", 1, customer="bob")
        await bank.work()
        if is_first_deleted:
            expire(app_db, days=400)
        await bank.send("paid", 2, customer="ann@example.org", street="Elm Street")
        assert await bank.resolve(*await bank.incidents(), "release") == 200
        assert erase_names(app_db, "ann@example.org") == 0
        await bank.send("paid", 2, customer="ann@example.org", street="Elm Street")
        assert await bank.send("paid", 1, customer="bob") == "duplicate"
        assert await bank.incidents() == []

        await bank.send("refunded", 3, customer="bob", street="Oak Street")
        for _ in range(2):
            assert await bank.send("paid", 4, street="Elm Street", **subject) == "conflict"
        texts = b"Elm Street", b"ann@example.org", b"Oak Street"
        assert [has_text(app_db, text) for text in texts] == [False, False, True]
        assert [one["kind"] for one in await bank.incidents()] == ["conflict", "erased_conflict"]
        await bank.send("refunded", 5, customer="bob", street="Ash Street")
        assert has_text(app_db, b"Ash Street")
