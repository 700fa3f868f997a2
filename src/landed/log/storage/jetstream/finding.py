"""Finding the stream sequence that corresponds to a local file.

Each message contains its log position, so a binary search finds the sequence. The sequence is not
stored, and so cannot become inconsistent with the file.
"""

from __future__ import annotations

import time
from bisect import bisect_left, bisect_right
from functools import cache
from typing import Final

from landed.log.storage.jetstream.messages import GroupMessage, decode
from landed.log.storage.jetstream.stream import Stream, StreamState
from landed.shared.errors import IncompatibleStorageError, StorageError

TRIES: Final = 20
TRY_AGAIN_S: Final = 0.1


class AheadOfStreamError(IncompatibleStorageError):
    """The local file has changes that the stream lacks, so the servers lost acknowledged data."""


def find_sequence(stream: Stream, state: StreamState, position: int, last_ms: int) -> int:
    """Return the sequence of the last message whose changes are in the file (rule J7).

    Args:
        stream: The log's stream.
        state: The stream's current state.
        position: The last position in the file.
        last_ms: The server time of that entry.

    Raises:
        AheadOfStreamError: The stream ends before the file does, or has diverged from it.
        StorageError: The servers did not respond.
    """

    @cache
    def message(sequence: int) -> GroupMessage:
        return next_message(stream, sequence)

    if not state.messages and position == int(state.metadata.get("landed_position", "0")):
        return state.last
    all_left = range(state.first, state.last + 1) if state.messages else range(0)
    following = bisect_right(all_left, position, key=lambda each: message(each).position)
    if following == len(all_left) and (not all_left or message(state.last).position < position):
        raise AheadOfStreamError(
            f"the file ends at position {position}, after the end of the stream"
        )
    newest = bisect_left(all_left, position, key=lambda each: message(each).position)
    if newest < following:
        found = message(all_left[newest])
        if found.rows and found.rows[-1].server_ms != last_ms:
            raise AheadOfStreamError(f"the stream has a different change at position {position}")
    return state.first + following - 1


def next_message(stream: Stream, sequence: int) -> GroupMessage:
    """Return the first available message at or after a sequence.

    Raises:
        StorageError: No server returned one.
    """
    for _ in range(TRIES):
        if found := stream.read(sequence, 1):
            return decode(found[0].data)
        time.sleep(TRY_AGAIN_S)
    raise StorageError(f"no server has message {sequence} of the stream {stream.name}")
