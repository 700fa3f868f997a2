"""Finding references to a subject in stored content."""

from __future__ import annotations

import json
from urllib.parse import urlencode

import pytest

from landed._internal.mentions import BINARY, reference_pattern

PERSON = "jörg.o'neil+shop@example.org"


def finds(reference: str, content: str) -> bool:
    sought = reference_pattern(reference)
    return sought is not None and sought.search(content.encode()) is not None


@pytest.mark.parametrize(
    "content",
    [
        json.dumps({"to": PERSON}),
        json.dumps({"to": PERSON.upper()}),
        json.dumps({"text": f"Dear\n{PERSON}\nhello"}, ensure_ascii=False),
        json.dumps({"to": f"J <{PERSON}>"}).replace("<", "\\u003c").replace(">", "\\u003e"),
        json.dumps({"to": PERSON}).replace("+", "\\u002B").replace("'", "\\u0027"),
        urlencode({"to": PERSON, "amount": 5}),
        urlencode({"to": f"J <{PERSON}>"}),
    ],
)
def test_erasure_finds_an_email_address_however_the_sender_escaped_it(content: str) -> None:
    """Guards against an erasure that leaves what was sent as JSON in ASCII, or as a form."""
    assert finds(PERSON, content)


@pytest.mark.parametrize("size", [5, 17, 24, 46, 50, 64, 200])
@pytest.mark.parametrize("factor", [1, 2], ids=["protobuf", "avro"])
def test_erasure_finds_a_length_prefixed_string_in_a_binary_payload(size: int, factor: int) -> None:
    def encode(text: str) -> bytes:
        high, low = divmod(len(text) * factor, 128)
        return bytes([low + 128, high] if high else [low]) + text.encode() + b"B"

    name = "a" * size
    sought = reference_pattern(name)
    assert sought is not None
    assert sought.search(b"\x08\x01\n" + encode(name))
    assert not sought.search(b"\x08\x01\n" + encode(name + "b"))
    assert not finds(name, json.dumps([name + "b"]))


@pytest.mark.parametrize("value", [77, "77"])
def test_erasure_finds_a_field_in_json_nested_inside_a_json_string(value: object) -> None:
    envelope = json.dumps({"Message": json.dumps({"order_id": value})})
    assert finds("order/77", envelope)
    assert not finds("order/7", envelope)


def test_erasure_treats_cbor_without_control_bytes_as_a_binary_payload() -> None:
    assert BINARY.search(b"\xa1eemailoann@example.org")
    assert not BINARY.search("é, \N{GRINNING FACE}".encode())


def test_erasure_matches_a_long_number_such_as_a_phone_number_but_not_a_short_number() -> None:
    assert finds("4915112345678", '{"phone": "4915112345678"}')
    assert not finds("48100", '{"cents": 48100}')


def test_erasure_finds_an_id_with_a_json_escaped_slash_but_not_a_longer_id_that_contains_it() -> (
    None
):
    """Guards against an erasure that misses an order, or takes another one with it."""
    assert finds("order/77", json.dumps({"about": "order/77"}).replace("/", "\\/"))
    assert finds("order/7 a", json.dumps({"order_id": "7 a"}))
    for other in ("order/771", "reorder/77", "order/77-b", "order/77.5"):
        assert not finds("order/77", json.dumps({"about": other}))
    for other in ("mary+ann@example.org", "mary-ann@example.org", "ann@example.org.uk"):
        assert not finds("ann@example.org", json.dumps({"to": other}))
        assert not finds("ann@example.org", urlencode({"to": other}))
