"""What happens to the cluster while the services have traffic."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from typing import Literal, NamedTuple

from tests.system.cluster.servers import HTTP, Cluster, eventually, query
from tests.system.cluster.service import Service
from tests.system.deployment.servers import WITHIN_S, wait_for

Services = list[Service]
SHORT_S = 45
"""An announcement whose expiry is worth waiting for."""
EXPORT_S = 130
"""It outlasts a promotion by more than the minute after which a silent worker loses its tasks."""


def for_each(services: Services, action: Callable[[Service], object]) -> None:
    with ThreadPoolExecutor() as pool:
        list(pool.map(action, services))


@contextmanager
def announced(services: Services, within_s: int, exit_code: int = 0) -> Iterator[None]:
    line = f"landed switchover --reason rehearsal --within {within_s}s"
    commands = [service.spawn("switchover", line) for service in services]
    wait_for("the announcements", lambda: all("Go ahead" in one.output() for one in commands))
    yield
    for command in commands:
        assert command.popen.wait(WITHIN_S) == exit_code, command.log.read_text()


@contextmanager
def calls_in_flight(services: Services) -> Iterator[None]:
    """Withhold the response to an effect that cannot be resent."""
    for service in services:
        service.provider.may_respond.clear()
    since = time.monotonic()
    wait_for("calls", lambda: all(one.provider.list_calls("ship", since=since) for one in services))
    yield
    for service in services:
        service.provider.may_respond.set()


@contextmanager
def long_tasks(cluster: Cluster, services: Services) -> Iterator[None]:
    """Run tasks with ``atomic=False`` across the block. Each must start once, and be recorded as done."""
    since = time.monotonic()
    refs = [f"export-{since:.0f}-{number}" for number in range(4)]

    def list_refs(service: Service, kind: str) -> list[str]:
        return sorted(call.ref for call in service.provider.list_calls(kind, since=since))

    for service in services:
        for number, ref in enumerate(refs):
            query_string = {"number": number, "ref": ref, "seconds": EXPORT_S}
            HTTP.post(f"{service.clients.urls[0]}/export", params=query_string).raise_for_status()
    wait_for("the exports", lambda: all(list_refs(one, "export-start") == refs for one in services))
    cluster.wait_until_healthy()
    yield
    assert cluster.promoted_at + 65 < since + EXPORT_S, (
        "the exports end too soon to show a takeover"
    )
    unfinished = "SELECT 1 FROM landed.landed_tasks WHERE function LIKE 'export%%'"
    for service in services:
        wait_for("their end", lambda service=service: not service.query(unfinished))
        for kind in ("export-start", "export-end"):
            assert list_refs(service, kind) == refs, f"{service.name}: {list_refs(service, kind)}"


def switch_over(cluster: Cluster, services: Services, within_s: int = 120) -> None:
    with announced(services, within_s):
        for_each(services, Service.wait_for_requests)  # their effects wait during the promotion
        cluster.switch_over()


def switch_back(cluster: Cluster, services: Services, within_s: int = 120) -> None:
    with announced(services, within_s):
        cluster.switch_over(cluster.previous_primary)


def switch_over_during_calls(cluster: Cluster, services: Services) -> None:
    with long_tasks(cluster, services), calls_in_flight(services), announced(services, 120):
        cluster.switch_over()


def patch(cluster: Cluster, services: Services, within_s: int = 120) -> None:
    """Restart the standbys at a quiet time, switch over, and restart the old primary."""
    for_each(services, lambda service: service.clients.stop())
    query(cluster.primary.url, "CHECKPOINT")
    for standby in cluster.find("replica"):
        cluster.restart(standby)
    with announced(services, within_s):
        cluster.switch_over()
        for_each(services, lambda service: service.clients.start())
    cluster.wait_until_healthy()
    cluster.restart(cluster.previous_primary)


def without_workers(step: Callable[..., None], cluster: Cluster, services: Services) -> None:
    for_each(services, lambda service: service.worker.stop())
    for_each(services, Service.wait_for_requests)
    step(cluster, services, SHORT_S)
    wait_for("the expiry", lambda: time.monotonic() > cluster.promoted_at + SHORT_S)
    for_each(services, Service.start_worker)


def let_expire(_: Cluster, services: Services) -> None:
    with announced(services, 5, exit_code=1):
        pass


def switch_over_unannounced(cluster: Cluster, services: Services) -> None:
    for_each(services, lambda service: service.worker.stop())
    for_each(services, Service.wait_for_requests)
    cluster.switch_over()
    for_each(services, Service.start_worker)


def crash_with_synchronous_standby(cluster: Cluster, services: Services) -> None:
    cluster.set_synchronous(is_on=True)
    for_each(services, partial(redeploy, is_lossless=True))
    primary = cluster.primary
    with long_tasks(cluster, services):
        with calls_in_flight(services):
            primary.kill()
        eventually("a failed probe", lambda: all(one.probe("readyz") == {503} for one in services))
        assert all(service.probe("healthz") == {200} for service in services)
        cluster.recover_from(primary)
    for_each(services, Service.wait_for_requests)
    for_each(services, finish_work)
    cluster.set_synchronous(is_on=False)
    for_each(services, partial(redeploy, is_lossless=False))


def crash_after_cancelled_waits(cluster: Cluster, services: Services) -> None:
    """Kill a primary with commits that no standby has, while the standbys have effects to send."""
    cluster.set_synchronous(is_on=True)
    for_each(services, partial(redeploy, is_lossless=True))
    for_each(services, finish_work)
    primary = cluster.primary
    with ExitStack() as stack:
        for service in services:
            stack.enter_context(service.frozen_worker())
            service.clients.start()
        for_each(services, Service.wait_for_requests)
        for_each(services, lambda service: service.clients.stop())
        cluster.wait_until_healthy()
        cluster.cut_off_standbys()
    with cluster.cancelling_waits():
        for_each(services, wait_for_retries)
    primary.kill()
    cluster.recover_from(primary)
    for service in services:
        with suppress(AssertionError):  # the audit says more than a timeout
            finish_work(service)
        wrong, lost = service.audit()
        assert not wrong | lost, f"{service.name}: {sorted(wrong)}, and lost: {sorted(lost)}"
    cluster.set_synchronous(is_on=False)
    for_each(services, partial(redeploy, is_lossless=False))


def wait_for_retries(service: Service) -> None:
    """Send webhooks and commands until they have been retried, and the worker has tried its effects."""
    clients = service.clients
    earlier = clients.statuses.total()
    clients.start(["webhook", "deposit"])  # an order commits in the application's own transaction
    wait_for("responses", lambda: clients.statuses.total() >= earlier + 12)
    untried = "SELECT 1 FROM landed.landed_effects WHERE function = 'ship' AND attempt_no = 0"
    wait_for("the attempts", lambda: not service.query(untried))


def redeploy(service: Service, *, is_lossless: bool) -> None:
    service.stop()
    service.start(is_lossless=is_lossless)
    service.clients.start()
    service.wait_for_requests()


def finish_work(service: Service) -> None:
    service.clients.stop()
    wait_for("all work to finish", lambda: not service.audit()[1])


def crash_and_lose_commits(
    cluster: Cluster, services: Services, *, is_sabotaged: bool = False
) -> None:
    """Promote a standby on which executed effects are pending, and acknowledged requests are missing.

    The sabotage declares that failover lossless, and restarts the processes that could detect the loss.
    """
    for_each(services, lambda service: service.worker.stop())
    for_each(services, Service.wait_for_requests)
    for_each(services, lambda service: service.clients.stop())
    replicated = {service: set(service.clients.responses) for service in services}
    cluster.wait_until_healthy()
    cluster.cut_off_standbys()
    for_each(services, Service.start_worker)
    for_each(services, lambda service: service.clients.start())
    for_each(services, Service.wait_for_requests)
    for_each(services, finish_work)
    if is_sabotaged:
        for_each(services, Service.stop)
    primary = cluster.primary
    primary.kill()
    cluster.recover_from(primary)
    for service in services:
        lost = service.clients.responses.keys() - replicated[service]
        assert lost.isdisjoint(ref for (ref,) in service.query("SELECT ref FROM results"))
        if is_sabotaged:
            service.start(is_lossless=True)
        for ref in lost:
            if ref.startswith("webhook"):
                service.clients.send(ref)  # the runbook has the provider resend the lost interval
            else:
                del service.clients.responses[ref]
        service.clients.start()


class Step(NamedTuple):
    run: Callable[[Cluster, Services], None]
    expects: Literal["quiet", "pages", "failure"] = "quiet"
    is_timed: bool = False
    """Whether effects must resume soon after the promotion."""


STEPS = {
    "switchover": Step(switch_over, is_timed=True),
    "switch-back": Step(switch_back, is_timed=True),
    "calls-in-flight": Step(switch_over_during_calls, is_timed=True),
    "patching": Step(patch, is_timed=True),
    "switchover-no-workers": Step(partial(without_workers, switch_over)),
    "switch-back-no-workers": Step(partial(without_workers, switch_back)),
    "patching-no-workers": Step(partial(without_workers, patch)),
    "expiry": Step(let_expire),
    "synchronous-crash": Step(crash_with_synchronous_standby),
    "cancelled-waits": Step(crash_after_cancelled_waits),
    "unannounced": Step(switch_over_unannounced, "pages"),
    "lossy-crash": Step(crash_and_lose_commits, "pages"),
    "sabotage": Step(partial(crash_and_lose_commits, is_sabotaged=True), "failure"),
}
