"""What a worker writes to standard error, if a job's key and its error try to add lines."""

import json
import os
import subprocess
import sys
from base64 import b64encode

import pytest

pytestmark = pytest.mark.slow

TEXT = 'a\x1b[2J\n{"event": "made up"}\n'
SHOP = """
import logging, os, sys
from sqlalchemy import create_engine
from sqlalchemy.orm import Session
from landed import Landed

if os.environ.get("OWN_HANDLER"):
    logging.basicConfig()
landed = Landed("shop", engine := create_engine("sqlite:///shop.sqlite"))

@landed.job(key="{key}", retries=0)
def fail(db: Session, key: str):
    raise ValueError(key)

if __name__ == "__main__":
    with Session(engine) as db:
        fail.later(db, sys.argv[1])
        db.commit()
"""


def run(folder, *words, **environ):
    command = [sys.executable, *words]
    options = {"capture_output": True, "text": True, "check": True, "env": os.environ | environ}
    return subprocess.run(command, cwd=folder, **options).stderr  # noqa: PLW1510


def fail_once(folder, *options, before=None, after=None):
    (folder / "shop.py").write_text(SHOP)
    run(folder, "shop.py", TEXT, **before or {})
    return run(folder, "-m", "landed", "worker", "shop:landed", "--once", *options, **after or {})


def test_with_json_every_line_is_an_event(tmp_path):
    events = list(map(json.loads, fail_once(tmp_path, "--log-format", "json").splitlines()))
    assert all(event.keys() >= {"at", "event"} for event in events)
    assert any("Traceback" in event.get("message", "") for event in events)


@pytest.mark.parametrize("own_handler", ["", "1"])
def test_with_text_no_key_or_error_starts_a_line(tmp_path, own_handler):
    output = fail_once(tmp_path, after={"OWN_HANDLER": own_handler})
    assert ("Traceback" in output, "\x1b" in output, "\n{" in output) == (True, False, False)


@pytest.mark.parametrize("form", ["{},{}", '["{}", "{}"]', "\ufeff{}\r\n{}\r\n"])
def test_every_encryption_key_of_a_list_is_read(tmp_path, form):
    new, old = (b64encode(bytes([n]) * 32).decode() for n in (1, 2))
    (tmp_path / "keys").write_text(form.format(new, old), "utf-8")
    keys = {
        "before": {"LANDED_ENCRYPTION_KEYS": old},
        "after": {"LANDED_ENCRYPTION_KEYS_FILE": "keys"},
    }
    assert "ValueError" in fail_once(tmp_path, **keys)
