"""The tutorial's commands, run against its two processes, print what the page shows."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path

import pytest

from tests.support.tutorial import follow_tutorial

pytestmark = pytest.mark.slow


@pytest.mark.skipif(shutil.which("curl") is None, reason="curl is not installed")
def test_the_tutorial_commands_print_the_documented_output(tmp_path: Path) -> None:
    follow_tutorial(tmp_path, Path(sys.executable).parent)
