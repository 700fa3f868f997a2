"""A client id proven by a key pair."""

import base64

import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from landed.log.protocol.key_pair import (
    AGE_MAX_MS,
    AHEAD_MAX_MS,
    WRONG_SIGNATURE,
    WRONG_TIME,
    client_id_of,
    verify_proof,
)
from landed.log.protocol.messages import ErrorResponse
from tests.log.protocol.vectors import named

PROOF = named("req_identify_rsa").value
SIGNED_MS = int(PROOF.nonce)


def test_a_valid_identity_proof_yields_the_client_id_derived_from_its_public_key():
    public = verify_proof(PROOF, SIGNED_MS)
    assert client_id_of(public) == named("res_identify_no_dict").value.client_id


@pytest.mark.parametrize(
    ("changes", "after_ms", "code"),
    [
        ({}, AGE_MAX_MS + 1, WRONG_TIME),
        ({}, -AHEAD_MAX_MS - 1, WRONG_TIME),
        ({"nonce": None}, 0, WRONG_TIME),
        ({"nonce": "9" * 5000}, 0, WRONG_TIME),
        ({"nonce": str(SIGNED_MS + 1)}, 0, WRONG_SIGNATURE),
        ({"signature": None}, 0, WRONG_SIGNATURE),
        ({"signature": "?"}, 0, WRONG_SIGNATURE),
        ({"public_key": "AAAA"}, 0, WRONG_SIGNATURE),
    ],
)
def test_an_expired_or_modified_identity_proof_is_rejected(changes, after_ms, code):
    assert verify_proof(PROOF._replace(**changes), SIGNED_MS + after_ms).code == code


@pytest.mark.parametrize("bits", [2048, 2056])
def test_an_identity_proof_with_an_oversized_rsa_key_or_exponent_is_rejected(bits):
    """Verifying such a key would take too much CPU time."""
    key = rsa.generate_private_key(65_537, bits)
    if bits == 2048:  # the two exponents change places
        its = key.private_numbers()
        public = rsa.RSAPublicNumbers(its.d, its.public_numbers.n)
        short = (65_537,) * 3
        key = rsa.RSAPrivateNumbers(its.p, its.q, *short, its.iqmp, public).private_key()
    form = (serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    signature = key.sign(PROOF.nonce.encode(), padding.PKCS1v15(), hashes.SHA256())
    proof = PROOF._replace(
        public_key=base64.b64encode(key.public_key().public_bytes(*form)).decode(),
        signature=base64.b64encode(signature).decode(),
    )
    assert verify_proof(proof, SIGNED_MS) == ErrorResponse(WRONG_SIGNATURE)
