"""The demo's four accounts and their initial balances."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Final

from demo.http import send_request

CLIENT_ID: Final = "5eed0000-0000-4000-8000-00000000c11e"
"""The demo's client id. Your own service needs a different one, from its configuration."""

ACCOUNTS: Final = {
    "ada00000-0000-4000-8000-000000000001": ("Ada", 125_000),
    "6ace0000-0000-4000-8000-000000000002": ("Grace", 82_050),
    "ed500000-0000-4000-8000-000000000003": ("Edsger", 31_415),
    "ba4ba4a0-0000-4000-8000-000000000004": ("Barbara", 9_900),
}
"""Account id to name and first deposit, in cents."""


def write_names(path: Path) -> None:
    """Write the file that ``python -m demo accounts --names`` reads."""
    path.write_text(json.dumps({id_: name for id_, (name, _) in ACCOUNTS.items()}))


async def open_accounts(host: str, port: int) -> None:
    """Make the first deposit into each account that has no events.

    The idempotency key is derived from the account, so an interrupted start can resume.

    Raises:
        OSError, ValueError: The replica returned no valid response.
    """
    for account, (_, cents) in ACCOUNTS.items():
        path = f"/api/accounts/{account}"
        status, balance = await send_request(host, port, f"{path}/balance")
        if status != 200 or balance["aggregateVersion"] != 0:
            continue
        await send_request(
            host, port, f"{path}/deposit", body={"amountCents": cents}, key=f"first-{account}"
        )
