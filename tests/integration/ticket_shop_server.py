"""The example's ticket shop, with short waits for a payment or after a lost response."""

import os
from dataclasses import replace
from datetime import timedelta

import ticket_shop

ticket_shop.HOLD = timedelta(seconds=int(os.environ["HOLD_S"]))
for api in (ticket_shop.stripe_api, ticket_shop.ticket_api):
    api.contract = replace(api.contract, timeout_s=3.0)
app = ticket_shop.app
