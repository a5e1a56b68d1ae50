"""The queues in which client requests wait for the main loop.

Every queue is bounded. A request that does not fit is rejected immediately. The error says that the
request had no effect, so the client can safely retry.

Commands stay queued while the log is busy (see `admission`). A command that would time out in the
queue is rejected as early as possible, so that its client can retry later or on another node.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from copy import copy

from huffleraft.core import ClientRequested, Leader, ReadRequested, Ref
from huffleraft.driver.timers import NEVER
from huffleraft.errors import DiskFull, HuffleraftError, LeaseDisabled
from huffleraft.node.codec.levels import SERVED
from huffleraft.node.codec.peer_messages import Kind
from huffleraft.node.ports import BatchingStateMachine
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.requests.admission import ENTRY_BYTES, Admission
from huffleraft.node.runtime.requests.batches import Batches
from huffleraft.node.runtime.requests.batching import Batching
from huffleraft.node.runtime.requests.deadlines import Deadlines
from huffleraft.node.runtime.requests.pending import PendingRequests, Request, overloaded, too_large

_FULL = 256
"""A batch is released immediately once it holds this many reads or small commands."""


class RequestQueue:
    """Collects requests between main loop iterations. *admission* estimates the queueing delay."""

    def __init__(
        self, context: Context, requests: PendingRequests, admission: Admission, batches: Batches
    ) -> None:
        self._context = context
        self._settings = context.settings
        self._requests = requests
        self._admission = admission
        self._commands: deque[tuple[Request, int]] = deque()  # pairs of a command and its size
        self._command_bytes = 0
        self._held: Deadlines[Request] = Deadlines()
        """When to refuse each command that has arrived while the cluster version was too old."""
        self._reads: list[Request] = []
        self._lease_reads: list[Request] = []
        self._changes: list[Request] = []
        self._command_batching = Batching(context, _FULL * ENTRY_BYTES)
        self._read_batching = Batching(context, _FULL)
        self._batches = batches

    def offer(self, request: Request) -> None:
        """Queue *request*, or reject it immediately by finishing it with an error."""
        kind = request.kind
        if self._context.space.waiting and (full := self._disk_refusal(kind)) is not None:
            request.finish(full)
        elif kind is Kind.WRITE:
            if (wait := self._retry_delay(request)) > 0:
                request.finish(self._context.space.explain(overloaded(self._settings, wait)))
            elif self._requests.admit(request):
                size = len(request.payload) + ENTRY_BYTES
                self._commands.append((request, size))
                self._command_bytes += size
                if self._context.server.configuration.level < SERVED:
                    self._hold(request)
        elif kind is Kind.READ:
            if self._requests.admit(request):
                self._reads.append(request)
        elif kind is Kind.LEASE_READ and not self._settings.lease_reads:
            request.finish(LeaseDisabled())
        elif self._requests.admit(request):
            (self._lease_reads if kind.is_read else self._changes).append(request)
        if not request.finished:
            self._context.wakeup.set()

    def _hold(self, command: Request) -> None:
        """Leave time for the refusal to reach a node that has forwarded *command*."""
        left = command.deadline - self._context.clock.now()
        self._held.add(command.deadline - min(self._settings.election_min, left / 2), command)

    def refuse_held(self, now: float, refusal: Callable[[], HuffleraftError | None]) -> None:
        """Fail the commands that can wait no longer for the cluster version, with its *refusal*.

        A leader that is stopping fails them at once, so that they can wait at its successor.
        """
        if not self._held:
            return
        closed = self._requests.closed
        overdue = [*self._held.take_due(now), *(one for one, _ in self._commands if closed)]
        if isinstance(self._context.server.role, Leader):
            for command in overdue:
                if not command.handed and (error := refusal()):
                    self._requests.finish(command, copy(closed) or error)
        # A batch that has a time of release must stay until then, because only that resets it.
        while (
            self._commands and self._commands[0][0].finished and self._command_batching.due == NEVER
        ):
            self._command_bytes -= self._commands.popleft()[1]

    def add_handover(self, transfer: Request) -> None:
        """Queue the *transfer* of a leader that is stopping, and so rejects all other requests."""
        self._requests.track(transfer)
        self._changes.append(transfer)
        self._context.wakeup.set()

    def postpone(self, change: Request) -> None:
        """Queue a dequeued *change* again. The leader's next heartbeat will wake the main loop."""
        self._changes.append(change)

    def _disk_refusal(self, kind: Kind) -> DiskFull | None:
        """Return the error for a request of this *kind* if it would only wait for a full disk.

        A follower needs no disk to redirect or forward a write, so only a leader refuses it.
        """
        leads = isinstance(self._context.server.role, Leader)
        if leads and kind in (Kind.WRITE, Kind.CHANGE) and self._requests.closed is None:
            return self._context.space.refusal()
        return None

    def _retry_delay(self, command: Request) -> float:
        """Return 0 if *command* can be queued now, or else the seconds to wait before a retry."""
        settings, context = self._settings, self._context
        if (
            self._command_bytes + len(command.payload) > settings.bytes_waiting
            or context.has_backlog
        ):
            return max(settings.heartbeat, self._admission.wait(self._command_bytes) / 2)
        wait = self._admission.wait(self._command_bytes)
        # The estimated wait is rough, so leave a margin: reject the command if the wait exceeds
        # half of the time until the command's deadline.
        return wait if wait and wait > (command.deadline - context.clock.now()) / 2 else 0.0

    def commands(self, room: float) -> ClientRequested | None:
        """Dequeue about *room* bytes of commands as one event. Return None if there are none.

        One event results in one disk write and one AppendEntries request per peer. If the commands
        run on the leader, the event has their changes instead, and this can raise a disk's error.
        """
        context, batches = self._context, self._batches
        if (machine := batches.machine) is not None:
            if self._commands and batches.may_begin:
                self._run(machine, self._take(room))
            return batches.next_entries(room)
        if not (taken := self._take(room)):
            return None
        if context.batching is None:
            return ClientRequested(tuple([(one.ref, one.payload) for one in taken]))
        as_proposed, now = context.batching.as_proposed, context.clock.now()
        term, level = context.server.current_term, context.server.configuration.level
        return ClientRequested(
            tuple((one.ref, as_proposed(one.payload, term, now, level)) for one in taken)
        )

    def _run(self, machine: BatchingStateMachine, taken: list[Request]) -> None:
        """Run a batch of the *taken* commands, and queue the rest again."""
        for command in taken:
            if len(command.payload) > self._context.server.limits.command_bytes:
                self._requests.finish(command, too_large(len(command.payload), self._settings))
        if not (taken := [one for one in taken if not one.finished]):
            return
        count = self._batches.run(machine, taken)
        self._admission.count_run(sum(len(one.payload) for one in taken[:count]))
        for command in reversed(taken[count:]):
            command.handed, size = False, len(command.payload) + ENTRY_BYTES
            self._commands.appendleft((command, size))
            self._command_bytes += size

    def _take(self, room: float) -> list[Request]:
        """Dequeue about *room* bytes of commands.

        This method rejects any command that is unlikely to commit before its deadline. The client
        then knows that the command had no effect. If the command timed out after reaching the core,
        its outcome would be unknown.
        """
        taken: list[Request] = []
        too_late = self._context.clock.now() + self._admission.wait(0)
        while self._commands and room > 0:
            command, size = self._commands.popleft()
            self._command_bytes -= size
            if command.finished:
                continue
            if command.fence is not None:
                try:
                    command.fence()
                except HuffleraftError as refusal:
                    self._requests.finish(command, refusal)
                    continue
            if command.deadline < too_late:
                self._requests.finish(command, overloaded(self._settings))
                continue
            room -= size
            command.handed = True
            taken.append(command)
        return taken

    @property
    def is_empty(self) -> bool:
        """Whether no request of any kind is queued."""
        return not (self.has_commands or self._reads or self._lease_reads or self._changes)

    @property
    def has_commands(self) -> bool:
        """Whether any commands are queued, or entries of a batch."""
        return bool(self._commands) or self._batches.has_entries

    @property
    def has_changes(self) -> bool:
        """Whether any membership changes or leadership transfers are queued."""
        return bool(self._changes)

    @property
    def next_due(self) -> float:
        """The time at which a waiting batch must be released, or a held command refused."""
        batching = min(self._command_batching.due, self._read_batching.due)
        return min(batching, self._batches.due, self._held.next_due)

    def commands_are_due(self, now: float) -> bool:
        """Return whether a batch of commands is ready to be passed to the core."""
        role, size = self._context.server.role, self._command_bytes
        if self._batches.has_entries:
            return True
        in_round = isinstance(role, Leader) and bool(role.proposals)
        # Release the queued commands now, so that a leadership transfer cannot overtake them.
        if size and self._changes:
            size = _FULL * ENTRY_BYTES
        return size > 0 and self._command_batching.may_go(size, now, in_round=in_round)

    def reads(self, now: float) -> list[ReadRequested]:
        """Dequeue the reads that are ready. Return at most two events.

        One event holds the lease reads, and the other holds all other reads.
        """
        role = self._context.server.role
        in_round = isinstance(role, Leader) and role.reads.open is not None
        reads: list[Request] = []
        if self._reads and self._read_batching.may_go(len(self._reads), now, in_round=in_round):
            reads, self._reads = self._reads, []
        lease_reads, self._lease_reads = self._lease_reads, []
        taken = ((reads, False), (lease_reads, True))
        return [ReadRequested(_refs(some), lease=lease) for some, lease in taken if some]

    def changes(self) -> list[Request]:
        """Dequeue all membership changes and leadership transfers, in order of arrival."""
        changes, self._changes = self._changes, []
        return [one for one in changes if not one.finished]


def _refs(requests: list[Request]) -> tuple[Ref, ...]:
    return tuple([one.ref for one in requests if not one.finished])
