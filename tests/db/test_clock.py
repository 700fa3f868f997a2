"""The non-decreasing clock, when the host's clock is changed."""

from __future__ import annotations

import pytest

from landed._internal.clock import MonotonicMs, NonDecreasingClock, WallMs

T_MS = 1_700_000_000_000


class Host:
    """A host whose wall clock a test can set."""

    def __init__(self) -> None:
        self.wall = T_MS
        self.monotonic = 5.0

    def wall_ms(self) -> WallMs:
        return WallMs(self.wall)

    def monotonic_ms(self) -> MonotonicMs:
        return MonotonicMs(self.monotonic)

    def passes(self, ms: int) -> None:
        self.wall += ms
        self.monotonic += ms


@pytest.fixture
def host() -> Host:
    return Host()


def test_the_database_clock_keeps_advancing_when_the_wall_clock_is_set_back(host: Host):
    time = NonDecreasingClock(host)
    before = time.now_us()
    host.wall -= 3_600_000
    assert time.now_us() == before
    host.passes(1500)
    assert time.now_us() == before + 1_500_000
    host.passes(3_600_000)
    assert time.now_us() == before + 1_500_000 + 3_600_000_000, "and does not jump"
    host.wall += 3_600_000
    assert time.now_us() == host.wall * 1000


def test_the_database_clock_continues_from_a_stored_time_ahead_of_the_wall_clock(host: Host):
    stored = (T_MS + 60_000) * 1000
    time = NonDecreasingClock(host)
    assert time.advance_to(stored) == 60_000_000
    host.passes(10)
    assert time.now_us() == stored + 10_000
    assert time.advance_to(stored) == 0, "it is past it"
    assert time.now_us() == stored + 10_000
