"""A job's own error is stored, whatever its text, and is not taken for an outage."""

import pytest
from sqlalchemy import create_engine, literal, make_url, select, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed
from landed.cli.app import run
from landed.db.schema import encoding
from tests.support.databases import on_postgres
from tests.support.sample_app import SampleApp


@pytest.mark.slow
@on_postgres
@pytest.mark.parametrize(
    "statement",
    [
        select(literal(1)).where(literal(1).in_(range(66_000))),
        *(text(f"DO $$ BEGIN RAISE SQLSTATE '{state}'; END $$") for state in ("53400", "58P01")),
    ],
    ids=["parameters", "53400", "58P01"],
)
async def test_a_wrong_statement_uses_a_retry(app_db, statement):
    app, runs = SampleApp(app_db), []

    @app.landed.job(retries=0)
    def report(db: Session):
        runs.append(1)
        db.execute(statement)

    async with app:
        app.enqueue(report)
        await app.retry(2)
        assert (len(runs), len(await app.incidents())) == (1, 1)


@pytest.mark.parametrize(
    ("name", "shown"), [("LATIN1", r"Zoë owes 5 \u20ac"), ("SQL_ASCII", "Zoë owes 5 €")]
)
async def test_an_error_is_stored_in_a_database_that_is_not_in_utf_8(
    postgres_cluster, monkeypatch, capsys, name, shown
):
    monkeypatch.setattr(encoding, "_NARROW_CODECS", set())
    database = f"in_{name.lower()}"
    postgres_cluster.execute(
        f"CREATE DATABASE {database} TEMPLATE template0 ENCODING '{name}' LOCALE 'C'"
    )
    url = make_url(postgres_cluster.url(database))
    engine = create_engine(url, client_encoding="utf8")
    landed, runs = Landed("shop", sessions := sessionmaker(engine)), []

    @landed.job(retries=0)
    def fail(db: Session):
        runs.append(1)
        raise ValueError("Zoë owes 5 €")

    try:
        await landed.start()
        with sessions.begin() as db:
            fail.later(db)
        await landed.worker().run_until_idle()
        run(["incidents", "list", "--database", url.render_as_string(hide_password=False)])
    finally:
        await landed.close()
        engine.dispose()
        postgres_cluster.drop(database)
    assert (runs, shown in capsys.readouterr().out) == ([1], True)
