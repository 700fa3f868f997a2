"""Providers: third parties that send webhooks to your application, or that its effects call."""

from typing import TYPE_CHECKING

from landed._internal.exports import import_on_use

if TYPE_CHECKING:
    from landed.effects.api import Smtp
    from landed.providers.adyen import Adyen
    from landed.providers.braintree import Braintree
    from landed.providers.mollie import Mollie
    from landed.providers.paypal import PayPal
    from landed.providers.services import (
        GitHub,
        Paddle,
        Paystack,
        SendGrid,
        Shopify,
        Slack,
        Square,
        Stripe,
        Twilio,
        Zendesk,
    )
    from landed.providers.standards import CloudEvents, StandardWebhooks, Svix, Webhook

__all__ = [
    "Adyen",
    "Braintree",
    "CloudEvents",
    "GitHub",
    "Mollie",
    "Paddle",
    "PayPal",
    "Paystack",
    "SendGrid",
    "Shopify",
    "Slack",
    "Smtp",
    "Square",
    "StandardWebhooks",
    "Stripe",
    "Svix",
    "Twilio",
    "Webhook",
    "Zendesk",
]

__getattr__ = import_on_use(
    __name__,
    {
        "landed.effects.api": ["Smtp"],
        "landed.providers.adyen": ["Adyen"],
        "landed.providers.braintree": ["Braintree"],
        "landed.providers.mollie": ["Mollie"],
        "landed.providers.paypal": ["PayPal"],
        "landed.providers.services": [
            "GitHub",
            "Paddle",
            "Paystack",
            "SendGrid",
            "Shopify",
            "Slack",
            "Square",
            "Stripe",
            "Twilio",
            "Zendesk",
        ],
        "landed.providers.standards": ["CloudEvents", "StandardWebhooks", "Svix", "Webhook"],
    },
)

_GENERIC = ("CloudEvents", "Smtp", "StandardWebhooks", "Svix", "Webhook")
_DISPLAY_NAMES = {name.lower(): name for name in __all__ if name not in _GENERIC}


def get_display_name(name: str) -> str:
    """Return the usual spelling of a source or API name, such as ``GitHub`` for ``github``."""
    return _DISPLAY_NAMES.get(name, name)
