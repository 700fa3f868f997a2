"""A checkout keeps its guarantees with each driver, directly and behind PgBouncer in transaction mode."""

import sys
from contextlib import nullcontext

import pytest

from tests.support import forked
from tests.support.pgbouncer import PGBOUNCER, pooler

pytestmark = pytest.mark.slow

POOLED = pytest.param(
    True, id="pgbouncer", marks=pytest.mark.skipif(not PGBOUNCER, reason="no pgbouncer")
)


@pytest.mark.parametrize("is_pooled", [pytest.param(False, id="direct"), POOLED])
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg", "django"])
def test_a_checkout_commits_and_sends_once_and_leaks_no_setting(
    postgres_place, tmp_path, driver, is_pooled
):
    database, cluster = postgres_place.new_database(), postgres_place.cluster
    server = (
        pooler(postgres_place, "postgres", tmp_path, database)
        if is_pooled
        else nullcontext(cluster.port)
    )
    with server as port:
        host = "127.0.0.1" if is_pooled else cluster.sockets
        arguments = map(str, (driver, cluster.sockets, database, host, port))
        command = [sys.executable, "-m", "tests.db.connections.guarantees", *arguments]
        ran = forked.run(command, timeout=180)
    assert ran.returncode == 0, ran.stderr
