"""The driver steps the `Server` value and carries out what each step asks.

Everything here is synchronous: between reading the state and replacing it nobody else runs
(O1).  Effects that take time are handed on, in order: writes to the writer, messages to the
network once their write is durable (O3), snapshots to the transfers likewise, applies and
answers to the applier.

This is also the one place that logs the protocol: a line a step, in the notation of
`huffleraft.notation`, at DEBUG, and changes of role, as sentences, at INFO.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import TypeAlias, assert_never

from huffleraft.core import (
    AppendEntriesRequest,
    Apply,
    CancelTimer,
    ConfigurationChanged,
    Effect,
    Event,
    Halt,
    Leader,
    LogIndex,
    NodeId,
    Persist,
    Persisted,
    ReadReady,
    Received,
    Reply,
    ResetTimer,
    Restore,
    Send,
    SendSnapshot,
    Server,
    Timer,
    TimerExpired,
    WriteNumber,
    step,
)
from huffleraft.core.invariants import check_step_fast
from huffleraft.notation import render_effect, render_event, render_role_change, render_server
from huffleraft.ports import Dice, LeaseAwareNetwork
from huffleraft.runtime.applier import Applier
from huffleraft.runtime.context import Context
from huffleraft.runtime.log_writer import LogWriter
from huffleraft.runtime.timers import Timers, duration

_log = logging.getLogger("huffleraft.node")

Observer: TypeAlias = Callable[[Server, Event, Server, tuple[Effect, ...]], None]
"""Sees each step as it was taken: the server before, the event, the server after, the effects."""


class Driver:
    """Steps one server and carries out its effects, in their order (O1)."""

    def __init__(
        self,
        context: Context,
        *,
        dice: Dice,
        writer: LogWriter,
        applier: Applier,
        send_snapshot: Callable[[SendSnapshot], None],
        observe: Observer | None = None,
    ) -> None:
        self._context = context
        self._dice = dice
        self._writer = writer
        self._applier = applier
        self._send_snapshot = send_snapshot
        self._observe = observe
        self._timers = Timers(self._duration)
        self._durable: WriteNumber = 0
        self._held: dict[WriteNumber, list[Send | SendSnapshot]] = {}
        self._held_count = 0
        self.halted: str | None = None
        """Why the server halted; None while it runs."""
        self.campaigns = 0
        """Elections stood in since this start."""
        self.leader_changes = 0
        """Leaders come to be known since this start, this server among them."""
        self.first_commit: LogIndex | None = None
        """What the first leader known since this start had committed when it was known."""

    # Time.

    @property
    def next_due(self) -> float:
        """When the next timer falls due."""
        return self._timers.next_due

    def _duration(self, timer: Timer) -> float:
        server = self._context.server
        alone = server.membership.configuration.electors == (server.id,)
        return duration(timer, self._context.settings, self._dice, alone=alone)

    def leader_lost(self, leader: NodeId) -> None:
        """The connection of *leader* has ended, so it may be dead (decision 21).

        One that lives is heard within two heartbeats, which puts the election off as always.  Then
        loyalty to it ends, unless a lease may rest on that (O5).  The voters stand one after
        another, since of two that stand at once neither may win.
        """
        context, timers = self._context, self._timers
        server, network, heartbeat = context.server, context.network, context.settings.heartbeat
        others = [voter for voter in server.configuration.electors if voter != leader]
        if leader != server.leader or server.id not in others:
            return
        if isinstance(network, LeaseAwareNetwork) and not network.may_keep_leases(leader):
            timers.hasten(Timer.STICKINESS, context.clock.now() + 2 * heartbeat)
        turn = (others.index(server.id) + 0.3) * heartbeat
        timers.hasten(Timer.ELECTION, timers.due(Timer.STICKINESS) + turn)

    def deliver_due(self) -> float:
        """Deliver every timer that is due, the first due first (O4); the time before that."""
        clock = self._context.clock
        now = clock.now()
        while (timer := self._timers.take_due(now)) is not None:
            self._step(TimerExpired(timer), clock.now())
        return now

    # Steps.

    def begin(self, effects: tuple[Effect, ...]) -> None:
        """Carry out what recovery asks."""
        server = self._context.server
        _log.info("%s starts as boot %d", server.id, server.boot)
        self._carry_out(effects, self._context.clock.now())

    def handle(self, event: Event) -> float:
        """Take one step, after every timer that is due by now; the time before that."""
        now = self.deliver_due()
        self._step(event, now)
        return now

    def persisted(self, durable: WriteNumber) -> None:
        """Let go what waited for the writes up to *durable*, and tell the server."""
        if durable <= self._durable:
            return
        self._durable = durable
        self.send_held(durable)
        self.handle(Persisted(durable))

    def send_held(self, durable: WriteNumber) -> None:
        """Let go what waited for the writes up to *durable*; that takes no step."""
        for number in sorted(number for number in self._held if number <= durable):
            sends = self._held.pop(number)
            self._held_count -= len(sends)
            for send in sends:
                self._let_go(send)

    def _step(self, event: Event, now: float) -> None:
        if self.halted is not None:  # O7
            return
        old = self._context.server
        new, effects = step(old, event)
        check_step_fast(old, event, new, effects)
        self._context.server = new
        if self._observe is not None:
            self._observe(old, event, new, effects)
        self._log_step(old, event, new, effects)
        self._carry_out(effects, now)
        if self.first_commit is None:
            self._notice_leader(event)

    def _carry_out(self, effects: tuple[Effect, ...], now: float) -> None:
        for effect in effects:
            match effect:
                case Reply() | ReadReady() | Apply() | Restore():
                    self._applier.put(effect)
                case Persist():
                    self._writer.gather(effect)
                case Send() | SendSnapshot():
                    after = effect.after
                    if after is None or after <= self._durable:
                        self._let_go(effect)
                    else:
                        self._hold(effect, after)
                case ResetTimer():
                    self._timers.reset(effect.timer, now)
                case CancelTimer(timer):
                    self._timers.cancel(timer)
                case ConfigurationChanged(configuration, leaving):
                    addresses = {**dict(leaving), **dict(configuration.addresses)}
                    addresses.pop(self._context.server.id, None)
                    _log.info("%s %s", self._context.server.id, render_effect(effect))
                    self._context.network.connect(addresses)
                case Halt(reason):
                    self.halted = reason
                    self._held.clear()
                case _:
                    assert_never(effect)

    def _let_go(self, send: Send | SendSnapshot) -> None:
        if isinstance(send, Send):
            self._context.network.send(send.to, send.message)
        else:
            self._send_snapshot(send)

    def _hold(self, send: Send | SendSnapshot, after: WriteNumber) -> None:
        """Keep *send* until write *after* is durable (O3).

        A message may be lost, and is, beyond the bound.  An order for a snapshot must have its
        end; there is at most one for each peer.
        """
        if isinstance(send, SendSnapshot) or self._held_count < self._context.settings.sends_held:
            self._held_count += 1
            self._held.setdefault(after, []).append(send)

    def _notice_leader(self, event: Event) -> None:
        """Remember what is to be applied before this node is ready."""
        server = self._context.server
        if isinstance(server.role, Leader):
            self.first_commit = server.role.term_start
            return
        request = event.message if isinstance(event, Received) else None
        if isinstance(request, AppendEntriesRequest) and request.source == server.leader:
            self.first_commit = request.leader_commit

    # The log.

    def _log_step(
        self, old: Server, event: Event, new: Server, effects: tuple[Effect, ...]
    ) -> None:
        if _log.isEnabledFor(logging.DEBUG):
            done = "; ".join(render_effect(effect) for effect in effects) or "nothing"
            _log.debug("%s | %s | %s", render_event(event), render_server(new), done)
        vote = new.vote
        if vote is not old.vote and vote.current_term != old.vote.current_term:
            self.campaigns += vote.voted_for == new.id  # a candidate's first vote is its own
        if new.role is old.role:
            return
        if type(new.role) is not type(old.role) or new.leader != old.leader:
            _log.info("%s", render_role_change(new))
            self.leader_changes += new.leader not in (None, old.leader)
