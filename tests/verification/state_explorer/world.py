"""The states of a bounded cluster model, and the transitions between them.

A state is a tuple of integers: the id of each node's state, a bit mask of the messages in flight,
the number of events still allowed, and the ghost state (the facts about the past that the checks
need). A million cluster states contain only a few thousand distinct node states, so caching saves
almost all calls to the real `step`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import combinations
from typing import NamedTuple, TypeAlias, TypeVar

from huffleraft.core import Follower, Leader, Received, Reminder
from tests.verification.state_explorer.bounds import SPENT_ON, Bounds
from tests.verification.state_explorer.ghost import (
    Ghost,
    asked,
    check_nodes,
    check_replies,
    forgotten,
)
from tests.verification.state_explorer.leases import running_leases
from tests.verification.state_explorer.moves import (
    Happens,
    Move,
    alone,
    campaign,
    may_campaign,
    next_read,
    stream,
)
from tests.verification.state_explorer.network import Network
from tests.verification.state_explorer.node import ClientReply, Envelope, Node, Physics
from tests.verification.state_explorer.numbering import Numbering

T = TypeVar("T")

State: TypeAlias = tuple[int, ...]
"""The numbers of the nodes' states, the letters, the remaining allowance and the ghost state."""

_FREE = -1
_OF_READS = ("read", "crash")
"""The moves that change the pending reads without a reply."""


class Option(NamedTuple):
    """A transition of one node: its new state, its outgoing messages and its cost in events."""

    move: Move
    after: int
    letters: int
    replies: tuple[ClientReply, ...]
    cost: int


class Joint(NamedTuple):
    """A transition of several nodes: their positions, their new states and the messages sent."""

    move: Move
    places: tuple[int, ...]
    after: tuple[int, ...]
    letters: int


