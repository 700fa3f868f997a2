"""The commonest writes are read in one pass, and mean there what they mean to the reader of all requests."""

from __future__ import annotations

from itertools import product
from uuid import UUID

import pytest

from landed.log.limits import Limits
from landed.log.model import Appended, Busy, Event, VersionConflict, Write
from landed.log.protocol.connection import ClientConnection, Received, ServerConnection
from landed.log.protocol.messages import Identify
from tests.log.conformance.suite.trial import A, B, key

LIMITS = Limits()
BARE = Event.new(1, b"", client_seq=1, event_id=None)
FULL = Event(2**40, 3, UUID(int=5), 300, 2, 7, b"value", bytes(12))
WRITES = (
    Write.to(key(1), [BARE], client_id=A, expected_version=None, allow_create=False),
    Write.to(key(2), [FULL], client_id=A, expected_version=4, user_id=B),
)


def frame_of(request, version: int = 3) -> bytes:
    return ClientConnection(LIMITS, version).request(request, bytes(range(16)))


def opened(data: bytes, version: int = 3) -> ServerConnection:
    server = ServerConnection(LIMITS)
    server.receive(frame_of(Identify(), version) + data)
    assert isinstance(server.next_request(), Received)
    return server


@pytest.mark.parametrize(("write", "version"), list(product(WRITES, (3, 5))))
def test_the_write_fast_path_decodes_and_responds_exactly_like_the_general_decoder(write, version):
    server = opened(2 * frame_of(write, version), version)
    (plain,), whole = server.plain_writes(1, 1024), server.next_request()
    assert (plain.request.as_write(), plain.size) == (write, whole.size)
    for response in (Appended((1,)), Appended((2**33,)), Busy(), VersionConflict(key(1), 4, 5)):
        assert server.response(plain, response) == server.response(whole, response)


@pytest.mark.parametrize("write", WRITES)
def test_the_write_fast_path_skips_a_corrupted_frame_or_agrees_with_the_general_decoder(write):
    sound, counts = frame_of(write), set()
    for at, bit in product(range(len(sound)), range(8)):
        data = bytearray(sound)
        data[at] ^= 1 << bit
        server = opened(data)
        taken = server.plain_writes(9, 1024)
        counts.add(len(taken))
        assert server.unread == (0 if taken else len(data))
        for plain in taken:
            whole = opened(data).next_request()
            assert (plain.request.as_write(), plain.correlation) == whole[:2]
            assert plain.version is whole.version
    assert counts == {0, 1}
