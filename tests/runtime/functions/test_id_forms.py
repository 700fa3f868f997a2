"""An id is accepted as a string and in its own type, and both forms have one key."""

from uuid import UUID

import pytest
from sqlalchemy.orm import Session

from tests.support.sample_app import SampleApp

DATABASES = ["sqlite"]
ID = UUID("6f1c1b0e-8d5a-4a53-9d0b-3c1f1e2a7b4c")


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("annotation", "forms", "received"),
    [
        (UUID, [str(ID), ID, ID.hex.upper()], ID),
        (UUID | None, [str(ID), ID], ID),
        (UUID | str, [ID, str(ID)], ID),
        (UUID | str | None, ["slug"], "slug"),
        (str, [ID, str(ID)], str(ID)),
        (int, ["7", 7], 7),
        (int | str, ["7"], "7"),
    ],
)
async def test_a_job_takes_an_id_in_either_form(app_db, annotation, forms, received):
    app, seen = SampleApp(app_db), []

    @app.landed.job(key="{team}")
    def notify(db: Session, team: annotation, others: list[annotation]):
        seen.append((team, others))

    async with app:
        for form in forms:
            app.enqueue(notify, form, [form])
        await app.work()
    assert seen == [(received, [received])]


@pytest.mark.parametrize(("annotation", "value"), [(UUID, "seven"), (int, "007"), (int, "7.0")])
async def test_a_string_that_is_no_such_id_is_rejected(app_db, annotation, value):
    app = SampleApp(app_db)

    @app.landed.job
    def notify(db: Session, team: annotation): ...

    async with app:
        with pytest.raises(TypeError, match="does not match its annotation"):
            app.enqueue(notify, value)
