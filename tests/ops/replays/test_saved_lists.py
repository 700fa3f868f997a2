"""``landed backfill`` with a list of events as Stripe's CLI saves it, and with files that are none."""

import json
from pathlib import Path

import pytest

from tests.support.replay_shop import APPROVED, driver, line, shop

__all__ = ["driver", "shop"]  # fixtures

DATABASES = ["sqlite"]


def event(number, type="paid"):
    data = {"object": {"id": "in_1", "order": number, "name": "Zoë"}}
    fields = {"id": f"evt_{number}", "object": "event", "type": type, "data": data}
    return fields | {"created": 1_790_000_000 + number // 2}


EVENTS = [event(5), event(9, "unhandled"), *map(event, (4, 3, 2, 1))]


def save(shop, document, encoding="utf-8"):
    path = Path(shop.folder, "events.json")
    text = json.dumps(document, indent=2, sort_keys=True, ensure_ascii=False)
    path.write_text(text, encoding, newline="\r\n")
    return str(path)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize(
    "document",
    [{"object": "list", "data": EVENTS}, EVENTS, EVENTS[::-1]],
    ids=["page", "data", "reversed"],
)
async def test_each_missing_event_is_handled_once_oldest_first(shop, document, encoding):
    path = save(shop, document, encoding)
    async with shop:
        await shop.handle(1)
        assert (await shop.text("backfill", "stripe", path))[0] == 2  # without an approver
        code, report = await shop.json("backfill", "stripe", path, *APPROVED)
        await shop.work()
        assert await shop.incidents() == []
    assert (code, report["accepted"], report["duplicate"], report["without_handler"]) == (
        0,
        4,
        1,
        1,
    )
    assert shop.notes() == [f"evt_{number}" for number in range(1, 6)]


async def test_a_dry_run_counts_a_list_and_points_out_its_further_pages(shop):
    path = save(shop, {"object": "list", "data": EVENTS, "has_more": True})
    async with shop:
        code, output = await shop.text("backfill", "stripe", path, "--dry-run")
    assert (code, "5 accepted" in output, "1 without handler" in output) == (0, True, True)
    assert "one page of a longer list" in output


@pytest.mark.parametrize(
    "content", [b"", b"id,type\n1,paid", line(1).encode("utf-16"), b'{"a":\n1}']
)
async def test_a_file_without_deliveries_gets_one_error(shop, content):
    async with shop:
        code, output = await shop.text("backfill", "stripe", shop.file(content), *APPROVED)
    assert (code, len(output.splitlines()), "must be UTF-8" in output) == (2, 1, True)


async def test_an_empty_manifest_is_an_error(shop):
    manifest = "--manifest", shop.file("", name="sent.jsonl")
    async with shop:
        code, output = await shop.text(
            "backfill", "stripe", shop.file(line(1)), *APPROVED, *manifest
        )
        await shop.work()
    assert (code, "is empty" in output, shop.notes()) == (2, True, [])


@pytest.mark.parametrize(("options", "is_logged"), [(["--dry-run"], False), (APPROVED, True)])
async def test_only_a_real_run_logs_its_incident(shop, caplog, options, is_logged):
    async with shop:
        await shop.text("backfill", "stripe", shop.file(line(1, "unhandled")), *options)
    assert ("has opened" in caplog.text) is is_logged
