"""The metrics count running and stalled flows."""

import asyncio

import pytest

from landed.ops.monitoring.metrics import render
from tests.ops.flow_shop import FlowShop


@pytest.mark.slow
async def test_the_gauges_count_running_and_stalled_flows_by_function(app_db):
    async with FlowShop(app_db) as app:
        app.broken = {1}
        await app.start(1, 2, 3, 4)
        await app.approve(4)
        lines = (await asyncio.to_thread(render, app.landed.runtime)).splitlines()
    assert [line for line in lines if "_flows{" in line] == [
        'landed_running_flows{application="tests",function="checkout"} 3.0',
        'landed_running_flows{application="tests",function="sale"} 0.0',
        'landed_stalled_flows{application="tests",function="checkout"} 1.0',
        'landed_stalled_flows{application="tests",function="sale"} 0.0',
    ]
