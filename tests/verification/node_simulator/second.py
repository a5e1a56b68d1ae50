"""A second state machine in memory, as a reference for hashes and snapshots."""

from __future__ import annotations

from collections.abc import Sequence

from huffleraft.core import Entry
from huffleraft.core.invariants import require
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.machine.memtable import Bounds
from huffleraft.node.ports import SnapshotCopy
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.memory import MemoryStore, open_memory

ALL_IN_MEMORY = Bounds(dirty_rows=1 << 40, dirty_bytes=1 << 40, unflushed_entries=1 << 40)


class Second:
    """A state machine that is never killed, and remembers its hash at each index."""

    def __init__(self, store: MemoryStore, machine: KvStateMachine) -> None:
        self._store, self._machine = store, machine
        self._digests: dict[int, bytes] = {}
        self.wanted_index = 0
        """An index whose hash is needed although a batch of entries may not end there."""

    @classmethod
    async def new(cls, founding: Founding) -> Second:
        """Return a machine that has applied nothing."""
        store, _ = await open_memory(found=founding)
        return cls(store, await KvStateMachine.open(store, 0, ALL_IN_MEMORY))

    async def apply(self, entries: Sequence[Entry]) -> list[bytes]:
        """Apply *entries*, and return their results."""
        results = []
        for entry in entries:
            results += await self._machine.apply([entry])
            if entry.index in (entries[-1].index, self.wanted_index):
                self._digests[entry.index], _ = await self._machine.digest()
        return results

    async def copy(self) -> tuple[SnapshotCopy, bytes]:
        """Return a snapshot of the whole state, and its bytes."""
        copy = await self._machine.copy()
        return copy, await self._store.read_copy(copy, 0, copy.size)

    def require_digest(self, digest: bytes, index: int) -> None:
        """Check that *digest* is the hash of the state at *index*."""
        require(self._digests.get(index, digest) == digest, "MachinesAgree", "at {}", index)

    def require_memory(self, machine: KvStateMachine) -> None:
        """Check that *machine* has the expected sessions, leases, history and removed members."""
        for (name, told), (_, true) in zip(_memory(machine), _memory(self._machine), strict=True):
            require(told == true, "MemoriesAgree", "{}: {}, not {}", name, told, true)


def _memory(machine: KvStateMachine) -> list[tuple[str, object]]:
    history = machine.watches.history if machine.watches is not None else None
    return [
        ("applied", machine.last_applied),
        ("removed members", machine.removed_members),
        ("leases", machine.leases),
        ("sessions", list(machine._sessions._by_use.items())),
        ("history", history and (history.first, list(history.since(history.first)))),
    ]
