"""Two browsers, one server, and everything that goes wrong on the way: nothing is lost, nothing is doubled."""

from __future__ import annotations

import os
import random
import signal
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

import pytest
from playwright.sync_api import Error, Playwright, Route

from tests.browser.conftest import BROWSER, FLAGS
from tests.browser.offline.devices import Device, Shop, Tab, until
from tests.browser.offline.test_restored import processes

TABS_MAX = 3


class Person:
    """One user with a browser that may be killed, and what the browser called saved."""

    def __init__(self, playwright: Playwright, shop: Shop, name: str, user: str, folder: Path):
        self._playwright, self._shop, self._name, self._folder = playwright, shop, name, folder
        self.user = user
        self.saved: list[str] = []
        self.unsure: set[str] = set()
        """The browser was killed before it reported "saved"."""
        self.tabs: list[Tab] = []
        self.device: Device | None = None

    def tab(self, rng: random.Random, network: Network) -> Tab:
        """A tab of theirs, opened if there is none."""
        if self.device is None:
            context = self._playwright.chromium.launch_persistent_context(
                self._folder, executable_path=BROWSER, args=FLAGS
            )
            context.route("**/offline/events*", network)
            self.device = Device(context, self._shop, self.user)
        if not self.tabs:
            self.open()
        return rng.choice(self.tabs)

    def open(self) -> None:
        assert self.device is not None
        self.device.offline(False)
        self.tabs.append(self.device.tab(self._name))

    def save(self, tab: Tab, is_killed: bool) -> None:
        """Save the next thing; perhaps the browser dies with it."""
        what = f"{self.user} {len(self.saved) + len(self.unsure)}"
        if not is_killed:
            tab.save(what)
            self.saved.append(what)
            return
        self.unsure.add(what)
        tab.page.evaluate(
            "([name, what]) => void queue.save(name, 'added', { what })", [self._name, what]
        )
        self.kill()

    def kill(self) -> None:
        """End the browser as a flat battery does."""
        assert self.device is not None
        for pid in processes(self._folder):
            with suppress(OSError):
                os.kill(pid, signal.SIGKILL)
        until(lambda: not processes(self._folder))
        with suppress(Error):
            self.device.context.close()
        for lock in self._folder.glob("Singleton*"):
            lock.unlink()
        self.device, self.tabs = None, []


class Network:
    """Loses requests and responses, and injects responses from other servers."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self.is_bad = True
        self.did: Counter[str] = Counter()

    def __call__(self, route: Route) -> None:
        kind = self._rng.random() if self.is_bad else 1.0
        with suppress(Error):  # the page is gone
            if kind < 0.15:
                self.did["request lost"] += 1
                route.abort()
            elif kind < 0.35 and route.request.method == "POST":
                self.did["answer lost"] += 1
                with suppress(Error):
                    route.fetch()
                route.abort()
            elif kind < 0.42:
                self.did["stranger answered"] += 1
                route.fulfill(status=200, body="<h1>Welcome to our hotel</h1>")
            else:
                route.continue_()


def day(playwright: Playwright, shop: Shop, folder: Path, seed: int, steps: int) -> Counter[str]:
    """Let things happen, then let all be well, and look at what there is."""
    rng = random.Random(seed)
    network = Network(rng)
    name = f"day {seed}"
    people = [
        Person(playwright, shop, name, user, folder / f"{user}{seed}") for user in ("ann", "ben")
    ]
    for _ in range(steps):
        person, what = rng.choice(people), rng.random()
        if (person.device is None or not person.tabs) and not shop.is_open:
            shop.start()  # nothing opens the page without it: this one is not kept
        tab = person.tab(rng, network)
        if what < 0.08 and len(person.tabs) < TABS_MAX and shop.is_open:
            person.open()
        elif what < 0.16:
            person.tabs.remove(tab)
            tab.page.close()
            network.did["tab closed"] += 1
        elif what < 0.24:
            assert person.device is not None
            person.device.offline(rng.random() < 0.6)
            network.did["cut"] += 1
        elif what < 0.28:
            if shop.is_open:
                shop.stop(signal.SIGKILL)
                network.did["server killed"] += 1
            else:
                shop.start()
        else:
            is_killed = what < 0.31
            network.did["browser killed"] += is_killed
            person.save(tab, is_killed)
    if not shop.is_open:
        shop.start()
    network.is_bad = False
    for person in people:
        person.tab(rng, network)
        assert person.device is not None
        person.device.offline(False)
        for tab in person.tabs:
            tab.retry()
    for person in people:
        until(lambda person=person: person.tabs[0].status()["waiting"] == 0, 90)
    landed = shop.has(name)
    assert len(landed) == len(set(landed)), f"seed {seed}: doubled"
    for person in people:
        theirs = [what for what in landed if what.startswith(person.user)]
        assert [what for what in theirs if what not in person.unsure] == person.saved, seed
        for tab in person.tabs:
            tab.shows_pending()
    for person in people:
        assert person.device is not None
        assert person.device.errors == []
        person.device.context.close()
    return network.did + Counter(saved=len(landed))


def test_a_browser_session_with_random_faults_loses_and_duplicates_no_event(
    playwright, shop, tmp_path
):
    """Guards against combinations of disconnections, lost responses and kills."""
    assert day(playwright, shop, tmp_path, seed=1, steps=20)["saved"] > 5


@pytest.mark.long
def test_ten_minutes_of_browser_sessions_with_random_faults_lose_and_duplicate_no_event(
    playwright, shop, tmp_path
):
    """The same, at length."""
    first = random.randrange(10**6) if os.environ.get("LANDED_TEST_AFRESH") else 100
    ends, seed, did = time.monotonic() + 600, first, Counter[str]()
    while time.monotonic() < ends:
        print(f"\nday {seed}: ", end="", flush=True)  # the seed of the one that fails
        found = day(playwright, shop, tmp_path, seed, steps=100)
        print(dict(found), end="", flush=True)
        did += found
        seed += 1
    print(f"\n{seed - first} days: {dict(did)}")
    assert did["saved"] > 0
