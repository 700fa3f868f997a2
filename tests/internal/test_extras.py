"""A feature that needs an extra says so when it is configured, and not at its first use."""

import base64
import sys

import pytest

from landed import ConfigurationError, Landed
from landed.inbox.signatures import find_ed25519_check
from landed.log.protocol.key_pair import KeyPair
from landed.providers import PayPal, SendGrid, StandardWebhooks

KEY = base64.b64encode(bytes(range(32))).decode()
USES = {
    "encryption": lambda: Landed("shop", encryption_keys=[KEY]),
    "paypal": lambda: PayPal("4JH86294D6297924G").load({}),
    "sendgrid": lambda: SendGrid(KEY).load({}),
    "sendgrid in a test": lambda: SendGrid().with_test_secret(),
    "ed25519": lambda: StandardWebhooks(f"whpk_{KEY}", name="shop").load({}),
    "key pair": lambda: KeyPair(b""),
}


@pytest.fixture(autouse=True)
def without_cryptography(monkeypatch):
    monkeypatch.setitem(sys.modules, "cryptography", None)
    find_ed25519_check.cache_clear()  # an earlier test may have found the package


@pytest.mark.parametrize("use", USES)
def test_a_feature_that_needs_cryptography_names_the_extra(use):
    with pytest.raises(ConfigurationError, match="with the encryption extra"):
        USES[use]()
