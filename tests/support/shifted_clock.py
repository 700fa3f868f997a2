"""The system's clock, which a test can set ahead."""

from tests.support.internals import SystemClock


class Clock(SystemClock):
    ahead_s = 0

    def wall_ms(self):
        return super().wall_ms() + self.ahead_s * 1000

    def now_s(self):
        return self.wall_ms() // 1000
