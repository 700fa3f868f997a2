"""Signature verification: raw bytes, key rotation, bounded work and malformed input."""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from landed.base.errors import ConfigurationError
from landed.http.signing_keys import SigningKey
from landed.inbox.events import RejectedDelivery, Verified
from landed.inbox.signatures import TOKENS_MAX, HmacScheme, StandardScheme, verify
from landed.outbox.http_sink import HttpSink

NOW = 1_767_225_610_000_000
BODY = bytes.fromhex(
    "7b22616d6f756e745f63656e7473223a20353030302c20226e6f7465223a20226361665c7530306539205c2f206f"
    "6b222c20227a223a20312c202261223a20312e307d0a"
)
ONE = SigningKey(id="one", secret=b"landed-test-secret-1")
TWO = SigningKey(id="two", secret=b"landed-test-secret-2")
HEX_1 = "58276c529fec1453ede399036e93ea7c1da91ab0efb68773c9232b712a9d1883"
HEX_2 = "adab36981d1a0c2935319ac3e3b41c1700afe3c145fe5659586c8fbd80ca23ce"
B64_1 = "Eiw9x/+y0pymNF1ENLl6qKlbJkXQCnKf97/ma2jhqZA="
B64_2 = "Bdji3tuO+Dj/8jjhl+l3inkavgysbpC02BphrJ3VRoQ="
VENDOR = HmacScheme(keys=(ONE,), header="X-Signature")
STANDARD = StandardScheme(keys=(ONE,))


def vendor(signature, body=BODY, scheme=VENDOR, **more):
    headers = {"x-signature": [signature]}
    return verify(scheme, source="shop", headers=headers, body=body, now_us=NOW, **more)


def standard(signature, body=BODY, scheme=STANDARD, id="msg_0001", time="1767225600", **more):
    headers = {
        "webhook-id": [id],
        "webhook-timestamp": [time],
        "webhook-signature": [signature],
    }
    return verify(scheme, source="shop", headers=headers, body=body, now_us=NOW, **more)


def key_of(found):
    return found.key_id if isinstance(found, Verified) else found.reason


def test_a_known_good_signature_verifies_the_raw_body_but_not_a_truncated_or_reformatted_body():
    assert len(BODY) == 68
    assert key_of(vendor(f"t=1767225600,v1={HEX_1}")) == "one"
    assert key_of(standard(f"v1,{B64_1}")) == "one"
    compact = json.dumps(json.loads(BODY), separators=(",", ":")).encode()
    for body in (BODY[:-1], compact):
        assert key_of(vendor(f"t=1767225600,v1={HEX_1}", body)) == "unauthenticated"
        assert key_of(standard(f"v1,{B64_1}", body)) == "unauthenticated"


@pytest.mark.parametrize("keys", [(ONE,), (TWO,), (ONE, TWO), (TWO, ONE)])
@pytest.mark.parametrize("order", [(0, 1), (1, 0)])
def test_during_key_rotation_one_signature_by_any_configured_key_verifies_the_webhook(keys, order):
    hexes, texts = [HEX_2, HEX_1], [B64_2, B64_1]
    header = "t=1767225600," + ",".join(f"v1={hexes[n]}" for n in order)
    found = vendor(header, scheme=replace(VENDOR, keys=keys))
    assert isinstance(found, Verified)
    assert found.key_id in {key.id for key in keys}
    tokens = " ".join(f"v1,{texts[n]}" for n in order)
    found = standard("v9,junk nocomma " + tokens, scheme=StandardScheme(keys=keys))
    assert isinstance(found, Verified)
    assert found.key_id in {key.id for key in keys}


def test_a_signature_by_an_expired_or_not_yet_valid_key_is_rejected():
    for late in (
        replace(ONE, not_after_us=NOW),
        replace(ONE, not_before_us=NOW + 1),
    ):
        assert key_of(standard(f"v1,{B64_1}", scheme=StandardScheme(keys=(late,)))) == (
            "unauthenticated"
        )


def test_approved_replay_accepts_an_old_timestamp_but_never_a_wrong_signature():
    old = str(1767225610 - 360)
    signed = f"msg_0001.{old}.".encode() + BODY
    value = base64.b64encode(hmac.digest(ONE.secret, signed, hashlib.sha256)).decode()
    assert standard(f"v1,{value}", time=old) == RejectedDelivery(
        status=401,
        reason="timestamp_out_of_range",
        detail="The signed timestamp is too far from the current time.",
    )
    approved = standard(f"v1,{value}", time=old, is_stale_approved=True)
    assert approved.result == "verified-stale-approved"
    assert key_of(standard(f"v1,{B64_1}", time=old, is_stale_approved=True)) == "unauthenticated"


def test_webhook_verification_fails_if_the_valid_signature_is_beyond_the_maximum_number_tried():
    junk = " ".join(["v1," + base64.b64encode(b"x" * 32).decode()] * (TOKENS_MAX - 1))
    assert key_of(standard(f"{junk} v1,{B64_1}")) == "one"
    assert key_of(standard(f"{junk} v1,eA== v1,{B64_1}")) == "unauthenticated"
    assert key_of(standard("v1,x " * 10_000)) == "unauthenticated"


