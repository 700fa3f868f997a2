"""The machine on which a rehearsal runs."""

import tempfile
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.support.postgres import in_memory
from tests.system.deployment.servers import BINARIES, PGBOUNCER, Machine


@pytest.fixture
def machine():
    if PGBOUNCER is None or not (BINARIES / "pg_basebackup").exists():
        pytest.fail("The rehearsal needs real servers: apt-get install postgresql pgbouncer")
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="shop-", dir=in_memory()))
        machine = Machine(Path(folder), stack)
        yield machine
        print(machine.logs())  # shown if the test has failed
