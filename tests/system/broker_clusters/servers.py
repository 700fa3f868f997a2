"""Three nodes of Kafka or RabbitMQ on loopback, with the brokers' default timeouts."""

from __future__ import annotations

import asyncio
import os
import re
import secrets
import signal
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

from aiokafka.admin import AIOKafkaAdminClient, NewTopic

from tests.support.broker_peers import peer_of
from tests.support.brokers import Broker, Kafka, RabbitMq, free_ports

NAME = "orders"
"""The topic, or the exchange and its queue."""
PATIENCE_S = 180


def wait_for(condition: Callable[[], Any], what: str, seconds: float = PATIENCE_S) -> Any:
    """Return the first true result of ``condition``, or raise ``TimeoutError``."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {seconds} s for {what}")
        time.sleep(0.5)
    return result


class Node(Broker):
    """A member of a cluster. Its server writes the file ``pid``."""

    def __init__(self, cluster: Cluster, number: int) -> None:
        self.cluster, self.number = cluster, number
        home = cluster.folder / f"node{number}"
        home.mkdir()
        super().__init__(home, cluster.ports[number])

    def send_signal(self, number: int) -> None:
        """Signal only the server, so that its watchdog can still kill it while it is frozen."""
        os.kill(int((self.home / "pid").read_text()), number)

    def stop(self) -> None:
        """Shut down gracefully."""
        self.send_signal(signal.SIGTERM)
        wait_for(lambda: self._process.poll() is not None, "the node to stop")
        self.kill()


class KafkaNode(Node, Kafka):
    def _configure(self) -> list[str]:
        voters = [f"{n}@127.0.0.1:{ports[2]}" for n, ports in enumerate(self.cluster.ports)]
        settings = self.home / "server.properties"
        settings.write_text(f"""
process.roles=broker,controller
node.id={self.number}
controller.quorum.voters={",".join(voters)}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:{self.port},CONTROLLER://127.0.0.1:{self._other_ports[0]}
log.dirs={self.home / "data"}
auto.create.topics.enable=false
min.insync.replicas=2
offsets.topic.num.partitions=3
log.cleaner.enable=false
log.index.size.max.bytes=65536
""")
        return ["sh", "-c", 'echo $$ > pid; exec "$@"', "kafka", *self._format_storage(settings)]


class PortMapper(RabbitMq):
    """Erlang's epmd. The nodes share it, so it must outlive each of them."""

    def _configure(self) -> list[str]:
        super()._configure()
        return ["epmd", "-port", str(self.port)]


class RabbitMqNode(Node, RabbitMq):
    def _configure(self) -> list[str]:
        super()._configure()
        with (self.home / "rabbitmq.conf").open("a") as settings:
            settings.write("cluster_formation.peer_discovery_backend = classic_config\n")
            for n in range(3):
                settings.write(f"cluster_formation.classic_config.nodes.{n} = n{n}@localhost\n")
        self._environment |= {
            "HOME": str(self.cluster.folder),
            "ERL_EPMD_PORT": str(self.cluster.port_mapper.port),
            "RABBITMQ_NODENAME": f"n{self.number}@localhost",
            "RABBITMQ_PID_FILE": str(self.home / "pid"),
            "RABBITMQ_LOGS": "-",
        }
        return [str(self._server)]

    def evaluate(self, expression: str) -> str:
        """Return the value of an Erlang expression, or nothing if the node is not ready."""
        # rabbitmqctl can take a minute on a busy machine.
        return subprocess.run(
            ["erl_call", "-address", f"127.0.0.1:{self._other_ports[1]}", "-R", "-e"],
            env=self._environment,
            input=f"{expression}.\n",
            capture_output=True,
            text=True,
            check=False,
            timeout=PATIENCE_S,
        ).stdout.strip()


