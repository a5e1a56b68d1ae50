"""What this machine lets a test observe, for `jepsen-lite doctor` and for the verdicts.

Code that reads /proc skips a process that it may not inspect, just like one that has exited. A run
must therefore ask `blind_spots` before it concludes anything from having seen nothing.
"""

from __future__ import annotations

import math
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.cluster.process import State
from jepsen_lite.machine.disks.global_syncs import watching_children
from jepsen_lite.machine.namespaces.obstacles import is_container, remedy
from jepsen_lite.machine.namespaces.privileges import CAP_SYS_PTRACE, is_root_with
from jepsen_lite.outcome.gaps import UNSEEN_SYNCS, Gap, GapCode
from jepsen_lite.support.visibility import HIDDEN, HIDDEN_REMEDY, is_hidden

UNSEEN_TRAFFIC: Final = Gap(GapCode.MAY_NOT_LOOK, "traffic between nodes", HIDDEN, HIDDEN_REMEDY)
"""The proxy mistakes a hidden node for a client, and cannot see whether it bypasses the proxy."""

UNSEEN_WRITES: Final = Gap(
    GapCode.MAY_NOT_LOOK, "writes that bypass the disks", HIDDEN, HIDDEN_REMEDY
)
"""A hidden node may keep its data elsewhere, or in mapped pages that never reach its disk."""


def blind_spots(cluster: BaseCluster, *, identifies_callers: bool) -> Iterator[Gap]:
    """Yield what a run needs to see of the running nodes of *cluster*, but may not.

    *identifies_callers* is true if its faults rely on the proxy to tell which node owns a socket.
    """
    if cluster.disks is not None and cluster.disks.missed_syncs:
        yield UNSEEN_SYNCS
    needs = {UNSEEN_TRAFFIC: identifies_callers, UNSEEN_WRITES: cluster.disks is not None}
    if any(needs.values()) and _has_hidden_node(cluster):
        yield from (gap for gap, is_needed in needs.items() if is_needed)


def blame_machine(gaps: Sequence[Gap]) -> list[Gap]:
    """Return *gaps* without the claim that there was no traffic, if we could not have seen any."""
    if UNSEEN_TRAFFIC not in gaps or all(gap.code is not GapCode.NO_PEER_TRAFFIC for gap in gaps):
        return list(gaps)
    others = (
        gap for gap in gaps if gap != UNSEEN_TRAFFIC and gap.code is not GapCode.NO_PEER_TRAFFIC
    )
    return [*others, replace(UNSEEN_TRAFFIC, code=GapCode.MACHINE_PREVENTS)]


def why_syncs_are_unseen() -> str | None:
    """Start a process as a run would. Return why a disk would miss its `sync`, or None."""
    missed: list[bool] = []
    if sys.platform == "linux":
        with watching_children(Path(os.devnull), lambda: missed.append(True)) as prepare:
            subprocess.run(["/bin/sh", "-c", ":"], preexec_fn=prepare, check=True)
        if not missed:
            return None
    return (
        "the disks cannot see sync and syncfs. That needs Linux 5.9 on x86-64 or arm64, and no "
        "other seccomp listener. On WSL2, turn off mirrored networking."
    )


def why_other_users_are_hidden() -> str | None:
    """Return why a run could not inspect nodes that switch to another user, or None."""
    with suppress(OSError):
        if is_root_with(CAP_SYS_PTRACE):
            return None
    if is_container():
        return f"nodes of another user cannot be inspected. {remedy()}"
    return f"nodes of another user cannot be inspected. If a target has any, {HIDDEN_REMEDY}."


def hides_processes(mounts: Path = Path("/proc/mounts")) -> bool:
    """Return whether /proc is mounted with hidepid, which hides the processes of other users."""
    with suppress(OSError):
        options = [line.split()[3] for line in mounts.read_text().splitlines() if " /proc " in line]
        return bool(options) and "hidepid=" in options[-1]
    return False


def usable_cores(root: Path = Path("/")) -> int:
    """Return how many cores we may keep busy. A container often sees more than its quota."""
    visible = len(os.sched_getaffinity(0)) if sys.platform == "linux" else os.cpu_count() or 1
    return min([visible, *_quotas(root)])


def _quotas(root: Path) -> Iterator[int]:
    """Yield the CPU quotas of our control groups and of their ancestors, in whole cores."""
    lines = []
    with suppress(OSError):
        lines = (root / "proc/self/cgroup").read_text().splitlines()
    for line in lines:
        _, controllers, name = line.split(":", 2)
        files = ("cpu.cfs_quota_us", "cpu.cfs_period_us") if controllers else ("cpu.max",)
        own = Path(name.lstrip("/"))
        for group in (own, *own.parents):
            folder = root / "sys/fs/cgroup" / controllers / group
            with suppress(OSError, ValueError):  # without a quota, the file is missing or has "max"
                text = " ".join((folder / file).read_text() for file in files)
                quota, period = map(int, text.split())
                if quota > 0:
                    yield math.ceil(quota / period)


def _has_hidden_node(cluster: BaseCluster) -> bool:
    for node in cluster.nodes.values():
        family = node.family()
        if any(is_hidden(process.pid) for process in family):
            return True
        if not family and node.state is not State.DOWN and hides_processes():
            return True
    return False
