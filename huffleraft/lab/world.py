"""Simulated servers, which take one step at a time while the referee watches."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import nullcontext, redirect_stdout
from dataclasses import dataclass, field
from random import Random
from traceback import walk_tb
from typing import Any, Literal, NamedTuple, TypeAlias

from huffleraft.lab.design import design_of
from huffleraft.lab.errors import NoServer
from huffleraft.lab.host import Effect, RecordingHost
from huffleraft.lab.interface import ServerClass
from huffleraft.lab.links import OrderedLinks, Packet
from huffleraft.lab.logs import Log
from huffleraft.lab.prints import Prints
from huffleraft.lab.programs.values import own_text
from huffleraft.lab.referee import Referee
from huffleraft.lab.rules import NOT_WRITTEN, Broken, Hung, Rule, Stage
from huffleraft.lab.voters import Configuration
from huffleraft.lab.watchdog import Endless, counting_lines, places_in

ActionKind: TypeAlias = Literal[
    "start", "timeout", "deliver", "command", "snapshot", "read", "change"
]


class Action(NamedTuple):
    """Something that happens to *node*. Its *number* does not change when a run is shrunk."""

    number: int
    kind: ActionKind
    node: int
    timer: str = ""
    packet: Packet | None = None
    client: str = ""
    """Who sends the command, in stage 6."""
    age: int = 0
    """0 for the client's command in flight, 1 for a copy of the one before, and so on."""
    voters: tuple[int, ...] = ()
    """The voters that a change asks for."""


@dataclass(slots=True)
class Step:
    """An action, and what the server did. *effects* ends with the one that broke a rule, if any."""

    action: Action
    given: object = None
    """The command, read, voters, snapshot or saved state that the server was given."""
    is_accepted: bool = False
    has_restored: bool = False
    leads: int = 0
    """The latest term that the server has led since it started."""
    requested: Sequence[Effect] = ()
    """All its effects, including those after a broken rule."""
    time: float = 0.0
    effects: list[Effect] = field(default_factory=list)
    packets: list[Packet] = field(default_factory=list)
    printed: str = ""
    logs: dict[int, Log] = field(default_factory=dict)
    leaders: frozenset[int] = frozenset()
    voters: tuple[Configuration, ...] = ()
    """The configurations on which the step may rest. The server now uses the last one."""


