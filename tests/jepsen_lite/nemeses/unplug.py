"""The kind of the toy fault that `test_new_fault.py` adds to the package."""

from jepsen_lite.nemeses.faults import isolation
from jepsen_lite.nemeses.faults.unplug import Unplug
from jepsen_lite.nemeses.obstacles import series_kind


async def unplug_leader(series):
    node = await series.leader()
    async with series.fault(series.kind, Unplug((node,), isolation(node, series.nodes))):
        await series.hold(1)
    await series.recovery()


UNPLUG = series_kind("unplug", unplug_leader)
