"""Real Kafka, RabbitMQ and NATS servers on the loopback address. Each can be killed and restarted.

``python -m tests.support.brokers`` installs Kafka with Maven and RabbitMQ with micromamba, into the user's cache
folder. Without micromamba, the distribution's ``rabbitmq-server`` is used. NATS is a development dependency.
"""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from random import SystemRandom

from tests.support.certificates import Authority

KAFKA_VERSION = "4.1.2"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "landed-tests"
USER, PASSWORD = "landed", "s3cret/@"
"""The account on the TLS ports. The password has characters that a URL must escape."""

_KAFKA = CACHE / f"kafka-{KAFKA_VERSION}"
_NATS = Path(sys.executable).with_name("nats-server")
_RABBITMQ = CACHE / "rabbitmq"
_DEBIAN_RABBITMQ = Path("/usr/lib/rabbitmq/bin/rabbitmq-server")
_JAVA = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.net.preferIPv4Stack=true"]
WATCH = '("$@"; kill -KILL 0) & read -r _; kill -KILL 0'
"""Kills the server's process group when its input is closed, which also happens if the tests are killed."""
_READY_S = 180.0
_POM = f"""<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>landed</groupId><artifactId>kafka-for-tests</artifactId><version>1</version>
  <dependencies><dependency>
    <groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>{KAFKA_VERSION}</version>
  </dependency></dependencies>
</project>
"""


def install() -> None:
    """Download Kafka and RabbitMQ, unless they are cached."""
    _tool("java", "default-jre-headless")
    if not (_KAFKA / "ready").exists():
        _KAFKA.mkdir(parents=True, exist_ok=True)
        (_KAFKA / "pom.xml").write_text(_POM)
        goal = ["dependency:copy-dependencies", "-DoutputDirectory=libs"]
        subprocess.run(
            [_tool("mvn", "maven"), "-B", "-q", *goal], cwd=_KAFKA, check=True, timeout=900
        )
        (_KAFKA / "ready").touch()
    if not (_RABBITMQ / "ready").exists() and not _DEBIAN_RABBITMQ.exists():
        shutil.rmtree(_RABBITMQ, ignore_errors=True)
        create = [_tool("micromamba", "rabbitmq-server"), "create", "-qy", "-p", str(_RABBITMQ)]
        subprocess.run([*create, "-c", "conda-forge", "rabbitmq-server"], check=True, timeout=900)
        (_RABBITMQ / "ready").touch()


def _tool(name: str, package: str) -> str:
    found = shutil.which(name)
    if found is None:
        sys.exit(f"{name} is not installed. Install it, or run: apt-get install {package}")
    return found


def free_ports(number: int) -> list[int]:
    """Ports that are free, and that no outgoing connection gets while a server is down."""
    with ExitStack() as held:
        ports: list[int] = []
        while len(ports) < number:
            port = SystemRandom().randrange(10_000, 32_000)
            with suppress(OSError):
                held.enter_context(socket.socket()).bind(("127.0.0.1", port))
                ports.append(port)
        return ports


class Broker:
    """One server. It has an open port, and a port that requires TLS and a password."""

    kind: str
    scheme: str

    def __init__(self, home: Path, ports: list[int] | None = None) -> None:
        self.home = home
        self.port, self.tls_port, *self._other_ports = ports or free_ports(4)
        authority = Authority(home)
        self.ca, self._certificate = authority.ca, authority.issue("localhost")
        self._environment = dict(os.environ)
        self._process: subprocess.Popen[bytes] | None = None
        self._command = self._configure()

    def _configure(self) -> list[str]:
        """Write the configuration, and return the start command."""
        raise NotImplementedError

    def url(self, name: str) -> str:
        """Return the URL of a topic, queue, exchange or subject."""
        return f"{self.scheme}://127.0.0.1:{self.port}/{name}"

    def inbox_url(self, name: str) -> str:
        """Return the URL of an inbox that also reads the messages from before its first start."""
        return self.url(name) + ("" if self.kind == "rabbitmq" else "?start=earliest")

    def tls_url(self, name: str) -> str:
        """Return the URL on the TLS port, without the certificate authority. Use it within ``secured``."""
        scheme = "amqps" if self.scheme == "amqp" else f"{self.scheme}+tls"
        return f"{scheme}://{ACCOUNT}@127.0.0.1:{self.tls_port}/{name}"

    @contextmanager
    def secured(self) -> Iterator[None]:
        """Keep the TLS port open within the block."""
        yield

    def start(self) -> None:
        """Start the server, and wait until its port is open."""
        log = self.home / "server.log"
        with log.open("ab") as output:
            self._process = process = subprocess.Popen(
                ["sh", "-c", WATCH, "watch", *self._command],
                start_new_session=True,
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=output,
                env=self._environment,
                cwd=self.home,
            )
        deadline = time.monotonic() + _READY_S
        while not _is_open(self.port):
            assert process.poll() is None, f"{self.kind} exited: {log.read_text()[-3000:]}"
            assert time.monotonic() < deadline, f"{self.kind} did not start: see {log}"
            time.sleep(0.05)

    def kill(self) -> None:
        """End the server and its children with SIGKILL."""
        process, self._process = self._process, None
        if process is not None:
            process.communicate(timeout=30)
            deadline = time.monotonic() + 30
            while _is_open(self.port) and time.monotonic() < deadline:
                time.sleep(0.05)


