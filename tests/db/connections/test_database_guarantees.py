"""A checkout keeps its guarantees with each driver, directly and behind PgBouncer in transaction mode."""

import sys
from contextlib import nullcontext

import pytest

from tests.db.connections.mutations import MUTATIONS
from tests.support import forked
from tests.support.pgbouncer import PGBOUNCER, pooler

pytestmark = pytest.mark.slow

POOLED = pytest.param(
    True, id="pgbouncer", marks=pytest.mark.skipif(not PGBOUNCER, reason="no pgbouncer")
)


def check_guarantees(place, folder, driver, is_pooled, *mutations):
    database, cluster = place.new_database(), place.cluster
    server = pooler(place, "postgres", folder, database) if is_pooled else nullcontext(cluster.port)
    with server as port:
        host = "127.0.0.1" if is_pooled else cluster.sockets
        arguments = map(str, (driver, cluster.sockets, database, host, port, *mutations))
        command = [sys.executable, "-m", "tests.db.connections.guarantees", *arguments]
        return forked.run(command, timeout=180)


@pytest.mark.parametrize("is_pooled", [pytest.param(False, id="direct"), POOLED])
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg", "django"])
def test_a_checkout_commits_and_sends_once_and_leaks_no_setting(
    postgres_place, tmp_path, driver, is_pooled
):
    ran = check_guarantees(postgres_place, tmp_path, driver, is_pooled)
    assert ran.returncode == 0, ran.stderr


@pytest.mark.parametrize("name", MUTATIONS)
def test_the_checks_detect_a_broken_rule(postgres_place, tmp_path, name):
    mutation = MUTATIONS[name]
    if mutation.is_pooled and not PGBOUNCER:
        pytest.skip("no pgbouncer")
    ran = check_guarantees(postgres_place, tmp_path, "psycopg", mutation.is_pooled, name)
    assert f"in {mutation.caught_by}\n" in ran.stderr
    assert ran.stderr.splitlines()[-1].startswith("AssertionError")
