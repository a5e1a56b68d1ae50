"""Select the kinds of fault that `--faults` names for the workload `mixed`."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.machine import beyond_the_machine, why_refused
from jepsen_lite.nemeses.obstacles import OBSTACLES
from jepsen_lite.nemeses.table import ALL, EVERYTHING, Need, Nodes, Row, not_selected
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.targets.huffleraft.nemeses.kinds import DEFAULT_KINDS, DEFAULT_POWER_LOSSES
from jepsen_lite.targets.huffleraft.nemeses.table import MIXED

DEFAULT: Final = (ALL,)
"""The faults of the default run."""


@dataclass(frozen=True, slots=True)
class FaultChoice:
    """The *kinds* that a run injects, and a gap for each kind that is *left_out*."""

    kinds: tuple[Kind, ...]
    left_out: dict[str, Gap]

    def gaps(self, effective: Collection[str], explained: Iterable[Gap] = ()) -> tuple[Gap, ...]:
        """Return the gaps of a run in which the kinds *effective* had an effect.

        Leave out the kinds that the gaps of the nemesis have already *explained*.
        """
        subjects = {gap.subject for gap in explained if gap.code in OBSTACLES}
        covered = {
            _meaning(row)
            for row in MIXED
            if row.name in effective or subjects & {row.name, *row.groups}
        }
        chosen = {_meaning(MIXED[kind.name]) for kind in self.kinds}
        gaps = {kind.name: Gap(GapCode.NOT_REACHED, kind.name) for kind in self.kinds}
        for name, gap in self.left_out.items():
            if name in gaps or not (MIXED[name].is_synonym or name in chosen):
                gaps[name] = gap
        return MIXED.grouped(
            gap for name, gap in gaps.items() if _meaning(MIXED[name]) not in covered
        )

    def why_left_out(self, name: str) -> str:
        """Return in full why the kind *name* is left out, as a clause for an error message."""
        gap = self.left_out[name]
        if gap.code is GapCode.MACHINE_CANNOT:
            return f"this machine cannot run that: {why_refused(MIXED[name].kind)}"
        if gap.code is GapCode.NOT_SELECTED:
            return "that was not selected with --faults"
        return gap.reason


def needing_mixed(names: Sequence[str]) -> list[str]:
    """Return those of *names* that huffleraft can fully inject only under the workload `mixed`."""
    common = BUILT_IN.names()
    own = {
        name
        for name, rows in MIXED.names().items()
        if name not in common or (rows and all(Need.MEMBER_HOOKS in row.needs for row in rows))
    }
    return [name for name in names if name in {*own, EVERYTHING}]


def choose_faults(
    names: Sequence[str], size: int, *, simulated: bool, power_loss: bool = False
) -> FaultChoice:
    """Return the kinds that *names* select for a cluster of *size* nodes.

    If *power_loss* is true, the default faults also include the power losses that are possible.
    Raise `ValueError` for a name that is unknown, or that selects only kinds that cannot be used.
    """
    is_default = tuple(names) == DEFAULT
    added = DEFAULT_POWER_LOSSES if power_loss and is_default else ()
    left_out = {row.name: gap for row in MIXED if (gap := _misfit(row, size, simulated=simulated))}
    wanted = _with_synonyms([*names, "power-loss"] if added else names, left_out)
    named = _with_synonyms([name for name in names if name != EVERYTHING], left_out)
    left_out |= beyond_the_machine(wanted, wanted, named)
    chosen = tuple(kind for kind in (*MIXED.kinds(names), *added) if kind.name not in left_out)
    if is_default:  # Seeds depend on this order. A kind that does not fit is owed.
        chosen = tuple(dict.fromkeys((*DEFAULT_KINDS, *chosen)))
    unselected = {row.name: not_selected(row.name) for row in MIXED if row.kind not in chosen}
    choice = FaultChoice(chosen, unselected | left_out)
    for name in names:
        kinds = MIXED.kinds([name])
        if kinds and all(kind.name in left_out for kind in kinds):
            reason = choice.why_left_out(kinds[0].name)
            raise ValueError(f"cannot inject the fault {name}, because {reason}")
    return choice


def _meaning(row: Row) -> str:
    """Return the name of the kind that *row* is a synonym of, or else its own."""
    return row.variant_of if row.variant_of and row.is_synonym else row.name


def _misfit(row: Row, size: int, *, simulated: bool) -> Gap | None:
    """Return a gap if a run with such nodes does not offer what *row* requires."""
    if Need.PACKET_LOSS in row.needs:
        needed = f"{'real nodes and ' * simulated}--workload register --network namespaces"
    elif row.works_on is Nodes.SIMULATED and not simulated:
        needed = "--simulated"
    elif row.works_on is Nodes.REAL and simulated:
        needed = "real nodes, without --simulated"
    else:
        return row.too_few_nodes(size)
    return Gap(GapCode.NOT_APPLICABLE, row.name, f"that needs {needed}")


def _with_synonyms(names: Sequence[str], misfits: Collection[str]) -> list[Kind]:
    """Return the kinds that *names* select and their synonyms, without the *misfits*."""
    meanings = {_meaning(MIXED[kind.name]) for kind in MIXED.kinds(names)}
    return [row.kind for row in MIXED if _meaning(row) in meanings and row.name not in misfits]
