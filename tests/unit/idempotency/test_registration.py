"""What ``@landed.once`` rejects at startup, each with one sentence that shows the fix."""

import io
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Annotated

import pytest
from django.http import FileResponse
from fastapi import APIRouter, Depends, FastAPI, responses
from fastapi.responses import StreamingResponse
from flask import Blueprint, Flask
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session

from landed import Landed
from landed._internal.errors import ConfigurationError
from landed.idempotency.key_store import KeyStore

landed = Landed("shop", create_async_engine("sqlite+aiosqlite://"), caller="anonymous")


async def no_session() -> None: ...


async def plain_session(db: Session) -> None: ...


def async_session(db: AsyncSession) -> None: ...


def another_engine(db: Session) -> None: ...


async def forgotten_return(db: AsyncSession) -> dict:
    {"id": 1}  # noqa: B018


async def returns_nothing(db: AsyncSession) -> dict:
    return None


async def stream(db: AsyncSession) -> StreamingResponse:
    return StreamingResponse(iter(()))


async def stream_of_django(db: AsyncSession) -> FileResponse:
    return FileResponse(io.BytesIO())


async def perhaps_a_stream(db: AsyncSession) -> StreamingResponse | dict:
    return {}


async def rows_one_by_one(db: AsyncSession) -> AsyncIterator[dict]:
    return iter(())


async def generator(db: AsyncSession):
    yield {}


async def unknown_type(new: "NewOrder", db: AsyncSession) -> None: ...  # noqa: F821


@pytest.mark.parametrize(
    ("function", "message"),
    [
        (no_session, "`db: AsyncSession`"),
        (plain_session, "`db: AsyncSession`"),
        (async_session, "`db: Session`"),
        (another_engine, "sessionmaker"),
        (forgotten_return, "`return`"),
        (returns_nothing, "`return`"),
        (stream, "Return a value"),
        (stream_of_django, "Return a value"),
        (perhaps_a_stream, "Return a value"),
        (rows_one_by_one, "Return a value"),
        (generator, "Return a value"),
        (unknown_type, "outside of `if TYPE_CHECKING:`"),
    ],
)
def test_the_once_decorator_rejects_an_unsupported_function_at_startup(function, message):
    """Guards against a mistake that the first customer's request would find."""
    with pytest.raises(ConfigurationError, match=message):
        landed.once(function)


@pytest.mark.parametrize("caller", [None, True])
def test_the_once_decorator_fails_at_startup_without_a_valid_caller_option(caller):
    """Guards against a caller who gets another caller's response."""
    with pytest.raises(ConfigurationError, match="caller="):
        Landed("shop", create_engine("sqlite://"), caller=caller).once(another_engine)


@pytest.mark.parametrize(
    ("key", "message"), [("requird", "optional"), (lambda cart: cart, "not a parameter of plain")]
)
def test_the_once_decorator_rejects_an_invalid_key_option_at_startup(key, message):
    """Guards against a misspelt setting that lets requests without a key pass."""

    async def plain(new: str, db: AsyncSession) -> None: ...

    with pytest.raises(ConfigurationError, match=message):
        landed.once(key=key)(plain)


@dataclass
class User:
    number: int


@pytest.mark.parametrize("caller", [User(1), {"sub": "ann", "exp": 1}, object(), True, ""])
def test_a_caller_identity_that_would_change_on_a_retry_is_rejected(caller):
    """Guards against keys that belong to an address in memory or to the time of a login."""
    keys = KeyStore("shop", create_engine("sqlite://"))
    with pytest.raises(ConfigurationError, match="same caller on a retry"):
        keys.scope_of(caller)


@pytest.mark.parametrize("place", [FastAPI(), APIRouter(), Flask("shop"), Blueprint("b", "b")])
def test_the_once_decorator_placed_above_the_route_decorator_fails_at_startup(place):
    """Guards against a route that calls the bare function, unprotected and silent."""
    with pytest.raises(ConfigurationError, match="below"):

        @landed.once
        @place.post("/rows")
        async def add(db: Annotated[AsyncSession, Depends(list)]) -> None: ...


class Routers:
    """Where a larger application keeps them."""

    orders = APIRouter()


def test_a_misplaced_once_decorator_is_detected_when_the_router_is_a_class_attribute():
    """Guards against a check that sees only routers with a name of their own in the module."""
    with pytest.raises(ConfigurationError, match="below"):

        @landed.once
        @Routers.orders.post("/rows")
        async def add(db: Annotated[AsyncSession, Depends(list)]) -> None: ...


def test_the_once_decorator_on_a_streaming_route_fails_at_startup():
    """Guards against an unannotated response that turns out not to be storable at the first request."""
    with pytest.raises(
        ConfigurationError, match="remove response_class=StreamingResponse from its route"
    ):

        @FastAPI().post("/rows", response_class=responses.StreamingResponse)
        @landed.once
        async def add(db: AsyncSession):
            return iter(())


async def test_a_once_route_on_a_router_with_a_streaming_response_class_fails_at_startup(tmp_path):
    """Guards against a route whose response class stands where no decorator shows it."""
    shop = Landed(
        "shop",
        create_async_engine(f"sqlite+aiosqlite:///{tmp_path}/shop.sqlite"),
        caller="anonymous",
    )
    router, app = APIRouter(default_response_class=StreamingResponse), FastAPI()

    @router.post("/rows")
    @shop.once
    async def add(db: AsyncSession):
        return iter(())

    app.include_router(router)
    with pytest.raises(
        ConfigurationError, match="remove response_class=StreamingResponse from its route"
    ):
        async with shop.lifespan(app):
            pass


async def test_a_route_registered_with_the_original_of_a_once_decorated_function_fails_at_startup(
    tmp_path,
):
    """Guards against a route that was added without a decorator, past the protection."""
    engine = create_async_engine(f"sqlite+aiosqlite:///{tmp_path}/shop.sqlite")
    shop = Landed("shop", async_sessionmaker(engine), caller="anonymous")
    router, app = APIRouter(), FastAPI()

    async def add(db: Annotated[AsyncSession, Depends(list)]) -> None: ...

    shop.once(add)
    router.add_api_route("/rows", add, methods=["POST"])
    app.include_router(router)
    with pytest.raises(ConfigurationError, match="below"):
        async with shop.lifespan(app):
            pass


async def test_a_once_decorated_function_can_be_called_directly_without_a_request():
    """Guards against unit tests that need a request."""

    @landed.once
    async def add(item: str, db: AsyncSession) -> str:
        return item

    assert await add("tea", db=None) == "tea"
