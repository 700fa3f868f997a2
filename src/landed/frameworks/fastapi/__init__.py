"""The middleware and the dependency with which FastAPI routes use idempotency keys."""
