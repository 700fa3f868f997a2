"""The application's authentication."""

from typing import Annotated

from fastapi import Depends, HTTPException, Request
from fastapi.concurrency import run_in_threadpool
from fastapi.security import HTTPBasic
from sqlalchemy import select
from sqlalchemy.orm import Session

from landed import Operator
from store.database import SessionLocal, User, get_db


def current_user(request: Request, db: Annotated[Session, Depends(get_db)]) -> User:
    token = request.headers.get("authorization", "").removeprefix("Bearer ")
    if user := db.scalar(select(User).where(User.token == token)):
        return user
    raise HTTPException(401)


def find_operator(email: str, token: str) -> str | None:
    with SessionLocal() as db:
        return db.scalar(select(User.email).filter_by(email=email, token=token, is_staff=True))


async def staff(request: Request) -> Operator:
    login = await HTTPBasic()(request)
    if login and (name := await run_in_threadpool(find_operator, login.username, login.password)):
        return Operator(name)
    raise HTTPException(401, headers={"WWW-Authenticate": "Basic"})
