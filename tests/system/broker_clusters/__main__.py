"""Send messages through clusters of Kafka and RabbitMQ, disturb their nodes, and count the damage."""

from __future__ import annotations

import argparse
import logging
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, NamedTuple

import psycopg

from tests.support import brokers, postgres
from tests.system.broker_clusters.oracle import DEFECTS, KEYS, TABLES, find_defects
from tests.system.broker_clusters.servers import CLUSTERS, PATIENCE_S, Cluster, wait_for

LOGS = Path("build/broker-clusters").resolve()
SHOP = "tests.system.broker_clusters.shop"
WRONG_ADVICE = "Check that the queue still exists"


class Totals(NamedTuple):
    """The counts since the service started."""

    newest: int = 0
    incidents: int = 0
    pages: int = 0
    wrong_advice: int = 0


class Service:
    """A database, two workers, and a process that commits messages."""

    def __init__(self, cluster: Cluster, stack: ExitStack, sabotage: list[str]) -> None:
        server = stack.enter_context(postgres.cluster())
        self.stack, self.log = stack, cluster.folder / "service.log"
        self.db = stack.enter_context(psycopg.connect(server.conninfo(), autocommit=True))
        self.db.execute(TABLES)
        self.environment = os.environ | {
            "DATABASE_URL": server.url("postgres"),
            "ORDERS_URL": cluster.inbox_url,
            "STOCK_URL": cluster.url,
            "SABOTAGE": " ".join(sabotage),
            "LANDED_APP": f"{SHOP}:landed",
            "LANDED_ACCEPT_DATA_LOSS": "1",  # the tests' PostgreSQL runs without fsync
        }
        self.workers = [self.start("landed", "worker") for _ in range(2)]
        wait_for(lambda: self.scalar("SELECT to_regclass('landed.landed_incidents')"), "a worker")
        self.sender = self.start(SHOP)
        self.wait_for_traffic("at the start")

    def start(self, *command: str) -> subprocess.Popen[bytes]:
        with self.log.open("ab") as log:
            process = subprocess.Popen(
                [sys.executable, "-m", *command], env=self.environment, stdout=log, stderr=log
            )
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return process

    def replace_workers(self) -> None:
        for worker in self.workers:
            worker.terminate()
            worker.wait(PATIENCE_S)
        self.workers = [self.start("landed", "worker") for _ in self.workers]

    def scalar(self, query: str) -> Any:
        return self.db.execute(query).fetchone()[0]

    def count(self) -> Totals:
        return Totals(
            self.scalar("SELECT coalesce(max(n), 0) FROM sent"),
            self.scalar("SELECT count(*) FROM landed.landed_incidents"),
            self.scalar("SELECT count(*) FROM pages"),
            self.log.read_text().count(WRONG_ADVICE),
        )

    def wait_for_traffic(self, when: str) -> None:
        """Wait until each key has a handled message that was sent after this call."""
        query = f"SELECT count(DISTINCT key) FROM handled WHERE n > {self.count().newest}"
        wait_for(lambda: self.scalar(query) == KEYS, f"new messages {when}")
        assert all(worker.poll() is None for worker in self.workers), "a worker has exited"

    def finish(self) -> tuple[set[int], list[tuple[str, int]]]:
        """Stop sending, and return the sent and the handled messages."""
        self.sender.kill()
        self.sender.wait()
        missing = "SELECT EXISTS (SELECT n FROM sent EXCEPT SELECT n FROM handled)"
        with suppress(TimeoutError):  # the oracle counts them as lost
            wait_for(lambda: not self.scalar(missing), "the last messages", 60)
        sent = {n for (n,) in self.db.execute("SELECT n FROM sent")}
        return sent, self.db.execute("SELECT key, n FROM handled ORDER BY position").fetchall()


def kill_leader(cluster: Cluster, service: Service) -> None:
    """In a new RabbitMQ cluster, the leader is also the URL's first host, and has the consumer."""
    node = wait_for(cluster.find_leader, "a leader")
    node.kill()
    service.wait_for_traffic("while the leader is dead")
    service.replace_workers()
    service.wait_for_traffic("from workers that started while a node is dead")
    node.start()


