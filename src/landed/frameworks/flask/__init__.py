"""Idempotency keys of Flask requests, and the sessions of Flask-SQLAlchemy."""
