"""A copy that is killed at its n-th step, ten records a step.

Run as ``python -m tests.integration.copy_child N FROM TO``. What is patched is only the size of a step,
and the moment of the kill.
"""

import os
import signal
import sys

from landed.log.storage import copy

copy.RECORDS = 10  # type: ignore[misc]

from landed.cli.app import run  # noqa: E402  # the rooms of the engines read it when imported


def main() -> None:
    left = int(sys.argv[1])
    add = copy._Steps.add

    def counted(self: copy._Steps, count: int) -> None:
        nonlocal left
        add(self, count)
        left -= 1
        if left == 0:
            os.kill(os.getpid(), signal.SIGKILL)

    copy._Steps.add = counted  # type: ignore[method-assign]
    sys.exit(run(["log", "copy", *sys.argv[2:]]))


if __name__ == "__main__":
    main()
