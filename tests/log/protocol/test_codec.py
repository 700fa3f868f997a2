"""Bodies: what is written is read back, fast and by hand agree, and nothing else gets through."""

from __future__ import annotations

import tracemalloc
from uuid import UUID

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from landed.log.ids import AggregateKey
from landed.log.model import Event, Part, Write
from landed.log.protocol import codec
from landed.log.protocol.fields import VALUES_MAX, MalformedBodyError
from landed.log.protocol.messages import Operation
from tests.log.protocol import loose
from tests.log.protocol.loose import Node
from tests.log.protocol.strategies import any_request, any_success, correlations
from tests.log.protocol.vectors import requests, successes

KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
EVENT = Event.new(1, b"deposit", client_seq=5, event_id=UUID(int=9))

BODIES = [(True, v.operation, v.body) for v in requests("canonical")] + [
    (False, v.operation, v.body) for v in successes("canonical")
]
relaxed = settings(deadline=None, suppress_health_check=[HealthCheck.too_slow])


def reader(operation: Operation, *, is_request: bool):
    forms = codec._REQUESTS if is_request else codec._RESPONSES
    return forms[operation].reader


def read_fallback(operation: Operation, body: bytes, *, is_request: bool):
    return reader(operation, is_request=is_request).read_fallback(body)


def write(*events: Event, key: AggregateKey = KEY) -> Write:
    return Write.to(key, events, client_id=UUID(int=7), expected_version=0)


# --- there and back -------------------------------------------------------------------------------


@relaxed
@given(any_request, correlations)
def test_every_log_request_is_unchanged_after_encoding_and_decoding(sent, correlation):
    operation, request = sent
    body = codec.encode_request(request, correlation)
    assert decode_request(operation, body) == (request, correlation)


@relaxed
@given(any_success, correlations)
def test_every_successful_log_response_is_unchanged_after_encoding_and_decoding(sent, correlation):
    operation, response = sent
    body = codec.encode_response(response, correlation)
    assert codec.decode_response(operation, body) == (response, correlation)


# --- the slow way agrees with the fast one --------------------------------------------------------


@relaxed
@given(st.sampled_from(BODIES), st.data())
def test_every_alternative_encoding_of_a_log_message_decodes_to_the_same_value(known, data):
    is_request, operation, body = known
    tree = loose.parse(body)
    written = loose.write(tree, lambda forms: data.draw(st.sampled_from(forms)))
    trailing = data.draw(st.binary(max_size=3))
    decode = decode_request if is_request else codec.decode_response
    assert decode(operation, written + trailing) == decode(operation, body)


@relaxed
@given(st.sampled_from(BODIES), st.data())
def test_a_corrupted_log_message_is_rejected_or_the_fast_and_fallback_decoders_agree(known, data):
    is_request, operation, body = known
    position = data.draw(st.integers(0, len(body) - 1))
    spoiled = bytearray(body)
    match data.draw(st.sampled_from(["change", "cut", "insert", "remove"])):
        case "change":
            spoiled[position] = data.draw(st.integers(0, 255))
        case "cut":
            del spoiled[position:]
        case "insert":
            spoiled[position:position] = data.draw(st.binary(min_size=1, max_size=4))
        case "remove":
            del spoiled[position]
    agree(is_request, operation, bytes(spoiled))


def agree(is_request: bool, operation: Operation, body: bytes) -> None:
    fast = reader(operation, is_request=is_request).read_canonical(body)
    if fast is not None:
        assert read_fallback(operation, body, is_request=is_request) == fast
    decode = decode_request if is_request else codec.decode_response
    try:
        decode(operation, body)
    except MalformedBodyError:
        # What is rejected has no legal meaning, except one beyond the shape.
        if fast is not None:
            assert operation in {Operation.IDENTIFY, Operation.FEED}


# --- invalid messages -----------------------------------------------------------------------------


def spoil(tree: Node, path: tuple[int, ...], new: Node) -> Node:
    """Replace one node; in a map, 0 is the first key and 1 its value."""
    if not path:
        return new
    step, *rest = path
    if tree.kind == "map":
        pairs = [part for pair in tree.value for part in pair]
        pairs[step] = spoil(pairs[step], tuple(rest), new)
        return Node("map", list(zip(pairs[::2], pairs[1::2], strict=True)))
    items = list(tree.value)
    items[step] = spoil(items[step], tuple(rest), new)
    return Node("array", items)


FULL = Write.to(
    KEY,
    [EVENT._replace(iv=b"i" * 12)],
    client_id=UUID(int=7),
    user_id=UUID(int=8),
    expected_version=3,
)


EVENT_PATH = (3, 1, 0, 0)


@pytest.mark.parametrize("count", [6, 9])
def test_the_wire_codec_decodes_an_event_only_if_it_has_seven_or_eight_fields(count):
    tree = loose.parse(codec.encode_request(FULL, None))
    event = [Node("int", 1)] * 2 + [Node("nil", None)] + [Node("int", 1)] * 3
    event += [Node("bin", b"x"), Node("nil", None), Node("nil", None)]
    spoiled = spoil(tree, EVENT_PATH, Node("array", event[:count]))
    with pytest.raises(MalformedBodyError):
        decode_request(Operation.WRITE, loose.write(spoiled))
    eight = spoil(tree, EVENT_PATH, Node("array", event[:8]))
    seven = spoil(tree, EVENT_PATH, Node("array", event[:7]))
    assert decode_request(Operation.WRITE, loose.write(seven)) == decode_request(
        Operation.WRITE, loose.write(eight)
    )


