"""Run a script without the POSIX-only parts of the standard library: as_on_windows.py SCRIPT.

This is a simulation. Third-party packages are imported first, because their builds for this system
may use those parts. Files, sockets and signals still behave as they do on this system.
"""

import asyncio
import os
import runpy
import select
import signal
import socket
import stat
import sys
import time
import zoneinfo
from importlib import import_module
from pathlib import Path

PRELOADED = """
    aiosqlite anyio._backends._asyncio click ctypes.util django.core.management django.test
    django.core.files.storage fastapi flask flask.testing flask_sqlalchemy getpass httpcore httpx
    multiprocessing.connection prometheus_client psycopg pydantic.v1 rich.progress
    sqlalchemy.ext.asyncio typer uvicorn webbrowser zoneinfo
"""
MODULES = "fcntl grp pty pwd resource syslog termios tty uvloop"
ATTRIBUTES = {
    os: """
        O_CLOEXEC O_DIRECTORY O_NOFOLLOW O_NONBLOCK chown fchmod fdatasync fork getegid geteuid
        getgid getloadavg getuid killpg mkfifo nice pread pwrite register_at_fork sched_getaffinity
        setsid statvfs sysconf uname
    """,
    select: "POLLIN POLLOUT epoll poll",
    signal: "SIGALRM SIGCHLD SIGHUP SIGKILL SIGPIPE SIGQUIT SIGUSR1 SIGUSR2 alarm pthread_kill setitimer",
    socket: "AF_UNIX SO_REUSEPORT",
    time: "CLOCK_MONOTONIC clock_gettime tzset",
}


class ProactorEventLoop(asyncio.SelectorEventLoop):
    """Stands in for the default loop of Windows, which psycopg rejects by its class."""


def unsupported(*_):
    raise NotImplementedError


def open_unless_directory(path, *arguments, _open=os.open, **options):
    if Path(path).is_dir():
        raise PermissionError(13, "Permission denied", path)
    return _open(path, *arguments, **options)


def duplicate_unless_socket(descriptor, _dup=os.dup):
    if stat.S_ISSOCK(os.fstat(descriptor).st_mode):
        raise OSError(9, "Bad file descriptor")
    return _dup(descriptor)


def create_socket_pair(_create=socket.socketpair, _family=socket.AF_UNIX):
    return _create(_family)


for name in PRELOADED.split():
    import_module(name)
assert not [name for name in sys.modules if name.partition(".")[0] == "landed"]
# The standard library would look for Windows' own modules when it first needs a loop policy.
asyncio.set_event_loop(None)
sys.modules.update(dict.fromkeys(MODULES.split()))
for module, names in ATTRIBUTES.items():
    for name in names.split():
        vars(module).pop(name, None)
sys.modules["selectors"].DefaultSelector = sys.modules["selectors"].SelectSelector
os.open, os.dup, socket.socketpair = (
    open_unless_directory,
    duplicate_unless_socket,
    create_socket_pair,
)
os.process_cpu_count = os.cpu_count  # as Python 3.13 defines it without sched_getaffinity
asyncio.SelectorEventLoop.add_signal_handler = unsupported
asyncio.ProactorEventLoop = asyncio.events.new_event_loop = ProactorEventLoop
zoneinfo.reset_tzpath([])
sys.stdout.reconfigure(encoding="cp1252")
sys.platform = "win32"

del sys.argv[0]
sys.path.insert(0, str(Path(sys.argv[0]).parent))
runpy.run_path(sys.argv[0], run_name="__main__")
