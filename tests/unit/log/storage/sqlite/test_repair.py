"""An operator may lower a highest sequence that an absurd sequence closed, and it stays on record."""

from pathlib import Path

import pytest

from landed._internal.clock import WallMs
from landed._internal.errors import ConfigurationError, StorageInUseError
from landed.log.ids import ClientId
from landed.log.storage.sqlite.maintenance import (
    Change,
    RecordedRepair,
    lower_sequence,
    raise_restore_epoch,
    repairs,
    verify,
)
from tests.unit.log.storage.sqlite.logfile import A, B, key, opened

AT = WallMs(1_700_000_000_123)
POISON = 2**64 - 1


@pytest.fixture
def path(tmp_path: Path) -> Path:
    """Both pairs of aggregate 1 are closed, one in the head's row and one in the table of highest sequences."""
    path = tmp_path / "log.db"
    with opened(path) as log:
        for client in (A, B):
            log.fill(key(1), seqs=range(1, 4), clients=(client,))
            log.write(key(1), POISON, client=client)
    return path


def lower(path: Path, client: ClientId, to: int, reason: str = "typo in a script") -> Change:
    return lower_sequence(path, key=key(1), client_id=client, to=to, reason=reason, at_ms=AT)


def trim_poison(path: Path) -> None:
    with opened(path) as log:
        log.write(key(1), 2, client=A, enforce=False)
        log.trim(key(1), 9)


def test_lowering_a_clients_highest_sequence_below_a_readable_event_is_rejected(
    path: Path,
) -> None:
    with pytest.raises(ConfigurationError, match=f"Sequence {POISON} .* is still readable"):
        lower(path, A, 3)
    trim_poison(path)
    with pytest.raises(ConfigurationError, match=r"Sequence 2 .* is still readable"):
        lower(path, A, 1)
    with opened(path) as log:
        assert log.stored_highest_seq(key(1), A) == POISON
    assert [] == repairs(path)


@pytest.mark.parametrize("is_reclaimed", [False, True])
def test_lowering_a_clients_highest_sequence_lets_it_write_the_sequences_above_again(
    path: Path, is_reclaimed: bool
) -> None:
    trim_poison(path)
    with opened(path) as log:
        while is_reclaimed and log.store.reclaim():
            pass
    assert Change(POISON, 3) == lower(path, A, 3)
    assert Change(POISON, 0) == lower(path, B, 0)
    with opened(path) as log:
        assert (log.stored_highest_seq(key(1), A), log.stored_highest_seq(key(1), B)) == (3, 0)
        log.write(key(1), 4, client=A)
        log.write(key(1), 1, client=B)
        assert (log.stored_highest_seq(key(1), A), log.stored_highest_seq(key(1), B)) == (4, 1)


def test_the_highest_sequence_of_an_aggregates_last_writer_can_be_reset_to_zero(path: Path) -> None:
    with opened(path) as log:
        log.delete(key(1))
    assert Change(POISON, 0) == lower(path, B, 0)
    with opened(path) as log:
        assert (log.stored_highest_seq(key(1), A), log.stored_highest_seq(key(1), B)) == (POISON, 0)
        log.write(key(1), 1, client=B)
        assert (log.stored_highest_seq(key(1), A), log.stored_highest_seq(key(1), B)) == (POISON, 1)


def test_lowering_a_clients_highest_sequence_stores_an_audit_record_with_the_operators_reason(
    path: Path,
) -> None:
    trim_poison(path)
    lower(path, A, 3, reason="ticket 17")
    assert [
        RecordedRepair(AT, "lower-sequence", f"{key(1)} {A}", str(POISON), "3", "ticket 17", "")
    ] == repairs(path)


@pytest.mark.parametrize(
    ("to", "reason", "message"),
    [
        (POISON, "x", "It can only be lowered"),
        (-1, "x", "It can only be lowered"),
        (3, "  ", "requires a reason"),
    ],
)
def test_lowering_a_sequence_with_an_invalid_target_or_reason_is_rejected(
    path: Path, to: int, reason: str, message: str
) -> None:
    trim_poison(path)
    with pytest.raises(ConfigurationError, match=message):
        lower(path, A, to, reason)
    assert [] == repairs(path)


def test_lowering_the_highest_sequence_of_a_client_that_never_wrote_is_rejected(path: Path) -> None:
    with pytest.raises(ConfigurationError, match=r"is 0\. It can only be lowered"):
        lower(path, ClientId(key(3).id), 0)
    with pytest.raises(ConfigurationError, match="was never written"):
        lower_sequence(path, key=key(7), client_id=A, to=0, reason="x", at_ms=AT)


def test_repairing_an_open_log_raises_storage_in_use(path: Path) -> None:
    with opened(path), pytest.raises(StorageInUseError):
        lower(path, A, 3)


def test_recording_a_restore_from_backup_increments_the_logs_restore_count_and_is_audited(
    path: Path,
) -> None:
    with opened(path) as log:
        identity = log.store.identity
    assert Change(0, 1) == raise_restore_epoch(path, reason="backup of May", at_ms=AT)
    assert Change(1, 2) == raise_restore_epoch(path, reason="again", at_ms=AT)
    with opened(path) as log:
        assert identity._replace(restore_epoch=2) == log.store.identity
    assert ["restored", "restored"] == [repair.action for repair in repairs(path)]
    with pytest.raises(ConfigurationError, match="requires a reason"):
        raise_restore_epoch(path, reason="", at_ms=AT)


def test_a_repaired_log_passes_verification(path: Path) -> None:
    with opened(path) as log:
        log.write(key(1), 2, client=A, enforce=False)
        log.trim(key(1), 9)
        while log.store.reclaim():
            pass
    lower(path, A, 3)
    lower(path, B, 0)
    raise_restore_epoch(path, reason="x", at_ms=AT)
    assert [] == verify(path).findings