class World:
    """All states that are reachable within *bounds* from an initial state."""

    def __init__(
        self,
        bounds: Bounds,
        nodes: Sequence[Node],
        letters: Sequence[Envelope],
        ghost: Ghost,
        physics: Physics,
    ) -> None:
        """Create the state space. Initially, *letters* are the messages in flight between *nodes*.

        *ghost* holds the facts about the past that the checks need.
        """
        self.bounds, self.physics = bounds, physics
        self.ids = [node.server.id for node in nodes]
        self.nodes: Numbering[Node] = Numbering()
        self.post = Network(self.ids, self.nodes, forget=bounds.forget)
        self.left: Numbering[tuple[int, ...]] = Numbering()
        self.past: Numbering[Ghost] = Numbering()
        self.trying: Move | None = None
        """The move that is being computed, which is blamed if a property is violated."""
        self.decisions: Counter[str] = Counter()
        """How often each kind of decision has been made in place of the policies."""
        # Many campaigns share their steps, unless those depend on choices.
        self._happen = physics.happen if physics.chooser else cache(physics.happen)
        self._alone: dict[tuple[int, int], list[Option]] = {}
        self._made: dict[tuple[int, Move], list[Option]] = {}
        self._received: dict[tuple[int, int], list[Option]] = {}
        self._idle: dict[int, int] = {}
        self._joint: dict[tuple[int, ...], list[Joint]] = {}
        self._campaigned: dict[tuple[int, ...], list[Joint]] = {}
        self._settled: dict[tuple[tuple[int, ...], int], int] = {}
        self._heard_before: dict[tuple[object, ...], int] = {}
        self._timed: dict[tuple[State, State], State | None] = {}
        self._without_waits: dict[int, int] = {}
        self._views: Numbering[object] = Numbering()
        self._view_of: dict[int, int] = {}
        self._checked: dict[tuple[object, ...], Ghost] = {}
        allowance = tuple(getattr(bounds.allowance, name) for name in SPENT_ON)
        self.initial: State = (
            *(self._number(node) for node in nodes),
            self._posted(letters),
            self.left.number(allowance),
            self.past.number(check_nodes(ghost, nodes)),
        )

    def successors(self, state: State) -> Iterator[tuple[Move, State]]:
        """Yield every move that is possible in *state*, with the state after it."""
        return self._timed_moves(state) if self.physics.has_leases else self._moves(state)

    def _timed_moves(self, state: State) -> Iterator[tuple[Move, State]]:
        for move, after in self._moves(state):
            key = state[:-3], after[:-3]
            if key not in self._timed:
                self._timed[key] = self._release_timers(*key)
            if ks := self._timed[key]:
                yield move, ks + after[-3:]

    def _release_timers(self, before: State, after: State) -> State | None:
        """Return the nodes *after* a move. Their timers wait only if the same lease still runs.

        Return None if two leases run, which is beyond the bounds of every world.
        """
        old, new = (running_leases(self.nodes[k].server for k in ks) for ks in (before, after))
        if len(new) > 1:
            return None
        if new and new == old:
            return after
        for k in after:
            if k not in self._without_waits:
                self._without_waits[k] = self._number(self.physics.end_waits(self.nodes[k]))
        return tuple(self._without_waits[k] for k in after)

    def _moves(self, state: State) -> Iterator[tuple[Move, State]]:
        *numbers, letters, left, past = state
        ks = tuple(numbers)
        for place, k in enumerate(ks):
            for option in self._options(place, k, left):
                yield option.move, self._after(ks, place, option, letters, left, past)
            waiting = letters & self.post.inbox[self.ids[place]] & ~self._idle.get(k, 0)
            while waiting:
                bit = waiting & -waiting
                waiting ^= bit
                for option in self._receive(place, k, bit.bit_length() - 1):
                    if option.after != k or option.letters & ~letters:
                        yield option.move, self._after(ks, place, option, letters, left, past)
            for joint in self._joint_moves(place, ks):
                after = list(ks)
                for at, new in zip(joint.places, joint.after, strict=True):
                    after[at] = new
                self.trying = joint.move
                yield joint.move, self._settle(tuple(after), letters | joint.letters, left, past)

    def _after(
        self, ks: tuple[int, ...], place: int, option: Option, letters: int, left: int, past: int
    ) -> State:
        self.trying = option.move
        if option.cost != _FREE:
            before = self.left[left]
            spent = (*before[: option.cost], before[option.cost] - 1, *before[option.cost + 1 :])
            left = self.left.number(spent)
        if self.bounds.allowance.reads and (option.replies or option.move.word in _OF_READS):
            key = past, ks[place], option.move.word, option.replies
            if key not in self._heard_before:
                self._heard_before[key] = self._heard(past, place, ks[place], option)
            past = self._heard_before[key]
        if option.after != ks[place]:
            ks = (*ks[:place], option.after, *ks[place + 1 :])
        return self._settle(ks, letters | option.letters, left, past)

    def _heard(self, past: int, place: int, k: int, option: Option) -> int:
        """Update the checks' record of the past after a client's read, a reply or a crash."""
        ghost = self.past[past]
        if option.move.word == "read":
            ghost = asked(ghost, self.ids[place], next_read(self.nodes[k]))
        if option.move.word == "crash":
            ghost = forgotten(ghost, self.ids[place])
        return self.past.number(check_replies(ghost, self.ids[place], option.replies))

    def _settle(self, ks: tuple[int, ...], letters: int, left: int, past: int) -> State:
        now = self._settled.get((ks, past))
        if now is None:
            now = self._settled[ks, past] = self.past.number(self._check(ks, self.past[past]))
        return (*ks, self.post.checked(ks, letters), left, now)

    def _check(self, ks: tuple[int, ...], ghost: Ghost) -> Ghost:
        """Call `check_nodes`, but only once for all states that agree in the fields it reads."""
        for k in ks:
            if k not in self._view_of:
                self._view_of[k] = self._views.number((self.nodes[k].server, self.nodes[k].disk))
        key = ghost.committed, ghost.leaders, *(self._view_of[k] for k in ks)
        known = self._checked.get(key)
        if known is None:
            known = self._checked[key] = check_nodes(ghost, [self.nodes[k] for k in ks])
        return ghost._replace(committed=known.committed, leaders=known.leaders)

    # Cached moves.

    def _options(self, place: int, k: int, left: int) -> list[Option]:
        known = self._alone.get((k, left))
        if known is None:
            known = []
            for happens in alone(place, self.nodes[k], self.bounds, self.physics):
                if happens.cost and not self.left[left][SPENT_ON.index(happens.cost)]:
                    continue
                if (k, happens.move) not in self._made:
                    self._made[k, happens.move] = self._options_of(happens)
                known += self._made[k, happens.move]
            self._alone[k, left] = known
        return known

    def _receive(self, place: int, k: int, letter: int) -> list[Option]:
        key = (k, letter)
        if key not in self._received:
            node, event = self.nodes[k], Received(self.post.letters[letter].message)
            move = Move("deliver", place, letter)
            options = self._options_of(Happens(move, lambda: self.physics.happen(node, event)))
            self._received[key] = options
            if all(option.after == k and not option.letters for option in options):
                self._idle[k] = self._idle.get(k, 0) | 1 << letter
        return self._received[key]

    def _joint_moves(self, place: int, ks: tuple[int, ...]) -> list[Joint]:
        """Return the possible elections and snapshot transfers of the node at position *place*."""
        node = self.nodes[ks[place]]
        leads = isinstance(node.server.role, Leader)
        campaigns = not leads and bool(self.bounds.at_once) and may_campaign(node, self.bounds)
        if not campaigns and not node.streams:
            return []
        key = (place, *ks)
        if key not in self._joint:
            found = list(self._campaigns(place, ks)) if campaigns else []
            self._joint[key] = found + list(self._streams(place, ks))
        return self._joint[key]

    def _campaigns(self, place: int, ks: tuple[int, ...]) -> Iterator[Joint]:
        others = [other for other in range(len(ks)) if other != place]
        enough: list[set[int]] = []
        for size in range(len(ks)):
            for helpers in combinations(others, size):
                if any(one <= set(helpers) for one in enough):
                    continue
                places = (place, *helpers)
                key = (*places, *(ks[one] for one in places))
                if key not in self._campaigned:
                    self._campaigned[key] = self._campaign(places, ks)
                if found := self._campaigned[key]:
                    enough.append(set(helpers))
                    yield from found

    def _campaign(self, places: tuple[int, ...], ks: tuple[int, ...]) -> list[Joint]:
        move = Move("campaign", places[0], sum(1 << one for one in places[1:]))
        who = [self.nodes[ks[one]] for one in places]
        make = partial(campaign, who, self.bounds.at_once, self._happen)
        return [
            self._together(decided, places, *found)
            for decided, found in self._outcomes(move, make)
            if found is not None and self._is_within(*found[0])
        ]

    def _streams(self, place: int, ks: tuple[int, ...]) -> Iterator[Joint]:
        node = self.nodes[ks[place]]
        for number, letter in enumerate(node.streams):
            to = self.ids.index(letter.to)
            for word in ("arrive", "repeat", "cut"):
                make = partial(stream, word, node, number, self.nodes[ks[to]], self.physics)
                for move, found in self._outcomes(Move(word, place, number), make):
                    source, receiver, letters = found
                    if self._is_within(source, receiver):
                        yield self._together(move, (place, to), [source, receiver], letters)

    def _options_of(self, happens: Happens) -> list[Option]:
        cost = SPENT_ON.index(happens.cost) if happens.cost else _FREE
        return [
            Option(move, self._number(node), self._posted(letters), replies, cost)
            for move, (node, letters, replies) in self._outcomes(happens.move, happens.make)
            if self._is_within(node)
        ]

    def _outcomes(self, move: Move, make: Callable[[], T]) -> list[tuple[Move, T]]:
        """Return each distinct result of *make*, and *move* with the choices that lead to it."""
        self.trying, chooser = move, self.physics.chooser
        if chooser is None:
            return [(move, make())]
        found: list[tuple[Move, T]] = []
        try:
            for result in chooser.outcomes(make):
                self.decisions.update(choice.kind for choice in chooser.made)
                if all(result != earlier for _, earlier in found):
                    found.append((move._replace(choices=chooser.made), result))
        finally:
            self.trying = move._replace(choices=chooser.made)
        return found

    def _together(
        self,
        move: Move,
        places: tuple[int, ...],
        nodes: Sequence[Node],
        letters: Sequence[Envelope],
    ) -> Joint:
        numbers = tuple(self._number(node) for node in nodes)
        return Joint(move, places, numbers, self._posted(letters))

    def _is_within(self, *nodes: Node) -> bool:
        bounds = self.bounds
        return all(
            len(node.writes) <= bounds.writes
            and (bounds.rounds is None or _rounds(node) <= bounds.rounds)
            for node in nodes
        )

    def _posted(self, letters: Sequence[Envelope]) -> int:
        at_once = self.bounds.at_once
        return self.post.posted(
            one for one in letters if not isinstance(one.message, (at_once, Reminder))
        )

    def _number(self, node: Node) -> int:
        """Return the id of *node*'s state, ignoring fields that cannot matter in this search."""
        role = node.server.role
        if isinstance(role, Leader) and not self.bounds.allowance.quorum_checks:
            # Only CheckQuorum depends on which peers have responded recently.
            progress = tuple(
                (peer, replace(one, recently_active=True, active_before=True, is_new=False))
                for peer, one in role.progress
            )
            node = replace(node, server=replace(node.server, role=replace(role, progress=progress)))
        if isinstance(role, Follower) and role.reads.appends:
            # This count only leads to a copy of a request that is in the network anyway.
            role = replace(role, reads=replace(role.reads, appends=0))
            node = replace(node, server=replace(node.server, role=role))
        return self.nodes.number(tidy(node))


def _rounds(node: Node) -> int:
    role = node.server.role
    return role.reads.begun if isinstance(role, Leader) else 0


def tidy(node: Node) -> Node:
    """Return *node* with its unsent messages and its outgoing snapshots in a canonical order.

    Duplicate unsent messages are dropped, because the network can duplicate any message anyway.
    """
    if len(node.held) < 2 and len(node.streams) < 2:
        return node
    held, streams = sorted(set(node.held), key=repr), sorted(node.streams, key=repr)
    return replace(node, held=tuple(held), streams=tuple(streams))
