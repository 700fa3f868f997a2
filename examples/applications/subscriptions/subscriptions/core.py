"""The Landed object and the Stripe clients, which the other modules share."""

import stripe

from landed import Landed
from landed.providers import Stripe
from subscriptions import settings
from subscriptions.auth import get_caller
from subscriptions.database import sessions

# Alembic creates the tables.
landed = Landed("subscriptions", sessions, caller=get_caller, auto_migrate=False)

# For effects. Landed adds the idempotency keys, and retries.
stripe_api = Stripe.api(settings.STRIPE_API_KEY, url=settings.STRIPE_API_URL)

# For everything else. Landed does not see these requests.
stripe_http = stripe.HTTPXClient(timeout=10)
stripe_client = stripe.StripeClient(
    settings.STRIPE_API_KEY,
    base_addresses={"api": settings.STRIPE_API_URL},
    http_client=stripe_http,
)
