"""Runs the state check, which compares the members' states to detect divergence.

A *round* compares one slice (range of keys), and a *pass* compares all the slices. If a slice holds
only rows that were created during the pass, it is left to the next pass.

In each round, the leader sends every member a key range and the last index of the leader's log. No
member has applied beyond that index when the request arrives, so each can hash its state at exactly
that index. The leader compares the hashes and sends the result to all members. Nothing is written
to the log, so the check works at every cluster version.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import Final, assert_never

import anyio
from anyio.abc import TaskGroup

from huffleraft.core import Leader, NodeId
from huffleraft.errors import HuffleraftError
from huffleraft.node.codec.peer_messages import (
    HashesCompared,
    HashRequest,
    HashResponse,
    StateCheckMessage,
)
from huffleraft.node.runtime.applier import Applier
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.findings import compare
from huffleraft.node.runtime.state_check.hasher import ComparableStateMachine, Hasher

_log = logging.getLogger("huffleraft.node")

_SLICES_PER_INTERVAL: Final = 160
"""The maximum number of slices (ranges of keys) to compare per `verify_interval`."""

_SLICES_PER_INTERVAL_MIN: Final = 8
"""The number of slices per `verify_interval` if the state is unchanged or the node is very busy."""

_PAUSE_PER_READ: Final = 60
"""The pause after comparing a range of keys, as a multiple of the time spent reading those keys.

