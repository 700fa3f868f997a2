"""Epoch guards, which restrict a write to one restore epoch of one log.

After a restore, the same version number can stand for different events, so an expected version does
not prove that a cached state is current. A client cannot check the epoch before it writes either,
because the write itself may open the first connection to the restored log.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final
from uuid import UUID, uuid5

from landed.log.rules.answers import VersionConflict
from landed.log.rules.writes import Part, Write
from landed.shared.ids import AggregateKey

WRONG_EPOCH: Final = 2**63 - 1
"""The actual version reported by the conflict of an epoch guard."""
_GUARD_TYPE: Final = UUID("6c616e64-6564-4000-8000-000000000065")


def build_epoch_guard(org: UUID, log_id: UUID, restore_epoch: int) -> Part:
    """Return a part that rejects its write in any other log or epoch. It must be the last part."""
    key = AggregateKey(org, _GUARD_TYPE, _guard_id(log_id, restore_epoch))
    return Part(key, (), 0, False, False)


def check_epoch_guard(write: Write, log_id: UUID, restore_epoch: int) -> Write | VersionConflict:
    """Return the write without its epoch guard, or a conflict if it names another epoch (rule W23)."""
    if len(write.parts) < 2 or (key := write.parts[-1].key).type != _GUARD_TYPE:
        return write
    if key.id != _guard_id(log_id, restore_epoch):
        return VersionConflict(key, 0, WRONG_EPOCH)
    return write._replace(parts=write.parts[:-1])


@lru_cache(16)
def _guard_id(log_id: UUID, restore_epoch: int) -> UUID:
    return uuid5(log_id, str(restore_epoch))
