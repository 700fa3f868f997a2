"""The codec of message bodies: round trips, alternative encodings and invalid input."""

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
from landed.log.protocol.messages import Operation, frame
from tests.log.protocol import msgpack_variants
from tests.log.protocol.strategies import any_request, any_success, correlations
from tests.log.protocol.vectors import successes
from tests.support.log_server import HEADER, Received, encode_response, take_request

KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
EVENT = Event.new(1, b"deposit", client_seq=5, event_id=UUID(int=9))

BODIES = [(vector.operation, vector.body) for vector in successes("canonical")]
relaxed = settings(deadline=None, suppress_health_check=[HealthCheck.too_slow])


def write(*events: Event, key: AggregateKey = KEY) -> Write:
    return Write.to(key, events, client_id=UUID(int=7), expected_version=0)


# --- round trips ----------------------------------------------------------------------------------


@pytest.mark.slow
@relaxed
@given(any_request, correlations)
def test_every_log_request_is_unchanged_after_encoding_and_decoding(sent, correlation):
    operation, request = sent
    body = codec.encode_request(request, correlation)
    assert take_request(bytearray(frame(operation, body, version=3)))[:2] == (request, correlation)


@pytest.mark.slow
@relaxed
@given(any_success, correlations)
def test_every_successful_log_response_is_unchanged_after_encoding_and_decoding(sent, correlation):
    operation, response = sent
    body = encode_response(Received(None, correlation, operation, 3), response)[HEADER.size :]
    assert codec.decode_response(operation, body) == (response, correlation)


# --- the fallback decoder agrees with the fast one ------------------------------------------------


@pytest.mark.slow
@relaxed
@given(st.sampled_from(BODIES), st.data())
def test_every_alternative_encoding_of_a_log_message_decodes_to_the_same_value(known, data):
    operation, body = known
    tree = msgpack_variants.parse(body)
    written = msgpack_variants.write(tree, lambda forms: data.draw(st.sampled_from(forms)))
    trailing = data.draw(st.binary(max_size=3))
    decode = codec.decode_response
    assert decode(operation, written + trailing) == decode(operation, body)


@relaxed
@given(st.sampled_from(BODIES), st.data())
def test_a_corrupted_log_message_is_rejected_or_the_fast_and_fallback_decoders_agree(known, data):
    operation, body = known
    position = data.draw(st.integers(0, len(body) - 1))
    corrupted = bytearray(body)
    match data.draw(st.sampled_from(["change", "cut", "insert", "remove"])):
        case "change":
            corrupted[position] = data.draw(st.integers(0, 255))
        case "cut":
            del corrupted[position:]
        case "insert":
            corrupted[position:position] = data.draw(st.binary(min_size=1, max_size=4))
        case "remove":
            del corrupted[position]
    assert_decoders_agree(operation, bytes(corrupted))


def assert_decoders_agree(operation: Operation, body: bytes) -> None:
    reader = codec._RESPONSES[operation].reader
    fast = reader.read_canonical(body)
    if fast is not None:
        assert reader.read_fallback(body) == fast
    decode = codec.decode_response
    try:
        decode(operation, body)
    except MalformedBodyError:
        # Only an identify response can be well-formed but invalid, by its access level.
        if fast is not None:
            assert operation is Operation.IDENTIFY


# --- invalid messages -----------------------------------------------------------------------------


@pytest.mark.parametrize("count", [6, 9])
def test_the_wire_codec_decodes_an_event_only_if_it_has_seven_or_eight_fields(count):
    def decode(fields: int):
        event = bytes([0x90 + fields]) + bytes.fromhex("0101c0010101a0c0c0")[:fields]
        return codec.decode_response(Operation.READ, PAGE_UP_TO_EVENTS + b"\x91" + event + b"\xc0")

    with pytest.raises(MalformedBodyError):
        decode(count)
    assert decode(7) == decode(8)


def test_the_wire_codec_rejects_an_identify_response_with_an_undefined_access_level():
    with pytest.raises(MalformedBodyError, match="access level 3"):
        codec.decode_response(Operation.IDENTIFY, bytes.fromhex("95c0c003c0c0"))


@pytest.mark.parametrize("code", [b"\xcf\x00\x00\x00\x01\x00\x00\x07\xd3", b"\xff"])
def test_the_wire_codec_rejects_an_error_response_whose_code_does_not_fit_in_32_bits(code):
    assert codec.decode_error(b"\x93\xc0\xcf" + bytes(6) + b"\x07\xd3\xa0") == (2003, "", None)
    with pytest.raises(MalformedBodyError):
        codec.decode_error(b"\x93\xc0" + code + b"\xa0")


# --- invalid requests -----------------------------------------------------------------------------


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
PAGE_UP_TO_BATCHES = bytes.fromhex("93c0")
PAGE_UP_TO_EVENTS = PAGE_UP_TO_BATCHES + bytes.fromhex("919501c410" + "11" * 16 + "c000")
PAGE_UP_TO_PAYLOAD = PAGE_UP_TO_EVENTS + bytes.fromhex("91980100c0000100")


@pytest.mark.parametrize(
    "body",
    [
        b"\xdd" + HUGE,
        PAGE_UP_TO_BATCHES + b"\xdd" + HUGE,
        PAGE_UP_TO_EVENTS + b"\xdd" + HUGE,
        PAGE_UP_TO_PAYLOAD + b"\xc6" + HUGE,
        PAGE_UP_TO_PAYLOAD + b"\xdb" + HUGE,
        PAGE_UP_TO_PAYLOAD + b"\xdd" + HUGE,
        PAGE_UP_TO_PAYLOAD + b"\xdd" + HUGE + b"\x00" * 1000,
        b"\x91" * 100_000,
        b"\x81" * 100_000,
    ],
)
def test_a_response_with_a_forged_length_or_nesting_depth_is_rejected_without_a_large_allocation(
    body,
):
    tracemalloc.start()
    try:
        with pytest.raises(MalformedBodyError):
            codec.decode_response(Operation.READ, body)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 2 * len(body) + 20_000


def test_non_canonical_messagepack_is_decoded_only_up_to_a_maximum_number_of_values():
    def payload_as_numbers(length: int) -> bytes:
        body = PAGE_UP_TO_PAYLOAD + b"\xdd" + length.to_bytes(4, "big") + b"\x07" * length
        return body + bytes.fromhex("c0c0")

    within = VALUES_MAX - 100
    page, _ = codec.decode_response(Operation.READ, payload_as_numbers(within))
    assert page.batches[0].events[0].value == b"\x07" * within
    with pytest.raises(MalformedBodyError, match="non-canonical encoding"):
        codec.decode_response(Operation.READ, payload_as_numbers(VALUES_MAX))
