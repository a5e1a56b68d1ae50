"""Prepare the disks of a run, and notice nodes that use them in a way that it cannot test."""

from __future__ import annotations

import asyncio
import os
import re
import stat
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self

from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.machine.cluster import BaseCluster
from jepsen_lite.nemeses import kinds_named
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.machine import why_no_disks
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import listed
from jepsen_lite.plan import CrashModel, InvalidPlan, RunPlan, crash_model_named
from jepsen_lite.target import Target
from jepsen_lite.user_code.added_names import (
    added,
)

_FLAGS: Final = re.compile(r"^flags:\s*([0-7]+)", re.MULTILINE)
_NOT_ON_DISK: Final = (Path("/dev"), Path("/proc"), Path("/sys"))


def crash_model_of(plan: RunPlan, target: Target, faults: Iterable[Kind]) -> CrashModel | None:
    """Return the model of the disks, or None if no fault needs them. Raise `InvalidPlan`."""
    if any(kind.needs_disks for kind in faults):
        return crash_model_named(plan.crash_model or added(target).crash_model)
    if plan.crash_model is not None and not plan.thorough:
        raise InvalidPlan("--crash-model has no effect without --faults power-loss")
    return None


async def require_disks(plan: RunPlan, target: Target, faults: Sequence[Kind]) -> None:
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


async def age_disks(cluster: BaseCluster, model: CrashModel | None) -> None:
    """Under ext4, write everything back, as if the cluster had been set up long ago."""
    if cluster.disks is not None and model is CrashModel.EXT4:
        await cluster.disks.write_back()


async def unmodelled(cluster: BaseCluster) -> tuple[str, ...]:
    """Return what the nodes have done so far that their disks cannot model."""
    counts = {} if cluster.disks is None else await cluster.disks.counts()
    return tuple(f"{node} {what}" for node, one in counts.items() for what in one.unmodelled)


async def gaps_of_tracing(cluster: BaseCluster) -> list[Gap]:
    """Return what the tracer has refused to the nodes, and what it has not seen of their files."""
    gaps = []
    for node, counts in ({} if cluster.disks is None else await cluster.disks.counts()).items():
        gaps += [Gap(GapCode.CALL_REFUSED, feature) for feature in counts.refused]
        for name in counts.untraced:
            reason = f"the tracer did not see who changed {name}, so that change could not be lost"
            remedy = "let only a node's own commands write there while it runs, or test with FUSE"
            gaps.append(Gap(GapCode.OUT_OF_REACH, f"the files of {node}", reason, remedy))
    return gaps


@dataclass(frozen=True, slots=True)
class DiskUse:
    """Watches where the nodes write, from `begin` until `doubt`.

    No node may restart in that time, because many servers write a few files whenever they start.
    """

    _cluster: BaseCluster
    _before: tuple[int, int]
    _since_ns: int

    @classmethod
    async def begin(cls, cluster: BaseCluster) -> Self:
        """Start watching *cluster*. The clients must start next."""
        return cls(cluster, await _count_calls(cluster), time.time_ns())

    async def doubt(self, acknowledged: int, *, needs_syncs: bool) -> str:
        """Return why a pass would prove nothing, or "". The clients had *acknowledged* writes.

        *needs_syncs* says that all nodes will lose power at once, which only synced data survives.
        """
        if self._cluster.disks is None:
            return ""
        if files := list(self._files_elsewhere()):
            return f"the disk faults may have missed the data, because {listed(files)}"
        writes, syncs = await _count_calls(self._cluster)
        has_synced = syncs > self._before[1]
        if not acknowledged or has_synced or (writes > self._before[0] and not needs_syncs):
            return ""
        if writes > self._before[0] and self._cluster.disks.missed_syncs:
            return "no sync was seen, perhaps because this machine hides sync and syncfs"
        did = "synced anything in" if writes > self._before[0] else "wrote to"
        return (
            f"the disk faults may have missed the data, because no node {did} its directory "
            f"during the first {acknowledged} acknowledged writes"
        )

    async def is_idle(self) -> bool:
        """Return whether the nodes have disks, but have written nothing since they started."""
        return self._cluster.disks is not None and await _count_calls(self._cluster) == (0, 0)

    def _files_elsewhere(self) -> Iterator[str]:
        for node, process in self._cluster.nodes.items():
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
