"""An MCP tool that refunds an order once, however often a model calls it.    python mcp_tool.py"""

import asyncio
from typing import Annotated

from mcp import Client
from mcp.server.mcpserver import MCPServer
from pydantic import Field
from sqlalchemy import text
from sqlalchemy.event import listen
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from landed import Key, Landed

engine = create_async_engine("sqlite+aiosqlite:///refunds.sqlite")
listen(engine.pool, "connect", lambda conn, _: conn.cursor().execute("PRAGMA journal_mode=WAL"))
landed = Landed("tools", engine)
server = MCPServer("shop", log_level="CRITICAL")
Number = Annotated[int, Field(ge=1, le=10**9)]


async def create_refund(db: AsyncSession, order: int, cents: int) -> int:
    insert = text("INSERT INTO refunds VALUES (NULL, :order, :cents) RETURNING id")
    return await db.scalar(insert, {"order": order, "cents": cents})


@server.tool()
async def refund(order: Number, cents: Number) -> int:
    """Refund an order, and return the refund's id."""
    async with AsyncSession(engine) as db:
        return await landed.run(create_refund, Key.shared(f"refund/{order}"), db, order, cents)


async def main():
    async with engine.begin() as conn:
        await conn.execute(
            text("CREATE TABLE IF NOT EXISTS refunds (id INTEGER PRIMARY KEY, order_id, cents)")
        )
    async with Client(server) as client:
        (tool,) = (await client.list_tools()).tools
        print("arguments:", list(tool.input_schema["properties"]))
        for cents in (500, 500, 900):
            result = await client.call_tool("refund", {"order": 7, "cents": cents})
            print(cents, "cents:", *(part.text for part in result.content if part.type == "text"))
    await engine.dispose()


if __name__ == "__main__":
    asyncio.run(main())
