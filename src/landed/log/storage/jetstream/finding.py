"""Where in the stream a file stands.

The file does not say: each message names the log's position before its group, so the sequence is found by
halving. Nothing has to be written down that could disagree with what the file holds.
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
    """The file holds what the stream lacks: the servers lost changes that were acknowledged."""


def sequence_of(stream: Stream, state: StreamState, position: int, last_ms: int) -> int:
    """The sequence of the last message whose changes a file holds (rule J7).

    Args:
        stream: of the same log.
        state: of the stream, now.
        position: the newest in the file.
        last_ms: the server time of that entry.

    Raises:
        AheadOfStreamError: the stream ends before the file does, or went on in another way.
        StorageError: the servers do not answer.
    """

    @cache
    def message(sequence: int) -> GroupMessage:
        return next_message(stream, sequence)

    if not state.messages and position == int(state.metadata.get("landed_position", "0")):
        return state.last
    all_left = range(state.first, state.last + 1) if state.messages else range(0)
    following = bisect_right(all_left, position, key=lambda each: message(each).position)
    if following == len(all_left) and (not all_left or message(state.last).position < position):
        raise AheadOfStreamError(f"it ends at position {position}, and the stream before that")
    newest = bisect_left(all_left, position, key=lambda each: message(each).position)
    if newest < following:
        found = message(all_left[newest])
        if found.rows and found.rows[-1].server_ms != last_ms:
            raise AheadOfStreamError(f"the stream has another change at position {position}")
    return state.first + following - 1


def next_message(stream: Stream, sequence: int) -> GroupMessage:
    """The first message from a sequence on that a replica has.

    Raises:
        StorageError: there is none, or no answer.
    """
    for _ in range(TRIES):
        if found := stream.read(sequence, 1):
            return decode(found[0].data)
        time.sleep(TRY_AGAIN_S)
    raise StorageError(f"no server has message {sequence} of the stream {stream.name}")
