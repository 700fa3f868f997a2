"""The application's authentication."""

from typing import Annotated

from fastapi import Depends, HTTPException, Request
from sqlalchemy import select
from sqlalchemy.orm import Session

from store.database import SessionLocal, User, get_db


def find_user(request: Request, db: Session) -> User | None:
    token = request.headers.get("authorization", "").removeprefix("Bearer ")
    return db.scalar(select(User).where(User.token == token))


def current_user(request: Request, db: Annotated[Session, Depends(get_db)]) -> User:
    if user := find_user(request, db):
        return user
    raise HTTPException(401)


def staff(request: Request) -> str | None:
    with SessionLocal() as db:
        user = find_user(request, db)
        return user.email if user and user.is_staff else None