def freeze_node(cluster: Cluster, service: Service) -> None:
    node = wait_for(cluster.find_inbox_node, "the inbox's node")
    node.send_signal(signal.SIGSTOP)
    service.wait_for_traffic("while a node is frozen")
    node.send_signal(signal.SIGCONT)


def restart_each_node(cluster: Cluster, service: Service) -> None:
    for node in cluster.nodes:
        wait_for(cluster.is_whole, "all nodes")
        node.stop()
        service.wait_for_traffic(f"while node {node.number} is stopped")
        node.start()


FAULTS = {
    "killed-leader": kill_leader,
    "frozen-node": freeze_node,
    "rolling-restart": restart_each_node,
}


def print_row(broker: str, fault: str, *cells: object, verdict: str = "") -> None:
    print(f"{broker:<10}{fault:<16}", *(f"{cell:>11}" for cell in cells), "", verdict, flush=True)


def rehearse(kind: str, cluster: Cluster, service: Service, faults: list[str]) -> bool:
    """Print a row for each fault, and return whether none did damage."""
    totals, outcomes = [], []
    for fault in faults:
        totals.append(service.count() if totals else Totals())
        started_at, failures = time.monotonic(), []
        try:
            FAULTS[fault](cluster, service)
            wait_for(cluster.is_whole, "all nodes")
            service.wait_for_traffic("after the fault")
        except TimeoutError as e:
            failures.append(str(e))
        outcomes.append((fault, round(time.monotonic() - started_at), failures))
        if failures:
            break
    # Audit only now, because a message can be repeated long after its fault.
    sent, handled = service.finish()
    totals.append(service.count()._replace(newest=sys.maxsize))
    defects = find_defects(sent, handled)
    for (fault, seconds, failures), before, after in zip(
        outcomes, totals, totals[1:], strict=False
    ):
        numbers = range(before.newest + 1, after.newest + 1)
        counts = {defect: sum(n in numbers for n in defects[defect]) for defect in DEFECTS}
        counts["incidents"] = after.incidents - before.incidents
        counts["pages"] = after.pages - before.pages
        failures.extend(name for name, count in counts.items() if count)
        if after.wrong_advice > before.wrong_advice:
            failures.append(f'logged "{WRONG_ADVICE}"')
        cells = seconds, sum(n in numbers for n in sent), *counts.values()
        print_row(
            kind, fault, *cells, verdict=f"FAILED: {', '.join(failures)}" if failures else "ok"
        )
    return not any(failures for _, _, failures in outcomes)


def save_logs(folder: Path, target: Path) -> None:
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir(parents=True)
    for log in [*folder.glob("service.log"), *folder.glob("node*/server.log")]:
        shutil.copy(log, target / "-".join(log.relative_to(folder).parts))


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.system.broker_clusters",
        description=__doc__,
        epilog='Example: make test-broker-clusters ARGS="--broker rabbitmq --fault frozen-node"',
    )
    parser.add_argument(
        "--broker", nargs="+", choices=CLUSTERS, default=CLUSTERS, help="default: both"
    )
    parser.add_argument("--fault", nargs="+", choices=FAULTS, default=FAULTS, help="default: all")
    parser.add_argument(
        "--sabotage",
        nargs="*",
        choices=DEFECTS[:3],
        help="give the service these defects, or all three, so that the run must fail",
    )
    options = parser.parse_args()
    sabotage = [] if options.sabotage is None else options.sabotage or list(DEFECTS[:3])
    brokers.install()
    logging.getLogger("aiokafka").setLevel(logging.CRITICAL)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print(f"Each broker takes about four minutes. The processes' logs are saved in {LOGS}.\n")
    print_row("broker", "fault", "seconds", "sent", *DEFECTS, "incidents", "pages")
    results = []
    for kind in options.broker:
        with ExitStack() as stack:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix=f"{kind}-")))
            stack.callback(save_logs, folder, LOGS / kind)
            cluster = CLUSTERS[kind](folder, stack)
            results.append(
                rehearse(kind, cluster, Service(cluster, stack, sabotage), options.fault)
            )
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
