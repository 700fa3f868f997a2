"""A usage export that takes 40 seconds. Its progress and its result are in our own table."""

from typing import Annotated

import httpx
from fastapi import APIRouter, HTTPException
from sqlalchemy import update
from sqlalchemy.ext.asyncio import AsyncSession

from landed import Key
from subscriptions import settings
from subscriptions.auth import CurrentAccount
from subscriptions.core import landed
from subscriptions.database import Account, Database, Export, sessions
from subscriptions.notifications import send_mail

MONTHS = 12

router = APIRouter()


@router.post("/exports", status_code=202)
async def request_export(
    account: CurrentAccount,
    db: Database,
    key: Annotated[Key, landed.idempotency_key()],
) -> dict:
    return {"id": await landed.run(create_export, key, db, account.id)}


@router.get("/exports/{export_id}")
async def show_export(export_id: int, account: CurrentAccount, db: Database) -> dict:
    export = await db.get(Export, export_id)
    if export is None or export.account_id != account.id:
        raise HTTPException(404)
    return {"percent": export.percent, "csv": export.csv}


async def create_export(db: AsyncSession, account: int) -> int:
    export = Export(account_id=account)
    db.add(export)
    await db.flush()
    await build_export.later(db, export.id, account)
    return export.id


# The job commits by itself, so that clients see its progress. After an error it starts again, which
# is harmless: it overwrites its own row, and the mail has a key.
@landed.job(key="{export}", atomic=False)
async def build_export(export: int, account: int) -> None:
    update_export = update(Export).filter_by(id=export)
    lines = ["month,requests"]
    async with httpx.AsyncClient(
        base_url=settings.HOSTING_URL, headers=settings.HOSTING_HEADERS, timeout=30
    ) as hosting:
        for month in range(1, MONTHS + 1):
            async with sessions.begin() as db:
                await db.execute(update_export.values(percent=100 * (month - 1) // MONTHS))
            response = await hosting.get("/usage", params={"account": account, "month": month})
            usage = response.raise_for_status().json()
            lines.append(f"{month},{usage['requests']}")

    async with sessions.begin() as db:
        await db.execute(update_export.values(percent=100, csv="\n".join(lines)))
        owner = await db.get_one(Account, account)
        await send_mail.later(db, "export_ready", about=str(export), to=owner.email)