class World:
    """*size* servers of the class *server*. Each must be started with an action.

    A *detailed* world records what a diagram needs. A *careful* one counts the lines of each step,
    to find an endless loop quickly.
    """

    def __init__(
        self,
        server: ServerClass,
        stage: Stage,
        size: int,
        seed: int,
        *,
        initial_voters: int,
        detailed: bool = False,
        careful: bool = False,
    ) -> None:
        self.stage, self.design = stage, design_of(server)
        self.referee = Referee(size, stage, initial_voters)
        self.nodes = tuple(self.referee.known)
        self.timers: dict[int, dict[str, float]] = {node: {} for node in self.nodes}
        self.steps: list[Step] = []
        self.running: Step | None = None
        """The step whose server is running right now, if one is."""
        self.without_timer: Step | None = None
        """The latest step that left its server with no timer at all."""
        self._links = OrderedLinks() if self.design.has_ordered_network else None
        self._class = server
        self._servers: dict[int, Any] = {}
        self._hosts = {
            node: RecordingHost(node, size, Random(f"{seed}/{node}"), detailed=detailed)
            for node in self.nodes
        }
        for host in self._hosts.values():
            host.initial_voters = self.referee.voters.initial.voters
        self._detailed, self._careful = detailed, careful
        self._commands = 0
        self._reads: list[int] = []
        """The position in `steps` at which each read began."""

    def take(self, action: Action) -> Step:
        """Let *action* happen, and carry out its effects. Raise `Broken` if that breaks a rule.

        If its packet cannot arrive, or its change has no voters, nothing happens or is recorded.
        """
        step, voters = Step(action), self.referee.voters
        if action.kind == "change" and not voters.permitted(action.node, action.voters):
            return step
        if self._links:
            if action.packet and not self._links.admit(action.packet):
                return Step(action._replace(packet=None))
            self._links.on_action(action.number, action.node, is_start=action.kind == "start")
        self.steps.append(step)
        try:
            step.requested = self._react(step)
            if self.stage is Stage.MEMBERSHIP:
                self._note_voters(step)
            step.voters = voters.recent[action.node]
            for effect in step.requested:
                step.effects.append(effect)
                self._carry_out(step, effect)
            step.packets = _packets(step, is_ordered=self.design.has_ordered_network)
            step.leads = self.referee.known[action.node].leads
            if len(step.voters) > 1 and any(one.method == "save" for one in step.effects):
                voters.recent[action.node] = step.voters[-1:]
            if not self.timers[action.node] and self.stage < Stage.MEMBERSHIP:
                self.without_timer = step
        finally:
            if self._detailed:
                known = self.referee.known
                step.logs = {node: one.shown for node, one in known.items()}
                step.leaders = frozenset(node for node, one in known.items() if one.is_leading)
        return step

    def begin_calm(self) -> None:
        """Note that there will be no more faults."""
        for host in self._hosts.values():
            host.is_calm = True

    def _note_voters(self, step: Step) -> None:
        """Take the reports of voters first, so that their place in a step does not matter."""
        node, referee, effects = step.action.node, self.referee, []
        if is_start := step.action.kind == "start":
            referee.voters.recent[node] = (referee.voters.initial,)
        for effect in step.requested:
            if effect.method == "use_voters":
                if effect.arguments[0] == referee.voters.of(node):
                    continue
                referee.on_voters(node, effect.arguments[0])
            effects.append(effect)
        if is_start:
            referee.voters.recent[node] = (referee.voters.of(node),)
        step.requested = effects

    def _react(self, step: Step) -> list[Effect]:
        action, node, referee = step.action, step.action.node, self.referee
        host = self._hosts[node]
        host.effects = []
        referee.known[node].steps += 1
        match action.kind:
            case "start":
                referee.known[node].crash()
                self.timers[node].clear()
                step.given = saved = referee.known[node].saved
                self._servers[node] = self._call(step, lambda: self._class(host, saved))
            case "timeout":
                del self.timers[node][action.timer]
                self._call(step, lambda: self._servers[node].on_timeout(action.timer))
            case "deliver":
                assert action.packet is not None
                sender, message = action.packet.sender, action.packet.message
                referee.on_arrival(sender, node, message)
                self._call(step, lambda: self._servers[node].on_message(sender, message))
            case "command":
                self._commands += 1
                step.given = command = (
                    referee.clients.send_command(node, action.client, action.age)
                    if self.stage >= Stage.CLIENTS
                    else f"c{self._commands}"
                )
                if self._call(step, lambda: self._servers[node].on_command(command)):
                    step.is_accepted = True
                    referee.accepted.add(command)
            case "read":
                self._reads.append(len(self.steps) - 1)
                step.given = read = len(self._reads)
                referee.clients.send_read(node, read)
                step.is_accepted = bool(self._call(step, lambda: self._servers[node].on_read(read)))
            case "change":
                step.given = wanted = referee.voters.permitted(node, action.voters)
                if self._call(step, lambda: self._servers[node].on_change(wanted)):
                    step.is_accepted = True
                    referee.voters.retired |= referee.voters.of(node).members.difference(wanted)
            case "snapshot":
                step.given = snapshot = referee.commits.snapshot_at(referee.known[node].applied)
                referee.known[node].snapshot_given = snapshot.last_included_index
                self._call(step, lambda: self._servers[node].on_snapshot(snapshot))
        return host.effects

    def _call(self, step: Step, method: Callable[[], Any]) -> Any:
        """Call the learner's code. Turn whatever it raises into `Broken`."""
        output = Prints(keeps=True) if self._detailed else None
        try:
            self.running = step
            if output is None and not self._careful:
                return method()
            with redirect_stdout(output), counting_lines() if self._careful else nullcontext():
                return method()
        except NoServer:
            raise
        except Broken as broken:  # A program in another language has failed.
            broken.sentence += self._hint(step) * (broken.rule is Rule.RETURNS)
            raise
        except (Exception, SystemExit, Endless) as error:  # noqa: BLE001  # it is the learner's
            self.running = None
            places = self._hosts[step.action.node].places
            places = places_in(walk_tb(error.__traceback__)) if places is None else places
            if isinstance(error, Endless):
                raise Hung(step.action.node, places) from None
            raise Broken(
                Rule.RETURNS, _describe(step.action.node, error) + self._hint(step), places
            ) from None
        finally:
            self.running = None
            step.printed = output.getvalue() if output else ""

    def _hint(self, step: Step) -> str:
        """Return a sentence if *step* handled a message from an earlier term, or else ""."""
        action, term = step.action, self.referee.known[step.action.node].term
        sent = getattr(action.packet and action.packet.message, "term", None)
        if not isinstance(sent, int) or sent >= term:
            return ""
        return (
            f" (The message is a late one from term {sent}, and n{action.node} is in term {term}.)"
        )

    def _carry_out(self, step: Step, effect: Effect) -> None:
        node, referee, (first, *rest) = step.action.node, self.referee, effect.arguments
        try:
            match effect.method:
                case "send":
                    referee.on_send(node, first, rest[0])
                case "set_timer":
                    self.timers[node][first] = rest[0]
                case "cancel_timer":
                    self.timers[node].pop(first, None)
                case "save":
                    referee.on_save(node, first)
                case "apply":
                    referee.on_apply(node, first)
                case "restore":
                    referee.on_restore(node, first)
                    step.has_restored = True
                case "reply":
                    if self.stage >= Stage.CLIENTS:
                        referee.clients.on_reply(node, first)
                case "serve_read":
                    if (node, first) in referee.clients.reads:
                        self._serve(node, first)
                case "use_voters":
                    pass
        except Broken as broken:
            broken.places = effect.places
            raise

    def _serve(self, node: int, read: int) -> None:
        steps, referee = self.steps[self._reads[read - 1] :], self.referee
        witnesses = _witnesses(steps)
        deciders = {node, *witnesses.intersection(referee.leaders.values())}
        used = {one for step in steps if step.action.node in deciders for one in step.voters}
        referee.clients.on_serve(node, read, referee.known[node].applied, witnesses, used)


