"""The wheel of the previous release, and a deployment on each database."""

import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.support.sqlite import wal_url
from tests.system.deployment.servers import Machine
from tests.system.upgrade.deployment import ROOT, Deployment


@pytest.fixture(scope="session")
def old(tmp_path_factory) -> Path:
    """The folder in which the wheel of 0.4.0 is installed."""
    folder, commit = tmp_path_factory.mktemp("old"), "ceaf1ec8"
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
