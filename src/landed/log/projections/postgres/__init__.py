"""A projection in PostgreSQL that several processes share. Requires the ``postgres`` extra."""

from landed.log.postgres.dsn import require_driver

require_driver()

from landed.log.projections.postgres.store import PostgresProjection, rebuild  # noqa: E402  # after the sentence

__all__ = ["PostgresProjection", "rebuild"]
