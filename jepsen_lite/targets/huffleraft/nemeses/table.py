"""The table of the faults of the workload `mixed`, which extends the built-in one."""

from __future__ import annotations

from dataclasses import replace
from itertools import count
from typing import Final

from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.kinds import fits
from jepsen_lite.nemeses.table import FaultTable, Need, Nodes, Row
from jepsen_lite.targets.huffleraft.nemeses import kinds
from jepsen_lite.targets.huffleraft.nemeses.forgetting import FORGET_CONNECTIONS

_CHANGED_ROWS: Final = (
    replace(BUILT_IN["halves"], least_nodes=3),
    replace(BUILT_IN["kill-all"], description=BUILT_IN["kill-all-together"].description),
    replace(BUILT_IN["kill-all-together"], is_synonym=True),
    replace(BUILT_IN["kill-all-late-return"], groups=("kill-all",), is_synonym=False),
    replace(
        BUILT_IN["power-loss-restarting"],
        description=BUILT_IN["power-loss-restarting-one"].description,
    ),
    replace(BUILT_IN["power-loss-restarting-one"], is_synonym=True),
    replace(BUILT_IN["power-loss-restarting-all"], is_synonym=False),
)


def _adapted(built_in: Row) -> Row:
    """Return the row with huffleraft's version of its kind.

    A built-in kind is in `all` only if `DEFAULT_KINDS` has it, so a new one changes no schedule.
    """
    row = next((row for row in _CHANGED_ROWS if row.name == built_in.name), built_in)
    versions = (*kinds.DEFAULT_KINDS, *kinds.POWER_LOSSES)
    kind = next((kind for kind in versions if kind.name == row.name), row.kind)
    least_nodes = next(size for size in count(row.least_nodes) if fits(kind, size))
    return replace(row, source=kind, in_all=kind in kinds.DEFAULT_KINDS, least_nodes=least_nodes)


MIXED: Final = FaultTable(*(_adapted(row) for row in BUILT_IN if not row.only_by_name)).extended(
    Row("kill-minority", kinds.KILL_MINORITY,
        "The largest minority of the nodes is killed.",
        groups=("kill",), in_all=True),
    Row("join", kinds.JOIN,
        "A new node joins the cluster.",
        groups=("members",), in_all=True, least_nodes=2, needs=(Need.MEMBER_HOOKS,)),
    Row("remove-leader", kinds.REMOVE_LEADER,
        "The leader is removed from the cluster.",
        groups=("members",), in_all=True, least_nodes=3, needs=(Need.MEMBER_HOOKS, Need.LEADER)),
    Row("fall-behind", kinds.FALL_BEHIND,
        "A node is isolated until it needs a snapshot.",
        in_all=True, least_nodes=3, needs=(Need.CUTS,)),
    Row("cut-clients", kinds.CUT_CLIENTS,
        "Clients cannot reach one node.",
        in_all=True, least_nodes=2, needs=(Need.CUTS,)),
    Row("transfer-leader", kinds.TRANSFER_LEADER,
        "The leader hands over to another node, whose own transfer to a paused node then expires.",
        in_all=True, least_nodes=3, needs=(Need.LEADER,)),
    Row("slow-followers", kinds.SLOW_FOLLOWERS,
        "A minority receives its messages late, while the others commit writes.",
        in_all=True, least_nodes=3, needs=(Need.CUTS,)),
    Row("forget-connections", FORGET_CONNECTIONS,
        "The leader is isolated. Its connections then stay silent for ever, while new ones work.",
        in_all=True, least_nodes=3, only_on=Nodes.SIMULATED),
    Row("break-disk", kinds.BREAK_DISK,
        "One node's disk fails.",
        in_all=True, only_on=Nodes.SIMULATED),
)  # fmt: skip
