"""A node never starts on a disk without power, and is not blamed if our disks fail."""

import asyncio
import os
import signal
from contextlib import suppress

import pytest

from jepsen_lite import GapCode, Verdict, run_target
from jepsen_lite.errors import TargetError
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.machine.disks.client import Disks, DisksFailed
from jepsen_lite.plan import CrashModel
from jepsen_lite.run_checks.checks import check_run
from tests.jepsen_lite.machine.cluster.test_commands import Sleeping
from tests.jepsen_lite.machine.disks.machine import machine_in, require_disks
from tests.jepsen_lite.run.power.test_runs import Journal


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_a_restart_waits_for_the_end_of_a_power_loss(tmp_path, monkeypatch, is_cancelled):
    require_disks()
    is_off, lose_power = asyncio.Event(), Disks.lose_power

    async def slowly(*arguments):
        await cluster.nodes["n1"].gone()
        is_off.set()
        await asyncio.sleep(0.2)  # A disk with many files takes this long.
        return await lose_power(*arguments)

    monkeypatch.setattr(Disks, "lose_power", slowly)
    async with CommandCluster.start(
        Sleeping(), 1, tmp_path, crash_model=CrashModel.EXT4
    ) as cluster:
        cutting = asyncio.create_task(cluster.lose_power(["n1"], 1, "image"))
        await is_off.wait()
        if is_cancelled:
            cutting.cancel()
            await asyncio.wait([cutting])
        await cluster.restart(["n1"])
        await asyncio.wait([cutting])
        assert cluster.running() == ("n1",)


@pytest.mark.anyio
async def test_a_dead_disk_replaces_the_error_that_it_causes(tmp_path):
    async def fail():
        async with machine_in(tmp_path) as machine:
            os.kill(machine.disks.pid, signal.SIGKILL)
            raise TargetError("cannot start n1")

    with pytest.raises(DisksFailed, match="has exited"):
        await fail()


@pytest.mark.long
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM])
def test_a_run_whose_disk_process_dies_is_unknown(tmp_path, monkeypatch, number):
    require_disks()
    lose_power = Disks.lose_power

    async def and_die(disks, *arguments):
        losses = await lose_power(disks, *arguments)
        with suppress(ProcessLookupError):
            os.kill(disks.pid, number)
        return losses

    monkeypatch.setattr(Disks, "lose_power", and_die)
    result = run_target(Journal(), seed=1, runs=tmp_path, time_limit=30)

    assert result.verdict is check_run(result.folder).valid is Verdict.UNKNOWN, result
    assert result.gaps[0].code is GapCode.DISKS_FAILED
    assert "jepsen-lite's own disks failed" in result.headline
