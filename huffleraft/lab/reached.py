"""Count the situations that a stage has reached, and name those that it reached too rarely."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from enum import Enum
from itertools import groupby
from typing import Final, NamedTuple

from huffleraft.lab.interface import AppendEntries, InstallSnapshot, Saved
from huffleraft.lab.reigns import COMPACTION_BURSTS
from huffleraft.lab.rules import Stage
from huffleraft.lab.storm import BATCH_MAX
from huffleraft.lab.world import World


class Situation(Enum):
    """Something without which a whole kind of mistake cannot show."""

    TAKEOVER = "one leader took over from another"
    RETURN = "a deposed leader was elected again"
    TRUNCATION = "a follower replaced conflicting entries"
    CUT_BATCH = "a batch ended before the leader's commit index"
    RESTART = "a server restarted with entries on its disk"
    INSTALLED_SNAPSHOT = "a follower installed a leader's snapshot"
    RETRY = "a server accepted a retry"
    READ = "a server served a read"
    GROWTH = "a lone voter gained another"
    SHRINKAGE = "a cluster shrank to one voter"
    REMOVED_LEADER = "a leader was removed, and another took over"
    RESTART_IN_CHANGE = "a server restarted while its voters had different configurations"
    TAKEOVER_IN_CHANGE = "a leader took over while its voters had different configurations"
    VOTERS_IN_SNAPSHOT = "a server got new voters from a leader's snapshot"


class Need(NamedTuple):
    """The stages from *first* to *last* need a situation in this many *runs*."""

    runs: int
    first: Stage
    last: Stage = Stage.MEMBERSHIP
    hint: str = ""


NEEDS: Final = {
    Situation.TAKEOVER: Need(20, Stage.ELECTIONS),
    Situation.RETURN: Need(5, Stage.ELECTIONS),
    Situation.TRUNCATION: Need(5, Stage.REPLICATION),
    Situation.CUT_BATCH: Need(
        2,
        Stage.COMMITMENT,
        Stage.COMMITMENT,
        f"That takes a limit of at most {BATCH_MAX} entries in a request.",
    ),
    Situation.RESTART: Need(5, Stage.CRASHES),
    Situation.INSTALLED_SNAPSHOT: Need(
        5,
        Stage.SNAPSHOTS,
        hint=f"That takes a server that compacts its log within {sum(COMPACTION_BURSTS)} entries.",
    ),
    Situation.RETRY: Need(5, Stage.CLIENTS),
    Situation.READ: Need(5, Stage.CLIENTS),
    Situation.GROWTH: Need(5, Stage.MEMBERSHIP),
    Situation.SHRINKAGE: Need(5, Stage.MEMBERSHIP),
    Situation.REMOVED_LEADER: Need(5, Stage.MEMBERSHIP),
    Situation.RESTART_IN_CHANGE: Need(5, Stage.MEMBERSHIP),
    Situation.TAKEOVER_IN_CHANGE: Need(5, Stage.MEMBERSHIP),
    Situation.VOTERS_IN_SNAPSHOT: Need(5, Stage.MEMBERSHIP),
}


class Gap(NamedTuple):
    """A *situation* that happened in too few *runs*."""

    situation: Situation
    runs: int

    def __str__(self) -> str:
        need = NEEDS[self.situation]
        return (
            f"Too few runs in which {self.situation.value}: {self.runs}, and the stage needs "
            f"{need.runs}. {need.hint}"
        ).rstrip()


def find_gaps(stage: Stage, reached: tuple[Situation, ...]) -> list[Gap]:
    """Return what *stage* has missed. *reached* has a situation once for each run with it."""
    runs = Counter(reached)
    return [
        Gap(situation, runs[situation])
        for situation, need in NEEDS.items()
        if need.first <= stage <= need.last and runs[situation] < need.runs
    ]


def reached_in(world: World) -> tuple[Situation, ...]:
    """Return the situations that a finished run has reached."""
    reached = set(_in_steps(world))
    if world.stage is Stage.MEMBERSHIP:
        reached.update(_in_changes(world))
    leaders = [node for node, _ in groupby(world.referee.leaders.values())]
    if len(leaders) > 1:
        reached.add(Situation.TAKEOVER)
    if len(leaders) > len(set(leaders)):
        reached.add(Situation.RETURN)
    if any(one.has_truncated for one in world.referee.known.values()):
        reached.add(Situation.TRUNCATION)
    return tuple(one for one in Situation if one in reached)


def _in_changes(world: World) -> Iterator[Situation]:
    using = dict.fromkeys(world.nodes, world.referee.voters.initial)
    leader, term, is_removed = 0, 0, False
    for step in filter(lambda one: one.voters, world.steps):
        node, got = step.action.node, step.action.packet
        before, after = using[node], step.voters[-1]
        is_split = any(using[one] != before for one in before.members)
        using[node] = after
        if step.action.kind == "start":
            if is_split and node in before.members and step.action.number >= 0:
                yield Situation.RESTART_IN_CHANGE
            continue
        if step.leads > term:
            if leader not in {0, node} and is_split:
                yield Situation.TAKEOVER_IN_CHANGE
            if is_removed and leader not in after.members:
                yield Situation.REMOVED_LEADER
            leader, term, is_removed = node, step.leads, False
        if after.members == before.members:
            continue
        if step.has_restored or (got and isinstance(got.message, InstallSnapshot)):
            yield Situation.VOTERS_IN_SNAPSHOT
        elif node == leader:
            is_removed = node not in after.members
            if len(before.members) == 1:
                yield Situation.GROWTH
            elif len(after.members) == 1:
                yield Situation.SHRINKAGE


def _in_steps(world: World) -> Iterator[Situation]:
    accepted: set[object] = set()
    own: dict[int, int] = {}  # How far each server has come without a leader's snapshot.
    for step in world.steps:
        node, got = step.action.node, step.action.packet
        if got and isinstance(request := got.message, AppendEntries):
            if request.entries and request.entries[-1].index < request.leader_commit:
                yield Situation.CUT_BATCH
        elif isinstance(step.given, Saved):
            own[node] = step.given.snapshot.last_included_index
            if step.given.log:
                yield Situation.RESTART
        elif step.is_accepted and step.action.kind == "command":
            if step.given in accepted:
                yield Situation.RETRY
            accepted.add(step.given)
        for method, arguments, _ in step.effects:
            if method == "apply":
                own[node] = arguments[0].index
            elif method == "restore" and arguments[0].last_included_index > own[node]:
                yield Situation.INSTALLED_SNAPSHOT
            elif method == "serve_read":
                yield Situation.READ
