"""The service's settings. Landed reads STRIPE_WEBHOOK_SECRET and STRIPE_WEBHOOK_MODE itself."""

import os

DATABASE_URL = os.environ["DATABASE_URL"]
STRIPE_API_URL = os.environ.get("STRIPE_API_URL", "https://api.stripe.com")
STRIPE_API_KEY = os.environ["STRIPE_API_KEY"]
STRIPE_PRICE = os.environ["STRIPE_PRICE"]
HOSTING_URL = os.environ["HOSTING_URL"]
HOSTING_HEADERS = {"Authorization": f"Bearer {os.environ['HOSTING_TOKEN']}"}
MAIL_URL = os.environ["MAIL_URL"]
MAIL_HEADERS = {"Authorization": f"Bearer {os.environ['MAIL_TOKEN']}"}
PAGER_URL = os.environ["PAGER_URL"]
OPERATOR_PASSWORD = os.environ["OPERATOR_PASSWORD"]
SEPARATE_WORKERS = os.environ.get("SEPARATE_WORKERS") == "1"
# Never in production, where it would let a customer send requests into your network.
ALLOW_PRIVATE_WEBHOOK_URLS = os.environ.get("ALLOW_PRIVATE_WEBHOOK_URLS") == "1"
