"""Bad configuration gives one line with the fix from every command, without a traceback or a password.

The commands are found by walking the CLI, and their arguments come from the example in their help.
"""

import os
import re
import shlex
import sys
from pathlib import Path
from uuid import uuid4

import pytest

from landed.cli import app as cli
from tests.cli.commands import commands
from tests.support import forked

PASSWORD = "hunter2"
APPLICATION = """
import os
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session
from landed import Landed
from landed.providers import Stripe

{before}
url = {url!r}
engine = (create_async_engine if "+a" in url else create_engine)(url)
landed = Landed("shop", engine, caller="anonymous")
{after}

@landed.job
{job}: ...

async def app(scope, receive, send): ...
"""
FRAMEWORKS = {
    "django": """
SECRET_KEY = "test"
INSTALLED_APPS = ["landed.django", "orders"]
DATABASES = {{"default": dict(
    ENGINE="django.db.backends.postgresql", NAME="postgres", USER="guarded", PASSWORD={password!r}, HOST={host!r}
)}}
""",
    "flask": """
from flask import Flask
from flask_sqlalchemy import SQLAlchemy
from landed import Landed
from landed.flask import init_app

app = Flask("shop")
app.config["SQLALCHEMY_DATABASE_URI"] = "postgresql+psycopg://guarded:{password}@/postgres?host={host}"
landed = Landed("shop", SQLAlchemy(app), caller="anonymous")
init_app(landed, app)

@landed.job(atomic=True)
def thank(order: int): ...
""",
}
URLS = {
    "malformed": (f"postgresql//app:{PASSWORD}@db/shop", "sqlite:///"),
    "bad port": (f"postgresql://app:{PASSWORD}/shop", "postgresql://|percent-encode"),
    "unescaped password": (
        f"postgresql://app:x@{PASSWORD}@127.0.0.1:1/shop",
        "percent-encode|Check that",
    ),
    "unknown driver": (f"postgresql+nope://app:{PASSWORD}@db/shop", "postgresql://"),
    "unknown database": (f"nope://app:{PASSWORD}@db/shop", "sqlite:///"),
    "unknown option": (f"postgresql://app:{PASSWORD}@127.0.0.1:1/shop?nope=1", "nope"),
    "driver not installed": (f"postgresql://app:{PASSWORD}@db/shop", r'pip install "psycopg\['),
    "unreachable": (f"postgresql://app:{PASSWORD}@127.0.0.1:1/shop", "Check that"),
    "wrong password": (f"postgresql://guarded:{PASSWORD}@/postgres?host=SOCKETS", "Check the user"),
    "missing database": (f"postgresql://postgres:{PASSWORD}@/nope?host=SOCKETS", "Create the"),
    "missing folder": ("sqlite:///no/such/folder/shop.db", "Check the path|Create it"),
    "not a database": ("sqlite:///shop.py", "Check the path|not a"),
}
"""A bad URL, and a pattern for the fix that the message must give."""
APPS = {
    "no colon": ("shop", "", "module:attribute"),
    "a URL": (f"postgresql://app:{PASSWORD}@db/shop", "", "module:attribute"),
    "a path": ("./shop.py:landed", "", "module:attribute"),
    "no module": ("nope:landed", "", "There is no module nope"),
    "no attribute": ("shop:nope", "", "After the colon"),
    "wrong type": ("shop:url", "", "Name your"),
    "needs arguments": ("shop:Landed", "", "Name your"),
    "missing package": ("shop:landed", "import nope", "nope, which is not installed"),
    "missing extra": ("shop:landed", "import flask", "flask extra"),
    "missing variable": ("shop:landed", "os.environ['SHOP_TOKEN']", "SHOP_TOKEN.*Set it"),
}
"""An application's name, a line at the top of its module, and a pattern for the fix."""


def find_examples():
    """Return the arguments of each command's example, by the command's name."""
    examples = {}
    for path, command in commands(cli.app):
        text = (command.help or "").partition("Example: landed ")[2].partition("\n\n")[0]
        text = re.sub(r"0198…|\b(ORG|TYPE|ID)\b", lambda _: str(uuid4()), text).replace("…", "")
        examples[" ".join(path)] = shlex.split(text), {one.name for one in command.params}
    examples["migrate"] = ["migrate", "--app", "shop:landed"], examples["migrate"][1]
    return examples


