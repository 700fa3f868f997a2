"""A key is read the same on every replica, and a bad one is never replaced."""

from __future__ import annotations

from uuid import UUID

import pytest
from hypothesis import given
from hypothesis import strategies as st

from demo.accounts.headers import RequestKey, read_key
from landed._internal.idempotency_key import BadKeyError, key_text
from landed.log import ServiceIdentity

CLIENT = "0d9e9cd1-0000-4000-8000-000000000001"
IDENTITY = ServiceIdentity.from_config(CLIENT)
SOME_UUID = "8e03978e-40d5-43e8-bc93-6894a57f9324"


def read(*lines: str, scope: str = "", identity: ServiceIdentity = IDENTITY) -> RequestKey:
    return read_key(lines, identity, scope=scope)


def test_quoted_and_unquoted_idempotency_keys_map_to_the_same_event_id():
    assert read('"abc"').event_id == read("abc").event_id
    assert read('"abc";owner=me; n=1;q').event_id == read("abc").event_id
    assert read(f'"{SOME_UUID}"').event_id == UUID(SOME_UUID)


def test_a_uuid_idempotency_key_is_case_insensitive_with_or_without_a_caller_scope():
    for scope in ("", "alice"):
        upper = read(SOME_UUID.upper(), scope=scope)
        assert upper.event_id == read(SOME_UUID, scope=scope).event_id


def test_an_idempotency_key_is_parsed_as_a_uuid_only_in_the_dashed_form():
    assert read(SOME_UUID.replace("-", "")).event_id != UUID(SOME_UUID)
    assert read(f"urn:uuid:{SOME_UUID}").event_id != UUID(SOME_UUID)


@pytest.mark.parametrize(
    "value",
    [
        "",
        "   ",
        '""',
        '"   "',
        '"abc',
        'abc"',
        '"a" "b"',
        '"a", "b"',
        "a,b",
        "a b",
        "käse",
        '"käse"',
        "tab\there",
        '"\x07"',
        '"bad \\escape"',
        '"abc" ; owner=me',
        '"abc";',
        "x" * 256,
        '"' + "x" * 256 + '"',
        "x" * 300,
        "00000000-0000-0000-0000-000000000000",
        '"00000000-0000-0000-0000-000000000000"',
        "{abc}",
        "1;q=2",
    ],
)
def test_an_invalid_idempotency_key_is_rejected_instead_of_replaced_by_a_generated_key(value):
    with pytest.raises(BadKeyError):
        read(value)


def test_two_idempotency_key_headers_are_rejected_even_if_they_are_equal():
    with pytest.raises(BadKeyError, match="more than one"):
        read("abc", "abc")


def test_an_idempotency_key_of_255_characters_is_accepted():
    assert read("x" * 255).text == "x" * 255
    assert read('"' + "\\\\" * 255 + '"').text == "\\" * 255


def test_each_request_without_an_idempotency_key_gets_a_distinct_generated_key():
    first, second = read(), read()
    assert first.is_minted
    assert first.event_id != second.event_id
    assert read(first.echo).event_id == first.event_id


def test_the_same_idempotency_key_maps_to_different_event_ids_for_different_callers():
    ids = {read("abc", scope=scope).event_id for scope in ("", "alice", "bob")}
    ids |= {read(SOME_UUID, scope=scope).event_id for scope in ("", "alice", "bob")}
    # A scope must not be able to run into the text behind it.
    ids.add(read("bc", scope="a").event_id)
    ids.add(read("c", scope="ab").event_id)
    assert len(ids) == 8


def test_a_generated_idempotency_key_maps_to_the_same_event_id_only_for_the_same_caller():
    minted = read(scope="alice")
    assert read(minted.echo, scope="alice").event_id == minted.event_id
    assert read(minted.echo, scope="bob").event_id != minted.event_id


def test_a_missing_idempotency_key_is_rejected_when_keys_are_required():
    with pytest.raises(BadKeyError):
        read_key((), IDENTITY, scope="", is_required=True)


@given(st.text(alphabet=st.characters(min_codepoint=0x20, max_codepoint=0x7E), max_size=255))
def test_a_quoted_printable_idempotency_key_is_accepted_unless_it_is_blank_or_the_nil_uuid(text):
    quoted = '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'
    if not text.strip() or text == str(UUID(int=0)):
        with pytest.raises(BadKeyError):
            key_text(quoted)
    else:
        assert key_text(quoted) == text


@given(st.text(max_size=300))
def test_any_idempotency_key_header_is_rejected_or_yields_1_to_255_printable_ascii_characters(
    value,
):
    try:
        text = key_text(value)
    except BadKeyError:
        return
    assert 1 <= len(text) <= 255
    assert text.isascii()
    assert text.isprintable()
