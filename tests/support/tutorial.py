"""A reader who follows the tutorial's commands in an installation of Landed."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

from tests.support.brokers import free_ports
from tests.support.pages import shows

ROOT = Path(__file__).parents[2]


def start(
    stack: ExitStack, command: str, folder: Path, env: dict[str, str]
) -> subprocess.Popen[str]:
    process = stack.enter_context(
        subprocess.Popen(command.split(), cwd=folder, env=env, stdout=subprocess.PIPE, text=True)
    )
    stack.callback(process.terminate)
    return process


def follow_tutorial(tmp_path: Path, binaries: Path) -> None:
    """Use only the page, the files that it links to, and the installation whose executables are in ``binaries``."""
    page = (ROOT / "docs/tutorial.md").read_text("utf-8")
    for link in re.findall(r"\]\((\S+\.py)\)", page):
        shutil.copy(ROOT / "docs" / link, tmp_path)
    steps = "".join(re.findall(r"```console\n(.*?)```", page, re.DOTALL)).split("$ ")[1:]
    (port,) = free_ports(1)
    path = f"{binaries}{os.pathsep}{os.environ['PATH']}"
    env = {**os.environ, "PATH": path, "PORT": "0", "no_proxy": "localhost,127.0.0.1"}
    with ExitStack() as stack:
        warehouse = start(stack, "python warehouse.py", tmp_path, env)
        assert warehouse.stdout is not None
        env["WAREHOUSE_URL"] = f"http://127.0.0.1:{warehouse.stdout.readline().split()[-1]}"
        start(stack, f"landed dev shop:app --no-reload --port {port}", tmp_path, env)

        def run(command: str) -> str:
            command = command.replace(":8000", f":{port}").replace(
                "--send", f"--port {port} --send"
            )
            return subprocess.run(  # the page shows shell commands
                command,
                shell=True,
                cwd=tmp_path,
                env=env,
                stdout=subprocess.PIPE,
                text=True,
                check=False,
                timeout=120,
            ).stdout

        wait = "curl -s --retry 60 --retry-delay 1 --retry-connrefused localhost:8000/orders"
        assert run(wait) == "{}"
        for command, *expected in map(str.splitlines, steps):
            # A reader takes longer than the worker, so a query is repeated until it has caught up.
            is_query = not re.search("POST|--send|resolve", command)
            deadline = time.monotonic() + 30 * is_query
            while not shows(output := run(command), expected):
                assert time.monotonic() < deadline, f"$ {command}\n{output}"
                time.sleep(0.1)
        assert run("landed explain ship/1 --app shop:app").count("enqueued: ship") == 2
        warehouse.terminate()
        requests = sorted(" ".join(line.split()[:2]) for line in warehouse.stdout)
    assert requests == ["EXECUTED /labels", "EXECUTED /shipments", "duplicate /shipments"]
