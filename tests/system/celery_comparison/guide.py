"""The parts of the guide that the comparison runs, read from the page itself."""

import re
import shlex

from tests.support.pages import ROOT, python_blocks

GUIDE = ROOT / "docs/guides/from-celery.md"


def read_block(needle: str) -> str:
    """Return the first Python block that contains ``needle``."""
    return next(code for code in python_blocks(GUIDE).values() if needle in code)


def read_decorator() -> str:
    """Return the decorator for SQLAlchemy. It needs the names ``landed`` and ``engine``."""
    return read_block("def task(")


def read_django_decorator() -> str:
    """Return the decorator with Django's ``enqueue``, which replaces the one for SQLAlchemy."""
    return read_decorator() + read_block("job.later(*args, **kwargs)")


def read_worker_command() -> list[str]:
    line = re.search(r"(?m)^landed worker .*", GUIDE.read_text("utf-8"))
    assert line, "The guide has no line that starts with `landed worker`."
    return shlex.split(line[0], comments=True)


def find_unmentioned(*phrases: str) -> list[str]:
    text = GUIDE.read_text("utf-8")
    return [phrase for phrase in phrases if phrase not in text]
