"""One node's disk with the tracer that feeds it."""

from __future__ import annotations

import os
import signal
import socket
import time
import uuid
from contextlib import suppress
from pathlib import Path
from struct import Struct
from typing import Final

from msgspec.structs import replace

from jepsen_lite.machine import forking
from jepsen_lite.machine.cluster.process_state import read_stat
from jepsen_lite.machine.disks import copying
from jepsen_lite.machine.disks.drive import IMAGES_MAX
from jepsen_lite.machine.disks.model import Disk, Snapshot
from jepsen_lite.machine.disks.model.trail import TracedDisk
from jepsen_lite.machine.disks.values import DiskCounts, Losses
from jepsen_lite.machine.traced_disks import entry
from jepsen_lite.machine.traced_disks.outsiders import adopt_changes
from jepsen_lite.machine.tracing import ptrace
from jepsen_lite.machine.tracing.steps import Sync
from jepsen_lite.machine.tracing.tracer import Tracer

_CREDENTIALS: Final = Struct("i8x")
_CLOCK_REALTIME_COARSE: Final = 5


def file_time_ns() -> int:
    """Return a time that no later change of a file precedes. Their times lag the usual clock."""
    return time.clock_gettime_ns(_CLOCK_REALTIME_COARSE)


def _starter_of(pid: int) -> int | None:
    """Return the parent of process *pid*, or the owner of the fork server that has created it."""
    while (stat := read_stat(pid)) is not None:
        pid = stat.parent
        words = Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
        if words[1:3] != [b"-m", forking.SERVER.encode()]:
            return pid
    return None


