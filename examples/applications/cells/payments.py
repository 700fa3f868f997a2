"""A stand-in for the payment provider whose account all cells share. It deduplicates by key."""

from typing import Annotated

from fastapi import Body, FastAPI, Header

app = FastAPI()
charges: dict[str, dict] = {}


@app.post("/charges")
async def create_charge(
    charge: Annotated[dict, Body()], idempotency_key: Annotated[str, Header()]
) -> dict:
    return charges.setdefault(idempotency_key, charge)


@app.get("/charges")
async def list_charges() -> list[dict]:
    return list(charges.values())
