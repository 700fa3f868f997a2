"""``@landed.once`` in applications that hide the session in services, or do not annotate it."""

# ruff: noqa: F811

from dataclasses import dataclass
from typing import Annotated

import pytest
from fastapi import Depends, HTTPException, Query
from sqlalchemy import text
from sqlalchemy.orm import Session

from landed import ConfigurationError
from tests.both_databases.idempotency.test_once_regressions import (  # noqa: F401
    ON_POSTGRES,
    ON_SQLITE,
    make_shop,
    shop,
)


@dataclass(slots=True)
class Repository:
    db: Session


class Service:
    def __init__(self, db):
        self.repository = Repository(db)


def save(db):
    db.execute(text("INSERT INTO notes VALUES ('a')"))
    db.commit()


def login_with_own_session(shop):
    def get_login_db():
        with shop.sessions() as db:
            yield db

    def current_user(db: Annotated[Session, Depends(get_login_db)]) -> str:
        return "ann"

    return current_user


@pytest.mark.parametrize("has_login", [False, True])
@pytest.mark.parametrize("shape", ["session", "service", "unit of work"])
async def test_writes_through_an_injected_session_or_service_commit_with_the_idempotency_key(
    shop, shape, has_login
):
    def get_service(db=Depends(shop.get_db)):
        return Service(db)

    def get_unit_of_work():
        with shop.sessions() as db:
            yield Service(db)

    def open_cart():
        if shop.notes():
            raise HTTPException(409, "The cart is closed.")

    source = {"session": shop.get_db, "service": get_service, "unit of work": get_unit_of_work}
    login = login_with_own_session(shop) if has_login else lambda: "ann"
    failures = [HTTPException(500)]

    @shop.route("/")
    @shop.once
    def check_out(cart=Depends(open_cart), user=Depends(login), given=Depends(source[shape])):
        save(given if shape == "session" else given.repository.db)
        if failures:
            raise failures.pop()

    assert (await shop.post()).status_code == 500
    assert shop.notes() == []
    for is_replayed in ("false", "true"):
        response = await shop.post()
        assert (response.status_code, response.headers["idempotent-replayed"]) == (200, is_replayed)
    assert shop.notes() == ["a"]


@ON_POSTGRES
async def test_an_idempotent_route_that_opens_a_second_session_may_read_but_not_write(shop):
    @shop.route("/")
    @shop.once
    def place(user: Annotated[str, Depends(login_with_own_session(shop))], writes: bool = False):
        with shop.sessions() as db:
            db.execute(text("SELECT 1"))
            if writes:
                save(db)

    assert (await shop.post(key="read")).status_code == 200
    with pytest.raises(ConfigurationError, match="through a second session"):
        await shop.post("/?writes=1")
    assert shop.notes() == []


@ON_SQLITE
async def test_a_dependency_may_have_a_type_that_only_the_type_checker_imports(shop):
    @shop.route("/")
    @shop.once
    def place(db: "CheckedSession" = Depends(shop.get_db)):  # noqa: F821
        save(db)

    assert [(await shop.post()).status_code for _ in range(2)] == [200, 200]
    assert shop.notes() == ["a"]


@ON_SQLITE
def test_run_sync_unwraps_the_default_value_of_a_fastapi_query_parameter(shop):
    @shop.once
    def place(db: shop.Db, dry_run: bool = Query(False)):
        if not dry_run:
            save(db)

    shop.landed.run_sync(place, key="k")
    assert shop.notes() == ["a"]
