"""Both sides of a connection: frames in any pieces, what may come when, and every bound."""

from __future__ import annotations

import time
import tracemalloc
from uuid import UUID

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from landed._internal.errors import LandedError
from landed.log.errors import LocalProtocolError, RemoteProtocolError, RequestTooLargeError
from landed.log.ids import AggregateKey, ClientId
from landed.log.limits import AGGREGATES_MAX, EVENTS_MAX, Limits
from landed.log.model import (
    Appended,
    Batch,
    Delete,
    DeletePart,
    Event,
    FeedRead,
    GetDetails,
    Page,
    Part,
    Read,
    ReadFilters,
    Trimmed,
    Unknown,
    VersionConflict,
    Write,
)
from landed.log.protocol import fixed_width
from landed.log.protocol.codec import encode_request
from landed.log.protocol.connection import (
    NEED_DATA,
    NEXT_STATE,
    ClientConnection,
    ConnectionState,
    ProtocolViolation,
    Received,
    ServerConnection,
)
from landed.log.protocol.messages import (
    Failure,
    Identified,
    Identify,
    NotUnderstood,
    Operation,
    Probe,
    frame,
)
from tests.unit.log.protocol.vectors import requests, section, successes

LIMITS = Limits()
HEADER_SIZE = 17
KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
CORRELATION = b"0123456789abcdef"
PROTOCOL_ERROR = bytes.fromhex("0300000006000000010000000100000000") + b"\x90"
FRAMES = [vector.frame for vector in requests("canonical") if vector.type != 14]


SAMPLES = {vector.operation: vector.value for vector in requests("canonical")} | {
    Operation.FEED: FeedRead(0),
    Operation.PROBE: Probe(),
}


def write(size: int = 10) -> Write:
    event = Event.new(1, b"x" * size, client_seq=1, event_id=None)
    return Write.to(KEY, [event], client_id=UUID(int=7), expected_version=0)


def frame_of(request, correlation=CORRELATION, limits=LIMITS) -> bytes:
    return ClientConnection(limits).request(request, correlation)


def server_after(*pieces: bytes, limits: Limits = LIMITS) -> ServerConnection:
    server = ServerConnection(limits)
    for piece in pieces:
        server.receive(piece)
    return server


def client_after(*pieces: bytes, limits: Limits = LIMITS) -> ClientConnection:
    client = ClientConnection(limits)
    for piece in pieces:
        client.receive(piece)
    return client


def header(version=3, type=3, length=0, plain=None, compression=0) -> bytes:
    numbers = (version, type, length, length if plain is None else plain)
    return b"".join(n.to_bytes(4, "little") for n in numbers) + bytes([compression])


def received(operation: Operation, correlation: bytes | None = CORRELATION) -> Received:
    return Received(None, correlation, operation, 0)


# --- pieces ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("vector", requests("canonical"), ids=repr)
def test_a_request_split_at_any_byte_decodes_identically(vector):
    whole = server_after(vector.frame).next_request()
    for cut in range(len(vector.frame) + 1):
        server = server_after(vector.frame[:cut])
        if cut < len(vector.frame):
            assert server.next_request() is NEED_DATA
        server.receive(vector.frame[cut:])
        assert server.next_request() == whole
        assert server.next_request() is NEED_DATA
        assert server.unread == 0


@pytest.mark.parametrize("vector", successes("canonical"), ids=repr)
def test_a_response_split_at_any_byte_decodes_identically(vector):
    whole = client_after(vector.frame).next_response(vector.operation)
    for cut in range(len(vector.frame) + 1):
        client = client_after(vector.frame[:cut])
        if cut < len(vector.frame):
            assert client.next_response(vector.operation) is NEED_DATA
            assert client.has_unread is (cut > 0)
        client.receive(vector.frame[cut:])
        assert client.next_response(vector.operation) == whole
        assert not client.has_unread


def test_two_frames_split_at_any_byte_decode_as_two_requests_in_order():
    first, second = frame_of(write()), frame_of(Read(KEY))
    glued = first + second
    wanted = [server_after(frame).next_request() for frame in (first, second)]
    for cut in range(len(glued) + 1):
        server = server_after(glued[:cut])
        taken = []
        while (message := server.next_request()) is not NEED_DATA:
            taken.append(message)
        server.receive(glued[cut:])
        while (message := server.next_request()) is not NEED_DATA:
            taken.append(message)
        assert taken == wanted


