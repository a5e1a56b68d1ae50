"""`Injection`: what an action works with, from `apply` until `undo`."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from jepsen_lite.machine.cluster.clock_changes import ClockChange
from jepsen_lite.machine.proxy.links import ProxyReport
from jepsen_lite.nemeses.custom import FaultFunction

if TYPE_CHECKING:
    from jepsen_lite.machine.cluster.interface import BaseCluster
    from jepsen_lite.machine.disks.client import Disks


@dataclass
class Injection:
    """One use of an action on *cluster*.

    - *still_down* lists the nodes that the previous fault killed and did not restart.
    - *keep_down* lists the killed nodes that are not restarted when the fault ends.
    - *custom* is the target's function for a fault of its own.
    """

    cluster: BaseCluster
    still_down: Collection[str] = ()
    keep_down: Collection[str] = ()
    custom: FaultFunction | None = None
    id: int = 0
    """The fault's ID in the journal."""
    measured: dict[str, Any] = field(default_factory=dict)
    """The fields of `FaultEffect` that are known so far."""
    has_failed: bool = False
    """Whether the action knows that it has no effect, whatever is measured."""
    gone: dict[str, int] = field(default_factory=dict)
    stood_still: dict[str, bool] = field(default_factory=dict)
    before: ProxyReport | None = None
    clock_change: ClockChange | None = None
    saved: Any = None
    """Anything else that `undo` needs. The four fields above also appear in `ActiveFault`."""

    @property
    def disks(self) -> Disks:
        """The cluster's disks. Raise `ValueError` if it has none."""
        if self.cluster.disks is None:
            raise ValueError("this cluster does not support disk faults")
        return self.cluster.disks

    def note(self, **fields: object) -> None:
        """Add *fields* to the fault's `FaultEffect`."""
        self.measured.update(fields)

    async def restart(self, nodes: Iterable[str]) -> None:
        """Restart those of *nodes* that are down, and are not meant to stay down."""
        await self.cluster.restart(node for node in nodes if node not in self.keep_down)