class Kafka(Broker):
    kind = scheme = "kafka"

    def _configure(self) -> list[str]:
        controller, settings = f"127.0.0.1:{self._other_ports[0]}", self.home / "server.properties"
        listeners = f"PLAINTEXT://127.0.0.1:{self.port},SASL_SSL://127.0.0.1:{self.tls_port}"
        settings.write_text(f"""
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@{controller}
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
listeners={listeners},CONTROLLER://{controller}
ssl.keystore.type=PEM
ssl.keystore.location={self._certificate}
sasl.enabled.mechanisms=PLAIN
listener.name.sasl_ssl.plain.sasl.jaas.config=\\
  org.apache.kafka.common.security.plain.PlainLoginModule required user_{USER}="{PASSWORD}";
log.dirs={self.home / "data"}
auto.create.topics.enable=false
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=1000
broker.session.timeout.ms=3000
broker.heartbeat.interval.ms=500
log.cleaner.enable=false
log.index.size.max.bytes=65536
""")
        return self._format_storage(settings)

    def _format_storage(self, settings: Path) -> list[str]:
        """Create the data folder, and return the start command."""
        java = [*_JAVA, "-Xmx384m", "-cp", f"{_KAFKA}/libs/*"]
        cluster = ["-t", "bGFuZGVkLWxhbmRlZC1sYQ", "-c", str(settings)]
        format_ = [*java, "kafka.tools.StorageTool", "format", *cluster]
        done = subprocess.run(format_, check=False, capture_output=True, text=True, timeout=900)
        assert done.returncode == 0, done.stdout + done.stderr
        return [*java, "kafka.Kafka", str(settings)]


class RabbitMq(Broker):
    kind, scheme = "rabbitmq", "amqp"

    def _configure(self) -> list[str]:
        (self.home / "rabbitmq.conf").write_text(f"""
listeners.tcp.1 = 127.0.0.1:{self.port}
listeners.ssl.1 = 127.0.0.1:{self.tls_port}
ssl_options.certfile = {self._certificate}
ssl_options.keyfile = {self._certificate}
distribution.listener.interface = 127.0.0.1
default_user = {USER}
default_pass = {PASSWORD}
max_message_size = 1048576
""")
        (self.home / "plugins").write_text("[].")
        self._environment |= {
            "PATH": f"{_RABBITMQ / 'bin'}:{_RABBITMQ / 'lib/erlang/bin'}:{os.environ['PATH']}",
            "CONDA_PREFIX": str(_RABBITMQ),
            "HOME": str(self.home),
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(self._other_ports[0]),
            "RABBITMQ_NODENAME": "test@localhost",
            "RABBITMQ_DIST_PORT": str(self._other_ports[1]),
            "RABBITMQ_CONFIG_FILE": str(self.home / "rabbitmq.conf"),
            "RABBITMQ_MNESIA_BASE": str(self.home / "data"),
            "RABBITMQ_LOG_BASE": str(self.home / "log"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(self.home / "plugins"),
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+sbwt none +sbwtdcpu none +sbwtdio none",
        }
        self._server = "rabbitmq-server" if (_RABBITMQ / "ready").exists() else _DEBIAN_RABBITMQ
        # Erlang would otherwise start epmd as a daemon, which outlives the tests.
        return ["sh", "-c", f"epmd & exec {self._server}"]

    def url(self, name: str) -> str:
        return super().url(name).replace("//", f"//{ACCOUNT}@", 1)


class Nats(Broker):
    kind = scheme = "nats"

    def _configure(self) -> list[str]:
        (self.home / "nats.conf").write_text(f"""
listen: "127.0.0.1:{self.port}"
jetstream {{ store_dir: "{self.home / "data"}", sync_interval: always }}
""")
        return [str(_NATS), "-c", str(self.home / "nats.conf")]

    @contextmanager
    def secured(self) -> Iterator[None]:
        """Restart the server on the TLS port within the block, because NATS has only one client port."""
        self.kill()
        plain = self.port, self._command
        self.port = self.tls_port
        certificate = str(self._certificate)
        self._command = [*self._command, "-p", str(self.port), "--user", USER, "--pass", PASSWORD]
        self._command += ["--tls", "--tlscert", certificate, "--tlskey", certificate]
        try:
            self.start()
            yield
        finally:
            self.kill()
            self.port, self._command = plain
            self.start()


ACCOUNT = f"{USER}:s3cret%2F%40"
"""``USER`` and ``PASSWORD`` as they are written in a URL."""
BROKERS: dict[str, type[Broker]] = {one.kind: one for one in (Kafka, RabbitMq, Nats)}


def _is_open(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def running(kind: str) -> Iterator[Broker]:
    """Start a broker of a kind in ``BROKERS``. Stop it and remove its files at the end."""
    memory = "/dev/shm" if Path("/dev/shm").is_dir() else None
    with tempfile.TemporaryDirectory(prefix=f"{kind}-", dir=memory) as home:
        broker = BROKERS[kind](Path(home))
        try:
            broker.start()
            yield broker
        finally:
            broker.kill()


if __name__ == "__main__":
    install()