@pytest.mark.parametrize("operation", [Operation.WRITE, Operation.DELETE])
def test_the_wire_codec_rejects_a_log_request_that_lists_an_aggregate_twice(operation):
    """Log rule M9; a decoder that kept the last one would drop a part in silence."""
    body = next(body for is_request, op, body in BODIES if is_request and op is operation)
    tree = loose.parse(body)
    ((key, part), *_) = tree.value[3].value
    twice = Node("map", [(key, part), (key, part)])
    for choose in (loose.first, lambda forms: forms[-1]):
        spoiled = loose.write(spoil(tree, (3,), twice), choose)
        with pytest.raises(MalformedBodyError, match="twice"):
            decode_request(operation, spoiled)


def test_the_wire_codec_rejects_a_write_that_lists_an_aggregate_twice_in_different_encodings():
    tree = loose.parse(codec.encode_request(write(EVENT), None))
    ((key, part),) = tree.value[3].value
    as_number = Node("array", [Node("int", 1), Node("int", 2), Node("int", 3)])
    spoiled = spoil(tree, (3,), Node("map", [(key, part), (as_number, part)]))
    with pytest.raises(MalformedBodyError, match="twice"):
        decode_request(Operation.WRITE, loose.write(spoiled))


def test_the_wire_codec_rejects_an_identify_response_with_an_undefined_access_level():
    with pytest.raises(MalformedBodyError, match="access level 3"):
        codec.decode_response(Operation.IDENTIFY, bytes.fromhex("95c0c003c0c0"))


@pytest.mark.parametrize("code", [b"\xcf\x00\x00\x00\x01\x00\x00\x07\xd3", b"\xff"])
def test_the_wire_codec_rejects_an_error_response_whose_code_does_not_fit_in_32_bits(code):
    assert codec.decode_error(b"\x93\xc0\xcf" + bytes(6) + b"\x07\xd3\xa0") == (2003, "", None)
    with pytest.raises(MalformedBodyError):
        codec.decode_error(b"\x93\xc0" + code + b"\xa0")


# --- what we will not send ------------------------------------------------------------------------


@pytest.mark.parametrize(
    "request_",
    [
        write(EVENT._replace(client_seq=-1)),
        write(EVENT._replace(client_seq=2**64)),
        write(EVENT._replace(client_seq=True)),
        write(EVENT._replace(event_ms=1.5)),
        write(EVENT._replace(value="text")),
        write(EVENT._replace(value=None)),
        write(EVENT._replace(event_id=str(UUID(int=1)))),
        write(EVENT._replace(event_id=5)),
        write(EVENT._replace(iv=b"short")),
        write(EVENT)._replace(client_id=None),
        write(EVENT)._replace(client_id=b"x" * 15),
        write(EVENT)._replace(user_id="someone"),
        Write(UUID(int=7), (Part(KEY, (EVENT,), -1, True, True),)),
        Write(UUID(int=7), (Part(KEY, (EVENT,), 0, 1, True),)),
        Write(UUID(int=7), (Part(KEY, (object(),), 0, True, True),)),
        Write(UUID(int=7), (Part(KEY, (EVENT,), 0, True, True),) * 2),
    ],
)
def test_encoding_a_request_with_a_value_the_protocol_cannot_represent_raises(request_):
    with pytest.raises(MalformedBodyError):
        codec.encode_request(request_, None)


@pytest.mark.parametrize("correlation", [b"", b"x" * 15, b"x" * 17, 5, "x" * 16])
def test_a_correlation_id_must_have_16_bytes(correlation):
    with pytest.raises(MalformedBodyError):
        codec.encode_request(write(EVENT), correlation)


# --- bounds ---------------------------------------------------------------------------------------

HUGE = (2**32 - 1).to_bytes(4, "big")
WRITE_UP_TO_PARTS = bytes.fromhex("94c0c410" + "44" * 16 + "c0")
WRITE_UP_TO_EVENTS = WRITE_UP_TO_PARTS + bytes.fromhex("8193" + ("c410" + "11" * 16) * 3 + "94")
WRITE_UP_TO_PAYLOAD = WRITE_UP_TO_EVENTS + bytes.fromhex("91980100c0000100")


@pytest.mark.parametrize(
    "body",
    [
        b"\xdd" + HUGE,
        WRITE_UP_TO_PARTS + b"\xdf" + HUGE,
        WRITE_UP_TO_EVENTS + b"\xdd" + HUGE,
        WRITE_UP_TO_PAYLOAD + b"\xc6" + HUGE,
        WRITE_UP_TO_PAYLOAD + b"\xdb" + HUGE,
        WRITE_UP_TO_PAYLOAD + b"\xdd" + HUGE,
        WRITE_UP_TO_PAYLOAD + b"\xdd" + HUGE + b"\x00" * 1000,
        b"\x91" * 100_000,
        b"\x81" * 100_000,
    ],
)
def test_a_request_with_a_forged_length_or_nesting_depth_is_rejected_without_a_large_allocation(
    body,
):
    tracemalloc.start()
    try:
        with pytest.raises(MalformedBodyError):
            decode_request(Operation.WRITE, body)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 2 * len(body) + 20_000


def test_non_canonical_messagepack_is_decoded_only_up_to_a_maximum_number_of_values():
    def payload_as_numbers(length: int) -> bytes:
        body = WRITE_UP_TO_PAYLOAD + b"\xdd" + length.to_bytes(4, "big") + b"\x07" * length
        return body + bytes.fromhex("c0c3c0c2")

    within = VALUES_MAX - 100
    request, _ = decode_request(Operation.WRITE, payload_as_numbers(within))
    assert request.parts[0].events[0].value == b"\x07" * within
    with pytest.raises(MalformedBodyError, match="non-canonical encoding"):
        decode_request(Operation.WRITE, payload_as_numbers(VALUES_MAX))


def decode_request(operation: Operation, body: bytes):
    return codec.REQUEST_READERS[operation](body)
