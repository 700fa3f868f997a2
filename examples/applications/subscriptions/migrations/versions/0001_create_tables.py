"""Create the service's tables and Landed's."""

import sqlalchemy as sa
from alembic import op

from landed.alembic import upgrade as upgrade_landed

revision = "0001"
down_revision = None


def upgrade() -> None:
    upgrade_landed(version=1)  # add role="…" if the service does not connect as the owner
    upgrade_landed(version=4)
    op.create_table(
        "accounts",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("email", sa.String, nullable=False),
        sa.Column("region", sa.String, nullable=False),
        sa.Column("token_hash", sa.String, nullable=False, unique=True),
        sa.Column("state", sa.String, nullable=False),
        sa.Column("billing_status", sa.String),
        sa.Column("stripe_customer", sa.String, unique=True),
        sa.Column("stripe_subscription", sa.String),
        sa.Column("first_payment", sa.String),
        sa.Column("webhook_url", sa.String),
        sa.Column("webhook_secret", sa.String, nullable=False),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "purchases",
        sa.Column("payment", sa.String, primary_key=True),
        sa.Column(
            "account_id", sa.Integer, sa.ForeignKey("accounts.id"), nullable=False, index=True
        ),
        sa.Column("credits", sa.Integer, nullable=False),
    )
    op.create_table(
        "exports",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("account_id", sa.Integer, sa.ForeignKey("accounts.id"), nullable=False),
        sa.Column("percent", sa.Integer, nullable=False),
        sa.Column("csv", sa.Text),
        sqlite_autoincrement=True,
    )
