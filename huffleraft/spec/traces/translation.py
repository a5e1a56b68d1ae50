"""Translates the recorded steps of the core into the lines that `spec/Trace.tla` reads.

A step becomes one line if it sends a message or changes state that the specification models. All
other steps are omitted. Examples of omitted steps are rejected client requests, and timers that the
specification does not model.

A long trace is split into pieces. The first piece starts with a new cluster, and each later piece
starts in the state in which the previous one ended, so checking all pieces checks the whole trace.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import msgspec

from huffleraft.spec.refinement_logs import Json
from huffleraft.spec.traces.coverage import ActionCounter, Tally
from huffleraft.spec.traces.node_history import NodeHistory
from huffleraft.spec.traces.observations import initial_state, observe, peers_of
from huffleraft.spec.traces.reads import NO_READS, ReadTracker
from huffleraft.spec.traces.steps import Step, reporting_bad_fields
from huffleraft.spec.traces.tla_text import Lists, lines, names, number, place_of, sequence, text

LINES = 1000
"""The maximum number of lines in one piece of a trace."""


@dataclass(frozen=True, slots=True)
class Rewritten:
    """A trace, or a piece of one, translated for the specification.

    ``steps`` and ``looks`` have one item for each line. ``steps`` holds the original steps, and
    ``looks`` holds the encoded server state after each step.
    """

    name: str
    text: str
    servers: frozenset[str]
    steps: tuple[Step, ...]
    looks: tuple[str, ...]
    tally: Tally

    def __len__(self) -> int:
        return len(self.steps)


def rewrite(steps: Sequence[Step], name: str, most: int = LINES) -> Iterator[Rewritten]:
    """Translate the trace *name*, and yield it in pieces of at most *most* lines.

    Raise SpecificationWrong if a step is malformed.
    """
    translator = _Translator(name)
    for place, step in enumerate(steps, 1):
        with reporting_bad_fields(f"{name}, step {place}"):
            translator.take(step)
        if len(translator.lines) == most:
            yield translator.piece()
            translator.begin_piece()
    if translator.lines:
        yield translator.piece()


class _Translator:
    """Builds the pieces of a trace one at a time, tracking the state of every node."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._pieces = 0
        self._nodes: dict[str, NodeHistory] = {}
        self._initial_members: Sequence[str] = ()
        self._counter = ActionCounter()
        self._sent: dict[bytes, Sent] = {}
        self._reads = ReadTracker()
        self.begin_piece()

    def begin_piece(self) -> None:
        """Start a new piece in the state in which the previous piece ended."""
        self.lines: list[str] = []
        self._steps: list[Step] = []
        self._looks: list[str] = []
        self._seen: dict[str, str] = {}
        self._lists = Lists()
        self._initial = [
            initial_state(name, history, self._lists) for name, history in self._nodes.items()
        ]
        self._durable = {
            name: (history.boot, history.durable) for name, history in self._nodes.items()
        }
        self._early: dict[int, str] = {}
        self._reads.begin_piece()
        self._counter.begin_piece()

    def piece(self) -> Rewritten:
        """Return the piece that consists of the lines added since `begin_piece`."""
        self._pieces += 1
        record = (
            f"[initial_members |-> {names(self._initial_members)},\n"
            f"begins |-> {lines(self._initial)},\n"
            f"early |-> {sequence(self._early.values())},\n{self._lists.text()},\n"
            f"lines |-> {lines(self.lines)}]"
        )
        actions, rare = self._counter.actions, self._counter.rare
        return Rewritten(
            self._name if self._pieces == 1 else f"{self._name}, piece {self._pieces}",
            record,
            frozenset({*self._nodes, *self._initial_members, *self._lists.members}),
            tuple(self._steps),
            tuple(self._looks),
            Tally(1, len(self.lines), Counter(actions), Counter(rare)),
        )

    def take(self, step: Step) -> None:
        """Add a line for *step*, unless the step is invisible to the specification."""
        node, event = step["node"], step["event"]
        history = self._nodes.setdefault(node, NodeHistory())
        before = history.server
        persist = next((effect for effect in step["effects"] if effect["type"] == "Persist"), None)
        if event["type"] == "Recovered":
            self._find_initial_members(event["entries"])
            history.recover(step)
            action, argument, cut, entries = "Recover", "0", 0, event["entries"]
        elif before is None:
            raise ValueError(f"{node} takes a step before its Recovered event")
        else:
            action, argument = self._event(node, before, step, persist)
            cut, entries = (persist["truncate_from"], persist["entries"]) if persist else (0, [])
            if not history.take(step, persist):
                action = "Contradict"
        observed = observe(step["server"], self._lists)
        sends, reads = self._sends(step), self._reads.take(before, step)
        seen = f"{peers_of(step['server']['role'])},{place_of(self._lists.looks, observed)}"
        if (action, sends, reads, seen) == ("Nothing", NOTHING, NO_READS, self._seen.get(node)):
            return
        self._seen[node] = seen
        self._counter.count(before, step, action)
        written = self._lists.entries(entries)
        fields = [text(node), text(action), argument, number(cut or 0), written, sends, reads, seen]
        self.lines.append(sequence(fields))
        self._steps.append(step)
        self._looks.append(observed)

    def _find_initial_members(self, entries: Sequence[Json]) -> None:
        """Read the cluster's initial members from entry 1, if *entries* contains that entry.

        Do nothing if the initial members are already known.
        """
        if entries and not self._initial_members and entries[0]["index"] == 1:
            self._initial_members = entries[0]["payload"]["voters"]

    def _event(self, node: str, before: Json, step: Step, persist: Json) -> tuple[str, str]:
        """Return the specification's name for the step's event, and its encoded argument."""
        event, after = step["event"], step["server"]
        led, leads = before["role"]["type"] == "Leader", after["role"]["type"] == "Leader"
        match event["type"]:
            case "Received":
                return "Receive", str(self._arrived(event["message"], node))
            case "TimerExpired" if event["timer"] == "stickiness":
                return "Forget", "0"
            case "TimerExpired" if event["timer"] == "election" and not led:
                return ("Timeout" if _campaigns(before, step) else "Nothing"), "0"
            case "TimerExpired" if event["timer"] == "check-quorum" and led and not leads:
                return "CheckQuorum", "0"
            case "StorageFailed" | "StopRequested" if led:
                return "CheckQuorum", "0"  # a leader steps down before it halts
            case "ClientRequested" if persist:
                commands = [
                    entry for entry in persist["entries"] if "bytes" in (entry["payload"] or ())
                ]
                return "ClientRequest", str(len(commands))
            case "ConfigurationRequested" if persist and _changes_only_details(before, after):
                return "RepeatConfiguration", "0"
            case "ConfigurationRequested" if persist:
                wanted = [sorted(name for name, _ in event[key]) for key in ("voters", "learners")]
                return "ConfigurationRequest", sequence(map(names, wanted))
            case "Persisted" if (more := _durable(after) - _durable(before)) > 0:
                return "Persisted", str(more)
            case "SnapshotTaken" if persist:
                return "TakeSnapshot", f"<<{event['index']},{after['log']['base']['index']}>>"
            case _:
                return "Nothing", "0"

    # Messages. A message that was sent in an earlier piece is added to this piece's initial state.

    def _sends(self, step: Step) -> str:
        """Encode each message that *step* sends, and which pending write it waits for."""
        sends = []
        durable = _durable(step["server"])
        for effect in step["effects"]:
            if effect["type"] in {"Send", "SendSnapshot"}:
                message, to, after = effect["message"], effect["to"], effect["after"] or 0
                self._sent[_key(message, to)] = sent = Sent(self._pieces, step["boot"], after)
                if effect["type"] == "SendSnapshot":
                    self._sent[_key({**message, "snapshot": None}, to)] = sent
                place = self._lists.message(message, to)
                sends.append(f"<<{place},{max(after - durable, 0)}>>")
        return sequence(sends)

    def _arrived(self, message: Json, to: str) -> int:
        place, source = self._lists.message(message, to), message["source"]
        sent = self._sent.get(_key(message, to))
        if sent is None and self._is_substitute_snapshot(message, to):
            self._early[place] = f"<<{place},{text(source)},0>>"
        elif sent is not None and sent.piece < self._pieces and place not in self._early:
            boot, durable = self._durable[source]
            waits = max(sent.after - durable, 0) if boot == sent.boot else 0
            self._early[place] = f"<<{place},{text(source)},{waits}>>"
        return place

    def _is_substitute_snapshot(self, message: Json, to: str) -> bool:
        """Return whether *message* is a valid InstallSnapshot request with a substituted snapshot.

        The transport either creates a snapshot on demand or reuses an existing one. It may
        therefore deliver a snapshot with a different last index than the `SendSnapshot` effect
        named. This is valid if the rest of *message* matches a recorded `SendSnapshot`, and the
        sender really had the delivered snapshot.
        """
        return (
            message["type"] == "InstallSnapshotRequest"
            and _key({**message, "snapshot": None}, to) in self._sent
            and message["snapshot"] in self._nodes[message["source"]].snapshots
        )


@dataclass(frozen=True, slots=True)
class Sent:
    """Identifies when a message was sent.

    ``piece`` is the number of the trace piece, and ``boot`` is the sender's boot number. ``after``
    is the number of the disk write that the message waited for, or 0 if it did not wait.
    """

    piece: int
    boot: int
    after: int


NOTHING = "<<>>"


def _durable(server: Json) -> int:
    """Return how many of the server's writes since its last start are known to be durable."""
    return int(server["disk"]["issued"]) - len(server["disk"]["outstanding"])


def _campaigns(before: Json, step: Step) -> bool:
    """Whether an election timeout began a campaign. A server in any role may sit one out."""
    role = step["server"]["role"]
    sends = any(effect["type"] == "Send" for effect in step["effects"])
    return bool(role["type"] != "Follower" and (sends or role != before["role"]))


def _changes_only_details(before: Json, after: Json) -> bool:
    """Whether the configuration changed only in what the specification omits, such as addresses."""
    old, new = (server["membership"]["configuration"] for server in (before, after))
    return old != new and all(old[key] == new[key] for key in ("old_voters", "voters", "learners"))


def _key(message: Json, to: str) -> bytes:
    return msgspec.json.encode([message, to])
