"""Upgrade to Landed's schema version 3. Each later version gets a revision like this one.

If the database exists, back it up and stop all processes first.
"""

from landed.alembic import upgrade as upgrade_landed

revision = "0003"
down_revision = "0002"


def upgrade() -> None:
    upgrade_landed(version=3, may_commit=True)