@settings(deadline=None)
@given(st.lists(st.sampled_from(FRAMES), max_size=8), st.lists(st.integers(1, 400), min_size=1))
def test_frames_split_into_any_pieces_decode_as_the_same_requests(frames, sizes):
    stream = b"".join(frames)
    server, taken, at, turn = ServerConnection(LIMITS), [], 0, 0
    while at < len(stream):
        size = sizes[turn % len(sizes)]
        server.receive(memoryview(stream)[at : at + size])
        at, turn = at + size, turn + 1
        while (message := server.next_request()) is not NEED_DATA:
            taken.append(message)
    assert taken == [server_after(frame).next_request() for frame in frames]


def test_the_connection_copies_received_bytes_so_the_caller_may_reuse_its_buffer():
    frame = frame_of(write())
    buffer = bytearray(frame)
    server = server_after(memoryview(buffer))
    buffer[:] = bytes(len(buffer))
    assert server.next_request().request == write()


def test_receiving_a_large_frame_in_small_chunks_takes_under_ten_times_the_cpu_of_one_chunk():
    """Looking at everything again with every piece would cost hundreds of times as much."""
    frame = frame_of(write(16 * 1024 * 1024 - 200))
    view = memoryview(frame)

    def seconds(piece: int) -> float:
        server = ServerConnection(LIMITS)
        start = time.process_time()
        for at in range(0, len(frame), piece):
            server.receive(view[at : at + piece])
            message = server.next_request()
        assert message.size == len(frame)
        return time.process_time() - start

    in_one = min(seconds(len(frame)) for _ in range(3))
    in_pieces = min(seconds(4096) for _ in range(3))
    assert in_pieces < 10 * in_one + 0.1


def test_decoding_time_per_frame_does_not_grow_with_the_number_of_buffered_frames():
    frame = frame_of(write())

    def seconds(count: int) -> float:
        server = server_after(frame * count)
        start = time.process_time()
        for _ in range(count):
            server.next_request()
        return (time.process_time() - start) / count

    few = min(seconds(500) for _ in range(3))
    many = min(seconds(20_000) for _ in range(2))
    assert many < 5 * few + 1e-5


@pytest.mark.parametrize("cut", [5, 17, 40])
def test_the_server_frees_decoded_request_bytes_even_if_a_partial_frame_remains_buffered(cut):
    frame = frame_of(write(1000))
    server = server_after(frame[:cut])
    tracemalloc.start()
    try:
        for _ in range(1000):
            server.receive(frame[cut:] + frame[:cut])
            assert isinstance(server.next_request(), Received)
            assert server.next_request() is NEED_DATA
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 20 * len(frame)


def test_the_receive_buffer_stays_bounded_when_the_sender_is_always_one_frame_ahead():
    frame = frame_of(write(1000))
    server = server_after(frame)
    tracemalloc.start()
    try:
        for _ in range(1000):
            server.receive(frame)
            assert isinstance(server.next_request(), Received)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 20 * len(frame)


def test_an_idle_connection_does_not_hold_on_to_a_large_frame():
    frame = frame_of(write(1_000_000))
    tracemalloc.start()
    try:
        server = server_after(frame + frame[:5])
        assert isinstance(server.next_request(), Received)
        assert server.next_request() is NEED_DATA
        held, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert held < 100_000


# --- what may come when ---------------------------------------------------------------------------


@pytest.mark.parametrize("operation", Operation)
@pytest.mark.parametrize("state", [ConnectionState.FRESH, ConnectionState.OPEN])
def test_the_server_accepts_each_request_type_only_if_allowed_at_that_point_of_the_connection(
    state, operation
):
    request = SAMPLES[operation]
    before = [] if state is ConnectionState.FRESH else [frame_of(GetDetails(KEY))]
    server = server_after(*before, frame_of(request))
    for _ in before:
        assert isinstance(server.next_request(), Received)
    taken = server.next_request()
    if operation in NEXT_STATE[state]:
        assert taken.request == request
    else:
        assert taken == ProtocolViolation(
            "IDENTIFY is not allowed in this connection state", PROTOCOL_ERROR, 0
        )


def test_the_client_refuses_to_send_an_identify_request_after_its_first_request():
    assert Operation.IDENTIFY in NEXT_STATE[ConnectionState.FRESH]
    assert Operation.IDENTIFY not in NEXT_STATE[ConnectionState.OPEN]
    client = ClientConnection(LIMITS)
    client.request(Identify(), None)
    client.request(write(), None)
    with pytest.raises(LocalProtocolError, match="IDENTIFY"):
        client.request(Identify(), None)


