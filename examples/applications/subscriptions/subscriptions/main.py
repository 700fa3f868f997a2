"""The entry point of the web server, of `landed worker` and of the other `landed` commands."""

import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI

import subscriptions.billing
import subscriptions.monitoring  # noqa: F401  # importing them registers their functions
from landed.fastapi import install
from subscriptions import exports, purchases, settings, signup
from subscriptions.auth import authenticate_operator
from subscriptions.core import landed, stripe_http
from subscriptions.database import engine


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    logging.basicConfig(format="%(asctime)s %(process)d %(levelname)s %(name)s: %(message)s")
    logging.getLogger("landed").setLevel(logging.INFO)  # one line for each attempt
    yield
    await stripe_http.close_async()
    await engine.dispose()


app = FastAPI(title="Subscriptions", lifespan=lifespan)
app.include_router(signup.router)
app.include_router(purchases.router)
app.include_router(exports.router)
install(landed, app, auth=authenticate_operator, worker=not settings.SEPARATE_WORKERS)
