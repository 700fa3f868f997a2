"""``python -m demo.shop_server PORT`` serves the demo application on loopback, until SIGTERM."""

import sys

import uvicorn
from sqlalchemy import inspect

from demo.http import listen_on
from demo.serving import Server, require_direct_host
from demo.shop import HOST, app, engine
from landed.db.engines import close_engine, open_engine
from landed.db.migrations import migrate


def upgrade() -> None:
    """Migrate the data of an earlier release's demo, as ``landed migrate`` would."""
    with engine.begin() as conn:
        if not inspect(conn).has_table("landed_workers"):
            return
        # Only this process has a worker, so any heartbeat is that of a killed demo.
        conn.exec_driver_sql("DELETE FROM landed_workers")
    own_engine = open_engine(str(engine.url))
    migrate(own_engine, is_command=True)
    close_engine(own_engine)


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
