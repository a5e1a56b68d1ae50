"""Checks that every healthy quorum of a state can elect a leader and commit a command.

The quorum runs alone, on one fair schedule. The messages in flight are lost, its disks finish their
writes, and new messages arrive in order. Timers expire one at a time, when nothing else is left to
do. Most runs soon reach a state from which an earlier run succeeded, and stop there.

The check takes each smallest set of servers that is a quorum of the last committed configuration,
and of every later one in its own logs. The servers take turns. A leader sends heartbeats, gets a
command and checks its quorum. Another server campaigns, but only if the set has no leader. The
check fails if nothing is committed after five turns each.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import combinations

from huffleraft.core import (
    ClientRequested,
    Configuration,
    Leader,
    LogIndex,
    NodeId,
    Received,
    Server,
    SnapshotSent,
    Timer,
    TimerExpired,
)
from huffleraft.core.invariants import InvariantViolation
from huffleraft.core.invariants.membership import decides
from tests.verification.state_explorer.moves import COMMAND, Move
from tests.verification.state_explorer.node import After, Envelope, Node, Physics
from tests.verification.state_explorer.numbering import Numbering
from tests.verification.state_explorer.world import State, World

QUORUM_COMMITS = "QuorumCommits"

_TURNS = 5
"""How often each member's timers expire before the quorum counts as stalled."""
_MESSAGES = 1000
"""More messages than this after one timer mean that the exchange never ends."""
_REF = 2000


class Stalled(InvariantViolation):
    """A healthy quorum commits nothing."""

    def __init__(self, quorum: Sequence[NodeId]) -> None:
        super().__init__(QUORUM_COMMITS, f"the healthy quorum {' '.join(quorum)} commits nothing")


def schedule(
    quorum: Sequence[NodeId], server: Callable[[NodeId], Server]
) -> Iterator[tuple[NodeId, str]]:
    """Yield each server that acts, with a timer or "propose". *server* returns a current state.

    No server campaigns while the quorum has a leader, because that could hide a stuck leader.
    """
    for name in [*quorum] * _TURNS:
        if not any(isinstance(server(one).role, Leader) for one in quorum):
            yield name, "election"
        for word in ("heartbeat", "propose", "transfer", "check-quorum"):
            role = server(name).role
            if isinstance(role, Leader) and (word != "transfer" or role.transfer):
                yield name, word


class ProgressCheck:
    """Checks the states of one world, and remembers each step and each run that succeeded."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._physics = Physics(check_steps=False)
        self._nodes: Numbering[Node] = Numbering()
        self._letters: Numbering[Envelope] = Numbering()
        self._checked: set[State] = set()
        self._live: set[tuple[int, ...]] = set()
        self._healed: dict[int, int] = {}
        self._steps: dict[tuple[int, int | str], tuple[int, list[int], bool]] = {}
        self._accepted: dict[tuple[int, int], set[tuple[int, ...]]] = {}
        places = range(len(world.ids))
        self._groups = [group for size in places for group in combinations(places, size + 1)]

    def check(self, state: State) -> None:
        """Raise `Stalled` if a healthy quorum of *state* commits nothing."""
        key = (*state[:-3], state[-1])
        if key not in self._checked:
            for group in self.healthy_quorums(state):
                self._world.trying = Move("heal", 0, sum(1 << place for place in group))
                self._run({self._world.ids[place]: self._heal(state[place]) for place in group})
            self._checked.add(key)

    def healthy_quorums(self, state: State) -> list[tuple[int, ...]]:
        """Return the positions of each smallest group that must make progress on its own.

        It is a quorum of the last committed configuration, and of every later one in its own logs.
        """
        accepted = [self._quorums_for(k, state[-1]) for k in state[:-3]]
        found: list[tuple[int, ...]] = []
        for group in self._groups:
            is_healthy = all(group in accepted[place] for place in group)
            if is_healthy and not any(map(set(group).issuperset, found)):
                found.append(group)
        return found

    def _quorums_for(self, k: int, past: int) -> set[tuple[int, ...]]:
        if (k, past) not in self._accepted:
            index, committed = self._last_committed(past)
            log, ids = self._world.nodes[k].server.log, self._world.ids
            later = (entry.payload for entry in log.between(index + 1, log.last_index))
            needed = [committed, *(one for one in later if isinstance(one, Configuration))]
            self._accepted[k, past] = {
                group
                for group in self._groups
                if all(decides(one, {ids[place] for place in group}) for one in needed)
            }
        return self._accepted[k, past]

    def _last_committed(self, past: int) -> tuple[LogIndex, Configuration]:
        world = self._world
        for entry, _ in reversed(world.past[past].committed):
            if isinstance(entry.payload, Configuration):
                return entry.index, entry.payload
        return 1, world.nodes[world.initial[0]].server.configuration

    def _heal(self, k: int) -> int:
        """Finish the writes of the world's node *k*, and lose whatever it is sending."""
        if k not in self._healed:
            node = self._physics.end_waits(self._world.nodes[k])
            while node.writes:
                node = self._physics.flush(node, len(node.writes)).node
            self._healed[k] = self._nodes.number(self._end_streams(After(node), ok=False).node)
        return self._healed[k]

    def _run(self, now: dict[NodeId, int]) -> None:
        visited = [tuple(now.values())]
        for name, word in schedule(list(now), lambda name: self._nodes[now[name]].server):
            if visited[-1] in self._live or self._commits(now, name, word):
                self._live.update(visited)
                return
            visited.append(tuple(now.values()))
        raise Stalled(list(now))

    def _commits(self, now: dict[NodeId, int], name: NodeId, word: str) -> bool:
        """Let *name* act, deliver the messages, and return whether a new command was committed."""
        waiting: deque[tuple[NodeId, int | str]] = deque([(name, word)])
        for _ in range(_MESSAGES):
            to, what = waiting.popleft()
            now[to], sent, has_committed = self._step(now[to], what)
            waiting += (
                (self._letters[one].to, one) for one in sent if self._letters[one].to in now
            )
            if has_committed or not waiting:
                return has_committed
        raise Stalled(list(now))

    def _step(self, k: int, what: int | str) -> tuple[int, list[int], bool]:
        if (k, what) not in self._steps:
            node, happen = self._nodes[k], self._physics.happen
            if isinstance(what, int):
                after = happen(node, Received(self._letters[what].message))
            elif what == "propose":
                ref = _REF + node.server.log.last_index
                after = happen(node, ClientRequested(((ref, COMMAND),)))
            else:
                after = happen(node, TimerExpired(Timer(what)))
            after = self._end_streams(after, ok=True)
            self._steps[k, what] = (
                self._nodes.number(after.node),
                [self._letters.number(one) for one in after.letters],
                any(reply.ref >= _REF and not reply.read for reply in after.replies),
            )
        return self._steps[k, what]

    def _end_streams(self, after: After, *, ok: bool) -> After:
        """Turn the snapshots that a node is sending into messages, and report their end to it."""
        node, letters, replies = after
        for letter in node.streams:
            ended = replace(node, streams=node.streams[1:])
            node, more, _ = self._physics.happen(ended, SnapshotSent(letter.to, ok=ok))
            letters = (*letters, letter, *more)
        return After(node, letters, replies)
