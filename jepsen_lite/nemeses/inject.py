"""Inject a single fault: record it in the journal, apply it, measure its effect, and undo it."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Iterable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from random import Random
from typing import Protocol, runtime_checkable

import msgspec

from jepsen_lite.machine.cluster import BaseCluster
from jepsen_lite.machine.cluster.clock_changes import ClockChange
from jepsen_lite.machine.cluster.interface import exit_code
from jepsen_lite.machine.proxy import Fate, Link, ProxyReport
from jepsen_lite.machine.proxy.links import Disturbance
from jepsen_lite.machine.proxy.messages.keys import Release
from jepsen_lite.machine.proxy.network import TraceableNetwork
from jepsen_lite.nemeses.custom import CustomFault
from jepsen_lite.nemeses.disk_injection import DiskInjector
from jepsen_lite.nemeses.effects import (
    bytes_delayed,
    bytes_held,
    had_direct_effect,
    messages_hit,
    packets_dropped,
)
from jepsen_lite.nemeses.faults import (
    AtMessage,
    ClockJump,
    Custom,
    Cut,
    Delay,
    DiskFault,
    Disturb,
    Fault,
    Kill,
    LinkFault,
    Loss,
    Pause,
    Terminate,
    cut_by,
    describe_undo,
    draw_fates,
    stopped_nodes,
    with_fates,
)
from jepsen_lite.nemeses.journal import FaultEffect, FaultRecord, Journal
from jepsen_lite.nemeses.messages.record import Action
from jepsen_lite.nemeses.tracks import Track


@runtime_checkable
class LossyNetwork(Protocol):
    """The optional method of a network that can drop single messages."""

    async def lose(self, probabilities: Mapping[Link, float]) -> ProxyReport:
        """Drop each message on a link with that link's probability. A value of 0 ends the loss.

        The report counts the dropped messages in `packets_dropped`.
        """
        ...


@runtime_checkable
class DisturbableNetwork(Protocol):
    """The optional method of a network that can stall or reset single connections."""

    async def disturb(self, links: Iterable[Link], how: Disturbance | None) -> ProxyReport:
        """Treat the messages on *links* as *how* says. None ends that, and every stall."""
        ...


@dataclass(slots=True)
class ActiveFault:
    """The state of an injected fault. When the fault ends, its effect is added to `record`.

    `successor` holds what the nemesis has observed so far, such as a new leader.
    """

    record: FaultRecord
    old_term: int = 0
    before: ProxyReport | None = None
    gone: dict[str, int] = field(default_factory=dict)
    stood_still: dict[str, bool] = field(default_factory=dict)
    handed_to: str | None = None
    successor: FaultEffect = field(default_factory=FaultEffect)
    clock_change: ClockChange | None = field(default=None, init=False)


@dataclass
class Injector:
    """Injects *fault* into *cluster* once. A subclass may add faults and ways to measure them.

    - *still_down* lists the nodes that the previous fault killed and did not restart.
    - *keep_down* lists the killed nodes that are not restarted when the fault ends.
    - *custom* carries out a `Custom` fault.
    """

    fault: Fault
    cluster: BaseCluster
    journal: Journal
    still_down: Collection[str] = ()
    keep_down: Collection[str] = ()
    custom: CustomFault | None = None
    _fates: dict[Link, Fate] = field(default_factory=dict, init=False)
    _disk: DiskInjector | None = field(default=None, init=False)

    @asynccontextmanager
    async def injected(
        self, kind: str, rng: Random, target: Collection[str] = ()
    ) -> AsyncIterator[ActiveFault]:
        """Inject the fault on entering the block, and undo it on exit, even after an exception.

        *rng* decides in advance whether each cut link will deliver or drop its held data.
        Raise `ProxyFailed` if the network fails.
        """
        fault, cluster = self.fault, self.cluster
        self._fates = draw_fates(fault, rng)
        track = Track.NETWORK if isinstance(fault, LinkFault) else Track.PROCESSES
        record = FaultRecord(
            id=self.journal.next_id(),
            kind=kind,
            track=track.value,
            target=tuple(target) or stopped_nodes(fault),
            nodes=stopped_nodes(fault),
            links=tuple((link.source, link.target) for link in cut_by(fault)),
            begin_ns=cluster.now(),
            undo=describe_undo(fault, self._fates),
            fault=with_fates(fault, self._fates),
            leader=cluster.leader(),
        )
        active = ActiveFault(record)
        self.journal.begin(record)
        try:
            await self._apply(active)
            yield active
        finally:
            effect = await self._undo(active)
            active.record = msgspec.structs.replace(
                record, end_ns=cluster.now(), bit=effect, did_bite=self._had_effect(active, effect)
            )
            self.journal.end(active.record)

    async def _apply(self, active: ActiveFault) -> None:
        network = self.cluster.proxy
        match self.fault:
            case Terminate(nodes, grace):
                active.gone = await self.cluster.terminate(nodes, grace)
            case AtMessage(nodes=nodes) if isinstance(network, TraceableNetwork):
                if nodes:
                    active.gone = await self.cluster.kill(nodes)
                    await network.release(Release.RESET)
            case Kill(nodes):
                active.gone = await self.cluster.kill(nodes)
                active.gone |= {
                    node: exit_code(self.cluster.nodes[node])
                    for node in nodes
                    if node in self.still_down
                }
            case Pause(nodes):
                active.stood_still = await self.cluster.pause(nodes)
            case ClockJump(offsets):
                active.clock_change = ClockChange(self.cluster, dict(offsets))
            case Cut(links):
                active.before = await network.cut(links)
            case Delay(seconds):
                active.before = await network.delay(dict(seconds))
            case Loss(links, probability) if isinstance(network, LossyNetwork):
                active.before = await network.lose(dict.fromkeys(links, probability))
            case Disturb(links, how) if isinstance(network, DisturbableNetwork):
                active.before = await network.disturb(links, how)
            case fault if isinstance(fault, DiskFault):
                self._disk = DiskInjector(fault, self.cluster, f"fault-{active.record.id}")
                active.gone = await self._disk.apply(self.still_down)
            case Custom() if self.custom is not None:
                await self.custom.inject()
            case _:
                raise ValueError(f"this cluster does not support {self.fault}")

    async def _undo(self, active: ActiveFault) -> FaultEffect:
        """Undo the fault and return its effect. The fault may have been applied only in part."""
        measured: dict[str, object]
        match self.fault:
            case AtMessage(nodes=()):
                measured = await self._restore_links(active.before)
            case Kill(nodes):
                await self.cluster.restart(node for node in nodes if node not in self.keep_down)
                measured = {"gone": active.gone}
            case ClockJump() if active.clock_change is not None:
                measured = await active.clock_change.undo()
            case Pause(nodes):
                self.cluster.resume(nodes)
                stopped = tuple(node for node, did in active.stood_still.items() if did)
                measured = {"stood_still": stopped}
            case _ if self._disk is not None:
                await self._disk.undo(self.keep_down)
                measured = self._disk.measured
            case Custom() if self.custom is not None:
                await self.custom.undo()
                measured = {"description": self.custom.description}
            case _:
                measured = await self._restore_links(active.before)
        kept_down = tuple(self.keep_down) or None
        return msgspec.structs.replace(active.successor, kept_down=kept_down, **measured)

    async def _restore_links(self, before: ProxyReport | None) -> dict[str, object]:
        """Undo a network fault, and return the fields of `FaultEffect` that count its traffic."""
        network = self.cluster.proxy
        match self.fault:
            case Cut(links):
                after = await network.heal(self._fates)
            case Delay(seconds):
                links = tuple(link for link, _ in seconds)
                after = await network.delay(dict.fromkeys(links, 0.0))
            case Loss(links) if isinstance(network, LossyNetwork):
                after = await network.lose(dict.fromkeys(links, 0.0))
            case Disturb(links, how) if isinstance(network, DisturbableNetwork):
                after = await network.disturb(links, None)
                hits = {link: messages_hit([link], before or after, after) for link in links}
                return {
                    "messages_lost" if how.resets else "messages_late": sum(hits.values()),
                    "links_hit": tuple(link for link, count in hits.items() if count),
                }
            case AtMessage(aim=aim) if isinstance(network, TraceableNetwork):
                is_lost = aim.action is Action.RESET
                caught = await network.release(Release.RESET if is_lost else Release.DELIVER)
                return {"messages_lost" if is_lost else "messages_late": int(caught is not None)}
            case _:
                return {}
        if before is None:
            return {}  # cancelled before the fault was injected
        if isinstance(self.fault, Delay):
            return {"bytes_delayed": bytes_delayed(links, before, after)}
        held, dropped = bytes_held(links, before, after), packets_dropped(links, before, after)
        if dropped or isinstance(self.fault, Loss):
            return {"packets_dropped": dropped, "bytes_held": held or None}
        return {"bytes_held": held}

    def _had_effect(self, active: ActiveFault, effect: FaultEffect) -> bool:
        if effect.unstarted and set(effect.unstarted) >= set(active.record.target):
            return False
        if self.custom is not None:
            return self.custom.had_effect
        return had_direct_effect(self.fault, effect)


async def heal_all(cluster: BaseCluster) -> None:
    """Undo every fault: restore all links, and resume or restart all nodes.

    A node that crashes on restart is added to `cluster.unexpected_ends`. Raise `ProxyFailed` if the
    proxy fails.
    """
    report = await cluster.proxy.report()
    links = tuple(entry.link for entry in report.links)
    await cluster.proxy.delay(dict.fromkeys(links, 0.0))
    if isinstance(cluster.proxy, LossyNetwork):
        await cluster.proxy.lose(dict.fromkeys(links, 0.0))
    if isinstance(cluster.proxy, DisturbableNetwork):
        await cluster.proxy.disturb(links, None)
    await cluster.proxy.heal(dict.fromkeys(links, Fate.DELIVER))
    await cluster.recover()
