"""Bearer tokens for customers, and a password for the dashboard. Replace both with your own."""

import hashlib
import secrets
from typing import Annotated

from fastapi import Depends, HTTPException, Request
from fastapi.security import HTTPAuthorizationCredentials, HTTPBasic, HTTPBearer
from sqlalchemy import select

from landed import Operator
from subscriptions import settings
from subscriptions.database import Account, sessions


def hash_token(token: str) -> str:
    return hashlib.sha256(token.encode()).hexdigest()


async def authenticate_account(
    bearer: Annotated[HTTPAuthorizationCredentials, Depends(HTTPBearer())],
) -> Account:
    token_hash = hash_token(bearer.credentials)
    # A session of its own, so that a route holds no connection while it waits for a provider.
    async with sessions() as db:
        account = await db.scalar(select(Account).filter_by(token_hash=token_hash))
    if account is None:
        raise HTTPException(401)
    return account


CurrentAccount = Annotated[Account, Depends(authenticate_account)]


async def get_caller(account: CurrentAccount) -> tuple[str, int]:
    return ("account", account.id)


async def authenticate_operator(request: Request) -> Operator:
    login = await HTTPBasic()(request)
    password = settings.OPERATOR_PASSWORD.encode()
    if login is None or not secrets.compare_digest(login.password.encode(), password):
        raise HTTPException(401, headers={"WWW-Authenticate": "Basic"})
    return Operator(login.username)
