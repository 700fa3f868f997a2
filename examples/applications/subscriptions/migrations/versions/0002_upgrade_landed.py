"""Require Landed's schema version 2."""

from landed.alembic import upgrade as upgrade_landed

revision = "0002"
down_revision = "0001"


def upgrade() -> None:
    upgrade_landed(version=2, may_commit=True)