def _packets(step: Step, *, is_ordered: bool) -> list[Packet]:
    """Return what *step* has sent, in an order that no loop over a hash map can change."""
    sends = [effect.arguments for effect in step.effects if effect.method == "send"]
    if len(sends) > 1:
        has_ties = not is_ordered and len({to for to, _ in sends}) < len(sends)
        sends.sort(key=lambda send: (send[0], own_text(send[1]) if has_ties else b""))
    packets: list[Packet] = []
    for to, message in sends:
        position = packets[-1].origin[1] + 1 if packets and packets[-1].to == to else 0
        packets.append(Packet(step.action.node, to, message, (step.action.number, position)))
    return packets


def _witnesses(steps: Sequence[Step]) -> frozenset[int]:
    """Return the servers on any chain of messages from the first of *steps* to the last."""
    first = steps[0].action.node
    by_node = {first: frozenset({first})}
    by_step: dict[int, frozenset[int]] = {}
    for action in (step.action for step in steps):
        known = by_node.get(action.node, frozenset())
        if action.packet and (carried := by_step.get(action.packet.origin[0])):
            known = by_node[action.node] = known | carried | {action.node}
        by_step[action.number] = known
    return by_node[first]


def _describe(node: int, error: BaseException) -> str:
    if isinstance(error, NotImplementedError):
        return f"n{node} {NOT_WRITTEN}."
    return f"Your code on n{node} raised {type(error).__name__}: {error}".removesuffix(": ")
