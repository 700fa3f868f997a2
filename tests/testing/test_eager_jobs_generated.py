"""The same generated programs under ``eager`` and under the harness, which runs the real worker.

A program is a few jobs and a test that enqueues them. The order of different jobs is not compared, so two
running jobs never share a key.
"""

import random
from collections import Counter
from contextlib import AsyncExitStack, ExitStack, suppress
from dataclasses import dataclass

import pytest
from sqlalchemy import create_engine, event, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Batch, Landed, LandedError, Retry, Snooze, current_attempt
from landed.testing import eager, harness

pytestmark = pytest.mark.real_loop
ADD = text("INSERT INTO notes VALUES (:note)")
ERRORS = ("bug", "outage", "retry")


def create_error(kind: str) -> Exception:
    return {"bug": KeyError(), "outage": ConnectionError(), "retry": Retry(after=5)}[kind]


@dataclass
class Spec:
    options: dict
    steps: list[tuple]


def generate(rng: random.Random) -> tuple[list[Spec], list[tuple]]:
    """Return the jobs, each of which enqueues only later ones or its own key, and the test's steps."""
    specs = []
    for index in range(count := 4):
        atomic = rng.random() < 0.6
        options = {"atomic": atomic, **rng.choice([{}, {}, {"key": "{name}"}, {"debounce": True}])}
        if atomic and rng.random() < 0.35:
            options = {"atomic": True, "batch": 5}
        if rng.random() < 0.7:
            options["retries"] = rng.randint(0, 2)
        if not atomic and options.get("retries") and rng.random() < 0.5:
            options["retry_on"] = ConnectionError
        # Without retries=, a worker continues for three days, so such a job must recover.
        is_bounded = "retries" in options
        steps = []
        for _ in range(rng.randint(0, 3)):
            target = rng.randrange(index, count)
            choices = [("raise", rng.choice(ERRORS), rng.choice([1, 2, 9][: 2 + is_bounded]))]
            choices += [("snooze",)] * ("batch" not in options)
            if target > index:
                choices += [("later", target, "child", 0)] * 3
                choices += [("later", target, "child", 1), ("savepoint", target, "undone", 0)]
                choices += [("without cause", target)] * 6 * ("batch" in options)
                choices += [("forget commit", target)] * (not atomic)
            elif "key" in options:
                choices += [("own key", target)]
            choices += [("commit",), ("rollback",)] * (rng.random() < 0.3 or not atomic)
            steps.append(rng.choice(choices))
            if atomic and steps[-1] == ("rollback",):
                break  # a further statement would end the harness's own transaction
        specs.append(Spec(options, steps))
    test = []
    for _ in range(rng.randint(4, 10)):
        call = rng.randrange(count), rng.choice("ab"), int(rng.random() < 0.2)
        verb = rng.choice(
            ["later"] * 4 + ["savepoint", "many", "cancel", "commit", "commit", "rollback"]
        )
        test.append((verb, *call))
        if verb == "later" and rng.random() < 0.2:
            test += [("cancel", *call), ("later", *call)]
    return specs, [*test, ("commit",)]


