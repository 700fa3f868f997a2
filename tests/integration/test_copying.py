"""``landed log copy``: a whole log goes from engine to engine, and nothing that can be noticed is lost."""

from __future__ import annotations

import asyncio
import json
import signal
import sys
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from typing import Any
from uuid import UUID

import httpx
import pytest

import landed.log.storage.postgres.copy
from landed._internal.clock import SystemClock
from landed._internal.errors import StorageError
from landed.cli import app as door
from landed.log.connect import open_engine
from landed.log.ids import AggregateKey, ClientId, UserId
from landed.log.limits import Limits
from landed.log.model import Busy, Details, GetDetails, SequenceTaken, Write
from landed.log.storage.postgres.copy import TablesSource
from landed.log.storage.sqlite.copy import FileTarget
from landed.log.storage.sqlite.file import read_meta
from landed.log.storage.sqlite.format import HEADS_UNTIL, DecodedPack, whole_packs
from landed.log.storage.sqlite.maintenance import verify
from tests.conformance.suite.trial import A, B, C, EngineUnderTest, key, part, write
from tests.integration.accounts_process import CLIENT_ID, Process
from tests.support import forked
from tests.support.logs_on_postgres import LogDatabase, dsn, look_into
from tests.unit.log.storage.sqlite.logfile import raw

CLIENTS = (A, B, C)
KEYS = [key(n) for n in range(1, 61)]
LONG, TRIMMED, GONE, AGAIN, ON, SHARED = KEYS[:6]
NewLog = Callable[[str], str]


@pytest.fixture
def new_log(tmp_path: Path, request: pytest.FixtureRequest) -> NewLog:
    """A place of this kind where no log is yet."""
    made: list[str] = []

    def new(kind: str) -> str:
        made.append(kind)
        if kind == "sqlite":
            return f"sqlite:///{tmp_path / f'log{len(made)}.db'}"
        place: LogDatabase = request.getfixturevalue("postgres_place")
        return place.new_log()

    return new


def path_of(url: str) -> Path:
    return Path(url.removeprefix("sqlite:///"))


async def opened(url: str) -> EngineUnderTest:
    async def open_again(limits: Limits) -> Any:
        return await open_engine(url, limits=limits, clock=SystemClock())

    trial = EngineUnderTest(open_again, Limits())
    await trial.start()
    return trial


async def filled(url: str) -> None:
    """A log in which everything has happened that can happen to an aggregate."""
    trial = await opened(url)
    user = UserId(UUID(int=7))
    for seq in range(1, 131):
        await trial.land(write(LONG, seq, client=CLIENTS[seq % 3], user=user if seq % 2 else None))
    for each in (TRIMMED, GONE, AGAIN, ON):
        for seq in (1, 2, 3, 5_900 + each.id.int):
            await trial.land(write(each, seq, seq, value=b"x" * seq))
    await trial.trim(TRIMMED, 4)
    await trial.delete(GONE)
    for again, go_on in ((AGAIN, False), (ON, True)):
        await trial.delete(again, recreate=True, go_on=go_on)
        await trial.land(write(again, 2**30, client=B))
        await trial.land(write(again, 2**63 + 5, client=C, enforce=False))
    for seq in (5, 6):
        for client in CLIENTS:
            await trial.land(write(SHARED, seq, client=client))
    await trial.land(write(SHARED, 2**31, client=B))
    for each in KEYS[6:]:
        await trial.land(write(each, 1, 2, value=b""))
    await trial.close()


async def reported(trial: EngineUnderTest) -> dict[str, Any]:
    """All that a reader, and a writer who retries, can learn of a log."""
    found: dict[str, Any] = {"feed": await trial.entries()}
    for each in KEYS:
        details = await trial.ask(GetDetails(each))
        found[f"details {each}"] = details
        if isinstance(details, Details) and not details.is_deleted:
            found[f"batches {each}"] = await trial.batches(each, details.first_version)
        for client in CLIENTS:
            found[f"highest sequence {each} {client}"] = await decode_sequence(trial, each, client)
    return found


async def decode_sequence(
    trial: EngineUnderTest, each: AggregateKey, client: ClientId
) -> int | None:
    """Return the response to a write that repeats the first sequence. It changes nothing."""
    impossible = part(key(999), 1, at=2**40)
    response = await trial.ask(Write(client, (part(each, 1), impossible)))
    return response.highest_seq if isinstance(response, SequenceTaken) else 0


async def look(url: str) -> dict[str, Any]:
    trial = await opened(url)
    try:
        return await reported(trial)
    finally:
        await trial.close()


def copy(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str, str]:
    code = door.run(["log", "copy", *arguments])
    out, err = capsys.readouterr()
    return code, out, err