def replace_target(arguments, option, value):
    at = next((n for n, word in enumerate(arguments) if word in ("--app", "--database")), None)
    if at is not None:
        return [*arguments[:at], option, value, *arguments[at + 2 :]]
    return [value if word.startswith("shop:") else word for word in arguments]


EXAMPLES = find_examples()
WITH_APP = [
    name
    for name, (arguments, options) in EXAMPLES.items()
    if "app" in options or any(word.startswith("shop:") for word in arguments)
]
WITH_DATABASE = [name for name, (_, options) in EXAMPLES.items() if "database" in options]
WITH_LOG = [
    "log copy",
    "log list",
    "log read",
]
WITHOUT_CONNECTION = ("aggregates", "retention", "alert-rules")


def sampled(names):
    """Test the main commands in ``make test``, and the others in ``make test-slow``."""
    main = ("worker", "dev", "migrate", "incidents list", "log list")
    return [name if name in main else pytest.param(name, marks=pytest.mark.slow) for name in names]


@pytest.fixture(scope="module")
def sockets(postgres_cluster):
    """The socket folder of a server that requires a password from the user ``guarded``."""
    rules = Path(postgres_cluster.sockets, "data/pg_hba.conf")
    rules.write_text("local all guarded scram-sha-256\n" + rules.read_text())
    postgres_cluster.execute("SELECT pg_reload_conf()")
    return str(postgres_cluster.sockets)


