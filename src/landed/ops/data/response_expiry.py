"""Erases the expired responses of idempotency keys, in every process and also without a worker."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

from landed.base.redaction import log_exception
from landed.idempotency.key_store import KeyStore

_HOUR_S: Final = 3_600.0
_LOG: Final = logging.getLogger("landed")


@asynccontextmanager
async def expiring_responses(store: KeyStore, *, is_due_now: bool) -> AsyncIterator[None]:
    """Erase expired responses every hour while the block runs, and with ``is_due_now`` at its start."""

    async def purge_expired_responses() -> None:
        if not is_due_now:
            await asyncio.sleep(_HOUR_S)
        while True:
            try:
                await store.purge_responses(store.response_ttl)
            except Exception as e:  # noqa: BLE001
                log_exception(
                    _LOG, e, "Expired responses could not be erased. Retrying in an hour."
                )
            await asyncio.sleep(_HOUR_S)

    purge_task = asyncio.create_task(purge_expired_responses())
    try:
        yield
    finally:
        purge_task.cancel()
        await asyncio.wait([purge_task])