class Program:
    """Registers the jobs with a new application, and records what can be observed."""

    def __init__(self, specs: list[Spec], sessions, *, is_async: bool) -> None:
        self.landed, self._sessions = Landed("shop", sessions), sessions
        self._specs = specs
        self.attempts, self.results, self.handles = Counter(), [], []
        self._snoozed = set()
        self.jobs = [self._register(index, is_async=is_async) for index in range(len(specs))]

    def _register(self, index: int, *, is_async: bool):
        def atomic(db: Session, name: str, value: int) -> None:
            self._run(db, index, name)

        def batched(db: Session, batch: Batch[str]) -> None:
            for name in batch:
                self._run(db, index, name, batch)

        def non_atomic(name: str, value: int) -> None:
            with self._sessions() as db:
                self._run(db, index, name)

        async def atomic_async(db: AsyncSession, name: str, value: int) -> None:
            await db.run_sync(atomic, name, value)

        async def batched_async(db: AsyncSession, batch: Batch[str]) -> None:
            await db.run_sync(batched, batch)

        async def non_atomic_async(name: str, value: int) -> None:
            async with self._sessions() as db:
                await db.run_sync(self._run, index, name)

        options = self._specs[index].options
        functions = (non_atomic, non_atomic_async)
        if options["atomic"]:
            functions = (batched, batched_async) if "batch" in options else (atomic, atomic_async)
        return self.landed.job(functions[is_async], name=f"job{index}", **options)

    def _arguments(self, index: int, name: str, value: int) -> tuple:
        return (name,) if "batch" in self._specs[index].options else (name, value)

    def _run(self, db: Session, index: int, name: str, batch=None) -> None:
        attempt, spec = current_attempt(), self._specs[index]
        if batch is None:  # the worker first tries a batch as a whole
            self.attempts[index, name, attempt.number, attempt.is_last] += 1
        db.execute(ADD, {"note": f"{index} {name}"})
        # Whether two runs merge or share a key would depend on their order.
        prefix = f"{name}/{index}.{attempt.number}"
        for position, (verb, *step) in enumerate(spec.steps):
            if verb == "raise" and attempt.number <= step[1]:
                raise create_error(step[0])
            if verb == "snooze" and (id := (attempt.key, index, position)) not in self._snoozed:
                self._snoozed.add(id)
                raise Snooze(after=5)
            if verb in ("later", "savepoint"):
                target, child, value = step
                if "debounce" in self._specs[target].options:
                    continue
                with ExitStack() as stack:
                    if batch is not None:
                        stack.enter_context(batch.cause(name))
                    self.execute(db, verb, target, f"{prefix}/{child}", value)
            elif verb in ("without cause", "forget commit"):
                self.jobs[step[0]].later(db, *self._arguments(step[0], f"{prefix}/{verb}", 0))
                if verb == "forget commit":
                    return
            elif verb == "own key":
                self.jobs[index].later(db, name, 0)
            elif verb in ("commit", "rollback"):
                getattr(db, verb)()
        if not spec.options["atomic"]:
            db.commit()

    def execute(self, db: Session, verb: str, index: int = 0, name: str = "", value: int = 0):
        job, arguments = self.jobs[index], self._arguments(index, name, value)
        if verb in ("commit", "rollback"):
            return getattr(db, verb)()
        if verb == "cancel":
            return bool(self.handles) and self.handles[-1][0].cancel(db, self.handles[-1][1])
        if verb == "savepoint":
            savepoint = db.begin_nested()
            try:
                return job.later(db, *arguments).created
            finally:
                savepoint.rollback()
        if verb == "many":
            return job.later_many(db, [arguments, self._arguments(index, "c", 0), arguments])
        return [job.later(db, *arguments)]

    def execute_in_test(self, db: Session, verb: str, *step) -> None:
        try:
            result = self.execute(db, verb, *step)
        except LandedError as e:
            result = type(e).__name__
            db.rollback()
        if isinstance(result, list):
            self.handles += [(self.jobs[step[0]], handle) for handle in result]
            result = [(handle.created, handle.state) for handle in result]
        self.results.append(result)


async def observe(specs, test, url: str, *, is_async: bool, is_eager: bool) -> dict:
    async with AsyncExitStack() as stack:
        if is_async:
            engine = create_async_engine(url.replace("sqlite:", "sqlite+aiosqlite:"))
            use_savepoints(engine.sync_engine)
            stack.push_async_callback(engine.dispose)
            sessions, conn = (
                async_sessionmaker(engine),
                await stack.enter_async_context(engine.connect()),
            )
            await conn.execute(text("CREATE TABLE notes (note text)"))
            await conn.commit()
        else:
            engine = use_savepoints(create_engine(url))
            stack.callback(engine.dispose)
            sessions, conn = sessionmaker(engine), stack.enter_context(engine.connect())
            conn.execute(text("CREATE TABLE notes (note text)"))
            conn.commit()
        program = Program(specs, sessions, is_async=is_async)
        if is_eager:
            stack.enter_context(eager(program.landed, raise_errors=False))
        else:
            await conn.begin() if is_async else conn.begin()
            driver = await stack.enter_async_context(harness(program.landed, conn))
        db = sessions()

        async def call(function, *arguments):
            return await db.run_sync(function, *arguments) if is_async else function(db, *arguments)

        for step in test:
            await call(program.execute_in_test, *step)
            for _ in range(500 if step[0] == "commit" and not is_eager else 0):
                with suppress(Exception):  # the harness raises each failure of a job
                    await driver.settle(after=120)
                    break
        statuses = [await job.get(handle) for job, handle in program.handles]
        notes = await call(lambda db: sorted(db.scalars(text("SELECT note FROM notes"))))
        await call(Session.close)
        return {
            "results": program.results,
            "notes": notes,
            "attempts": program.attempts,
            "states": [status and status.state for status in statuses],
            # A worker forgets the last failure of a parked job when that is cancelled.
            "failures": [each.failures for each in statuses if each and each.state != "cancelled"],
        }


def use_savepoints(engine):
    """Make SQLite's driver begin transactions when SQLAlchemy does, as its manual describes."""
    event.listen(engine, "connect", lambda conn, _: setattr(conn, "isolation_level", None))
    event.listen(engine, "begin", lambda conn: conn.exec_driver_sql("BEGIN"))
    return engine


@pytest.mark.slow
@pytest.mark.parametrize("is_async", [False, True], ids=["sync", "async"])
@pytest.mark.parametrize(
    "seed", [seed if seed < 2 else pytest.param(seed, marks=pytest.mark.slow) for seed in range(40)]
)
async def test_a_program_does_the_same_under_eager_and_under_the_harness(seed, is_async, tmp_path):
    specs, test = generate(random.Random(seed))
    under_eager, under_harness = [
        await observe(
            specs, test, f"sqlite:///{tmp_path}/{is_eager}.db", is_async=is_async, is_eager=is_eager
        )
        for is_eager in (True, False)
    ]
    assert under_eager == under_harness, (specs, test)