The pause limits the state check to a few percent of a CPU core, and slows the check down on a busy
node.
"""


class _Round:
    """One hash request, and the responses of the *members* to which it was sent."""

    def __init__(self, request: HashRequest, members: list[NodeId]) -> None:
        self.request = request
        self.responses: dict[NodeId, HashResponse] = {}
        self.complete = anyio.Event()
        self._members = members

    def take(self, source: NodeId, response: HashResponse) -> None:
        """Keep *response* if it belongs to this round."""
        if response.request == self.request and source in self._members:
            self.responses[source] = response
            if len(self.responses) == len(self._members):
                self.complete.set()


class StateCheck:
    """Answers hash requests on one node, and runs the comparison rounds when that node leads."""

    def __init__(
        self,
        context: Context,
        applier: Applier,
        without_flushes: Callable[[], AbstractContextManager[None]],
    ) -> None:
        self._context = context
        self._applier = applier
        self._without_flushes = without_flushes
        self._me = context.server.id
        self._hasher: Hasher | None = None
        self._round: _Round | None = None
        self._turn = anyio.Lock()  # a member answers only one request at a time
        self._last_seen: object = None
        self._passes_due = 0
        """The number of passes still needed to compare every key after the latest state change."""
        self._findings = context.findings
        self.awaited: list[NodeId] = []
        """The members for which `compare_all` is repeating a slice."""

    def start(self, tasks: TaskGroup) -> None:
        """Start answering hash requests, and start the periodic rounds, in the group *tasks*."""
        machine, interval = self._context.machine, self._context.settings.verify_interval
        if isinstance(machine, ComparableStateMachine):
            self._hasher = Hasher(machine, self._applier, self._without_flushes, tasks)
            if interval is not None:
                tasks.start_soon(self._run, machine, interval, name="state check")

    @property
    def can_compare(self) -> bool:
        """Whether the state machine can hash its state."""
        return self._hasher is not None

    async def compare_all(
        self, members: tuple[NodeId, ...], is_wanted: Callable[[tuple[NodeId, ...]], bool]
    ) -> bool:
        """Make a pass in which all of the sorted *members* hash every slice, without pauses.

        A slice is repeated until they all have, while the pass *is_wanted*. Return False if not.
        """
        context, machine = self._context, self._context.machine
        assert isinstance(machine, ComparableStateMachine)
        first: bytes | None = b""
        async with self._turn:
            while first is not None:
                end, _ = await machine.find_slice(first, None)
                request = HashRequest(context.server.log.last_index, first, end)
                result = await self._compare(request, list(members))
                earlier, self.awaited = self.awaited, sorted(set(members) - set(result.members))
                if self.awaited:
                    if not is_wanted(members):
                        return False
                    if self.awaited != earlier:
                        _log.info("waiting for %s to hash its state", " and ".join(self.awaited))
                    await anyio.sleep(context.settings.heartbeat)
                    continue
                for member in members:
                    self._send(member, result)
                first = end
        return True

    def receive(self, source: NodeId, message: StateCheckMessage) -> None:
        """Handle a state check message from a peer, or from this node itself."""

        def respond(request: HashRequest, hashes: dict[str, bytes] | None) -> None:
            self._send(source, HashResponse(request, self._context.server.boot, hashes))

        match message:
            case HashRequest():
                if self._hasher is not None:
                    self._hasher.take(message, partial(respond, message))
            case HashResponse():
                if self._round is not None:
                    self._round.take(source, message)
            case HashesCompared():
                self._findings.record(message)
            case _:
                assert_never(message)

    def _send(self, to: NodeId, message: StateCheckMessage) -> None:
        if to == self._me:
            self.receive(to, message)
        else:
            self._context.network.send(to, message)

    def _members_to_compare(self) -> list[NodeId]:
        """Return the members to compare, or an empty list if this node should not run a round."""
        server, reaches = self._context.server, self._context.network.reaches
        if not isinstance(server.role, Leader) or self._me not in server.configuration.members:
            return []
        # Skip the peers that are not responding, because requests to them would only time out.
        heard = {peer for peer, one in server.role.progress if one.is_heard and reaches(peer)}
        peers = heard.intersection(server.configuration.members)
        return sorted({self._me, *peers}) if peers else []

    async def _run(self, machine: ComparableStateMachine, interval: float) -> None:
        pause = interval
        while True:
            await anyio.sleep(pause)
            self._findings.refresh()
            async with self._turn:
                seconds = await self._run_round(machine)
            if seconds is None or not self._findings.next_key:
                pause = interval
            else:
                least, most = interval / _SLICES_PER_INTERVAL, interval / _SLICES_PER_INTERVAL_MIN
                wanted = _PAUSE_PER_READ * seconds if self._passes_due else most
                pause = min(max(least, wanted), most)

    async def _run_round(self, machine: ComparableStateMachine) -> float | None:
        """Compare the next slice of keys, and return how many seconds it took to read the slice.

        Return None if the round was skipped.
        """
        if not self._members_to_compare():
            return None
        first, began = self._findings.next_key, anyio.current_time()
        # A pass that skipped a known difference would wrongly report that it is resolved.
        skip_after = self._findings.began if first and not self._findings.diverged else None
        try:
            end, is_skipped = await machine.find_slice(first, skip_after)
        except HuffleraftError as error:  # a storage failure halts the node anyway
            _log.warning("the state cannot be compared: %s", error)
            return None
        seconds = anyio.current_time() - began
        request = HashRequest(self._context.server.log.last_index, first, end)
        members = self._members_to_compare()
        if not members:
            return None
        if is_skipped:
            result = HashesCompared(request, tuple(members), ())
        else:
            result = await self._compare(request, members)
        for member in members:
            self._send(member, result)
        return seconds

    async def _compare(self, request: HashRequest, members: list[NodeId]) -> HashesCompared:
        """Send *request* to the *members*, and compare the hashes that arrive in time."""
        current = self._round = _Round(request, members)
        for member in members:
            self._send(member, request)
        with anyio.move_on_after(self._context.settings.request_timeout):
            await current.complete.wait()
        responses = current.responses.items()
        hashes = {member: one.hashes for member, one in responses if one.hashes is not None}
        self._note_changes(request, {member: current.responses[member].boot for member in hashes})
        return compare(request, hashes)

    def _note_changes(self, request: HashRequest, boots: dict[NodeId, int]) -> None:
        """Schedule another pass if the log has grown, or if a member has joined or restarted.

        A pass compares the whole state, one slice of keys at a time. During a scheduled pass, up to
        `_SLICES_PER_INTERVAL` slices are compared per interval. At other times, far fewer are.
        """
        seen = request.index, boots
        if seen != self._last_seen:
            self._last_seen = seen
            self._passes_due = 1 if request.first == b"" else 2
        if request.end is None and self._passes_due:
            self._passes_due -= 1
