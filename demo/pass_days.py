"""``python -m demo.pass_days DAYS`` runs the shop's worker for so many days of simulated time.

Retention lasts at least a day, which no visitor would wait for. This prints the number of requests
that the worker tried to send, as JSON, because the harness keeps them from their recipients.
"""

import sys
from datetime import timedelta

from demo.shop import engine, landed
from landed.testing import harness_sync

if __name__ == "__main__":
    # Unlike a test, this commits what the worker has done.
    with engine.begin() as conn, harness_sync(landed, conn) as app:
        app.settle(after=timedelta(days=int(sys.argv[1])))
    print(len(app.requests))  # noqa: T201
