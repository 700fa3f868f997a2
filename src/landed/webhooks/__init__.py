"""The webhook inbox: events are verified, stored once, acknowledged, and handled in one transaction.

Start with ``Source`` in source.py.
"""

from landed.shared.extras import missing_extra_error

try:
    import sqlalchemy as _  # noqa: F401  # asked for here, so that its lack is one sentence
except ModuleNotFoundError as error:
    raise missing_extra_error(error) from None

from landed.effects.declaring.events import ReceivedEvent, TransportRef
from landed.effects.declaring.findings import Found, InProgress, NotFound, Tombstoned
from landed.effects.effect import Effect, Result
from landed.effects.job import Enqueued, Job
from landed.effects.records.effects import EffectRef
from landed.effects.rules.contract import (
    Ambiguity,
    Contract,
    EvidenceEvent,
    Expiry,
    Fence,
    Key,
    Lookup,
    PayloadEquality,
    SameKey,
    StatusMap,
    StoredErrors,
    Tombstone,
)
from landed.effects.rules.ordering import OrderPolicy
from landed.effects.rules.states import EffectState, Finality
from landed.effects.sending.api import Api
from landed.effects.sending.client import ApiClient, BlockedWriteError, SyncApiClient
from landed.effects.topic import Topic
from landed.shared.signing_key import SigningKey
from landed.webhooks.deliveries.producers import Invalid
from landed.webhooks.deliveries.signatures import HmacScheme, StandardScheme
from landed.webhooks.source import Source, WebhookResponse
from landed.webhooks.vendors import (
    CloudEvents,
    GitHub,
    Paystack,
    Provider,
    ProviderEvent,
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
    "Ambiguity",
    "Api",
    "ApiClient",
    "BlockedWriteError",
    "CloudEvents",
    "Contract",
    "Effect",
    "EffectRef",
    "EffectState",
    "Enqueued",
    "EvidenceEvent",
    "Expiry",
    "Fence",
    "Finality",
    "Found",
    "GitHub",
    "HmacScheme",
    "InProgress",
    "Invalid",
    "Job",
    "Key",
    "Lookup",
    "NotFound",
    "OrderPolicy",
    "PayloadEquality",
    "Paystack",
    "Provider",
    "ProviderEvent",
    "ReceivedEvent",
    "Result",
    "SameKey",
    "SendGrid",
    "Shopify",
    "SigningKey",
    "Slack",
    "Source",
    "Square",
    "StandardScheme",
    "StandardWebhooks",
    "StatusMap",
    "StoredErrors",
    "Stripe",
    "Svix",
    "SyncApiClient",
    "Tombstone",
    "Tombstoned",
    "Topic",
    "TransportRef",
    "Twilio",
    "Webhook",
    "WebhookResponse",
    "Zendesk",
]
