"""Decide whether the nodes of a run bypass the proxy, and explain it to the target's author."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from functools import partial
from typing import Final

from jepsen_lite.machine.networks import NodeNetwork
from jepsen_lite.machine.proxy.commands import Bypass
from jepsen_lite.nemeses.nemesis import Nemesis, NemesisOutcome
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.components import Component, Inject, Live
from jepsen_lite.run.stop import Stop, watched
from jepsen_lite.run_checks.record import RunEnd, StopCode
from jepsen_lite.target import Node

POLL_SECONDS: Final = 0.5

_NAMESPACES: Final = "use --network namespaces"


class Bypasses(Component):
    """Tracks the traffic between nodes that partitions cannot cut."""

    def __init__(self, *, sweeps: bool) -> None:
        self._sweeps = sweeps
        self.leak: Gap | None = None
        """Why the partitions of this run prove nothing."""
        self.doubt: Gap | None = None
        """A UDP socket that may or may not carry traffic between nodes."""

    async def around_faults(self, live: Live, nemesis: Nemesis, proceed: Inject) -> NemesisOutcome:
        """Stop the faults if they need the proxy, and the nodes can get around it."""
        network = live.cluster.proxy
        uses_links = self._sweeps or any(kind.track is Track.NETWORK for kind in nemesis.kinds)
        if not (uses_links and isinstance(network, NodeNetwork)):
            return await proceed()
        return await watched(proceed(), partial(self._watch, network, live.cluster.members))

    def report(self, ending: RunEnd) -> RunEnd:
        """Add `leak` and `doubt`."""
        return ending.adding(filter(None, (self.leak, self.doubt)))

    async def _watch(self, network: NodeNetwork, members: Mapping[str, Node]) -> Stop:
        while not self.leak:
            for bypass in await network.bypasses():
                self._judge(bypass, members[bypass.target])
            if not self.leak:
                await asyncio.sleep(POLL_SECONDS)
        return Stop(StopCode.BYPASSED, self.leak.reason)

    def _judge(self, bypass: Bypass, node: Node) -> None:
        name = next((name for name, port in node.listen.items() if port == bypass.port), None)
        port = f"{'UDP ' * bypass.is_udp}port {bypass.port}"
        if bypass.source is None and name is None:
            self.doubt = Gap(
                GapCode.OUT_OF_REACH,
                "UDP traffic",
                f"partitions did not affect it, and {node.name} had {port} open",
                f"{_NAMESPACES}, in case the nodes send UDP to each other",
            )
            return
        port += " (not one of the target's ports)" if name is None else f" (listen[{name!r}])"
        if bypass.source is None:
            what = f"the proxy cannot carry UDP, and {node.name} receives it on {port}"
        else:
            what = f"{bypass.source} bypassed the proxy and connected to {node.name} on {port}"
        if bypass.is_udp:
            remedy = _NAMESPACES
        elif name is None:
            remedy = f"declare it in the target and advertise its public port, or {_NAMESPACES}"
        else:
            remedy = f"make the nodes advertise and dial public[{name!r}], or {_NAMESPACES}"
        reason = f"partitions would leak, because {what}"
        self.leak = self.leak or Gap(GapCode.BYPASSED, "partitions", reason, remedy)
