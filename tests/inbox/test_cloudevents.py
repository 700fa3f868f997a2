"""CloudEvents over HTTP in binary, structured and batch mode."""

from __future__ import annotations

import base64
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from landed.inbox.classification import fingerprint_event
from landed.inbox.cloudevents import BATCH, STRUCTURED, parse_cloudevents
from landed.inbox.events import RejectedDelivery

ATTRIBUTES = {"id": "e1", "source": "/shop", "type": "invoice.finalized", "specversion": "1.0"}


def binary(body=b'{"a":1}', content_type="application/json", **changes):
    headers = {f"ce-{name}": [value] for name, value in {**ATTRIBUTES, **changes}.items()}
    if content_type is not None:
        headers["content-type"] = [content_type]
    return parse_cloudevents(headers, body)


def structured(document, content_type=STRUCTURED):
    body = document if isinstance(document, bytes) else json.dumps(document).encode()
    return parse_cloudevents({"content-type": [content_type]}, body)


def rejected(result):
    return isinstance(result, RejectedDelivery) and result.status == 400


def test_a_cloudevent_has_the_same_id_and_fingerprint_in_binary_structured_and_batch_mode():
    (a,) = binary(b'{"a": 1}')
    (b,) = structured({**ATTRIBUTES, "data": {"a": 1.0}})
    (c,) = structured(
        {**ATTRIBUTES, "data_base64": base64.b64encode(b'{"a":1}').decode()},
        f"{STRUCTURED}; charset=utf-8",
    )
    (d,) = structured([{**ATTRIBUTES, "data": {"a": 1}}], BATCH)
    assert len({(e.event_source, e.id, e.type) for e in (a, b, c, d)}) == 1
    assert len({fingerprint_event(e) for e in (a, b, c, d)}) == 1


def test_a_binary_cloudevent_with_an_empty_body_or_no_content_type_keeps_its_raw_bytes():
    assert binary(b"")[0].data == b""
    (event,) = binary(b"hello", content_type=None)
    assert (event.data, event.content_type) == (b"hello", None)


@pytest.mark.parametrize("body", [b"[]", b"null", b'"x"', b"", b"123", b"{", b"\xff"])
def test_a_structured_cloudevent_that_is_not_a_json_object_is_rejected(body):
    assert rejected(structured(body))


@pytest.mark.parametrize(
    "changes",
    [
        {"id": ""},
        {"source": ""},
        {"type": ""},
        {"specversion": "9.9"},
        {"example-extension": "x"},
        {"time": "yesterday"},
        {"id": "x" * 3000},
    ],
)
def test_a_cloudevent_with_invalid_attributes_is_rejected_in_every_content_mode(changes):
    assert rejected(binary(**changes))
    assert rejected(structured({**ATTRIBUTES, **changes}))
    assert rejected(structured([{**ATTRIBUTES, **changes}], BATCH))


def test_the_cloudevents_parser_rejects_a_plain_json_request_without_cloudevents_headers():
    headers = {"content-type": ["application/json"]}
    assert rejected(parse_cloudevents(headers, b"123"))


def test_a_cloudevent_with_duplicate_keys_in_its_data_keeps_the_whole_body_as_data():
    body = b'{"id":"e","source":"s","type":"t","specversion":"1.0","data":{"a":1,"a":2}}'
    (event,) = structured(body)
    assert (event.id, event.data) == ("e", body)
    assert rejected(structured(body.replace(b'"id":"e"', b'"id":"e","id":"f"')))


@pytest.mark.parametrize(
    ("sent", "meant"),
    [
        ("Euro %E2%82%AC%F0%9F%98%80", "Euro €😀"),  # the binding's own example
        ('"e1"', "e1"),
        ('  "a b"  ', "a b"),
        ('" a "', " a "),
        (r'"say \"hi\" \\ there"', r'say "hi" \ there'),
        ("%22quoted%22", '"quoted"'),
        ("%5c%c3%a9", "\\é"),
        ("100%", "100%"),
    ],
)
def test_a_quoted_or_encoded_cloudevents_header_is_decoded_as_the_http_binding_specifies(
    sent, meant
):
    """Otherwise one event could have two identities."""
    (event,) = binary(subject=sent)
    assert event.subject == meant


@pytest.mark.parametrize("sent", ["%C0%A0", "%ff", "a%C3", "%ED%A0%80", "caf\u00e9"])
def test_a_binary_cloudevent_with_a_header_value_that_is_not_utf_8_is_rejected(sent):
    assert rejected(binary(subject=sent))


@pytest.mark.slow
@given(
    st.recursive(
        st.none() | st.booleans() | st.integers() | st.text(max_size=5),
        lambda inner: (
            st.lists(inner, max_size=3)
            | st.dictionaries(st.sampled_from(["id", "data", "source", "x"]), inner, max_size=3)
        ),
        max_leaves=8,
    )
)
def test_the_cloudevents_parser_accepts_or_rejects_any_json_document_without_raising(document):
    for kind in (STRUCTURED, BATCH):
        result = structured(document, kind)
        assert isinstance(result, tuple | RejectedDelivery)


ENVELOPE = b'"specversion":"1.0","id":"e","source":"/s","type":"t"'


@pytest.mark.parametrize("kind", [STRUCTURED, BATCH])
@pytest.mark.parametrize(
    ("reason", "body"),
    [
        ("not_unicode", b"{" + ENVELOPE + rb',"data":"\ud800"}'),
        ("not_unicode", b"{" + ENVELOPE + rb',"data":{"a":["\udfff"]}}'),
        ("not_unicode", b"{" + ENVELOPE + rb',"datacontenttype":"text/plain","data":"\ud800"}'),
        ("not_unicode", b"{" + ENVELOPE.replace(b'"e"', rb'"\ud800"') + b"}"),
        ("not_unicode", b"{" + ENVELOPE + rb',"ext":"\ud800"}'),
        ("bad_syntax", b"{" + ENVELOPE + b',"data":{"a":1,"a":2}} x'),
        ("bad_syntax", b"{" + ENVELOPE + b',"data":12345678901234567890123} x'),
        ("bad_syntax", b"{" + ENVELOPE + b',"data":{"a":1,"a":' + b"9" * 5000 + b"}}"),
        ("bad_syntax", b"{" + ENVELOPE + b',"data":{"a":1,"a":2'),
    ],
)
def test_a_cloudevent_with_malformed_json_or_invalid_unicode_is_rejected_with_400(
    reason, body, kind
):
    whole = body if kind == STRUCTURED else b"[" + body + b"]"
    found = parse_cloudevents({"content-type": [kind]}, whole)
    assert isinstance(found, RejectedDelivery)
    assert (found.status, found.reason) == (400, reason)
