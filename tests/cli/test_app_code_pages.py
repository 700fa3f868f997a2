"""Output in a code page that lacks some characters, as in a pipe on Windows."""

import os
import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

JOB = """
@landed.job(key="{name}", atomic=True)
def greet(name: str): ...
explain = ["landed", "explain", "greet/Łukasz"]
"""
FLASK = f"""
import os
from flask import Flask
from flask_sqlalchemy import SQLAlchemy
from landed.flask import init_app
app = Flask("shop")
app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite:///" + os.path.abspath("shop.db")
db = SQLAlchemy(app)
landed = Landed("shop", db)
init_app(landed, app)
{JOB}
app.app_context().push()
greet.later(db.session, "Łukasz")
db.session.commit()
"""
DJANGO = f"""
import django
from django.conf import settings
from django.core.management import call_command, execute_from_command_line
database = {{"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db", "OPTIONS": {{"transaction_mode": "IMMEDIATE"}}}}
settings.configure(INSTALLED_APPS=["landed.django"], DATABASES={{"default": database}})
django.setup()
landed = Landed("shop")
{JOB}
call_command("migrate", verbosity=0)
greet.later("Łukasz")
"""
FAKED_CALL = """
import os
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker
from landed.providers import Stripe
import asyncio
os.environ["LANDED_DEV"] = "1"
sessions = sessionmaker(create_engine("sqlite:///shop.db"))
landed = Landed("shop", sessions)

@landed.effect(Stripe.api(), key="{name}")
def greet(api, name: str):
    return api.post("/v2/core/accounts", content=name.encode())

async def main():
    async with landed.lifespan():
        with sessions.begin() as db:
            greet.later(db, "Łukasz")
        assert (await greet.wait("Łukasz", timeout=60)).succeeded

asyncio.run(main())
"""


@pytest.mark.parametrize(
    ("script", "name"),
    [
        (FLASK + "app.cli.main(explain)", "Łukasz"),
        (DJANGO + "execute_from_command_line(['manage.py', *explain])", "Łukasz"),
        # These two share the application's output, whose encoding must stay.
        (DJANGO + "call_command(*explain)", r"\u0141ukasz"),
        (FAKED_CALL, r"\u0141ukasz"),
    ],
    ids=["flask", "manage.py", "call_command", "faked call"],
)
def test_a_character_outside_the_code_page_is_printed(script, name, tmp_path):
    (tmp_path / "shop.py").write_text(f"from landed import Landed\n{script}", "utf-8")
    ran = subprocess.run(
        [sys.executable, "shop.py"],
        cwd=tmp_path,
        env={**os.environ, "PYTHONIOENCODING": "cp1252"},
        capture_output=True,
        timeout=200,
        check=False,
    )
    assert ran.returncode == 0, ran.stderr.decode(errors="replace")
    assert name.encode() in ran.stdout
