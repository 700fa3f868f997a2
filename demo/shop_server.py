"""``python -m demo.shop_server PORT`` serves the demo application on loopback, until SIGTERM."""

import subprocess
import sys

import uvicorn
from sqlalchemy import inspect

from demo.http import listen_on
from demo.serving import Server, require_direct_host
from demo.shop import HOST, app, engine


def upgrade() -> None:
    """Migrate the data of an earlier release's demo, which no process does at its startup."""
    with engine.begin() as conn:
        if not inspect(conn).has_table("landed_workers"):
            return
        if conn.exec_driver_sql("SELECT max(version) >= 3 FROM landed_migrations").scalar():
            return
        # Only this process has a worker, so any heartbeat is that of a killed demo.
        conn.exec_driver_sql("DELETE FROM landed_workers")
    command = sys.executable, "-m", "landed", "migrate", "--database", str(engine.url)
    subprocess.run(command, check=True)  # noqa: S603  # no outside input


if __name__ == "__main__":
    upgrade()
    config = uvicorn.Config(
        require_direct_host(app),
        lifespan="on",
        http="h11",  # httptools does not limit the size of headers
        log_config=None,
        timeout_graceful_shutdown=4,
    )
    Server(config, "demo shop").run([listen_on(HOST, int(sys.argv[1]))])
