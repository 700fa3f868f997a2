"""Every example that terminates runs as its reader would run it, and prints what it promises."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from tests.support import forked

EXAMPLES = Path(__file__).parents[2] / "examples"
EXPECTED_OUTPUT = {
    "append_and_read.py": ["sequence 1 is taken\nversion 0 is out of date\n1 [b'500']\n"],
    "celery_task.py": ["shipments: [1, 1, 2]"],
    "django_task.py": ["shipments: [1, 1, 2]"],
    "mcp_tool.py": [
        "arguments: ['order', 'cents']",
        "500 cents: 1\n500 cents: 1\n900 cents: Error",
    ],
    "lost_response.py": ["booked for Ann at version 1 - original", "Ann has it", "version=1"],
    "idempotent_api.py": ["481: 422", "482: 410", "charges made: 1"],
    "field_notes.py": ["saved as 2", "(waiting)", "2 landed, 0 left"],
    "two_devices.py": ["Ann sees  To the glacier", "both see  To the lake ['rope', 'tent']"],
    "outbox_worker.py": ["was there already", "killed at 6 places: one number a row"],
    "process_manager.py": ["ann confirmed\nbob cancelled\nfree seats: 1"],
}


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(EXPECTED_OUTPUT))
def test_each_example_script_runs_and_prints_its_expected_output(name: str, tmp_path: Path) -> None:
    (script,) = EXAMPLES.glob(f"*/{name}")
    ran = forked.run([sys.executable, str(script)], cwd=tmp_path, timeout=120)
    assert (ran.returncode, ran.stderr) == (0, "")
    for words in EXPECTED_OUTPUT[name]:
        assert words in ran.stdout
