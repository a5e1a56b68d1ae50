"""Translates a path through the state space into a script that can be replayed.

Each transition becomes one or more script commands. A command identifies a message by its position
in the queue between two nodes, so the script is run on a cluster while it is being built.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from huffleraft.core import (
    AppendEntriesRequest,
    Committed,
    Entry,
    Event,
    Follower,
    LogIndex,
    Message,
    NodeId,
    PreVoteRequest,
    Ref,
    Reply,
    RequestVoteRequest,
    Server,
    Timer,
)
from huffleraft.core.state import Transition
from huffleraft.scripts.cluster import CoreCluster
from huffleraft.scripts.observer import Observer
from huffleraft.scripts.packets import Packet
from huffleraft.scripts.recording import RecordingCluster
from huffleraft.scripts.scenario import Scenario
from tests.verification.state_explorer.decisions import Choice, Chooser
from tests.verification.state_explorer.initial_state import start_of
from tests.verification.state_explorer.leases import outlasts
from tests.verification.state_explorer.moves import Move
from tests.verification.state_explorer.node import Envelope
from tests.verification.state_explorer.progress import Stalled, schedule
from tests.verification.state_explorer.world import World


class _Cluster(RecordingCluster):
    """A cluster in which a `chooser`, if it has one, decides in place of the policies."""

    chooser: Chooser | None = None

    def _step(self, old: Server, event: Event) -> Transition:
        return self.chooser.step(old, event) if self.chooser else super()._step(old, event)


class PathScript:
    """The script for a path through the state space, and the invariant that it violates, if any."""

    def __init__(
        self,
        world: World,
        moves: Sequence[Move],
        look: Callable[[CoreCluster], None] = lambda _: None,
        observer: Observer | None = None,
    ) -> None:
        """Build the script for *moves*. After each move, *look* is called with the cluster."""
        self.start = start_of(world.bounds)
        self.lines: list[str] = []
        self.broken: str | None = None
        self.has_decisions = world.bounds.any_decisions
        self._world = world
        self._story = Scenario(
            check_steps=world.physics.check_steps, cluster_type=_Cluster, observer=observer
        )
        try:
            for line in self.start:
                self._story.execute(line)
            for place, move in enumerate(moves):
                if self.has_decisions:
                    self._decide(move)
                self._translate_move(move, moves[place + 1 :])
                look(self.cluster)
        except AssertionError as broken:
            self.broken = getattr(broken, "name", "Assertion")

    @property
    def cluster(self) -> RecordingCluster:
        """The cluster on which the script has run."""
        return self._story.cluster

    def script(self, title: str) -> str:
        """Return the script, with *title* as its first comment."""
        return "\n".join([f"# {title}", "", *self.start, "", *self.lines, ""])

    def _decide(self, move: Move) -> None:
        """Make the cluster follow the choices of *move*, and show them in a comment."""
        cluster = self.cluster
        assert isinstance(cluster, _Cluster)
        chooser = Chooser()
        chooser.follow(move.choices)
        cluster.chooser = None if move.word == "heal" else chooser
        if choices := [f"{choice.kind} {choice.detail}".strip() for choice in move.choices]:
            self.lines.append(f"# Decisions: {'; '.join(choices)}.")

    def _say(self, line: str) -> None:
        self.lines.append(line)
        self._story.execute(line)
        self.cluster.check()

    def _translate_move(self, move: Move, later: Sequence[Move]) -> None:
        name = self._world.ids[move.node]
        match move.word:
            case "expire":
                self._say(f"expire {name} election")
            case "heartbeat" | "check-quorum" | "transfer" | "lease":
                self._say(f"expire {name} {move.word}")
            case "flush":
                self._say(f"flush {name} {move.what}")
            case "crash":
                self._say(f"crash {name} {move.what}")
                self._say(f"restart {name}")
            case "configure":
                voters = ",".join(self._world.bounds.wanted[move.what])
                self._say(f"configure {name} {voters} by force")
            case "deliver":
                again = any(one.word == "deliver" and one.what == move.what for one in later)
                self._deliver(self._find(self._world.post.letters[move.what]), keep=again)
            case "campaign":
                self._campaign(name, {name, *self._names(move.what)}, move.choices)
            case "hand-over":
                self._say(f"transfer {name} n{move.what}")
            case "heal":
                self._heal(self._names(move.what))
            case "arrive" | "repeat" | "cut":
                self._stream(name, move)
            case _:
                self._say(f"{move.word} {name}")

    def _names(self, places: int) -> list[NodeId]:
        return [one for place, one in enumerate(self._world.ids) if places >> place & 1]

    def _heal(self, quorum: list[NodeId]) -> None:
        """Run *quorum* alone, on the schedule of the progress check."""
        names = " ".join(quorum)
        self._say(f"fast {names}")
        self._say("drop")
        before = self.cluster._last_ref
        for name, word in schedule(quorum, self.cluster.__getitem__):
            if word == "election":
                self._say(" ".join(["elect", name, *(one for one in quorum if one != name)]))
            else:
                self._say(f"propose {name}" if word == "propose" else f"expire {name} {word}")
                self._say(f"stabilize {names}")
            if self._acknowledged(since=before):
                return
        raise Stalled(quorum)

    def _campaign(self, name: NodeId, among: set[NodeId], choices: Sequence[Choice]) -> None:
        before = max((one.number for one in self.cluster.network), default=0)
        # A script's election timer always waits for a lease, but the driver's may not.
        is_early = self._world.physics.has_leases and not outlasts(
            self.cluster[name], Timer.ELECTION
        )
        if is_early and choices and (chooser := self.cluster.chooser):
            is_early = choices[0].kind != "sit out"
            if choices[0].kind == "campaign":  # Only a timer asks for that decision.
                chooser.follow(choices[1:])
        self._say(f"campaign {name} at once" if is_early else f"campaign {name}")
        while fresh := next(self._at_once(before, among), None):
            self._deliver(fresh)

    def _at_once(self, before: int, among: set[NodeId]) -> Iterator[Packet]:
        for packet in self.cluster.network:
            between = {packet.source, packet.to} <= among
            if (
                packet.number > before
                and between
                and isinstance(packet.message, self._world.bounds.at_once)
            ):
                yield packet

    def _stream(self, name: NodeId, move: Move) -> None:
        streams = [
            one for one in self.cluster.network if one.snapshot_entries and one.source == name
        ]
        packet = streams[move.what]
        if move.word == "cut":
            self._say(f"drop {name} -> {packet.to} {self._place(packet)}")
        else:
            self._deliver(packet, keep=move.word == "repeat")

    def _deliver(self, packet: Packet, *, keep: bool = False) -> None:
        role = self.cluster[packet.to].role
        asks = isinstance(packet.message, PreVoteRequest | RequestVoteRequest)
        waits = self.cluster._timers.leases_that_expire_before(packet.to, Timer.STICKINESS)
        if asks and isinstance(role, Follower) and role.sticky and not waits:
            self._say(f"expire {packet.to} stickiness")
        place = self._place(packet)
        words = ["deliver", packet.source, "->", packet.to]
        self._say(" ".join([*words, *([str(place)] if place > 1 else []), *["keep"] * keep]))

    def _place(self, packet: Packet) -> int:
        link = (packet.source, packet.to)
        same = [one for one in self.cluster.network if (one.source, one.to) == link]
        return same.index(packet) + 1

    def _find(self, letter: Envelope) -> Packet:
        meant = (letter.to, _nameless(letter.message))
        return next(
            one for one in self.cluster.network if (one.to, _nameless(one.message)) == meant
        )

    def _acknowledged(self, since: Ref = 0) -> LogIndex:
        replies = [one for ref, one in self.cluster.replies.items() if ref > since]
        outcomes = [one.outcome for one in replies if isinstance(one, Reply)]
        return max((one.index for one in outcomes if isinstance(one, Committed)), default=0)


def _nameless(message: Message) -> Any:
    """Return *message* without command payloads, which differ between a script and a search."""
    if not isinstance(message, AppendEntriesRequest):
        return message
    entries = tuple(
        Entry(one.term, one.index, b"" if isinstance(one.payload, bytes) else one.payload)
        for one in message.entries
    )
    return replace(message, entries=entries)
