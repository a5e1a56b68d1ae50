"""Answers hash requests by freezing the state at the requested index and hashing a key range."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from functools import partial
from itertools import islice
from typing import Final, Protocol, TypeAlias, runtime_checkable

from anyio.abc import TaskGroup

from huffleraft.core.types import LogIndex
from huffleraft.errors import HuffleraftError, StateNotSaved
from huffleraft.node.codec.peer_messages import HashRequest
from huffleraft.node.machine.frozen_state import FrozenState, Slice
from huffleraft.node.runtime.applier import Applier

_log = logging.getLogger("huffleraft.node")

_PARTS_MAX: Final = 4_096
"""The maximum number of hashes of in-memory state in a response, so that it fits in a frame."""

Respond: TypeAlias = Callable[[dict[str, bytes] | None], None]


@runtime_checkable
class ComparableStateMachine(Protocol):
    """A state machine that can take part in the state check."""

    @property
    def last_applied(self) -> LogIndex:
        """The index of the last entry applied."""
        ...

    async def find_slice(self, first: bytes, skip_after: LogIndex | None) -> Slice:
        """Return the slice (range of keys) that begins at the key *first*.

        The slice may be skipped if all its rows were created after the index *skip_after*.
        """
        ...

    def freeze(self, *, memory: bool) -> FrozenState:
        """Return an immutable view of the current rows.

        If *memory* is true, the view also includes the in-memory state. Raises StateNotSaved if the
        state cannot be serialized.
        """
        ...


class Hasher:
    """Hashes one slice (range of keys) at a time, in a background task.

    Flushes of the state machine are postponed while a slice is being hashed, but log writes
    continue.
    """

    def __init__(
        self,
        machine: ComparableStateMachine,
        applier: Applier,
        without_flushes: Callable[[], AbstractContextManager[None]],
        tasks: TaskGroup,
    ) -> None:
        self._machine = machine
        self._applier = applier
        self._without_flushes = without_flushes
        self._tasks = tasks
        self._is_busy = False
        # The in-memory state (sessions and replicated objects) is hashed along with the first slice
        # of keys. The hashes are cached, and reused until the log index changes.
        self._memory_index: LogIndex | None = None
        self._memory_hashes: dict[str, bytes] = {}

    def take(self, request: HashRequest, respond: Respond) -> None:
        """Hash the state once the requested index is applied, and pass the hashes to *respond*.

        If the state cannot be hashed at that index, pass None instead. If another request arrives
        before the index is applied, this request is dropped without a call to *respond*.
        """
        self._applier.call_at(request.index, partial(self._freeze, request, respond))

    def _freeze(self, request: HashRequest, respond: Respond) -> None:
        if self._is_busy or self._machine.last_applied != request.index:
            respond(None)
            return
        memory = request.first == b"" and request.index != self._memory_index
        try:
            state = self._machine.freeze(memory=memory)
        except StateNotSaved as error:  # The next flush will log this failure as an error.
            _log.debug("the state cannot be compared: %s", error)
            respond(None)
            return
        self._is_busy = True
        held = ExitStack()
        held.enter_context(self._without_flushes())
        self._tasks.start_soon(self._hash, request, state, memory, held, respond, name="hashing")

    async def _hash(
        self,
        request: HashRequest,
        state: FrozenState,
        memory: bool,
        held: ExitStack,
        respond: Respond,
    ) -> None:
        try:
            with held:
                hashes = await state.hash_rows(request.first, request.end)
        except HuffleraftError as error:  # a storage failure halts the node anyway
            _log.warning("the state cannot be compared: %s", error)
            hashes = None
        if memory:
            self._memory_index, self._memory_hashes = request.index, await state.hash_memory()
        if hashes is not None and request.first == b"":
            hashes.update(islice(self._memory_hashes.items(), _PARTS_MAX))
        self._is_busy = False
        respond(hashes)