@pytest.mark.parametrize(
    "kinds",
    [("sqlite", "sqlite"), ("sqlite", "postgres", "sqlite"), ("postgres", "postgres", "sqlite")],
    ids="-".join,
)
def test_a_copied_log_matches_its_source_and_accepts_new_writes(kinds, new_log, capsys):
    urls = [new_log(kind) for kind in kinds]
    asyncio.run(filled(urls[0]))
    original = asyncio.run(look(urls[0]))
    assert original[f"highest sequence {SHARED} {B}"] == 2**31
    assert original[f"highest sequence {TRIMMED} {A}"] == 5902
    identities = []
    for source, target in pairwise(urls):
        code, out, err = copy(capsys, source, target, "--json")
        assert (0, "") == (code, err)
        found = json.loads(out)
        identities.append(found["identity"])
        assert found["differences"] == []
        assert found["position"] == original["feed"][-1].position
        assert found["entries"] == len(original["feed"])
        assert found["aggregates"] == len(KEYS)
        if target.startswith("sqlite"):
            assert verify(path_of(target)).findings == []
            with raw(path_of(target)) as file:
                until = int(read_meta(file, path_of(target))[HEADS_UNTIL])
                anchors = file.execute("SELECT version FROM anchors ORDER BY version").fetchall()
            assert until == found["position"], "nothing is reported again when it is opened"
            assert anchors == [(64,), (128,)], "no walk to a version is long"
    assert asyncio.run(look(urls[-1])) == original

    async def go_on() -> None:
        trial = await opened(urls[-1])
        identity = trial.engine.identity
        assert {"log_id": str(identity.log_id), "restore_epoch": identity.restore_epoch} == (
            identities[-1]
        )
        assert await trial.land(write(LONG, 500, client=B)) == 131
        assert await trial.land(write(ON, 2**30 + 1, client=B)) == 7
        await trial.trim(LONG, 100)
        later = await trial.entries(after=original["feed"][-1].position)
        assert [entry.key for entry in later] == [LONG, ON, LONG]
        await trial.reclaim()
        await trial.restart()
        assert await trial.versions(LONG, 100) == list(range(100, 132))
        assert await decode_sequence(trial, LONG, B) == 500
        await trial.close()

    asyncio.run(go_on())
    assert [one["restore_epoch"] for one in identities] == list(range(1, len(kinds)))
    assert len({one["log_id"] for one in identities}) == 1
    if urls[-1].startswith("sqlite"):
        assert verify(path_of(urls[-1])).findings == []


@pytest.mark.parametrize("kinds", [("sqlite", "postgres"), ("postgres", "sqlite")], ids="-".join)
def test_an_interrupted_log_copy_resumes_and_is_unusable_until_it_completes(kinds, new_log, capsys):
    source, target = map(new_log, kinds)
    asyncio.run(filled(source))
    reached = []
    for steps in (4, 22, 14, 24):
        arguments = [sys.executable, "-m", "tests.integration.copy_child", str(steps)]
        done = forked.run([*arguments, source, target], timeout=120)
        assert done.returncode == -signal.SIGKILL, done.stderr
        if kinds[1] == "sqlite":
            assert not path_of(target).exists()
        else:
            with pytest.raises(Exception, match="incomplete copy of log"):
                asyncio.run(opened(target))
            with look_into(target) as connection:
                row = connection.execute(
                    "SELECT count(*) FROM landed.landed_log_entries"
                ).fetchone()
            reached.append(row[0])
    assert reached == sorted(reached)
    before = asyncio.run(look(source))
    code, out, _ = copy(capsys, source, target)
    assert code == 0
    assert "continued after position" in out
    assert asyncio.run(look(target)) == before


def test_a_log_copy_interrupted_at_its_last_step_matches_the_source_after_a_rerun(
    new_log, capsys, monkeypatch
):
    source = new_log("sqlite")
    asyncio.run(filled(source))
    before = asyncio.run(look(source))

    def cut(*_: object) -> None:
        raise StorageError("cut off")

    for kind, where, name in (
        ("sqlite", Path, "rename"),
        ("postgres", landed.log.storage.postgres.copy, "sync_identity"),
    ):
        target = new_log(kind)
        with monkeypatch.context() as cutting:
            cutting.setattr(where, name, cut)
            assert copy(capsys, source, target)[0] == 1
        code, out, err = copy(capsys, source, target, "--json")
        if kind == "sqlite":
            assert json.loads(out)["identity"]["restore_epoch"] == 1
        else:
            assert code == 2
            assert "already contains a log" in err
        assert asyncio.run(look(target)) == before


def test_a_resumed_log_copy_drops_events_trimmed_from_the_source_since_the_interruption(
    new_log, capsys
):
    source, target = new_log("postgres"), new_log("sqlite")
    asyncio.run(filled(source))
    arguments = [sys.executable, "-m", "tests.integration.copy_child", "12", source, target]
    assert forked.run(arguments, timeout=60).returncode == -signal.SIGKILL

    async def go_on() -> None:
        trial = await opened(source)
        await trial.trim(LONG, 120)
        await trial.reclaim()
        await trial.close()

    asyncio.run(go_on())
    assert copy(capsys, source, target)[0] == 0
    assert verify(path_of(target)).findings == []
    kept = asyncio.run(look(target))
    assert kept == asyncio.run(look(source))
    with raw(path_of(target)) as file:
        packs = [DecodedPack(row) for row in whole_packs(file, 0)]
    assert sum(len(list(pack.entries())) for pack in packs) == len(kept["feed"])


