"""The losses of a mounted disk end with the sync that was waiting."""

import pytest

from tests.jepsen_lite.machine.disks import test_faults
from tests.jepsen_lite.machine.disks.machine import machine_in

pytestmark = [pytest.mark.anyio, pytest.mark.long]


async def test_a_held_sync_is_listed_as_in_flight_after_those_that_returned(tmp_path):
    async with machine_in(tmp_path) as machine:
        process = await test_faults.start_held(machine, after=2)
        await machine.disks.freeze(["n1"])
        process.kill()
        losses = await machine.disks.lose_power("n1", 0, "image")
        await process.communicate()

    assert [one.fate for one in losses.calls if "sync" in one.name] == ["", "", "in flight"]
