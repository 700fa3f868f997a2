"""Idempotency keys of Django requests, and transactions on the connections of its ORM."""