@given(st.text(max_size=200), st.text(max_size=40), st.text(max_size=20), st.binary(max_size=80))
def test_webhook_signature_verification_rejects_random_input_without_raising(
    signature, id, time, body
):
    assert isinstance(standard(signature, body, id=id, time=time), RejectedDelivery)
    assert isinstance(vendor(signature, body), RejectedDelivery)


def test_the_repr_of_a_signing_key_or_scheme_omits_the_secret():
    assert "landed-test-secret" not in repr(ONE) + repr(STANDARD) + repr(VENDOR)


def hmac_scheme(**key):
    return HmacScheme(keys=(ONE, SigningKey(id="k2", **key)), header="x-signature")


def standard_scheme(**key):
    return StandardScheme(keys=(ONE, SigningKey(id="k2", **key)))


def http_sink(**key):
    return HttpSink("https://partner.example", keys=(ONE, SigningKey(id="k2", **key)))


@pytest.mark.parametrize("declare", [hmac_scheme, standard_scheme, http_sink])
@pytest.mark.parametrize(
    "key",
    [
        {},
        {"secret": b""},
        {"secret": b"fifteen bytes !"},
        {"secret": b" " * 32},
        {"public": b"a public key, cut short"},
        {"public": b"whpk_" + base64.b64encode(bytes(31))},
        {"secret": b"", "public": b""},
    ],
)
def test_an_empty_or_too_short_signing_key_is_rejected_at_construction(declare, key):
    with pytest.raises(
        ConfigurationError, match=r"k2( is invalid)?: (secret|public)= (is empty|has \d+ bytes)"
    ):
        declare(**key)


@pytest.mark.parametrize("declare", [hmac_scheme, http_sink])
def test_an_hmac_signature_scheme_rejects_a_signing_key_that_has_a_public_key_but_no_secret(
    declare,
):
    with pytest.raises(ConfigurationError, match=r"k2.* is empty"):
        declare(public=bytes(32))


@pytest.mark.parametrize("secret", [b"whsec_", b"whsec_c2hvcnQ=", b"whsec_c2hvcnQgYXMgd2VsbA=="])
def test_a_webhook_secret_that_is_empty_or_too_short_after_decoding_is_rejected(secret):
    """A prefix and an encoding can make a short secret look long enough."""
    with pytest.raises(ConfigurationError, match=r"k2.* (is empty|bytes)"):
        standard_scheme(secret=secret)


def test_a_secret_with_the_whsec_prefix_verifies_both_standard_webhooks_and_stripe_signatures():
    """A secret must work in the form in which the provider shows it.

    The first is the published example of Standard Webhooks, which decodes the base64 after the prefix.
    Stripe signs with the whole string.
    """
    issued = SigningKey(id="issued", secret=b"whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
    found = standard(
        "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
        b'{"test": 2432232314}',
        StandardScheme(keys=(issued,)),
        id="msg_p5jXN8AQM9LWM0D4loKWxJek",
        time="1614265330",
        is_stale_approved=True,
    )
    assert key_of(found) == "issued"
    value = hmac.digest(issued.secret, b"1767225600." + BODY, hashlib.sha256).hex()
    stripe = HmacScheme(keys=(issued,), header="X-Signature")
    assert key_of(vendor(f"t=1767225600,v1={value}", scheme=stripe)) == "issued"


def test_secret_with_invalid_base64_is_rejected_with_a_clear_error():
    with pytest.raises(ConfigurationError, match="is not valid base64 after"):
        standard_scheme(secret=b"whsec_a secret with spaces in it")


def test_verifying_a_webhook_with_many_forged_signatures_computes_one_hmac_per_signing_key(
    monkeypatch,
):
    digests = []
    real = hmac.digest
    monkeypatch.setattr(hmac, "digest", lambda *given: digests.append(1) or real(*given))
    keys = tuple(replace(ONE, id=str(n), secret=b"secret number %04d" % n) for n in range(8))
    junk = base64.b64encode(bytes(32)).decode()
    assert key_of(standard(f"v1,{junk} " * 20, scheme=StandardScheme(keys=keys))) == (
        "unauthenticated"
    )
    bogus = ",".join(["t=1767225600", *["v1=" + "00" * 32] * 20])
    assert key_of(vendor(bogus, scheme=replace(VENDOR, keys=keys))) == "unauthenticated"
    assert len(digests) == 2 * len(keys)
    checked = []
    public = tuple(SigningKey(id=str(n), public=bytes(32)) for n in range(8))
    tokens = ("v1a," + base64.b64encode(bytes(64)).decode() + " ") * 20
    standard(
        tokens,
        scheme=StandardScheme(keys=public),
        check_ed25519=lambda *given: checked.append(1) and False,
    )
    assert len(checked) == TOKENS_MAX * len(public)
