"""The commands in the subscription service's README print what it shows."""

from __future__ import annotations

import os
import re
import shutil
import socket
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.support.pages import ROOT, shows

pytestmark = pytest.mark.slow

SHORTER_WAITS = {"_s = 15.0": "_s = 0.1", "_s = 3.3": "_s = 0.0", "86_400 + 10": "86_400 + 3"}


@pytest.mark.skipif(shutil.which("curl") is None, reason="curl is not installed")
def test_the_subscription_tutorial_commands_print_the_documented_output(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as a, socket.create_server(("127.0.0.1", 0)) as b:
        ports = {"8000": str(a.getsockname()[1]), "8001": str(b.getsockname()[1])}

    def adapt(path: Path) -> str:
        text = re.sub(r"\b800[01]\b", lambda port: ports[port[0]], path.read_text("utf-8"))
        for wait, shorter in SHORTER_WAITS.items():
            text = text.replace(wait, shorter)
        return text

    folder = shutil.copytree(
        ROOT / "examples/applications/subscriptions",
        tmp_path / "service",
        ignore=shutil.ignore_patterns("*.sqlite*", "__pycache__"),
    )
    for name in ("local.env", "fake_providers.py", "test_subscriptions.py"):
        (folder / name).write_text(adapt(folder / name), "utf-8")
    page = adapt(ROOT / "examples/applications/subscriptions/README.md")
    startup, shell_state = re.findall(r"```sh\n(.*?)```", page, re.DOTALL)
    _install, settings, migration, *servers = startup.splitlines()
    env = {
        **os.environ,
        "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
        "UVICORN_PORT": ports["8000"],
        "no_proxy": "localhost,127.0.0.1",
    }

    def run(command: str) -> str:
        return subprocess.run(
            ["bash", "-c", shell_state + command],
            cwd=folder,
            env=env,
            stdout=subprocess.PIPE,
            text=True,
            check=False,
            timeout=180,
        ).stdout

    run(migration)
    with ExitStack() as stack:
        for server in servers:
            script = f"{settings}; exec {server.removesuffix(' &')}"
            process = subprocess.Popen(["bash", "-c", script], cwd=folder, env=env)
            stack.enter_context(process)
            stack.callback(process.terminate)
        for port in ports.values():
            assert run(f"curl -s --retry 60 --retry-delay 1 --retry-connrefused localhost:{port}")

        steps = "".join(re.findall(r"```console\n(.*?)```", page, re.DOTALL)).split("$ ")[1:]
        for command, *expected in map(str.splitlines, steps):
            if re.match(r"\w+=", command):
                shell_state += f"{command}\n"
                continue
            # A reader takes longer than the worker, so a query is repeated until it has caught up.
            is_query = not re.search("POST|sign_up|resolve|pytest", command)
            deadline = time.monotonic() + 150 * is_query
            while not shows(output := run(command), expected):
                assert time.monotonic() < deadline, f"$ {command}\n{output}"
                time.sleep(0.1)
        assert run("sign_up ann") == (folder / "ann.json").read_text()
        assert run("landed explain provision/2").count(" at hosting, by ") == 1
