"""Waits that are expected to end without an outcome."""

from collections.abc import Awaitable

import pytest

from landed import OutcomePendingError, Result


async def pending(waiting: Awaitable[Result]) -> Result:
    """Return the last state of an effect whose ``wait`` or ``now`` must raise."""
    with pytest.raises(OutcomePendingError) as raised:
        await waiting
    assert raised.value.result.succeeded is None
    return raised.value.result
