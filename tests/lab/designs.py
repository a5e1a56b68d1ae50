"""Correct designs of real libraries, which could hide a mistake from the labs.

Each function extends any version of the solution, so that it can be crossed with every mistake.
"""

import math
from copy import copy
from functools import partial
from itertools import count
from typing import NamedTuple

from huffleraft.lab import RequestVote, Snapshot
from huffleraft.lab.design import Design
from huffleraft.lab.host import RecordingHost
from huffleraft.lab.logs import state_after


class Poll(NamedTuple):
    next_term: int
    last: tuple[int, int]


class PollResponse(NamedTuple):
    term: int
    next_term: int
    is_granted: bool


def sticky_pre_vote(base):
    class Server(base):
        is_sticky, supporters = False, None

        def last(self):
            return self.last_index(), self.term_at(self.last_index())

        def would_vote(self, candidate, term, last):
            """Ask a copy, so that a poll has any mistake that a vote has."""
            twin = copy(self)
            twin.host = RecordingHost(self.host.id, len(self.host.peers) + 1, self.host.random)
            twin.current_term, twin.voted_for = term, None
            twin.on_request_vote(RequestVote(term, candidate, *last))
            return twin.voted_for == candidate

        def has_support(self):
            if hasattr(self, "configuration"):
                return self.configuration.is_quorum(self.supporters)
            return len(self.supporters) >= self.majority

        def start_election(self):
            self.supporters = {self.host.id}
            if self.has_support():
                super().start_election()
                return
            self.reset_election_timer()
            for peer in self.host.peers:
                self.host.send(peer, Poll(self.current_term + 1, self.last()))

        def accepts_leader(self, request):
            if accepts := super().accepts_leader(request):
                self.is_sticky, self.supporters = True, None
                self.host.set_timer("sticky", 140)
            return accepts

        def on_timeout(self, timer):
            self.is_sticky &= timer != "sticky"
            super().on_timeout(timer)

        def on_message(self, sender, message):
            has_leader = self.is_sticky or self.role.name == "LEADER"
            if has_leader and isinstance(message, Poll | RequestVote):
                return
            super().on_message(sender, message)
            match message:
                case Poll(term, last):
                    grants = term > self.current_term and self.would_vote(sender, term, last)
                    self.host.send(sender, PollResponse(self.current_term, term, grants))
                case PollResponse(_, term, True) if self.supporters and not has_leader:
                    if term == self.current_term + 1:
                        self.supporters.add(sender)
                    if self.has_support():
                        self.supporters = None
                        super().start_election()

    return Server


def large_batches(base):
    base.send_to.__globals__["BATCH_MAX"] = 64  # Each edited solution is a module of its own.
    return base


class WrappedHost:
    def __init__(self, real):
        self.real = real

    def __getattr__(self, name):
        return getattr(self.real, name)


def ticks(base):
    class Host(WrappedHost):
        def __init__(self, real):
            super().__init__(real)
            self.left = {}
            real.set_timer("tick", 10)

        def set_timer(self, name, milliseconds):
            self.left[name] = math.ceil(milliseconds / 10)

    class Server(base):
        def __init__(self, host, saved):
            super().__init__(Host(host), saved)

        def on_timeout(self, timer):
            self.host.real.set_timer(timer, 10)
            for name in list(self.host.left):
                self.host.left[name] -= 1
                if not self.host.left[name]:
                    super().on_timeout(name)

    return Server


def late_disk(base):
    class Host(WrappedHost):
        """Holds back all that a server does, and then saves only its latest state, first."""

        def __init__(self, real):
            super().__init__(real)
            self.calls = []

        def __getattr__(self, name):
            if name not in {"save", "send", "apply", "restore", "reply", "serve_read"}:
                return getattr(self.real, name)
            if not self.calls:
                self.real.set_timer("flush", 2)
            return lambda *arguments: self.calls.append((name, arguments))

        def flush(self):
            saves = [one for one in self.calls if one[0] == "save"]
            for name, arguments in saves[-1:] + [one for one in self.calls if one[0] != "save"]:
                getattr(self.real, name)(*arguments)
            self.calls = []

    class Server(base):
        def __init__(self, host, saved):
            super().__init__(Host(host), saved)

        def on_timeout(self, timer):
            if timer == "flush":
                self.host.flush()
            super().on_timeout(timer)

        def on_snapshot(self, _):
            self.host.flush()  # The state machine has to catch up with the sessions.
            index = self.last_applied
            super().on_snapshot(Snapshot(index, self.term_at(index), state_after(index)))

    return Server


def own_compaction(base):
    class Server(base):
        design = Design(has_own_compaction=True)

        def on_snapshot(self, snapshot):
            if snapshot.last_included_index >= self.snapshot.last_included_index + 12:
                super().on_snapshot(snapshot)

    return Server


def lossy_queues(base, odds=0.1):
    """An inbox and an outbox that lose, delay and reorder some messages, except in the calm."""

    class Host(WrappedHost):
        def __init__(self, real):
            super().__init__(real)
            self.queued, self.numbers = {}, count()

        def relay(self, call, *arguments):
            if self.is_calm or self.random.random() > odds:
                call(*arguments)
            elif delay := self.random.choice((0, 2, 20, 100, 400)):
                self.queued[name := f"queue {next(self.numbers)}"] = partial(call, *arguments)
                self.set_timer(name, delay)

        def send(self, to, message):
            self.relay(self.real.send, to, message)

    class Server(base):
        def __init__(self, host, saved):
            super().__init__(Host(host), saved)

        def on_message(self, sender, message):
            self.host.relay(super().on_message, sender, message)

        def on_timeout(self, timer):
            self.host.queued.pop(timer, partial(super().on_timeout, timer))()

    return Server


DESIGNS = {
    one.__name__: one
    for one in (sticky_pre_vote, large_batches, ticks, late_disk, own_compaction, lossy_queues)
}

FIRST_STAGES = {"large_batches": 2, "own_compaction": 5}
"""Before these stages, the design makes no difference."""

HARMLESS = {
    "sticky_pre_vote": {
        "no-timer-after-starting-an-election",  # The poll has set the timer.
        "heartbeats-do-not-reset-the-timer",  # Sticky servers ignore the needless polls.
        "leader-times-out",  # The same.
        "refusals-restart-a-fixed-timer",  # A server that cannot win does not ask for votes.
    },
    "late_disk": {"votes-before-it-saves"},  # The vote waits for the disk anyway.
    "own_compaction": {"ignores-its-snapshots"},  # That is a policy, which leaves a gap.
}
"""The edits that are not mistakes in a design."""
