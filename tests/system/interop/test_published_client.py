"""The published Rust client against ``landed log serve``: built by cargo, and skipped where there is none."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.log_server import Serving

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(shutil.which("cargo") is None, reason="there is no cargo here"),
]

BUILT_WITHIN_S = 1_800


def test_the_published_rust_client_gets_the_expected_responses_from_the_log_server(
    tmp_path: Path,
) -> None:
    shutil.copytree(Path(__file__).parent / "client", tmp_path / "client")
    target = os.environ.get("CARGO_TARGET_DIR", str(tmp_path / "target"))
    subprocess.run(
        ["cargo", "build", "--quiet"],
        cwd=tmp_path / "client",
        env={**os.environ, "CARGO_TARGET_DIR": target},
        timeout=BUILT_WITHIN_S,
        check=True,
    )
    with Serving("memory:") as serving:
        requested = subprocess.run(
            [f"{target}/debug/interop", f"127.0.0.1:{serving.port}"],
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
    assert requested.returncode == 0, requested.stderr
    reported = requested.stdout.splitlines()
    assert reported[:4] == [*(f"written Some({n})" for n in (1, 2, 3)), "guarded Some(4)"]
    assert "OptimisticConcurrencyViolation" in reported[4]
    assert reported[5:9] == [
        'read ["1", "2", "3", "0"]',
        "listed [4]",
        "watched [Some(3)]",
        "details 3 to 4",
    ]
    assert "AggregateNotExists" in reported[9]
