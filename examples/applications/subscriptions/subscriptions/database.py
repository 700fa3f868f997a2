"""The service's tables and sessions. Nothing here depends on Landed."""

from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Depends
from sqlalchemy import ForeignKey, Text
from sqlalchemy.event import listen
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from subscriptions import settings

engine = create_async_engine(settings.DATABASE_URL, pool_pre_ping=True)
if engine.name == "sqlite":
    listen(engine.pool, "connect", lambda conn, _: conn.cursor().execute("PRAGMA journal_mode=WAL"))
sessions = async_sessionmaker(engine, expire_on_commit=False)


async def open_session() -> AsyncIterator[AsyncSession]:
    async with sessions() as db:
        yield db


Database = Annotated[AsyncSession, Depends(open_session)]


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "accounts"

    __table_args__ = {"sqlite_autoincrement": True}
    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]
    region: Mapped[str]
    token_hash: Mapped[str] = mapped_column(unique=True)
    state: Mapped[str] = mapped_column(default="signing_up")
    """signing_up, provisioning, and then ready. Otherwise declined, refused or needs_review."""
    billing_status: Mapped[str | None]
    """The status of the subscription at Stripe, such as active or past_due."""
    stripe_customer: Mapped[str | None] = mapped_column(unique=True)
    stripe_subscription: Mapped[str | None]
    first_payment: Mapped[str | None]
    webhook_url: Mapped[str | None]
    webhook_secret: Mapped[str]


class Purchase(Base):
    __tablename__ = "purchases"

    payment: Mapped[str] = mapped_column(primary_key=True)
    account_id: Mapped[int] = mapped_column(ForeignKey("accounts.id"), index=True)
    credits: Mapped[int]


class Export(Base):
    __tablename__ = "exports"

    __table_args__ = {"sqlite_autoincrement": True}
    id: Mapped[int] = mapped_column(primary_key=True)
    account_id: Mapped[int] = mapped_column(ForeignKey("accounts.id"))
    percent: Mapped[int] = mapped_column(default=0)
    csv: Mapped[str | None] = mapped_column(Text)
