"""Equivalent encodings of a JSON document have the same fingerprint, and different documents do not."""

from __future__ import annotations

import hashlib
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from landed.base.fingerprint import (
    NotExactError,
    canonical_json,
    fingerprint_raw,
    join_parts,
    parse_json,
)

DOCUMENTS = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**130), 2**130)
    | st.floats(allow_nan=False, allow_infinity=False)
    | st.text(st.characters(exclude_categories=["Cs"])),
    lambda inner: (
        st.lists(inner) | st.dictionaries(st.text(st.characters(exclude_categories=["Cs"])), inner)
    ),
    max_leaves=20,
)


@pytest.mark.slow
@given(DOCUMENTS)
def test_canonicalizing_json_preserves_the_document_and_is_idempotent(document) -> None:
    canonical = canonical_json(document)
    assert document == json.loads(canonical)
    assert canonical == canonical_json(parse_json(canonical))


@pytest.mark.slow
@given(DOCUMENTS)
def test_json_formatting_does_not_affect_the_fingerprint(document) -> None:
    spelled = json.dumps(document, indent=2, ensure_ascii=True).encode()
    assert canonical_json(document) == canonical_json(parse_json(spelled))


@pytest.mark.parametrize(
    ("number", "printed"),
    [
        (1e-6, "0.000001"),
        (1e-7, "1e-7"),
        (1.5e-5, "0.000015"),
        (-0.0, "0"),
        (4.50, "4.5"),
        (1.234e-10, "1.234e-10"),
        (333333333.33333329, "333333333.3333333"),
        (1.0, "1"),
        (1e2, "100"),
        (2**53 + 1, "9007199254740993"),
        (-(2**64), "-18446744073709551616"),
        (1e300, "1e+300"),
    ],
)
def test_canonical_json_formats_numbers_as_ecmascript_does(number: float, printed: str) -> None:
    assert printed.encode() == canonical_json(number)


def test_canonical_json_sorts_object_keys_by_utf16_code_units() -> None:
    # The example of RFC 8785, 3.2.3: the surrogate pair sorts before U+FB33.
    assert b'{"\xe2\x82\xac":1,"\xf0\x9f\x98\x80":2,"\xef\xac\xb3":3}' == canonical_json(
        {"\u20ac": 1, "\ufb33": 3, "\U0001f600": 2}
    )


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (b"[" * 65 + b"]" * 65, "too_deep"),
        (b'{"a":1,"b":2,"a":1}', "repeated_member"),
        (b'[{"a":{"x":1,"x":1}}]', "repeated_member"),
        (b"9007199254740993.0", "number_out_of_domain"),
        (b"1e400", "number_out_of_domain"),
        (b"NaN", "number_out_of_domain"),
        (b"9" * 100_000, "number_out_of_domain"),
        (b'"\xff"', "encoding"),
        (b"{", "syntax"),
        (b"", "syntax"),
    ],
)
def test_a_value_that_canonical_json_cannot_represent_is_rejected_with_a_reason(
    data: bytes, reason: str
) -> None:
    with pytest.raises(NotExactError) as caught:
        parse_json(data)
    assert reason == caught.value.reason


def test_the_json_parser_does_not_count_brackets_inside_strings_toward_its_nesting_limit() -> None:
    text = '"' + "[" * 1000 + r"\"[" + '"'
    assert json.loads(text) == parse_json(text.encode())


@pytest.mark.slow
@given(st.lists(st.binary()), st.lists(st.binary()))
def test_different_lists_of_byte_strings_never_encode_to_the_same_hash_input(
    one: list[bytes], other: list[bytes]
) -> None:
    assert (one == other) == (join_parts(one) == join_parts(other))


def test_a_raw_fingerprint_is_the_sha256_of_the_unmodified_bytes() -> None:
    assert hashlib.sha256(b" {}").digest() == fingerprint_raw(b" {}").digest
