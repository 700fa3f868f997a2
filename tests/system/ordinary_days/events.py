"""The ordinary events. They take real time, because no setting of Landed is shortened."""

from __future__ import annotations

import socket
import time
from dataclasses import dataclass, field

from tests.system.deployment.servers import WITHIN_S, wait_for
from tests.system.ordinary_days.deployment import WEB_PROCESSES, Bug, Deployment
from tests.system.ordinary_days.traffic import Traffic

PROVIDERS = ("/stripe", "/hosting", "/mail", "/customer")
HANG_S = 12 * 60
TYPOS = (
    Bug("create_customer", "signup.py", '"email": email', '"email": emial'),
    Bug("stripe.subscription_changed", "billing.py", 'object["customer"]', 'object["custmer"]'),
    Bug("POST /credits", "purchases.py", "Purchase(payment=", "Purchase(paymnet="),
    Bug("provision.provisioned", "provisioning.py", ": account.region}", ": account.regoin}"),
)
WRONG_PATHS = (
    Bug("provision", "provisioning.py", 'post("/workspaces"', 'post("/workspace"'),
    Bug("send_mail", "notifications.py", '"/messages"', '"/message"'),
)


@dataclass
class Day:
    """A deployment under traffic, and what the event did to it."""

    deployment: Deployment
    traffic: Traffic
    bugs: tuple[Bug, ...] = ()
    coming_alerts: set[str] = field(default_factory=set)
    """The Prometheus alerts that would fire if the event went on."""

    def wait_for_new_call(self) -> None:
        """Return just after a provisioning call has begun, which is the worst time for an event."""
        hosting = self.deployment.providers.hosting
        started = hosting.calls_started
        wait_for("a provisioning call", lambda: hosting.calls_started > started)


def deploy_twice(day: Day) -> None:
    for _ in range(2):
        old_processes = day.deployment.deploy()
        day.wait_for_new_call()
        day.deployment.terminate(old_processes)
        time.sleep(20)


def recycle_processes(day: Day) -> None:
    """Stop each process before its replacement starts, as a limit on requests or memory does."""
    deployment = day.deployment
    web_processes = deployment.web.children()
    assert len(web_processes) == WEB_PROCESSES
    for process in web_processes:
        day.wait_for_new_call()
        process.terminate()
        process.wait(WITHIN_S)
    if deployment.workers:
        day.wait_for_new_call()
        deployment.terminate([deployment.workers.pop()])
        deployment.wait_for_exits()
        deployment.workers += deployment.start_workers(1)


def interrupt_providers(day: Day) -> None:
    """Let all providers execute requests but lose the responses, and then be unavailable."""
    gateway = day.deployment.gateway
    # A sign-up cannot pass a broken Stripe, so let two reach the hosting provider first.
    gateway.loses_responses = ("/hosting",)
    day.traffic.add_customer("is refused")
    day.traffic.add_customer("buys")
    time.sleep(8)
    gateway.loses_responses = PROVIDERS
    time.sleep(10)
    gateway.loses_responses = ()
    gateway.unavailable = PROVIDERS
    time.sleep(30)
    gateway.unavailable = ()


def restart_database(day: Day) -> None:
    day.wait_for_new_call()
    day.deployment.stop_database()
    time.sleep(15)  # longer than a lease, and the call returns meanwhile
    day.deployment.postgres.start()
    time.sleep(10)


def build_backlog(day: Day) -> None:
    """Let many customers sign up at once, while Stripe holds its webhooks and workers are stopped."""
    deployment = day.deployment
    deployment.providers.stripe.is_delivering = False
    deployment.terminate(deployment.workers)
    for _ in range(35):
        day.traffic.add_customer()
    time.sleep(30)
    deployment.workers = deployment.start_workers()
    time.sleep(30)
    deployment.providers.stripe.is_delivering = True


def hang_endpoint(day: Day) -> None:
    """Give two customers servers that accept connections and never respond."""
    deployment = day.deployment
    day.traffic.interval_s = 45
    servers = []
    # The first gets many webhooks. The second gets one, whose retries no other webhook delays.
    for story in ("keeps buying", "is refused"):
        server = socket.create_server(("127.0.0.1", 0), backlog=1024)
        servers.append(deployment.machine.stack.enter_context(server))
        day.traffic.add_customer(story, hanging_url=f"http://127.0.0.1:{server.getsockname()[1]}")
    time.sleep(HANG_S - 60)
    day.traffic.stop_arrivals()
    time.sleep(60)
    for server in servers:
        server.setblocking(False)
        server.accept()[0].close()  # raises if no webhook was ever sent

    # Two rules wait for 15 minutes. The endpoint still hangs, so count those that are on their way.
    pending = deployment.query_prometheus('ALERTS{alertstate="pending"}')
    day.coming_alerts = {alert["alertname"] for alert in pending}
    if deployment.query_prometheus(f"landed_unknown_effect_oldest_seconds > {HANG_S / 2}"):
        day.coming_alerts.add("LandedUnknownOutcome")


def release_and_roll_back(day: Day, bugs: tuple[Bug, ...]) -> None:
    deployment = day.deployment
    day.bugs = bugs
    old_processes = deployment.deploy(bugs)
    deployment.terminate(old_processes)
    time.sleep(5)
    # No sign-up may get far enough to cause a webhook, so cause one that changes nothing.
    stripe = deployment.providers.stripe
    stripe.update_subscription(stripe.find("subscription")[0]["id"])
    for _ in range(12):  # many failures must not page more often than one does
        day.traffic.add_customer()
    time.sleep(25)
    old_processes = deployment.deploy()
    deployment.terminate(old_processes)


# The longest come first, so that the others run beside them.
EVENTS = {
    "hanging-endpoint": hang_endpoint,
    "typo": lambda day: release_and_roll_back(day, TYPOS),
    "wrong-path": lambda day: release_and_roll_back(day, WRONG_PATHS),
    "provider-outage": interrupt_providers,
    "backlog": build_backlog,
    "recycled-process": recycle_processes,
    "rolling-deploys": deploy_twice,
    "database-restart": restart_database,
}
