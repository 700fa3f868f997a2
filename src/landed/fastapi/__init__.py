"""The FastAPI integration: idempotent routes and ``Landed.install``."""
