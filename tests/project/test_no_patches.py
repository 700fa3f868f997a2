"""Landed leaves the modules and classes of other libraries as it found them."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow


@pytest.mark.real_loop
def test_running_landed_in_each_framework_changes_no_other_library(tmp_path):
    # A new interpreter, because this one has already imported Landed.
    script = Path(__file__).with_name("patch_probe.py")
    ran = subprocess.run(
        [sys.executable, script],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=200,
        check=False,
    )
    assert (ran.returncode, ran.stdout.splitlines()) == (0, ["no changes"]), ran.stderr
