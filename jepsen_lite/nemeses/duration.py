"""Estimate how long the faults of a run take. No verdict and no timeout depends on this."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from random import Random
from typing import Final

from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.faults import Kill
from jepsen_lite.nemeses.kinds import Kind, View
from jepsen_lite.nemeses.rounds import PlannedFault
from jepsen_lite.nemeses.stages import stages_of
from jepsen_lite.nemeses.table import Timing
from jepsen_lite.nemeses.tracks import Track

ELECTION_SHARE: Final = 1 / 3
"""The assumed duration of an election, as a share of a fault. None has happened yet."""

GATE_SECONDS: Final = 0.2
"""How long a healthy system takes to show that it works."""

POWER_OFF_SECONDS: Final = 0.6
"""How long a power loss takes, with its held syncs but without the restart."""


@dataclass(frozen=True, slots=True)
class Traits:
    """What is known or assumed about a system."""

    view: View
    holds_elections: bool
    restart_seconds: float
    recovery_seconds: float
    gate_seconds: float = GATE_SECONDS


def round_seconds(first: Mapping[Kind, float], may_overlap: Callable[[Kind, Kind], bool]) -> float:
    """Return how long a round takes, given how long the *first* turn of each kind does."""
    tracks = ({kind: time for kind, time in first.items() if kind.track is one} for one in Track)
    longest, *others = sorted(tracks, key=lambda turns: -sum(turns.values()))
    seconds = sum(longest.values())
    for turns in others:
        hidden = 0.0  # the time for which this track runs beside the longest
        for kind, time in turns.items():
            room = sum(longest[one] for one in longest if may_overlap(kind, one))
            hidden = max(hidden, min(hidden + time, room))
        seconds += sum(turns.values()) - hidden
    return seconds


def last_turn_ends(turns: Mapping[Kind, float], time_limit: float) -> float:
    """Return when the turn that is active at *time_limit* ends. It is more likely a long one."""
    usual = sum(time**2 for time in turns.values()) / (sum(turns.values()) or 1)
    return max(usual, time_limit + usual / 2)


def turn_seconds(turn: PlannedFault, system: Traits) -> float:
    """Return how long *turn* takes, with the gap after it."""
    if turn.kind.series is not None:
        return _series_seconds(turn.kind.name, turn.seconds, system) + turn.calm
    seconds = 0.0
    for stage in stages_of(turn.kind, system.view, Random(0)):
        if not stage.fallback:
            aimed = stage.aim(system.view, Random(0))
            restarts = aimed is not None and isinstance(aimed.fault, Kill)
            gap = max(
                stage.length * turn.calm, system.restart_seconds * restarts + system.gate_seconds
            )
            seconds += stage.length * turn.seconds + gap
    return seconds


def _series_seconds(name: str, fault: float, system: Traits) -> float:
    estimate = next((row.seconds for row in BUILT_IN if row.name == name), None)
    nodes, restart = len(system.view.nodes), system.restart_seconds + system.gate_seconds
    timing = Timing(
        nodes=nodes,
        leaders=1 if system.view.leader else nodes,
        elects=system.holds_elections,
        fault=fault,
        gate=system.gate_seconds,
        election=ELECTION_SHARE * fault * system.holds_elections + system.gate_seconds,
        restart=restart,
        loss=POWER_OFF_SECONDS + restart,
        recovery=system.recovery_seconds,
    )
    return estimate(timing) if estimate else 2 * fault
