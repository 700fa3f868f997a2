"""Idempotency keys: ``@landed.once`` for any route, and ``landed.run`` for one transaction.

Start with records.py.
"""
