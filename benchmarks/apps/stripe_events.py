"""The webhook that the benchmarks send."""

from collections.abc import Mapping
from uuid import uuid4

from landed.providers import Stripe

EVENT_TYPE = "checkout.session.completed"


def sign_checkout(stripe: Stripe, order: int) -> tuple[Mapping[str, str], bytes]:
    """Return the headers and the body of an event about an order. It has 2 kB, as Stripe's do."""
    padding = {f"field_{n}": uuid4().hex[:20] for n in range(60)}
    checkout = {"id": f"cs_{order}", "client_reference_id": str(order), **padding}
    return stripe.sign(EVENT_TYPE, checkout, f"evt_{order}")
