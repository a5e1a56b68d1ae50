"""Inject a single fault: record it in the journal, apply it, measure its effect, and undo it."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from random import Random
from typing import Protocol

from msgspec.structs import replace

from jepsen_lite.machine.cluster.clock_changes import ClockChange
from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.proxy.links import Fate, ProxyReport
from jepsen_lite.machine.proxy.network import DisturbableNetwork, LossyNetwork
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults import AnyAction
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.journal import FaultRecord, Journal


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
    has_failed: bool = field(default=False, init=False)


class Witness(Protocol):
    """The evidence that one system offers about any fault, besides the fault's own."""

    def term(self) -> int:
        """Return the highest term that has had a leader."""

    def observe(self, active: ActiveFault) -> dict[str, object]:
        """Return fields of `FaultEffect`, just before the fault is undone."""

    def confirms(self, effect: FaultEffect, target: Collection[str]) -> bool:
        """Return False if *effect* lacks something that the kind of fault should cause."""


def begin_record(
    fault: AnyAction,
    cluster: BaseCluster,
    journal: Journal,
    kind: str,
    target: Collection[str],
    part_of: str | None = None,
) -> FaultRecord:
    """Write to *journal* that *fault* is about to begin, and return that record."""
    record = FaultRecord(
        id=journal.next_id(),
        kind=kind,
        track=fault.track.value,
        target=tuple(target) or fault.stopped_nodes,
        nodes=fault.stopped_nodes,
        links=tuple((link.source, link.target) for link in fault.cut_links),
        begin_ns=cluster.now(),
        undo=fault.describe_undo(),
        fault=fault,
        leader=cluster.leader(),
        part_of=part_of,
    )
    journal.begin(record)
    return record


@asynccontextmanager
async def inject(
    fault: AnyAction,
    injection: Injection,
    journal: Journal,
    kind: str,
    rng: Random,
    target: Collection[str] = (),
    witness: Witness | None = None,
    *,
    part_of: str | None = None,
) -> AsyncIterator[ActiveFault]:
    """Apply *fault* on entering the block, and undo it on exit, even after an exception.

    *rng* makes the choices that *fault* leaves open. *kind* and *part_of* are for its record.
    Raise `ProxyFailed` if the network fails.
    """
    fault, cluster = fault.decided(rng), injection.cluster
    record = begin_record(fault, cluster, journal, kind, target, part_of)
    injection.id = record.id
    active = ActiveFault(record, old_term=witness.term() if witness else 0)
    try:
        await fault.apply(injection)
        _publish(injection, active)
        yield active
    finally:
        observed = witness.observe(active) if witness else {}
        await fault.undo(injection)
        injection.note(kept_down=tuple(injection.keep_down) or None, **observed)
        noted = active.successor if fault.is_observed else FaultEffect()
        effect = replace(noted, **injection.measured)
        had_effect = (
            fault.had_effect(effect)
            and not (injection.has_failed or _has_missed(effect, record.target))
            and (witness is None or witness.confirms(effect, record.target))
        )
        active.record = replace(record, end_ns=cluster.now(), bit=effect, did_bite=had_effect)
        journal.end(active.record)


def _publish(injection: Injection, active: ActiveFault) -> None:
    """Show the results of `apply` to the code that runs during the fault."""
    active.gone, active.stood_still = injection.gone, injection.stood_still
    active.before, active.clock_change = injection.before, injection.clock_change
    active.handed_to, active.has_failed = injection.measured.get("handed_to"), injection.has_failed


def _has_missed(effect: FaultEffect, target: Collection[str]) -> bool:
    """Return whether a server outlived the fault, or none of *target* had started."""
    was_early = effect.unstarted and set(effect.unstarted) >= set(target)
    return bool(was_early or effect.kept_answering)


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
