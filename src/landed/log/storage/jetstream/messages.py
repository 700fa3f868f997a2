"""Encoding of a group of changes as one stream message."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final
from uuid import UUID

import msgspec

from landed.log.protocol.codec import decode_events
from landed.log.rules import FeedKind, Head, Lifecycle
from landed.log.storage.aggregate_state import AggregateState
from landed.log.storage.interface import Staged
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import AggregateKey, ClientId, UserId

_RECREATE: Final = 1
_CONTINUATION: Final = 2


class ChangeRow(msgspec.Struct, array_like=True, frozen=True):
    """An encoded ``Staged``. Its index in the message determines its position."""

    key: bytes
    kind: int
    lifecycle: int
    generation: int
    version: int
    event_seq: int
    first_version: int
    flags: int
    server_ms: int
    client: bytes
    user: bytes | None
    highest_seq: int
    events: bytes | None


class GroupMessage(msgspec.Struct, array_like=True, frozen=True):
    """A stream message. One without rows only claims, renews or releases leadership."""

    token: bytes
    """A random id that is unique to this message."""
    writer: str
    """The advertised address of the publishing node. May be empty."""
    after: int
    """The log's position before this group."""
    first: int
    """Position of the first row. The positions of a failed group are not reused."""
    rows: tuple[ChangeRow, ...]
    is_last: bool = False
    """Whether the node is stepping down, so that another can take over immediately."""

    @property
    def position(self) -> int:
        """The log's position after this group."""
        return self.first + len(self.rows) - 1 if self.rows else self.after


encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder(GroupMessage).decode


def decode(data: bytes) -> GroupMessage:
    """Decode a stream message.

    Raises:
        StorageDamagedError: Landed did not publish the message.
    """
    try:
        return _decode(data)
    except msgspec.DecodeError as error:
        raise StorageDamagedError(
            f"The stream contains a message that is not Landed's ({error}). Give Landed its "
            "own NATS account, so that nothing else can publish to the stream."
        ) from None


def encode_rows(group: Sequence[Staged]) -> tuple[ChangeRow, ...]:
    """Convert a group of changes to message rows."""
    return tuple([_row(staged) for staged in group])


def _row(staged: Staged) -> ChangeRow:
    head = staged.head
    return ChangeRow(
        staged.key.packed,
        int(staged.kind),
        int(head.lifecycle),
        head.generation,
        head.version,
        head.event_seq,
        head.first_version,
        (_RECREATE if head.allow_recreate else 0)
        | (_CONTINUATION if head.allow_continuation else 0),
        head.last_ms,
        head.last_client.bytes,
        None if head.last_user is None else head.last_user.bytes,
        staged.highest_seq,
        staged.body,
    )


def decode_group(
    message: GroupMessage, state_of: Callable[[bytes], AggregateState]
) -> list[Staged]:
    """Convert a message back to a group of changes."""
    return [
        Staged(
            AggregateKey.from_packed(row.key),
            FeedKind(row.kind),
            position,
            Head(
                Lifecycle(row.lifecycle),
                row.generation,
                row.version,
                row.event_seq,
                row.first_version,
                bool(row.flags & _RECREATE),
                bool(row.flags & _CONTINUATION),
                row.server_ms,
                ClientId(UUID(bytes=row.client)),
                None if row.user is None else UserId(UUID(bytes=row.user)),
            ),
            None if row.events is None else decode_events(row.events),
            row.highest_seq,
            state_of(row.key),
        )
        for position, row in enumerate(message.rows, message.first)
    ]
