"""Type checks of an application: mypy and pyright fail if a line with ``type: ignore`` has no error.

The type checker must reject wrong arguments of ``later`` and ``now``."""

# pyright: reportUnnecessaryTypeIgnoreComment=true, reportUnnecessaryComparison=true

from datetime import timedelta

from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import Session, scoped_session

from landed import ApiClient, Batch, Enqueued, Landed, ReceivedEvent, Rejected, Result
from landed.providers import Stripe
from landed.testing import Harness, SyncHarness

landed = Landed("shop", caller="anonymous")
stripe = landed.webhooks(Stripe())


@landed.effect(Stripe.api(), key="{order}")
async def refund(api: ApiClient, order: int, cents: int) -> object:
    return await api.post("/v1/refunds", json={"cents": cents})


@landed.job
async def expire(db: AsyncSession, order: int) -> None:
    found: Enqueued = await refund.later(db, order, cents=5)
    await refund.options(after=timedelta(days=1)).later(db, order, cents=5)
    await refund.later(db, order, cents="5")  # type: ignore[call-overload]
    await refund.later(db, order)  # type: ignore[call-overload]
    await expire.later(db, "1")  # type: ignore[call-overload]
    if not found.created:
        raise Rejected("expired", order=order)


@refund.done
async def refunded(result: Result, db: AsyncSession) -> None:
    happened: bool | None = result.succeeded
    print(happened, result.arguments["cents"])


@stripe.on("charge.refunded")
async def told(event: ReceivedEvent, db: AsyncSession) -> None:
    print(event.object["id"])


async def send() -> None:
    page: Result = await refund.now(1, cents=5)
    await refund.now(1, cents="5")  # type: ignore[arg-type]
    await refund.options(wait=2).now(1, cents="5")  # type: ignore[arg-type]
    print(page)


async def use_scoped_sessions(
    db: scoped_session[Session], async_db: async_scoped_session[AsyncSession]
) -> None:
    enqueued: list[Enqueued] = [
        refund.later(db, 1, cents=5),
        await expire.later(async_db, 1),
        *expire.later_many(db, [(1,)]),
    ]
    is_cancelled: bool = expire.cancel(db, enqueued[1])
    print(is_cancelled, stripe.receive_sync({}, b"", db).status_code)


def inspect_effects(harness: Harness, sync_harness: SyncHarness) -> None:
    print(harness.sent(refund), sync_harness.sent(refund))


def compare_states(result: Result, enqueued: Enqueued) -> None:
    print(result.state == "given_up", enqueued.state == "done")
    print(result.state == "succeeded")  # type: ignore[comparison-overlap]
    print(enqueued.state == "succeeded")  # type: ignore[comparison-overlap]


@landed.job(atomic=False)
def export(order: int) -> None: ...


@landed.job(batch=10)
async def index(db: AsyncSession, orders: Batch[int]) -> None: ...


@landed.job(batch=10)
async def count(orders: Batch[int], db: AsyncSession) -> None: ...


async def call_jobs_directly(db: AsyncSession, orders: Batch[int]) -> None:
    await expire(db, order=1)
    await expire(db, "1")  # type: ignore[call-overload]
    await expire(db)  # type: ignore[call-overload]
    export(1)
    export(id=1)  # type: ignore[call-overload]
    await index(db, orders)
    await count(orders, db)
    await index(db, [1])  # type: ignore[call-overload]
