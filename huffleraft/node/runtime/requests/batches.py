"""Has a state machine run the commands on the leader, and appends what they have changed.

One batch is in flight at a time, and begins only once the whole log is applied. Its entries enter
the log as fast as `admission` allows. Its callers get their results when the last is committed.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from huffleraft.core import ClientRequested, Leader, NodeId, Ref, Term
from huffleraft.driver.timers import NEVER
from huffleraft.errors import HuffleraftError
from huffleraft.node.ports import BatchingStateMachine
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.requests.admission import ENTRY_BYTES
from huffleraft.node.runtime.requests.pending import (
    Answer,
    PendingRequests,
    Request,
    no_leader,
)

_ENTRY_BYTES_MAX = 256 << 10
"""A larger change is split, so that heartbeats can pass between its parts."""

_PATIENCE_MIN = 0.025
"""How many seconds a command may block the event loop for one read from the disk.

If that is too short, the node leaves the disk alone for as long, and then tries twice the time.
"""


class Batches:
    """The batch in flight. *is_ready* says whether a peer could lead, as far as this node knows."""

    def __init__(
        self, context: Context, requests: PendingRequests, is_ready: Callable[[NodeId], bool]
    ) -> None:
        self._is_ready = is_ready
        self._context = context
        self._requests = requests
        self._term: Term = 0
        self._entries = deque[bytes]()
        """The entries that are not in the log yet."""
        self._callers: list[tuple[Request, bytes]] = []
        self._appended: dict[Ref, list[tuple[Request, bytes]]] = {}
        """The callers and results of each batch in the log, by the ref of its last entry."""
        self._patience = _PATIENCE_MIN
        self.due = NEVER
        """When to try a command again that has waited too long for the disk."""

    @property
    def machine(self) -> BatchingStateMachine | None:
        """The state machine, if it runs commands here now. Otherwise the core gets them."""
        server, machine = self._context.server, self._context.batching
        if machine is None or not isinstance(server.role, Leader) or server.role.transfer:
            return None
        return machine if machine.runs_batches(server.configuration.level) else None

    @property
    def has_entries(self) -> bool:
        """Whether a batch is only partly in the log."""
        return bool(self._entries)

    @property
    def may_begin(self) -> bool:
        """Whether the next batch can run."""
        context = self._context
        is_applied = context.machine.last_applied == context.server.log.last_index
        return is_applied and not self._entries and self.due == NEVER

    def review(self, now: float) -> None:
        """End the wait for the disk if it is over, and drop a batch that cannot be finished."""
        if now >= self.due:
            self.due = NEVER
        if self._entries and (
            self.machine is None or self._context.server.current_term != self._term
        ):
            self._drop()

    def run(self, machine: BatchingStateMachine, commands: list[Request]) -> int:
        """Run some of *commands*, from the first on, and return how many. Raises disk errors."""
        context, limits = self._context, self._context.server.limits
        self._term, now = context.server.current_term, context.clock.now()
        size = min(_ENTRY_BYTES_MAX, limits.command_bytes, limits.uncommitted_bytes)
        payloads = [one.payload for one in commands]
        try:
            entries, results = machine.run_batch(payloads, self._term, now, size, self._patience)
        except TimeoutError:
            self.due = context.clock.now() + self._patience
            self._patience = min(2 * self._patience, max(_PATIENCE_MIN, context.settings.heartbeat))
            return 0
        self._patience, voters = _PATIENCE_MIN, context.server.configuration.voters
        if entries:
            self._entries += entries
            self._callers = list(zip(commands, results, strict=False))
        elif any(self._is_ready(it) for it in voters if it != context.server.id):
            # Another voter may have a class that fits.
            self._requests.finish(commands[0], no_leader(context.settings, soon=True))
        else:
            index = context.machine.last_applied
            self._requests.finish(commands[0], Answer(results[0], index, self._term))
        if not entries:
            context.wakeup.set()  # for the handover, and for the other commands
        return len(results)

    def next_entries(self, room: float) -> ClientRequested | None:
        """Return about *room* bytes of the batch's entries, as an event that the core accepts."""
        server, taken = self._context.server, list[tuple[Ref, bytes]]()
        if not self._entries or not isinstance(server.role, Leader) or not self._passes_fences():
            return None
        allowed = server.limits.uncommitted_bytes - server.role.uncommitted_bytes
        while self._entries and room > 0 and (size := len(self._entries[0])) <= allowed:
            taken.append((self._requests.new_ref(), self._entries.popleft()))
            room, allowed = room - size - ENTRY_BYTES, allowed - size
        if taken and not self._entries:
            self._appended[taken[-1][0]], self._callers = self._callers, []
        return ClientRequested(tuple(taken)) if taken else None

    def callers_of(self, ref: Ref) -> list[tuple[Request, bytes]]:
        """Return and forget the callers and results of the batch whose last entry has *ref*."""
        return self._appended.pop(ref, [])

    def _passes_fences(self) -> bool:
        try:
            for request, _ in self._callers:
                if request.fence is not None:
                    request.fence()
        except HuffleraftError:
            self._drop()
        return bool(self._entries)

    def _drop(self) -> None:
        """Reject the callers. The entries that are in the log have no effect without the last."""
        for request, _ in self._callers:
            self._requests.finish(request, no_leader(self._context.settings))
        self._entries.clear()
        self._callers = []
