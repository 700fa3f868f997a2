"""``landed migrate`` beside another migration."""

import subprocess
import sys

import pytest
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import NullPool, create_engine

from landed.alembic import upgrade
from tests.support import forked
from tests.support.process_output import next_line


@pytest.mark.slow
def test_migrate_says_that_it_waits_for_another_migration(empty_postgres):
    command = [sys.executable, "-m", "landed", "migrate", "--database", empty_postgres]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with create_engine(empty_postgres, poolclass=NullPool).connect() as conn:
        with Operations.context(MigrationContext.configure(conn)):
            upgrade(version=1)
        with forked.Popen(command, **pipes) as waiting:
            try:
                assert "waiting for another migration" in next_line(waiting, within_s=60)
            finally:
                conn.commit()
            assert waiting.wait(60) == 0
    alone = forked.run(command, timeout=60)
    assert (alone.returncode, alone.stderr) == (0, "")
