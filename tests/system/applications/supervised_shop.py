"""An application whose jobs misbehave. Each step appends its process id to a file in the working directory."""

import asyncio
import ctypes
import os
import signal
import threading
from pathlib import Path

from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed
from landed.outbox import Delivered, OutgoingMessage


def record(step: str) -> None:
    with Path(step).open("a") as file:
        file.write(f"{os.getpid()}\n")


def hold(db: Session) -> None:
    record("began")
    wait_for_release()


def wait_for_release() -> None:
    while not Path(f"release-{os.getpid()}").exists():
        threading.Event().wait(0.05)
    record("ended")


def hold_gil(db: Session) -> None:
    record("began")
    ctypes.PyDLL(None).sleep(600)


def freeze_once(db: Session) -> None:
    is_first = not Path("frozen").exists()
    Path("frozen").touch()
    db.execute(text("CREATE TABLE committed_once ()"))
    record("began")
    if is_first:
        ctypes.PyDLL(None).sleep(600)


def hold_gil_until_read() -> None:
    """Hold the GIL until the test opens the named pipe ``gate``, and then continue like ``hold``."""
    record("began")
    ctypes.PyDLL(None).open(b"gate", os.O_WRONLY)
    wait_for_release()


class HangingSink:
    """A sink whose first call never returns."""

    def send(self, message: OutgoingMessage) -> Delivered:
        if not Path("hung").exists():
            record("hung")
            threading.Event().wait()
        record("sent")
        return Delivered()

    def close(self) -> None:
        pass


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
    timeout_s = float(os.environ.get("JOB_TIMEOUT", "600"))
    register = landed.job(timeout=timeout_s)
    jobs = {job.__name__: register(job) for job in (hold, hold_gil, freeze_once, signal_forks)}
    jobs["hold_gil_until_read"] = landed.job(timeout=600, atomic=False)(hold_gil_until_read)
    jobs["bus"] = landed.outbox("bus", HangingSink(), timeout=1, retries=1)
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
