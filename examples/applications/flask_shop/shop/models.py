from typing import Any

from flask_login import UserMixin
from sqlalchemy.orm import Mapped, mapped_column

from shop.extensions import db

Model: Any = db.Model  # type checkers cannot follow a class that is created at run time


class User(UserMixin, Model):
    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]
    token: Mapped[str] = mapped_column(unique=True)
    is_staff: Mapped[bool] = mapped_column(default=False)


class Order(Model):
    __table_args__ = {"sqlite_autoincrement": True}
    id: Mapped[int] = mapped_column(primary_key=True)
    user_id: Mapped[int] = mapped_column(db.ForeignKey("user.id"))
    item: Mapped[str]
    state: Mapped[str] = mapped_column(default="new")


class Payment(Model):
    """One attempt to pay an order with one card."""

    __table_args__ = {"sqlite_autoincrement": True}
    id: Mapped[int] = mapped_column(primary_key=True)
    order_id: Mapped[int] = mapped_column(db.ForeignKey("order.id"))
