"""The last part of a run, which has no faults, so that the servers must make progress."""

from __future__ import annotations

from collections.abc import Collection, Container, Iterator
from random import Random
from typing import Any, Final, NamedTuple

from huffleraft.lab.clock import LATENCY_MS, Clock
from huffleraft.lab.faults import CLIENTS, COMMANDS_MAX
from huffleraft.lab.interface import AppendEntries, AppendEntriesResponse
from huffleraft.lab.links import Packet
from huffleraft.lab.rules import Rule, Stage, Stalled
from huffleraft.lab.world import ActionKind, Step, World


class Patience(NamedTuple):
    """How long a leader must be *stable*, and the *limit* of a calm, in units of `stable_ms`."""

    stable: float
    limit: float


PATIENT: Final = Patience(1, 20)

CALM_MESSAGES_MAX: Final = 50_000

REJECTIONS_MAX: Final = 10
"""How many responses with a higher term an old leader may miss when there are no faults."""


class Calm:
    """The servers *connected* can reach each other, and must make progress. The others are down."""

    def __init__(self, world: World, connected: Collection[int], random: Random) -> None:
        self._world, self._connected = world, sorted(connected)
        world.begin_calm()
        # Equal latencies make servers with equal timeouts split their votes every time.
        is_fresh = len(world.steps) == len(world.nodes)
        self._random = random
        self._latency = (5.0, 5.0) if is_fresh else random.choice((LATENCY_MS, (5.0, 5.0)))
        self._clock = Clock(world, self._route)
        self._clock.stopped = set(world.nodes) - set(connected)
        self._messages = 0
        self._command: object = None
        self._unanswered = ""
        self.first_step = len(world.steps)
        self.first_timers = {node: dict(world.timers[node]) for node in self._connected}
        self.terms = -1
        """How often the highest term has risen."""
        for known in world.referee.known.values():
            known.refusal = ""
        self._elections = len(world.referee.leaders)

    @property
    def milliseconds(self) -> float:
        """How long the calm has lasted."""
        return self._clock.now

    def demand_progress(self, patience: Patience = PATIENT) -> None:
        """Raise `Stalled` unless a leader emerges and stays, and meets the demands of the stage."""
        referee, clock = self._world.referee, self._clock
        if self._world.stage == Stage.ELECTIONS:
            self._depose_old_leader()
        term, since, begun = -1, clock.now, clock.now
        demands: Iterator[bool] | None = None
        limit = self._limit(patience)
        while clock.now - begun < limit * clock.stable_ms and (step := clock.advance()):
            self._count_messages(step)
            if (highest := max(referee.known[node].term for node in self._connected)) != term:
                term, since, demands = highest, clock.now, None
                self._command, self._unanswered = None, ""
                self.terms += 1
            if clock.now - since < patience.stable * clock.stable_ms:
                continue
            leader = next((one for one in self._connected if referee.known[one].leads == term), 0)
            if not (term and leader):
                continue
            demands = demands or self._demand(term, leader)
            if not next(demands, False):
                return
        raise self._explain(term, self._command)

    def _route(self, _: Packet, /) -> list[float]:
        return [self._random.uniform(*self._latency)]

    def _limit(self, patience: Patience) -> float:
        """Return a limit within which even one entry for each heartbeat is enough to catch up."""
        return patience.limit * max(1, len(self._world.referee.commands) / COMMANDS_MAX)

    def _depose_old_leader(self) -> None:
        """Demand that responses alone depose an old leader, as they must if no rival reaches it."""
        clock, known = self._clock, [self._world.referee.known[one] for one in self._connected]
        highest = max(one.term for one in known)
        if not (old := next((one for one in known if 0 < one.leads == one.term < highest), None)):
            return
        clock.dozing, term, rejections = set(self._connected) - {old.node}, old.term, 0
        while clock.now < 2 * clock.stable_ms and (step := clock.advance()):
            self._count_messages(step)
            if step.action.node != old.node:
                continue
            if old.term > term or clock.is_campaign(step):
                break
            if (got := step.action.packet) and isinstance(got.message, AppendEntriesResponse):
                rejections += got.message.term > term
            leads = any(isinstance(one.message, AppendEntries) for one in step.packets)
            if leads and rejections > REJECTIONS_MAX and clock.now > clock.stable_ms:
                raise Stalled(
                    Rule.OLD_LEADER,
                    f"n{old.node} went on leading term {term} for {self._seconds()}, although "
                    f"{rejections} responses told it about term {old.heard}. While no other server "
                    "times out and reaches it, its clients wait in vain.",
                )
        clock.dozing = ()

    def _demand(self, term: int, leader: int) -> Iterator[bool]:
        """Make the stage's requests of a stable leader. Yield True while one is in progress."""
        stage, clients = self._world.stage, self._world.referee.clients
        if stage >= Stage.CLIENTS:
            read = self._ask("read", leader)
            yield from self._await(clients.reads, leader, read, f"served read {read}")
        if stage == Stage.ELECTIONS:
            return
        self._command = command = self._ask("command", leader, client=f"zoe{term}")
        while self._lagging(term, command) or self._not_compacted():
            yield True
        if stage >= Stage.CLIENTS:
            yield from self._await(clients.waiting, leader, command, f"replied to {command!r}")
            # One client has missed its reply, and the others may have waited since the storm.
            for client, age in {f"zoe{term}": 1, **dict.fromkeys(CLIENTS, 0)}.items():
                command = self._ask("command", leader, client=client, age=age)
                what = f"replied to {'the retry of ' * age}{command!r}"
                yield from self._await(clients.waiting, leader, command, what)

    def _await(
        self, waiting: Container[tuple[int, Any]], leader: int, request: object, what: str
    ) -> Iterator[bool]:
        self._unanswered = f"the leader n{leader} never {what}."
        while (leader, request) in waiting:
            yield True
        self._unanswered = ""

    def _count_messages(self, step: Step) -> None:
        self._messages += len(step.packets)
        if self._messages > CALM_MESSAGES_MAX:
            raise Stalled(
                Rule.LOGS_CONVERGE,
                f"The servers sent {CALM_MESSAGES_MAX:,} messages in {self._seconds()} without "
                "faults, so messages are causing each other without end.",
            )

    def _ask(self, kind: ActionKind, leader: int, **details: Any) -> Any:
        """Give *leader* a command or a read, which it must accept. Return that request."""
        step = self._clock.take(kind, leader, **details)
        if not step.is_accepted:
            has_clients = self._world.stage >= Stage.CLIENTS
            raise Stalled(
                Rule.CLIENTS_GET_ANSWERS if has_clients else Rule.LOGS_CONVERGE,
                f"n{leader} has been the leader for {self._clock.stable_ms / 1000:g} s, but did "
                f"not accept the {kind} {step.given!r} by returning true.",
            )
        return step.given

    def _lagging(self, term: int, command: object) -> list[int]:
        """Return the servers that have not acknowledged *command*, or later have not applied it."""
        referee = self._world.referee
        sent = (index for (index, _), one in reversed(referee.commands.items()) if one == command)
        index = next(sent, None)
        if index is None:
            return self._connected
        behind = [one for one in self._connected if referee.commits.copied(term, one) < index]
        if self._world.stage == Stage.REPLICATION:
            return behind
        unapplied = [one for one in self._connected if referee.known[one].applied < index]
        return unapplied and (behind or unapplied)

    def _not_compacted(self) -> str:
        if self._world.design.has_own_compaction:
            return ""
        known = self._world.referee.known
        return next(filter(None, (known[node].not_compacted() for node in self._connected)), "")

    def _explain(self, term: int, command: object) -> Stalled:
        referee = self._world.referee
        names = ", ".join(f"n{node}" for node in self._connected)
        calm = f"With {names} connected and no faults for {self._seconds()},"
        if not any(self._world.timers[node] for node in self._connected):
            return Stalled(
                Rule.ELECTION_ENDS, f"None of {names} has a timer set, so nothing more will happen."
            )
        if self._unanswered:
            return Stalled(Rule.CLIENTS_GET_ANSWERS, f"{calm} {self._unanswered}")
        idle = [
            f" n{one} has no timer set." for one in self._connected if not self._world.timers[one]
        ]
        hint = "".join(idle) or max(referee.known[one].refusal for one in self._connected)
        if command is None and (elections := len(referee.leaders) - self._elections) > 1:
            return Stalled(
                Rule.LEADER_STAYS, f"{calm} {elections} leaders came and went, and none stayed."
            )
        if command is None:
            terms = {one: referee.known[one].term for one in self._connected}
            if min(terms.values()) < term and self.terms < 2:
                hint += f" Their terms stay apart: {', '.join(map(str, terms.values()))}."
            return Stalled(
                Rule.ELECTION_ENDS,
                f"{calm} they reached term {term} but have no leader that sends heartbeats.{hint}",
            )
        if not (lagging := self._lagging(term, command)):
            return Stalled(Rule.SNAPSHOT_REPLACES_LOG, self._not_compacted())
        who = ", ".join(f"n{node}" for node in lagging)
        what = f"the command {command!r}, which n{referee.leaders[term]} accepted as leader"
        indexes = [index for (index, _), one in referee.commands.items() if one == command]
        if not indexes:
            return Stalled(Rule.LOGS_CONVERGE, f"{calm} no server was sent {what}.")
        if referee.commits.copied(term, lagging[0]) < indexes[0]:
            return Stalled(
                Rule.LOGS_CONVERGE,
                f"{calm} {who} never acknowledged {what}.{referee.known[lagging[0]].denial}",
            )
        return Stalled(Rule.COMMANDS_COMMIT, f"{calm} {who} never applied {what}.")

    def _seconds(self) -> str:
        return f"{self._clock.now / 1000:.0f} s"
