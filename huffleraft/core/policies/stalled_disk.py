"""Noticing that the leader's own disk has stalled.  §6.2

A leader cannot apply entries that its disk does not store, so it would answer no client (W13).
"""

from __future__ import annotations

from huffleraft.core.state import Disk, Leader
from huffleraft.core.types import replace

APPEND_CHECKS = 3
"""How many quorum checks a leader waits for a write that only appends to its log."""

SNAPSHOT_CHECKS = 16
"""How many quorum checks a leader waits for a write while it stores a snapshot."""


def watch_disk(disk: Disk, role: Leader) -> Leader:
    """At a quorum check, note for how long the oldest write has been pending."""
    oldest = disk.outstanding[0].number if disk.outstanding else None
    waited = role.stalled_checks + 1 if oldest is not None and oldest == role.disk_witness else 0
    return replace(role, disk_witness=oldest, stalled_checks=waited)


def has_disk_stalled(disk: Disk, role: Leader) -> bool:
    """Whether the oldest write has been pending for too long."""
    only_appends = all(write.snapshot_index == disk.snapshot_index for write in disk.outstanding)
    return role.stalled_checks >= (APPEND_CHECKS if only_appends else SNAPSHOT_CHECKS)
