"""Notice a target whose data the faults of the disks cannot reach."""

from __future__ import annotations

import asyncio
import os
import re
import stat
import time
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Final

from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.machine import why_no_disks
from jepsen_lite.nemeses.power_losses import cuts_all_power
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import listed
from jepsen_lite.plan import RunPlan
from jepsen_lite.run.components import Component, Live, Perform
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.stop import Stop
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.run_checks.record import RunEnd, StopCode
from jepsen_lite.target import Target

_FLAGS: Final = re.compile(r"^flags:\s*([0-7]+)", re.MULTILINE)
_NOT_ON_DISK: Final = (Path("/dev"), Path("/proc"), Path("/sys"))

_IDLE: Final = Gap(
    GapCode.OUT_OF_REACH,
    "disks",
    "no node wrote to its directory",
    "keep all data under me.dir, or remove the fault from the target's "
    "thorough_faults if the system stores nothing",
)
"""The data may be in memory, or in files that were closed whenever we looked."""


class DataWatch(Component):
    """Watches where the nodes write, from the start of *load* until the faults *kinds* begin.

    No node may restart in that time, because many servers write a few files whenever they start.
    """

    def __init__(self, system: TargetSystem, load: TargetLoad, kinds: Sequence[Kind]) -> None:
        self._system, self._load, self._kinds = system, load, kinds
        self._gap: Gap | None = None

    async def around_run(self, folder: Path, progress: Progress, proceed: Perform) -> None:
        """Raise `FaultUnavailable` before anything starts, if the machine allows no disks."""
        await _require_disks(self._system.plan, self._system.target, self._kinds)
        await proceed()

    @asynccontextmanager
    async def while_up(self, live: Live) -> AsyncIterator[None]:
        """Start watching."""
        self._before, self._since_ns = await _count_calls(live.cluster), time.time_ns()
        yield

    async def before_faults(self, live: Live) -> None:
        """Look at what the nodes wrote. If that is nothing at all, skip optional faults."""
        reason = await self._doubt(live.cluster)
        self._gap = Gap(GapCode.DATA_ELSEWHERE, "disks", reason) if reason else None
        if self._system.plan.is_optional and await _count_calls(live.cluster) == (0, 0):
            raise Stop(StopCode.IDLE_DISKS, _IDLE.reason)

    def report(self, ending: RunEnd) -> RunEnd:
        """Add the doubt, if there is one."""
        return ending.adding(filter(None, [self._gap]))

    def obstacle(self, live: Live, ending: RunEnd) -> Gap | None:
        """Return why the faults may have missed the data."""
        return _IDLE if ending.stop is StopCode.IDLE_DISKS else self._gap

    async def _doubt(self, cluster: BaseCluster) -> str:
        """Return why a pass would prove nothing, or ""."""
        if cluster.disks is None:
            return ""
        acknowledged = self._load.activity.writes
        needs_syncs = cuts_all_power(self._kinds, len(cluster.nodes))  # Nothing else survives that.
        if files := list(self._files_elsewhere(cluster)):
            return f"the disk faults may have missed the data, because {listed(files)}"
        writes, syncs = await _count_calls(cluster)
        has_synced = syncs > self._before[1]
        if not acknowledged or has_synced or (writes > self._before[0] and not needs_syncs):
            return ""
        if writes > self._before[0] and cluster.disks.missed_syncs:
            return "no sync was seen, perhaps because this machine hides sync and syncfs"
        did = "synced anything in" if writes > self._before[0] else "wrote to"
        return (
            f"the disk faults may have missed the data, because no node {did} its directory "
            f"during the first {acknowledged} acknowledged writes"
        )

    def _files_elsewhere(self, cluster: BaseCluster) -> Iterator[str]:
        for node, process in cluster.nodes.items():
            ignored = [*_NOT_ON_DISK, process.data_dir, process.log]
            changed = (file for one in process.family() for file in self._changed(one.pid, ignored))
            paths = {path for path, device in changed if not _is_disk(device, process.data_dir)}
            yield from (f"{node} writes to {str(path)!a}" for path in sorted(paths))

    def _changed(self, pid: int, ignored: list[Path]) -> Iterator[tuple[Path, int]]:
        """Yield the path and device of each changed file that *pid* has open for writing."""
        descriptors: list[Path] = []
        with suppress(OSError):
            descriptors = list(Path(f"/proc/{pid}/fd").iterdir())
        for descriptor in descriptors:
            with suppress(OSError):  # The process may close the file at any time.
                path = descriptor.readlink()
                if not path.is_absolute() or any(map(path.is_relative_to, ignored)):
                    continue
                status = descriptor.stat()
                flags = _FLAGS.search(Path(f"/proc/{pid}/fdinfo/{descriptor.name}").read_text())
                is_writable = flags is not None and int(flags[1], 8) & os.O_ACCMODE != os.O_RDONLY
                is_kept = stat.S_ISREG(status.st_mode) and status.st_nlink > 0
                if is_writable and is_kept and status.st_mtime_ns > self._since_ns:
                    yield path, status.st_dev


def _is_disk(device: int, directory: Path) -> bool:
    """Return whether *device* is the disk at *directory*, which a container may mount elsewhere."""
    with suppress(OSError):
        return directory.is_symlink() and directory.stat().st_dev == device
    return False


async def _count_calls(cluster: BaseCluster) -> tuple[int, int]:
    """Return how many writes and how many syncs all disks have seen."""
    if cluster.disks is None:
        return 0, 0
    await cluster.disks.flush_mappings(cluster.nodes)
    counts = (await cluster.disks.counts()).values()
    return sum(one.writes for one in counts), sum(one.syncs for one in counts)


async def _require_disks(plan: RunPlan, target: Target, faults: Sequence[Kind]) -> None:
    """Raise `FaultUnavailable` if this machine does not allow the disks that *faults* need."""
    if why := await asyncio.to_thread(why_no_disks, faults):
        can_trace = not await asyncio.to_thread(why_no_disks, ())
        others = [
            name
            for name in (() if plan.replay else plan.faults)
            if not any(
                kind.needs_fuse if can_trace else kind.needs_disks
                for kind in kinds_named([name], target)
            )
        ]
        if others:
            drop = "drop --crash-model and " if plan.crash_model else ""
            why += f" To run without them, {drop}use --faults {','.join(others)}"
        what = "disk faults" if can_trace else "power losses and disk faults"
        raise FaultUnavailable(f"this machine does not allow {what}: {why}")
