"""Providers: the third parties that send webhooks to your application, or that its effects call."""

from landed.effects.sending.api import Smtp
from landed.webhooks.vendors import (
    CloudEvents,
    GitHub,
    Paystack,
    SendGrid,
    Shopify,
    Slack,
    Square,
    StandardWebhooks,
    Stripe,
    Svix,
    Twilio,
    Webhook,
    Zendesk,
)

__all__ = [
    "CloudEvents",
    "GitHub",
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
