"""The queue in Firefox, which keeps its storage in another way than Chromium."""

from __future__ import annotations

import json
import shutil
import signal
import socket
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from tests.browser.offline.devices import PATIENCE_S, Shop, until

FIREFOX = shutil.which("firefox-esr") or shutil.which("firefox")
PREFERENCES = """user_pref("marionette.port", 0);
user_pref("app.update.enabled", false);
user_pref("datareporting.policy.dataSubmissionEnabled", false);
user_pref("browser.shell.checkDefaultBrowser", false);
"""
OPEN = """
const { openQueue } = await import("/landed/offline/queue.js");
let lost = 0;
window.queue = await openQueue({ user: "ann", fetch: async (url, init) => {
  const answer = await fetch(url, init);
  if (init.method !== "POST" || ++lost > 2) return answer;
  throw new TypeError("the answer is lost");
} });
"""

if FIREFOX is None:
    pytest.skip("no Firefox: apt install firefox-esr", allow_module_level=True)


class Firefox:
    """Firefox with a profile of its own, driven by its own protocol (Marionette)."""

    def __init__(self, profile: Path, url: str) -> None:
        profile.mkdir(exist_ok=True)
        (profile / "user.js").write_text(PREFERENCES)
        (profile / "MarionetteActivePort").unlink(missing_ok=True)
        assert FIREFOX is not None
        self.process = subprocess.Popen(
            [FIREFOX, "--headless", "--marionette", "--no-remote", "--profile", str(profile)],
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        port = int(until(lambda: _text(profile / "MarionetteActivePort")))
        self._socket = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S)
        self._file = self._socket.makefile("rb")
        self._read()
        self.ask("WebDriver:NewSession")
        self.ask("WebDriver:SetTimeouts", script=int(PATIENCE_S * 1000))
        self.ask("WebDriver:Navigate", url=url)

    def ask(self, command: str, **parameters: object) -> Any:
        data = json.dumps([0, 1, command, parameters]).encode()
        self._socket.sendall(b"%d:%s" % (len(data), data))
        _, _, error, result = self._read()
        assert error is None, error
        return result

    def _read(self) -> Any:
        size = b""
        while (one := self._file.read(1)) != b":":
            assert one, "Firefox has gone"
            size += one
        return json.loads(self._file.read(int(size)))

    def run(self, script: str) -> Any:
        """Run a script in the page; what it returns is awaited."""
        wrapped = (
            "const tell = arguments[0];"
            f"(async () => {{ {script} }})().then((found) => tell({{ found }}), (e) => tell({{ error: String(e) }}))"
        )
        reported = self.ask("WebDriver:ExecuteAsyncScript", script=wrapped, args=[], sandbox=None)
        assert "error" not in reported["value"], reported["value"]["error"]
        return reported["value"].get("found")

    def kill(self) -> None:
        self.process.send_signal(signal.SIGKILL)
        self.process.wait(60)
        self._socket.close()


def _text(path: Path) -> str:
    with suppress(OSError):
        return path.read_text()
    return ""


@pytest.fixture
def firefox(tmp_path: Path, shop: Shop) -> Iterator[Any]:
    running: list[Firefox] = []

    def start() -> Firefox:
        running.append(Firefox(tmp_path / "profile", f"{shop.url}/blank"))
        return running[-1]

    yield start
    for one in running:
        if one.process.poll() is None:
            one.kill()


@pytest.mark.long
def test_events_queued_offline_in_firefox_survive_a_browser_kill_and_are_sent_once(
    shop, firefox, name
):
    """Guards against a queue that rests on what only Chromium does."""
    page = firefox()
    page.run(OPEN)
    shop.stop()
    save = "for (const what of %s) await queue.save(%r, 'added', { what });"
    page.run(save % (["milk", "bread"], name))
    page.kill()
    shop.start()
    page = firefox()
    page.run(OPEN)
    page.run(save % (["eggs"], name))
    until(lambda: page.run("return (await queue.status()).waiting") == 0)
    assert shop.has(name) == ["milk", "bread", "eggs"]
