"""Select the kinds of fault that `--faults` names for the workload `mixed`."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

from jepsen_lite.nemeses.catalogue import (
    BRIDGE,
    CHURN,
    FREEZE,
    KILL_TOGETHER,
    LATE_RETURN,
    LOSS,
    fault_names,
    select_kinds,
)
from jepsen_lite.nemeses.clock_jumps import CLOCK_JUMP
from jepsen_lite.nemeses.kinds import Kind, fits
from jepsen_lite.nemeses.machine import beyond_the_machine
from jepsen_lite.nemeses.power_losses import RESTARTING
from jepsen_lite.nemeses.requests import CONNECTION_FAULTS
from jepsen_lite.nemeses.tracks import spare
from jepsen_lite.support.values import join_names
from jepsen_lite.target import Node, Target
from jepsen_lite.targets.huffleraft.nemeses.kinds import (
    BREAK_DISK,
    DEFAULT_KINDS,
    DEFAULT_POWER_LOSSES,
    HALVES,
    JOIN,
    KILL_ALL,
    KILL_MINORITY,
    PARTITIONED_LOSS,
    POWER_LOSSES,
    REMOVE_LEADER,
    RESTARTING_ONE,
    SLOW_FOLLOWERS,
)

DEFAULT: Final = ("all",)
"""The faults of the default run. `all` stands for `DEFAULT_KINDS`, and `BREAK_DISK` if it can."""

EVERYTHING: Final = "everything"
"""The name for every kind that the run can inject."""

_SYNONYMS: Final = {KILL_TOGETHER.name: KILL_ALL.name, RESTARTING_ONE.name: RESTARTING}
_NEED_THREE_NODES: Final = (
    BRIDGE,
    HALVES,
    FREEZE,
    CHURN,
    LATE_RETURN,
    PARTITIONED_LOSS,
    SLOW_FOLLOWERS,
)
_NOT_SELECTED: Final = "that was not selected with --faults"


class _WithLeader(Target):
    """A target for which the catalogue includes the kinds that hit the leader."""

    def leader(self, nodes: Sequence[Node]) -> None:
        """Return None. Only the presence of this method matters."""


@dataclass(frozen=True, slots=True)
class FaultChoice:
    """The *kinds* that a run injects, and the reason why each other kind is *left_out*."""

    kinds: tuple[Kind, ...]
    left_out: dict[str, str]

    def untested(self, effective: Collection[str]) -> tuple[str, ...]:
        """Return up to three lines on what a run left out, given its *effective* kinds."""
        tested = {_SYNONYMS.get(name, name) for name in effective}
        possible = (one.name for one in self.kinds if one.name not in self.left_out)
        late = [name for name in possible if _SYNONYMS.get(name, name) not in tested]
        by_reason: dict[str, list[str]] = {}
        for name, reason in self.left_out.items():
            if name not in tested and name not in _SYNONYMS:
                by_reason.setdefault(reason, []).append(name)
        lines = []
        if late:
            lines.append(
                f"{_listed(late)}, which had no turn or no effect in time. Raise --time-limit."
            )
        if unselected := by_reason.pop(_NOT_SELECTED, None):
            lines.append(f"{_listed(unselected)}. Use --faults {EVERYTHING}.")
        reasons = (f"{_listed(names)}, because {reason}" for reason, names in by_reason.items())
        return (*lines, f"{'; '.join(reasons)}.")


def _listed(names: Sequence[str]) -> str:
    """List the kinds *names*, with the name of a group in place of all its kinds."""
    known = groups()
    known["power-loss"] = tuple(one for one in POWER_LOSSES if one.name not in _SYNONYMS)
    for group in ("kill", "pause", "partition", "members", "power-loss", "disk"):
        if (members := {kind.name for kind in known[group]}) <= set(names):
            names = list(dict.fromkeys(group if name in members else name for name in names))
    return join_names(names, "and")


def groups() -> dict[str, tuple[Kind, ...]]:
    """Return the names of the catalogue, with huffleraft's versions of its kinds and new kinds."""
    own = {kind.name: kind for kind in (*DEFAULT_KINDS, BREAK_DISK, *POWER_LOSSES)}
    names = {
        name: tuple(own.get(kind.name, kind) for kind in kinds)
        for name, kinds in fault_names(_WithLeader()).items()
    }
    names["kill"] += (KILL_MINORITY,)
    names["members"] += (JOIN, REMOVE_LEADER)
    del names["all"], names["none"]
    grouped = {kind.name for kinds in names.values() for kind in kinds}
    names |= {name: (kind,) for name, kind in own.items() if name not in grouped}
    everything = tuple(one for one in select_kinds(names, names) if one.name not in _SYNONYMS)
    return names | {"all": (*DEFAULT_KINDS, BREAK_DISK), EVERYTHING: everything, "none": ()}


def needing_mixed(names: Sequence[str]) -> list[str]:
    """Return those of *names* that huffleraft can inject only under the workload `mixed`."""
    common = {kind.name for kind in fault_names(_WithLeader())["all"]}
    own = {kind.name for kind in (*DEFAULT_KINDS, BREAK_DISK)} - common
    return [name for name in names if name in {*own, EVERYTHING, "members", "replace-member"}]


def choose_faults(
    names: Sequence[str], size: int, *, simulated: bool, power_loss: bool = False
) -> FaultChoice:
    """Return the kinds that *names* select for a cluster of *size* nodes.

    If *power_loss* is true, the default faults also include the power losses that are possible.
    Raise `ValueError` for a name that is unknown, or that selects only kinds that cannot be used.
    """
    known = groups()
    left_out = {}
    for kind in select_kinds(known, known):
        if reason := _obstacle(kind, size, simulated=simulated):
            left_out[kind.name] = reason
    adds_power_loss = power_loss and tuple(names) == DEFAULT
    wanted = (*select_kinds(names, known), *(DEFAULT_POWER_LOSSES if adds_power_loss else ()))
    if not simulated:
        left_out |= beyond_the_machine(wanted, select_kinds(known, known))
    for name in names:
        kinds = select_kinds([name], known)
        if kinds and all(kind.name in left_out for kind in kinds):
            raise ValueError(f"cannot inject the fault {name}, because {left_out[kinds[0].name]}")
    chosen: tuple[Kind, ...]
    if tuple(names) == DEFAULT:  # Seeds depend on this order. A kind that does not fit is owed.
        chosen = (*DEFAULT_KINDS, BREAK_DISK) if simulated else DEFAULT_KINDS
        if adds_power_loss:
            chosen += tuple(kind for kind in DEFAULT_POWER_LOSSES if kind.name not in left_out)
    else:
        chosen = tuple(kind for kind in select_kinds(names, known) if kind.name not in left_out)
    for kind in select_kinds(known, known):
        if kind not in chosen:
            left_out.setdefault(kind.name, _NOT_SELECTED)
    return FaultChoice(chosen, left_out)


def _obstacle(kind: Kind, size: int, *, simulated: bool) -> str | None:
    if kind is LOSS:
        return f"that needs {'real nodes and ' * simulated}--workload register --network namespaces"
    if kind is BREAK_DISK and not simulated:
        return "that needs --simulated"
    if (kind.needs_disks or kind in (CLOCK_JUMP, *CONNECTION_FAULTS)) and simulated:
        return "that needs real nodes, without --simulated"
    if not fits(kind, size) or (kind in _NEED_THREE_NODES and not spare(size)):
        return "that needs more nodes"
    return None
