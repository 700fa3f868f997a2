"""The output of ``make explore`` for passing and failing runs."""

import pytest

from landed.log.projections.memory import MemoryProjection
from tests.simulation.fleet.__main__ import main

pytestmark = pytest.mark.slow


def run(capsys, *arguments: str) -> tuple[int, str, str]:
    code = main([*arguments])
    out, err = capsys.readouterr()
    return code, out, err


@pytest.fixture
def broken(monkeypatch):
    """Make projections ignore their stored responses."""
    view = MemoryProjection._view
    monkeypatch.setattr(
        MemoryProjection, "_view", lambda self, key, _id, domain: view(self, key, None, domain)
    )


def test_explore_prints_a_trace_and_a_replay_command_for_a_failed_run(capsys, broken):
    code, out, _ = run(capsys, "--seeds", "25", "--replicas", "3")
    assert code == 1
    assert "\nviolations:\n  a " in out
    assert "expecting version" in out
    replay = out.strip().splitlines()[-1]
    assert replay.startswith("replay with: python -m tests.simulation.fleet --seed ")

    arguments = replay.partition("python -m tests.simulation.fleet ")[2].split()
    code, whole, _ = run(capsys, *arguments)
    assert code == 1
    assert whole.partition("violations:")[2].strip() in out
    assert whole.count("\n") > out.count("s  replica-")