@pytest.fixture
def check(tmp_path, monkeypatch, capsys, caplog):
    """Provide a function that runs a command and returns what is wrong with its error message."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("LANDED_ENCRYPTION_KEYS", "A" * 43 + "=")
    monkeypatch.setattr(
        "landed.base.encryption_keys._PROCESS_KEYS", []
    )  # a process reads its keys once
    monkeypatch.setattr("landed.base.settings._FLASK_CONFIG", [])  # of an earlier test
    monkeypatch.delitem(sys.modules, "shop", raising=False)  # the Flask example has this name too
    monkeypatch.setenv("PGPASSWORD", PASSWORD)
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.setattr("uvicorn.run", lambda *_, **__: None)

    def run(arguments, fix, *, url="sqlite:///shop.db", before="", after="", hidden=()):
        job = (
            "async def thank(db: AsyncSession, n: int)"
            if "+a" in url
            else "def thank(db: Session, n: int)"
        )
        Path("shop.py").write_text(APPLICATION.format(url=url, before=before, after=after, job=job))
        caplog.clear()
        with monkeypatch.context() as patched:
            patched.setenv("LANDED_DEV", "")
            for module in hidden:
                patched.setitem(sys.modules, module, None)
            try:
                code = cli.run(arguments)
            except Exception as error:  # noqa: BLE001
                return f"traceback: {error!r}"
            finally:
                sys.modules.pop("shop", None)
        printed = capsys.readouterr()
        text = printed.out + printed.err + caplog.text
        is_one_line = re.fullmatch(r"\n?landed: .+\n", text)  # old Rich leaves a blank line
        if code in (1, 2) and is_one_line and re.search(fix, text) and PASSWORD not in text:
            return None
        return f"exit code {code}: {text[:500]}"

    return run


def assert_no_faults(faults):
    found = [f"{case}: {fault}" for case, fault in faults.items() if fault]
    assert not found, "\n".join(found)


def list_urls(sockets):
    for case, (url, fix) in URLS.items():
        hidden = ["psycopg"] if case == "driver not installed" else []
        yield case, url.replace("SOCKETS", sockets), fix, hidden


@pytest.mark.parametrize("name", sampled(WITH_APP))
def test_the_cli_reports_an_invalid_application(name, check):
    faults = {}
    for case, (target, before, fix) in APPS.items():
        arguments = replace_target(EXAMPLES[name][0], "--app", target)
        faults[case] = check(arguments, fix, before=before, hidden=["flask"])
    assert_no_faults(faults)


@pytest.mark.parametrize(
    "name", sampled(n for n in WITH_APP if not n.startswith(WITHOUT_CONNECTION))
)
def test_the_cli_reports_an_invalid_database_url_in_the_application(name, check, sockets):
    arguments = replace_target(
        EXAMPLES[name][0], "--app", "shop:app" if name == "dev" else "shop:landed"
    )
    faults = {}
    for case, url, fix, hidden in list_urls(sockets):
        if case == "unreachable" and name in ("worker", "receive"):
            continue  # they wait for the server. See tests/runtime/test_startup_outage.py
        for driver in ("psycopg", "asyncpg") if "://" in url and not hidden else ("psycopg",):
            own = url.replace("postgresql:", f"postgresql+{driver}:")
            faults[case, driver] = check(arguments, fix, url=own, hidden=hidden)
    url = f"postgresql+psycopg://app:{PASSWORD}@127.0.0.1:1/shop"
    faults["connects at import"] = check(arguments, "Check that", url=url, after="engine.connect()")
    assert_no_faults(faults)


@pytest.mark.parametrize("name", sampled([*WITH_DATABASE, *WITH_LOG]))
def test_the_cli_reports_an_invalid_url_argument(name, check, sockets):
    faults = {}
    for case, given, fix, hidden in list_urls(sockets):
        url, accepted = given, fix
        if name in ("log copy", "log projection rebuild"):  # they reject passwords
            url = given.replace(f":{PASSWORD}@", "@")
            accepted = f"{fix}|PGPASSWORD|postgresql://"
        arguments = [*EXAMPLES[name][0]]
        for at in [n for n, word in enumerate(arguments) if "://" in word][:1]:
            arguments[at] = url
        if name in WITH_DATABASE:
            arguments = replace_target(arguments, "--database", url)
        faults[case] = check(arguments, accepted, hidden=hidden)
    assert_no_faults(faults)


@pytest.mark.parametrize(
    "name", [n for n in EXAMPLES if ".db" in " ".join(EXAMPLES[n][0][1:4]) and n not in WITH_LOG]
)
def test_the_cli_reports_a_missing_file(name, check):
    assert check(EXAMPLES[name][0], r"\.db") is None


@pytest.mark.slow
@pytest.mark.parametrize("command", ["worker", "incidents list"])
@pytest.mark.parametrize("framework", ["django", "flask"])
def test_the_cli_reports_a_wrong_password_in_framework_settings(
    framework, command, sockets, tmp_path
):
    (tmp_path / "shop.py").write_text(FRAMEWORKS[framework].format(password=PASSWORD, host=sockets))
    (tmp_path / "orders").mkdir()
    (tmp_path / "orders/effects.py").write_text(
        "from landed import Landed\nlanded = Landed('shop', caller='anonymous')\n"
        "@landed.job(atomic=True)\ndef thank(order: int): ..."
    )
    ran = forked.run(
        [sys.executable, "-m", framework, "landed", *command.split()],
        cwd=tmp_path,
        env={**os.environ, "FLASK_APP": "shop", "DJANGO_SETTINGS_MODULE": "shop"},
        timeout=120,
    )
    assert re.fullmatch(r"landed: .+ Check the user and the password.\n", ran.stderr), ran.stderr
    assert PASSWORD not in ran.stderr


@pytest.mark.parametrize("name", ["worker", "receive"])
def test_the_cli_reports_a_missing_secret(name, check, monkeypatch):
    monkeypatch.delenv("STRIPE_WEBHOOK_SECRET", raising=False)
    after = "landed.webhooks(Stripe())"
    assert check([name, "shop:landed"], "STRIPE_WEBHOOK_SECRET.*landed dev", after=after) is None


@pytest.mark.parametrize(
    ("url", "module"),
    [("kafka://a/b", "aiokafka"), ("amqp://a/b", "aio_pika"), ("nats://a/b", "nats")],
)
def test_the_cli_reports_a_missing_broker_extra(url, module, check, monkeypatch):
    for adapter in ("kafka", "rabbitmq", "nats"):
        monkeypatch.delitem(sys.modules, f"landed.providers.{adapter}", raising=False)
    after = f"landed.outbox('stock', {url.replace('//', f'//app:{PASSWORD}@')!r})"
    hidden = [module, *(name for name in sys.modules if name.startswith(module + "."))]
    assert check(["worker", "shop:landed"], "extra. Run: pip", after=after, hidden=hidden) is None


def test_the_cli_prints_the_traceback_of_an_exception_in_the_application_module(check):
    assert "traceback: KeyError" in check(["worker", "shop:landed"], "", before="{}['key']")
