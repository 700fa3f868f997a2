"""The output of ``make conform``."""

from __future__ import annotations

import pytest

from tests.log.conformance.__main__ import main
from tests.log.conformance.suite import all_requirements, registry


def run(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str, str]:
    code = main([*arguments])
    out, err = capsys.readouterr()
    return code, out, err


@pytest.mark.real_loop
def test_conform_prints_a_failed_requirement_with_its_source_location(capsys, monkeypatch):
    requirements = {each.name: each for each in all_requirements()}

    async def broken(log):
        assert log.engine.position > 0, "nothing was written"

    name = "successive_writes_get_consecutive_versions"
    wrong = registry.Requirement(name, {}, broken)
    monkeypatch.setattr(registry, "_requirements", {**requirements, name: wrong})
    code, out, _ = run(capsys, "--only", "successive writes get consecutive versions")
    assert code == 1
    assert "successive writes get consecutive versions: FAILED on memory, SQLite\n" in out
    assert "test_command.py:" in out
    assert "nothing was written" in out
    assert "passed: memory 0 of 1, SQLite 0 of 1" in out
