"""The browser's queue matches its JSDoc types."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

MODULE = Path(__file__).parents[2] / "src/landed/aggregates/gateway/static/queue.js"
STRICT = {"checkJs": True, "strict": True, "lib": ["dom", "dom.iterable", "esnext"]}


def test_the_browser_queue_passes_type_checking(tmp_path: Path) -> None:
    deno = shutil.which("deno", path=f"{Path(sys.executable).parent}:{os.environ['PATH']}")
    if deno is None:
        pytest.skip("no deno: pip install deno")
    config = tmp_path / "deno.json"
    config.write_text(json.dumps({"compilerOptions": STRICT}))
    done = subprocess.run(
        [deno, "check", "--config", str(config), str(MODULE)],
        capture_output=True,
        text=True,
        timeout=200,
        check=False,
        env={**os.environ, "DENO_NO_UPDATE_CHECK": "1", "NO_COLOR": "1"},
    )
    assert done.returncode == 0, done.stderr
