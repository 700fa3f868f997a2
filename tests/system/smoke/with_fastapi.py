"""Retry a request to the idempotent route of examples/idempotency/route_once.py."""

import asyncio

import httpx

from route_once import app, engine


async def main():
    client = httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://localhost")
    async with app.router.lifespan_context(app), client:
        for key, order in (("a", 1), ("a", 1), ("b", 2)):
            headers = {"Idempotency-Key": key, "X-User": "ada"}
            response = await client.post("/orders", json={"item": "tea"}, headers=headers)
            assert response.json() == {"id": order, "item": "tea"}
    await engine.dispose()


asyncio.run(main())
