"""A worker that is started on the module that only creates the ``Landed`` object."""

import sys

import pytest

from landed.cli import app as cli

CORE = """
from sqlalchemy import create_engine
from sqlalchemy.orm import Session
from landed import Landed

landed = Landed("shop", create_engine("sqlite:///shop.db"))
"""
JOB = "@landed.job\ndef thank(db: Session, order: int): ..."


@pytest.mark.parametrize("job", ["", JOB], ids=["empty", "with a job"])
def test_the_worker_command_warns_if_the_application_has_no_registered_functions(
    job, tmp_path, monkeypatch, capsys
):
    (tmp_path / "shop_core.py").write_text(CORE + job)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    try:
        assert cli.run(["worker", "shop_core:landed", "--once"]) == 0
    finally:
        sys.modules.pop("shop_core", None)
    assert ("shop has no handlers" in capsys.readouterr().err) == (not job)