class TracedDrive:
    """Keeps *disk* the same as the real *directory*. Call `accept` when `listener` is readable."""

    def __init__(self, disk: Disk, directory: Path) -> None:
        self.disk = disk
        self.directory = directory
        self.images: list[tuple[str, Snapshot]] = []
        address = f"jepsen-lite-{uuid.uuid4()}"
        self.listener = socket.create_server(f"\0{address}", family=socket.AF_UNIX)
        self.prefix = entry.prefix(address, directory)
        self._tracer: Tracer | None = None
        """It exists while the node has a process."""
        self._boot_id = str(uuid.uuid4())
        self._is_frozen = False
        self._syncs_until_hold: int | None = None
        self._held: list[Sync] = []
        self._held_syncs = self._adopted_writes = self._adopted_syncs = 0
        self._running_from_ns = self._running_until_ns = 0
        """When the node last ran, without the time before a `write_back`."""
        self._refused: set[str] = set()
        self._untraced: tuple[str, ...] = ()

    @property
    def threads(self) -> set[int]:
        """The node's threads whose exits have not been reported yet."""
        return self._tracer.threads if self._tracer else set()

    def accept(self) -> None:
        """Trace the process that has connected, if the harness has started it."""
        with suppress(OSError), self.listener.accept()[0] as peer:  # It may have been killed.
            credentials = peer.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size)
            (pid,) = _CREDENTIALS.unpack(credentials)
            if _starter_of(pid) == os.getppid():
                self._attach(pid)
                peer.send(b".")

    def handle(self, thread: int, status: int, time_ns: int) -> None:
        """Serve the result of a `waitpid` that began at *time_ns*."""
        assert self._tracer is not None
        self._running_until_ns = time_ns
        if not (self._is_frozen and status >> 16 == ptrace.EVENT_SECCOMP):
            self._tracer.handle(thread, status)
        self._finish_if_unused()

    def kill(self) -> None:
        """Send SIGKILL to the node. Repeat this, and `handle` the exits, until it is gone."""
        for thread in tuple(self.threads):
            try:
                os.waitid(
                    os.P_PID, thread, os.WEXITED | os.WNOHANG | os.WNOWAIT | ptrace.WAIT_FOR_ALL
                )
                os.kill(thread, signal.SIGKILL)
            except (ChildProcessError, ProcessLookupError):  # It has lost its ID in an exec.
                self.threads.discard(thread)
        self._finish_if_unused()

    def collect_stores(self) -> None:
        """Pass what the node has changed through mmap on to the disk."""
        if self._tracer:
            self._tracer.collect_stores()

    def note_write_back(self) -> None:
        """Record that everything is durable now, whoever has written it."""
        self._running_from_ns = time.time_ns()

    def hold_syncs(self, after: int) -> None:
        """Complete *after* more syncs, and keep the following ones waiting for a power loss."""
        self._syncs_until_hold = after

    def freeze(self) -> None:
        """Let no call begin until the power loss."""
        self._is_frozen = True
        if isinstance(self.disk, TracedDisk):
            for sync in self._held:
                name = "sync" if sync.inode is None else "fdatasync" if sync.data_only else "fsync"
                self.disk.note(name, inode=sync.inode or 0, fate="in flight")

    def lose_power(self, seed: int, image: str) -> Losses:
        """Lose unsynced changes, and keep what remains as *image*. The node must have exited."""
        self._adopt_changes()
        losses = self.disk.crash(seed)
        if len(self.images) == IMAGES_MAX:
            self.disk.release(self.images.pop(1)[1])
        self.images.append((image, self.disk.snapshot()))
        try:
            copying.empty(self.directory)
            copying.save(self.disk.walk(), self.directory, exist_ok=True)
        except OSError as error:
            self.disk.note_unmodelled(f"had files that could not be written back ({error})")
        self._boot_id, self._is_frozen, self._syncs_until_hold = str(uuid.uuid4()), False, None
        return losses

    def counts(self) -> DiskCounts:
        """Return what the node itself has asked of the disk."""
        counts = self.disk.counts()
        return replace(
            counts,
            writes=counts.writes - self._adopted_writes,
            syncs=counts.syncs - self._adopted_syncs,
            held_syncs=self._held_syncs,
            refused=tuple(
                sorted(self._refused.union(self._tracer.refused if self._tracer else ()))
            ),
            untraced=self._untraced,
        )

    def symlinks(self) -> list[tuple[bytes, bytes]]:
        """Return the path and the target of each symlink."""
        return [(file.path, file.target) for file in self.disk.walk() if file.target]

    def _attach(self, pid: int) -> None:
        try:
            if self._tracer is None:
                self._adopt_changes()
                self._running_from_ns = time.time_ns()
                self._tracer = Tracer(
                    self.disk, self.directory, boot_id=self._boot_id, on_sync=self._begin_sync
                )
            self._tracer.attach(pid)
        except OSError as error:
            self._finish_if_unused()
            if Path(f"/proc/{pid}/cmdline").read_bytes():  # Otherwise, a fault has killed it.
                self.disk.note_unmodelled(f"could not be traced ({error})")
            raise

    def _finish_if_unused(self) -> None:
        if self._tracer and not self._tracer.threads:
            self._tracer.finish(compare=False)  # `_adopt_changes` does, before the disk is used.
            self._refused |= self._tracer.refused
            self._tracer = None
            self._held.clear()
            self.disk.forget_all()

    def _begin_sync(self, sync: Sync) -> None:
        assert self._tracer is not None
        if self._syncs_until_hold == 0:
            self._held.append(sync)
            self._held_syncs += 1
        elif not self._is_frozen:
            if self._syncs_until_hold:
                self._syncs_until_hold -= 1
            self._tracer.finish_sync(sync, sync.apply(self.disk))

    def _adopt_changes(self) -> None:
        """Copy what we have not traced. It may be the node's data, if the node ran at the time."""
        self.disk.advance(time.time_ns())
        before = self.disk.counts()
        try:
            changes = adopt_changes(self.disk, self.directory)
        except OSError as error:
            self.disk.note_unmodelled(f"had files that could not be compared ({error})")
            return
        self._adopted_writes += self.disk.counts().writes - before.writes
        self._adopted_syncs += self.disk.counts().syncs - before.syncs
        for path, time_ns in changes.items():
            if not self._untraced and self._running_from_ns <= time_ns < self._running_until_ns:
                name = bytes(path.relative_to(self.directory))
                self._untraced = (name.decode(errors="backslashreplace"),)
