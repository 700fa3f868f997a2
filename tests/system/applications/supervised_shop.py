"""An application whose jobs misbehave. Each step appends its process id to a file in the working directory."""

import asyncio
import ctypes
import os
import signal
import threading
from pathlib import Path

from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed


def record(step: str) -> None:
    with Path(step).open("a") as file:
        file.write(f"{os.getpid()}\n")


def hold(db: Session) -> None:
    record("began")
    while not Path(f"release-{os.getpid()}").exists():
        threading.Event().wait(0.05)
    record("ended")


def hold_gil(db: Session) -> None:
    record("began")
    ctypes.PyDLL(None).sleep(600)


def spin(db: Session) -> None:
    record("began")
    while True:
        pass


def signal_forks(db: Session) -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
    for _ in range(10):
        if (pid := os.fork()) == 0:
            threading.Event().wait(30)
            os._exit(0)
        os.kill(pid, signal.SIGTERM)
        assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == -signal.SIGTERM
    if (pid := os.fork()) == 0:
        signal.signal(signal.SIGTERM, lambda *_: None)
        signal.raise_signal(signal.SIGTERM)  # a shared wakeup socket would pass it to the worker
        os._exit(signal.pthread_sigmask(signal.SIG_BLOCK, []) != {signal.SIGINT})
    assert os.waitpid(pid, 0)[1] == 0
    assert signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT]) == {signal.SIGINT}
    record("ended")


def create(url: str):
    landed = Landed("shop", sessionmaker(create_engine(url)))
    register = landed.job(timeout=600)
    jobs = {job.__name__: register(job) for job in (hold, hold_gil, signal_forks)}
    return landed, {**jobs, "spin": landed.job(timeout=2, retries=0)(spin)}


def from_environment() -> Landed:
    landed, _ = create(os.environ["DATABASE_URL"])

    def report_stuck(*_) -> None:
        event = "worker.stuck", {"function": "hold", "seconds": 60}
        asyncio.get_running_loop().call_soon_threadsafe(landed.runtime.on_event, *event)

    def stall(*_) -> None:
        landed.runtime.progress.start("handle").started_s -= 3600

    # A real worker needs over a minute to become stuck or stalled.
    signal.signal(signal.SIGUSR1, report_stuck)
    signal.signal(signal.SIGUSR2, stall)
    return landed