class Cluster:
    """Three running nodes, which are killed when ``stack`` closes."""

    node_type: type[Node]

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder = folder
        ports = free_ports(12)
        self.ports = [ports[n::3] for n in range(3)]
        self.nodes = [self.node_type(self, n) for n in range(3)]
        self.hosts = ",".join(f"127.0.0.1:{node.port}" for node in self.nodes)
        first = self.nodes[0]
        self.url = first.url(NAME).replace(f"127.0.0.1:{first.port}", self.hosts)
        self.inbox_url = first.inbox_url(NAME).replace(first.url(NAME), self.url)
        for node in self.nodes:
            stack.callback(node.kill)
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(Node.start, self.nodes))
        wait_for(self.is_whole, "the cluster to form")
        self.create()

    def create(self) -> None:
        """Create the topic or queue, with a replica on each node."""
        raise NotImplementedError

    def is_whole(self) -> bool:
        """Return whether the cluster can lose a node."""
        raise NotImplementedError

    def find_leader(self) -> Node | None:
        """Return the leader of the queue, or of the first partition."""
        raise NotImplementedError

    def find_inbox_node(self) -> Node | None:
        """Return the node that has the inbox's consumer, or coordinates its group."""
        raise NotImplementedError


class KafkaCluster(Cluster):
    node_type = KafkaNode

    def _ask(self, method: str, *arguments: object) -> Any:
        async def ask() -> Any:
            admin = AIOKafkaAdminClient(bootstrap_servers=self.hosts, request_timeout_ms=15_000)
            try:
                await admin.start()
                return await getattr(admin, method)(*arguments)
            finally:
                await admin.close()

        with suppress(Exception):  # the callers ask again
            return asyncio.run(ask())
        return None

    def create(self) -> None:
        topics = [NewTopic(NAME, 3, 3)]
        wait_for(lambda: self._ask("create_topics", topics) and self.find_leader(), "the topic")

    def is_whole(self) -> bool:
        cluster, topics = self._ask("describe_cluster"), self._ask("describe_topics")
        if cluster is None or topics is None:
            return False
        replicas = [partition["isr"] for topic in topics for partition in topic["partitions"]]
        return all(len(nodes) == 3 for nodes in [cluster["brokers"], *replicas])

    def find_leader(self) -> Node | None:
        topics = self._ask("describe_topics", [NAME])
        partitions = topics and topics[0]["partitions"]
        return dict(enumerate(self.nodes)).get(partitions[0]["leader"]) if partitions else None

    def find_inbox_node(self) -> Node | None:
        return dict(enumerate(self.nodes)).get(self._ask("find_coordinator", "shop.orders"))


class RabbitMqCluster(Cluster):
    node_type = RabbitMqNode

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        cookie = folder / ".erlang.cookie"
        cookie.write_text(secrets.token_hex())
        cookie.chmod(0o400)
        self.port_mapper = PortMapper(folder)
        stack.callback(self.port_mapper.kill)
        self.port_mapper.start()
        super().__init__(folder, stack)

    def create(self) -> None:
        async def declare() -> None:
            async with peer_of(self.nodes[0]) as peer:
                await peer.create(NAME)

        asyncio.run(declare())

    def is_whole(self) -> bool:
        count = "length(rabbit_nodes:list_serving())"
        return all(node.evaluate(count) == "{ok, 3}" for node in self.nodes)

    def _find(self, expression: str) -> Node | None:
        match = re.search(r"n(\d)@", self.nodes[0].evaluate(expression))
        return match and self.nodes[int(match[1])]

    def find_leader(self) -> Node | None:
        return self._find(f"ra_leaderboard:lookup_leader('%2F_{NAME}')")

    def find_inbox_node(self) -> Node | None:
        return self._find(
            '[node(proplists:get_value(channel_pid, C)) || C <- rabbit_amqqueue:consumers_all(<<"/">>), '
            "proplists:get_value(active, C)]"
        )


CLUSTERS = {"kafka": KafkaCluster, "rabbitmq": RabbitMqCluster}