def test_the_server_reports_a_second_identify_request_as_a_protocol_violation():
    identify = frame_of(Identify(api_key="secret"))
    server = server_after(identify, identify)
    assert server.next_request().request == Identify(api_key="secret")
    assert isinstance(server.next_request(), ProtocolViolation)


# --- violations -----------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("head", "reason"),
    [
        (header(version=0), "version 0"),
        (header(version=1), "version 1"),
        (header(version=6), "version 6"),
        (header(version=2**32 - 1), "version"),
        (header(version=3 << 24), "version"),  # the other byte order
        (header(compression=2), "compression 2"),
        (header(compression=255), "compression 255"),
        (header(compression=1), "dictionary"),
        (header(type=1, compression=1), "dictionary"),
        (header(length=4, plain=5), "two lengths"),
        (header(length=5, plain=4), "two lengths"),
        (header(length=4, plain=2**32 - 1), "the limit is"),
    ],
)
def test_an_invalid_header_closes_the_connection_before_its_body_is_read(head, reason):
    violation = server_after(head).next_request()
    assert reason in violation.reason
    assert violation.farewell is None


@pytest.mark.parametrize(
    ("type", "length"),
    [
        (3, LIMITS.max_request_size + 1),
        (3, 2**32 - 1),
        (99, 2**32 - 1),
        *[(type, 1008) for type in (1, 2, 4, 5, 6, 7, 8, 9, 14, 1000, 1001)],
    ],
)
def test_an_oversized_request_gets_a_protocol_error_response(type, length):
    """Guards against a client that treats the silence as unknown, and resends indefinitely."""
    violation = server_after(header(type=type, length=length)).next_request()
    assert violation.farewell == PROTOCOL_ERROR
    assert "the limit is" in violation.reason


def test_a_frame_header_is_checked_for_version_then_compression_then_size():
    everything = header(version=9, type=99, length=2**32 - 1, plain=1, compression=9)
    assert "version 9" in server_after(everything).next_request().reason
    less = header(type=99, length=2**32 - 1, plain=1, compression=9)
    assert "compression 9" in server_after(less).next_request().reason
    lesser = header(type=99, length=2**32 - 1, plain=1)
    assert "the limit is" in server_after(lesser).next_request().reason


@pytest.mark.parametrize("type", [0, 10, 11, 12, 13, 15, 16, 99, 100, 999, 1002, 2**32 - 1])
def test_an_unknown_message_type_is_reported_before_its_body_is_read(type):
    violation = server_after(header(type=type, length=100), b"x" * 30).next_request()
    assert violation == ProtocolViolation(f"unknown message type {type}", PROTOCOL_ERROR, 70)
    whole = server_after(header(type=type, length=100), b"x" * 130).next_request()
    assert whole.still_to_come == 0


def test_an_invalid_protocol_version_2_request_gets_an_error_frame_in_version_2_format():
    violation = server_after(header(version=2, type=99, length=50), b"x" * 20).next_request()
    assert violation.farewell == bytes.fromhex("0200000006000000000000000000000000")
    assert violation.still_to_come == 30


@pytest.mark.parametrize("operation", Operation)
def test_an_undecodable_request_body_gets_a_protocol_error_response(operation):
    violation = server_after(header(type=operation, length=1), b"\xc1").next_request()
    assert violation.farewell == PROTOCOL_ERROR
    assert violation.reason.startswith(operation.name)


def test_a_truncated_request_body_gets_a_protocol_error_instead_of_zero_padding():
    """The reference pads fixed bodies and would read the missing field as 0."""
    frame = frame_of(GetDetails(KEY))
    body = frame[HEADER_SIZE:-1]
    violation = server_after(header(type=1, length=len(body)), body).next_request()
    assert violation.farewell == PROTOCOL_ERROR


def test_the_server_discards_all_input_after_a_protocol_violation():
    server = server_after(header(version=9))
    violation = server.next_request()
    server.receive(frame_of(write()) * 100)
    assert server.next_request() is violation
    assert server.unread == 0


def test_requests_received_before_a_protocol_violation_are_still_processed():
    server = server_after(frame_of(write()) + header(version=9) + b"rest")
    assert server.next_request().request == write()
    assert isinstance(server.next_request(), ProtocolViolation)


