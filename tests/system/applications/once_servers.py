"""Shop servers whose functions raise or crash at the point that a request specifies.

The arguments are the database URL and the sockets. A crashed server is replaced by a new fork that
inherits its socket.
"""

import os
import select
import signal
import socket
import sys

import uvicorn
from fastapi import FastAPI, Request
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from landed import Landed
from landed.fastapi import install


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    item: Mapped[str]


def die():
    os.kill(os.getpid(), signal.SIGKILL)


def shop(url):
    sessions = async_sessionmaker(create_async_engine(url))
    landed, app = Landed("shop", sessions, caller="anonymous", unknown_after=5), FastAPI()

    async def place(db, item: str, fate: str, commit) -> dict:
        db.add(order := Order(item=item))
        await db.flush()
        placed = {"id": order.id, "item": item}
        await commit()
        if fate == "raise":
            raise ZeroDivisionError
        if fate == "die":
            die()
        return placed

    @app.post("/once/{item}", status_code=201)
    @landed.once
    async def once(item: str, request: Request):
        async with sessions() as db:
            return await place(db, item, request.headers["x-fate"], db.commit)

    @app.post("/run/{item}", status_code=201)
    async def run(item: str, request: Request, key=landed.idempotency_key()):
        async with sessions() as db:
            return await landed.run(place, key, db, item, request.headers["x-fate"], db.flush)

    @app.middleware("http")
    async def lose_the_response(request, call_next):
        response = await call_next(request)
        if request.headers["x-fate"] == "die after the commit":
            die()
        return response

    install(landed, app)
    return app


def serve(listening):
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    uvicorn.Server(uvicorn.Config(shop(sys.argv[1]), log_level="critical")).run(sockets=[listening])


def main():
    sockets = [socket.socket(fileno=int(number)) for number in sys.argv[2:]]
    ended, wake_up = os.pipe()
    os.set_blocking(wake_up, False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    signal.set_wakeup_fd(wake_up)
    running = {}
    while True:
        for listening in sockets:
            if listening not in running.values():
                if (child := os.fork()) == 0:
                    serve(listening)
                    os._exit(0)
                running[child] = listening
        if sys.stdin in select.select([sys.stdin, ended], [], [])[0]:  # the test has ended
            os.killpg(0, signal.SIGKILL)
        os.read(ended, 100)
        while running and (child := os.waitpid(-1, os.WNOHANG)[0]):
            del running[child]


if __name__ == "__main__":
    main()