def test_log_copy_reports_entries_that_differ_from_the_source_and_leaves_no_destination_file(
    new_log, capsys, monkeypatch
):
    source, target = new_log("sqlite"), new_log("sqlite")
    asyncio.run(filled(source))
    add = FileTarget.add_entries

    def wrong(self, entries):
        changed = [
            entry._replace(server_ms=entry.server_ms + 1) if entry.position == 50 else entry
            for entry in entries
            if entry.position != 60
        ]
        add(self, changed)

    monkeypatch.setattr(FileTarget, "add_entries", wrong)
    lost = FileTarget.add_sequences
    monkeypatch.setattr(
        FileTarget, "add_sequences", lambda self, sequences: lost(self, sequences[:-1])
    )
    code, out, _ = copy(capsys, source, target)
    assert code == 1
    assert "the entry at position 50 differs in the copy" in out
    assert "the entry at position 60 is missing in the copy" in out
    assert f"a highest sequence of aggregate number {len(KEYS)} is missing in the copy" in out
    assert not path_of(target).exists()


def test_log_copy_refuses_to_overwrite_an_existing_log_or_an_incomplete_copy_of_another_log(
    new_log, capsys
):
    one, two = new_log("sqlite"), new_log("sqlite")
    there, here = new_log("postgres"), new_log("postgres")
    asyncio.run(filled(one))
    asyncio.run(filled(two))
    asyncio.run(filled(there))
    for target in (two, there):
        code, _, err = copy(capsys, one, target)
        assert code == 2
        assert "a copy never overwrites a log" in err
    arguments = [sys.executable, "-m", "tests.integration.copy_child", "3", one, here]
    assert forked.run(arguments, timeout=60).returncode == -signal.SIGKILL
    code, _, err = copy(capsys, two, here)
    assert code == 2
    assert "an incomplete copy of another log" in err
    code, _, err = copy(capsys, here, new_log("sqlite"))
    assert code == 2
    assert "only an incomplete copy" in err


def test_log_copy_rejects_a_sqlite_source_in_use_and_blocks_writes_to_a_postgres_source(
    new_log, capsys, monkeypatch
):
    source = new_log("sqlite")

    async def held() -> None:
        trial = await opened(source)
        code, _, err = copy(capsys, source, new_log("sqlite"))
        assert code == 1
        assert "stop that process first" in err
        await trial.close()

    asyncio.run(held())
    url = new_log("postgres")
    asyncio.run(filled(url))

    async def busy() -> None:
        async def open_again(limits: Limits) -> Any:
            quick = "&lock_wait_s=0.05"
            return await open_engine(url + quick, limits=limits, clock=SystemClock())

        trial = EngineUnderTest(open_again, Limits())
        await trial.start()
        tables = TablesSource(dsn(url))
        try:
            assert await trial.ask(write(LONG, 1000)) == Busy()
        finally:
            tables.close()
        assert await trial.land(write(LONG, 1000)) == 131
        await trial.close()

    asyncio.run(busy())


def test_an_invalid_copy_destination_prints_a_one_line_error(new_log, capsys, tmp_path):
    source = new_log("sqlite")
    asyncio.run(filled(source))
    for arguments, text in (
        ((source, source), "are the same"),
        ((source, "memory:"), "The log URL must be"),
        ((source, "landed://host"), "The log URL must be"),
        ((f"sqlite:///{tmp_path}/none.db", new_log("sqlite")), "There is no log"),
        ((new_log("postgres"), new_log("sqlite")), "There is no log"),
    ):
        code, out, err = copy(capsys, *arguments)
        assert (2, "") == (code, out)
        assert text in err
        assert err.count("\n") == 1


def test_a_request_retried_after_copying_the_log_to_postgres_gets_its_original_response(
    new_log, capsys, postgres_url
):
    """One process on each log, and a shared projection that remembers the log as it was."""
    places = [new_log("sqlite"), new_log("postgres")]
    responses = []
    for at, url in enumerate(places):
        with Process(
            *("accounts", "--listen", "127.0.0.1:0", "--log", url, "--client-id", CLIENT_ID),
            *("--projection", postgres_url),
            ready="accounts: listening on http://127.0.0.1:",
        ) as service:
            if at:
                responses.append(deposit(service.url, "first"))
                responses.append(deposit(service.url, "third"))
            else:
                responses += [deposit(service.url, "first"), deposit(service.url, "second")]
            assert service.stop()[0] == 0
        if not at:
            assert copy(capsys, *places)[0] == 0
    assert responses == [5, 10, 5, 15]


def deposit(service: str, key: str) -> int:
    """Deposit 5 cents, and return the reported balance."""
    response = httpx.post(
        f"{service}/api/accounts/{UUID(int=1)}/deposit",
        json={"amountCents": 5},
        headers={"Idempotency-Key": key},
    )
    assert response.status_code == 200, response.text
    return int(response.json()["balanceCents"])