def test_a_server_connection_counts_received_bytes_as_unread_until_their_request_is_decoded():
    frame = frame_of(write())
    server = server_after(frame + frame[:20])
    assert server.unread == len(frame) + 20
    assert server.next_request().size == len(frame)
    assert server.unread == 20


@settings(deadline=None, max_examples=200)
@given(st.binary(max_size=400))
def test_random_bytes_never_crash_the_request_parser(data):
    server = server_after(data)
    for _ in range(len(data) // HEADER_SIZE + 2):
        if not isinstance(server.next_request(), Received):
            break
    else:
        raise AssertionError("more requests than the bytes can hold")
    assert server.unread <= len(data)


@settings(deadline=None, max_examples=300)
@given(st.sampled_from(FRAMES), st.data())
def test_a_corrupted_frame_never_crashes_the_request_parser(frame, data):
    spoiled = bytearray(frame)
    for _ in range(data.draw(st.integers(1, 3))):
        spoiled[data.draw(st.integers(0, len(frame) - 1))] = data.draw(st.integers(0, 255))
    message = server_after(bytes(spoiled)).next_request()
    assert isinstance(message, Received | ProtocolViolation) or message is NEED_DATA


@settings(deadline=None, max_examples=300)
@given(st.sampled_from([v for v in section("canonical") if not v.is_request]), st.data())
def test_the_log_client_raises_nothing_but_a_protocol_error_for_a_corrupted_response(vector, data):
    spoiled = bytearray(vector.frame)
    for _ in range(data.draw(st.integers(1, 3))):
        spoiled[data.draw(st.integers(0, len(spoiled) - 1))] = data.draw(st.integers(0, 255))
    client = client_after(bytes(spoiled))
    try:
        client.next_response(data.draw(st.sampled_from(Operation)))
    except RemoteProtocolError:
        with pytest.raises(RemoteProtocolError):
            client.next_response(Operation.WRITE)


# --- responses ------------------------------------------------------------------------------------


def test_a_response_echoes_the_correlation_id_or_its_absence():
    for correlation in (CORRELATION, None):
        for response in (
            Appended((5,)),
            VersionConflict(KEY, 1, 2),
            Unknown("disk"),
            Failure(10004),
        ):
            frame = ServerConnection(LIMITS).response(
                received(Operation.WRITE, correlation), response
            )
            assert client_after(frame).next_response(Operation.WRITE).correlation == correlation


def test_a_version_conflict_response_omits_the_aggregate_key_on_the_wire():
    frame = ServerConnection(LIMITS).response(received(Operation.WRITE), VersionConflict(KEY, 1, 2))
    responded = client_after(frame).next_response(Operation.WRITE)
    assert responded.response == VersionConflict(None, 1, 2)


def test_the_response_to_a_multi_aggregate_write_has_no_versions():
    frame = ServerConnection(LIMITS).response(received(Operation.WRITE), Appended((5, 9)))
    assert client_after(frame).next_response(Operation.WRITE).response == Appended(())


def test_an_oversized_response_becomes_an_error_response():
    """The reference drops it, and its client waits indefinitely."""
    small = Limits(max_frame_size=1000)
    batch = Batch(1, UUID(int=1), None, 0, (Event(1, 1, None, 0, 1, 0, b"x" * 1000),))
    frame = ServerConnection(small).response(received(Operation.READ), Page((batch,), None))
    responded = client_after(frame, limits=small).next_response(Operation.READ)
    assert isinstance(responded.response, Unknown)
    assert responded.correlation == CORRELATION


def test_responding_to_a_read_with_a_version_conflict_raises_type_error():
    with pytest.raises(TypeError):
        ServerConnection(LIMITS).response(received(Operation.READ), VersionConflict(KEY, 1, 2))


@pytest.mark.parametrize("operation", Operation)
def test_a_client_that_receives_a_protocol_error_frame_reports_not_understood_and_refuses_further_use(
    operation,
):
    client = client_after(PROTOCOL_ERROR + b"more")
    assert client.next_response(operation) == (NotUnderstood(), None)
    with pytest.raises(RemoteProtocolError, match="is closing the connection"):
        client.next_response(operation)
    with pytest.raises(LocalProtocolError):
        client.request(write(), None)


@pytest.mark.parametrize(
    ("head", "reason"),
    [
        (header(version=2, type=3), "version 2"),
        (header(version=4, type=3), "version 4"),
        (header(type=2), "message type 2"),
        (header(type=8), "message type 8"),
        (header(type=3, length=1008), "the limit is 1007"),
        (header(type=7, length=1008), "the limit is 1007"),
        (header(type=6, length=1008), "the limit is 1007"),
        (header(type=3, length=2, plain=3), "two lengths"),
        (header(type=3, compression=1), "dictionary"),
        (header(type=3, compression=7), "compression 7"),
    ],
)
def test_the_client_raises_a_protocol_error_on_an_invalid_response_header_and_ignores_later_bytes(
    head, reason
):
    client = client_after(head)
    with pytest.raises(RemoteProtocolError, match=reason):
        client.next_response(Operation.WRITE)
    client.receive(frame_of(write()))
    assert not client.has_unread
    with pytest.raises(RemoteProtocolError, match=reason):
        client.next_response(Operation.WRITE)


def test_the_client_rejects_an_oversized_response_from_its_header_alone():
    head = header(type=2, length=LIMITS.max_frame_size + 1)
    with pytest.raises(RemoteProtocolError, match="the limit is"):
        client_after(head).next_response(Operation.READ)
    at_the_limit = header(type=2, length=LIMITS.max_frame_size)
    assert client_after(at_the_limit).next_response(Operation.READ) is NEED_DATA


def test_the_client_raises_a_protocol_error_on_a_read_response_to_a_write():
    page = ServerConnection(LIMITS).response(received(Operation.READ), Page((), None))
    with pytest.raises(RemoteProtocolError, match="message type 2 in response to WRITE"):
        client_after(page).next_response(Operation.WRITE)


def test_the_client_reports_unread_bytes_after_a_duplicate_response():
    frame = ServerConnection(LIMITS).response(received(Operation.READ), Page((), None))
    client = client_after(frame + frame)
    assert client.next_response(Operation.READ).response == Page((), None)
    assert client.has_unread


def test_the_client_raises_a_protocol_error_on_an_undecodable_response():
    client = client_after(header(type=3, length=2) + b"\x91\xc0")
    with pytest.raises(RemoteProtocolError, match="WriteResponse has 2 fields, not 1"):
        client.next_response(Operation.WRITE)


# --- sizes of requests ----------------------------------------------------------------------------


def delete_of(count: int, expected: int | None = None) -> Delete:
    keys = [AggregateKey(UUID(int=1), UUID(int=2), UUID(int=n)) for n in range(count)]
    return Delete(UUID(int=7), tuple(DeletePart(key, expected, False, False) for key in keys))


def test_the_client_encodes_a_delete_of_16_aggregates_and_rejects_one_of_17_as_too_large():
    assert len(ClientConnection(LIMITS).request(delete_of(16), None)) <= HEADER_SIZE + 1007
    with pytest.raises(RequestTooLargeError, match="the limit is 1007"):
        ClientConnection(LIMITS).request(delete_of(17), None)


def test_a_read_request_body_is_limited_to_1007_bytes():
    def read_with(types: int, last: int) -> Read:
        return Read(KEY, ReadFilters(1, None, (2**64 - 1,) * types + (last,)))

    # 9 bytes a large type; the last one's width brings it to the byte.
    for last, fits in ((2**32, True), (0x10000, True)):
        body = len(ClientConnection(LIMITS).request(read_with(50, last), None)) - HEADER_SIZE
        assert (body <= 1007) is fits
    sizes = set()
    for types in range(90, 130):
        for last in (1, 0x80, 0x100, 0x10000, 2**32):
            try:
                frame = ClientConnection(LIMITS).request(read_with(types, last), None)
            except RequestTooLargeError:
                continue
            sizes.add(len(frame) - HEADER_SIZE)
            assert isinstance(server_after(frame).next_request(), Received)
    assert max(sizes) <= 1007
    assert max(sizes) > 1000


def test_a_write_larger_than_the_limit_is_rejected_before_anything_is_sent():
    small = Limits(max_request_size=500)
    client = ClientConnection(small)
    with pytest.raises(RequestTooLargeError, match="the limit is 500") as caught:
        client.request(write(500), None)
    assert caught.value.outcome.value == "not_sent"
    assert isinstance(client.request(write(100), None), bytes)


def test_an_unencodable_request_is_rejected_before_anything_is_sent():
    part = write().parts[0]
    for request in (
        Write(UUID(int=7), (part, part)),
        Write(UUID(int=7), (part._replace(expected_version=-1),)),
        Write(UUID(int=7), (part._replace(events=(part.events[0]._replace(iv=b"short"),)),)),
    ):
        with pytest.raises(LocalProtocolError) as caught:
            ClientConnection(LIMITS).request(request, None)
        assert caught.value.outcome.value == "not_sent"


def test_a_request_that_fails_to_encode_leaves_the_connection_state_unchanged():
    client = ClientConnection(LIMITS)
    with pytest.raises(LandedError):
        client.request(Identify(api_key="x" * 2000), None)
    client.request(Identify(), None)


# --- secrets --------------------------------------------------------------------------------------


def test_identify_credentials_never_appear_in_a_request_or_violation_repr():
    secrets = ("PUBLIC", "NONCE", "SIGNATURE", "APIKEY", "DICT")
    identify = Identify(*secrets)
    frame = frame_of(identify)
    shown = repr(identify) + str(identify) + repr(server_after(frame).next_request())
    assert not any(secret in shown for secret in secrets)
    spoiled = frame[:-1] + b"\xc1"
    assert not any(secret in repr(server_after(spoiled).next_request()) for secret in secrets)


def test_the_response_to_an_identify_request_without_authentication_has_only_empty_fields():
    frame = ServerConnection(LIMITS).response(received(Operation.IDENTIFY), Identified())
    assert client_after(frame).next_response(Operation.IDENTIFY).response == Identified()
    assert frame[HEADER_SIZE:].endswith(b"\xc0\xc0\xc0\xc0")


def test_a_trim_response_is_encoded_as_a_one_element_array():
    frame = ServerConnection(LIMITS).response(received(Operation.TRIM, None), Trimmed())
    assert frame[HEADER_SIZE:] == b"\x91\xc0"


def test_a_write_with_no_events_for_an_aggregate_round_trips_through_the_codec():
    """The rules reject it (2000), so that its response is the same everywhere."""
    empty = Write(UUID(int=7), (Part(KEY, (), 0, True, True),))
    assert server_after(frame_of(empty)).next_request().request == empty


@pytest.mark.parametrize(
    ("events", "aggregates", "words"),
    [
        (EVENTS_MAX + 1, 1, f"{EVENTS_MAX + 1} events"),
        (EVENTS_MAX // 8, 9, "events"),
        (1, AGGREGATES_MAX + 1, ""),
    ],
)
@pytest.mark.parametrize("version", [2, 3])
def test_a_request_with_too_many_items_is_rejected_before_they_are_allocated(
    events, aggregates, words, version
):
    """Guards against one request of a few megabytes that keeps a server busy for seconds."""
    few = (Event.new(1, b"", client_seq=0, event_id=None),) * events
    keys = [AggregateKey(UUID(int=0), UUID(int=0), UUID(int=n)) for n in range(aggregates)]
    requested = Write(
        ClientId(UUID(int=7)), tuple(Part(key, few, None, True, False) for key in keys)
    )
    if version == 2:
        body = bytearray([0, *bytes(16), 0, *aggregates.to_bytes(8, "little")])
        for part in requested.parts:
            fixed_width.KEY.write(body, [bytes(16)] * 2 + [part.key.id.bytes])
            fixed_width.WRITE_PART.write(body, (part.events, True, None, False))
    else:
        body = encode_request(requested, None)
        with pytest.raises(RequestTooLargeError, match="Split it"):
            ClientConnection(Limits()).request(requested, None)
    server = ServerConnection(Limits())
    server.receive(frame(Operation.WRITE, bytes(body), version=version))
    found = server.next_request()
    assert isinstance(found, ProtocolViolation)
    assert words in found.reason
    assert found.farewell, "it learns that nothing was applied"


def test_the_server_frees_its_receive_buffer_after_decoding_a_large_request():
    """Guards against connections that keep the memory of their largest request for as long as they are open."""
    frame = ClientConnection(LIMITS).request(
        Write.to(
            KEY,
            [Event.new(1, bytes(10**7), client_seq=0, event_id=None)],
            client_id=KEY.id,
            expected_version=None,
        ),
        None,
    )
    server = ServerConnection(LIMITS)
    server.receive(frame)
    assert isinstance(server.next_request(), Received)
    assert len(server._buffer._data) == 0
    server.receive(frame[:-1])
    server.discard()
    assert server.unread == 0
