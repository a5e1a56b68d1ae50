"""Measure what a fault did, and decide whether it had its intended effect.

A fault can have no effect at all, for example if it cuts an idle link or pauses a process that has
already exited. Surviving such a fault proves nothing.
"""

from __future__ import annotations

from collections.abc import Iterable

from jepsen_lite.machine.cluster.process_events import SIGKILL
from jepsen_lite.machine.proxy import Link, ProxyReport
from jepsen_lite.nemeses.faults import (
    AtMessage,
    BitFlip,
    ClockJump,
    Cut,
    Delay,
    DiskTrouble,
    Disturb,
    Fault,
    Kill,
    Loss,
    Pause,
    PowerLoss,
    Terminate,
)
from jepsen_lite.nemeses.journal import FaultEffect


def bytes_held(links: Iterable[Link], before: ProxyReport, after: ProxyReport) -> int:
    """Return how many bytes the proxy held back on the cut *links* between two reports."""
    return sum(after.of(link).bytes_held - before.of(link).bytes_held for link in links)


def bytes_delayed(links: Iterable[Link], before: ProxyReport, after: ProxyReport) -> int:
    """Return how many bytes the proxy delayed on *links* between two reports."""
    return sum(after.of(link).bytes_delayed - before.of(link).bytes_delayed for link in links)


def packets_dropped(links: Iterable[Link], before: ProxyReport, after: ProxyReport) -> int:
    """Return how many packets the network dropped on *links* between two reports."""
    return sum(after.of(link).packets_dropped - before.of(link).packets_dropped for link in links)


def messages_hit(links: Iterable[Link], before: ProxyReport, after: ProxyReport) -> int:
    """Return how many messages the network stalled or lost on *links* between two reports."""
    return sum(after.of(link).messages_hit - before.of(link).messages_hit for link in links)


def had_direct_effect(fault: Fault, effect: FaultEffect) -> bool:
    """Return whether *effect* shows that *fault* stopped all its nodes or disturbed any traffic."""
    if effect.kept_answering:
        return False
    match fault:
        case Terminate(nodes):
            return bool(nodes) and set(effect.gone or ()) == set(nodes)
        case AtMessage(nodes=()):
            return bool(effect.messages_lost or effect.messages_late)
        case Kill(nodes):
            return bool(nodes) and effect.gone == dict.fromkeys(nodes, -SIGKILL)
        case PowerLoss():  # A careful system may have nothing to lose, but it must use its disk.
            has_stopped = effect.gone == dict.fromkeys(effect.losses or (), -SIGKILL)
            return has_stopped and any((effect.disk_writes or {}).values())
        case DiskTrouble():
            return bool(effect.disk_calls)
        case BitFlip():
            return effect.flipped is not None
        case Pause(nodes):
            return bool(nodes) and set(effect.stood_still or ()) == set(nodes)
        case ClockJump():
            return any((effect.clock_readings or {}).values())
        case Cut() | Loss():
            return bool(effect.bytes_held or effect.packets_dropped)
        case Delay() | Disturb():
            return bool(effect.bytes_delayed or effect.messages_lost or effect.messages_late)
        case _:
            return False
