"""Well-known senders of webhooks: how each signs a delivery, and where it says which event it is.

Start with vendor.py. ``Webhook`` makes a sender of two functions of your own.
"""

from typing import Final

from landed.webhooks.vendors.payments import Paystack, Shopify, Square, Stripe
from landed.webhooks.vendors.services import GitHub, SendGrid, Slack, Twilio, Zendesk
from landed.webhooks.vendors.standards import CloudEvents, StandardWebhooks, Svix, Webhook
from landed.webhooks.vendors.vendor import Provider, ProviderEvent

_COMPANIES: Final = (Paystack, Shopify, Square, Stripe, GitHub, SendGrid, Slack, Twilio, Zendesk)
_WRITTEN: Final = {vendor.name: vendor.__name__ for vendor in _COMPANIES}


def written(name: str) -> str:
    """A sender or a recipient as people write it: ``Stripe``, whose events come under ``stripe``."""
    return _WRITTEN.get(name, name)


__all__ = [
    "CloudEvents",
    "GitHub",
    "Paystack",
    "Provider",
    "ProviderEvent",
    "SendGrid",
    "Shopify",
    "Slack",
    "Square",
    "StandardWebhooks",
    "Stripe",
    "Svix",
    "Twilio",
    "Webhook",
    "Zendesk",
    "written",
]
