"""The wheels of earlier releases, and a deployment on each database."""

import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.support.sqlite import wal_url
from tests.system.deployment.servers import Machine
from tests.system.upgrade.deployment import ROOT, Deployment

COMMITS = {"0.4.0": "ceaf1ec8", "0.5.0": "39935b06", "0.6.0": "0b981a2b1"}


@pytest.fixture(scope="session", params=COMMITS)
def old(request, tmp_path_factory) -> Path:
    """The folder in which the wheel of an earlier release is installed."""
    folder, commit = tmp_path_factory.mktemp("old"), COMMITS[request.param]
    archive = ["git", "archive", "--prefix=landed/", "-o", folder / "landed.tar", commit]
    if subprocess.run(archive, cwd=ROOT, check=False, timeout=600).returncode:
        pytest.fail(
            f"Cannot read commit {commit}. In a shallow clone, run `git fetch --unshallow`."
        )
    pip = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check"]
    subprocess.run(
        [*pip, "wheel", "--no-deps", "./landed.tar"], cwd=folder, check=True, timeout=600
    )
    (wheel,) = folder.glob("*.whl")
    subprocess.run(
        [*pip, "install", "--no-deps", "--target", folder / "wheel", wheel], check=True, timeout=600
    )
    return folder / "wheel"


@pytest.fixture(params=["sqlite", "postgres"])
def shop(request, tmp_path):
    if request.param == "sqlite":
        url = wal_url(tmp_path / "shop.sqlite")
    else:
        cluster = request.getfixturevalue("postgres_cluster")
        url = cluster.url(cluster.create())
    with ExitStack() as stack:
        print(f"The processes' logs are in {tmp_path}.")  # shown if the test has failed
        yield Deployment(Machine(tmp_path, stack), url)
