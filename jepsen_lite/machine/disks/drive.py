"""One node's disk with its connection to the kernel: what is answered, and when."""

from __future__ import annotations

import errno
import os
import random
import select
import time
from collections.abc import Callable
from functools import partial
from math import inf
from pathlib import Path
from typing import Final, NamedTuple, TypeAlias

from msgspec.structs import replace

from jepsen_lite.machine.disks import protocol as fuse
from jepsen_lite.machine.disks.model import Disk, Snapshot
from jepsen_lite.machine.disks.model.trail import TracedDisk
from jepsen_lite.machine.disks.mounts import Mounts
from jepsen_lite.machine.disks.operations import Operations
from jepsen_lite.machine.disks.processes import is_being_killed
from jepsen_lite.machine.disks.values import DiskCounts, Losses, Trouble

SLOW_SECONDS: Final = (0.05, 0.5)
"""The shortest and the longest time that a sync takes on a slow disk."""

STALL_SECONDS_MAX: Final = 15.0
"""How long a disk stays frozen or holds a sync. The harness itself may be waiting for the disk."""

IMAGES_MAX: Final = 4
"""How many images a disk keeps: the first, and the most recent ones."""

_SYNCS: Final = frozenset({fuse.Opcode.FSYNC.value, fuse.Opcode.FSYNCDIR.value})
_NAMINGS: Final = frozenset({fuse.Opcode.RENAME, fuse.Opcode.RENAME2, fuse.Opcode.LINK})
_STEPS_OF_A_COPY: Final = frozenset(
    {fuse.Opcode.CREATE, fuse.Opcode.MKDIR, fuse.Opcode.SETATTR, fuse.Opcode.UNLINK}
)
_WRITE: Final = fuse.Opcode.WRITE.value
_WRITE_DATA: Final = fuse.WRITE_IN.size
_WRITE_RESPONSE: Final = fuse.WRITE_OUT.size
_DIRECT: Final[int] = getattr(os, "O_DIRECT", 0)
_UNBUFFERED: Final[int] = _DIRECT | getattr(os, "O_DSYNC", 0)  # O_SYNC includes O_DSYNC
_SECTOR: Final = 512
_BUFFER: Final = memoryview(bytearray(fuse.REQUEST_BYTES_MAX))
_BUFFERS: Final = (_BUFFER,)


class _Sync(NamedTuple):
    """A sync that has not been answered yet."""

    unique: int
    inode: int | None
    """None stands for the whole disk."""
    handle: int
    data_only: bool
    thread: int
    span: tuple[int, int] | None = None
    is_held: bool = False
    due: float = 0.0
    response: bytes = b""

    @property
    def name(self) -> str:
        if self.inode is None:
            return "sync"
        return "fdatasync" if self.data_only else "fsync"


SyncRequest: TypeAlias = Callable[
    [int, Callable[[int], object], int | None, bool, tuple[int, int] | None], object
]
"""Takes the thread, a function to call with the error number, the inode, `data_only` and `span`."""


class Drive:
    """Serves *disk* at *directory*. Call `serve` when *poller* finds `device` readable."""

    def __init__(self, disk: Disk, directory: Path, mounts: Mounts, poller: select.epoll) -> None:
        self.disk = disk
        self.directory = directory
        self.device: int | None = None
        self.images: list[tuple[str, Snapshot]] = []
        self.before_write: Callable[[int | None], object] | None = None
        """Gets the thread of each write, or None if the write comes from the page cache."""
        self.request_sync: SyncRequest | None = None
        """If set, it applies each sync to the disk, whenever it likes."""
        self.has_lost_naming = False
        """Whether an expected rename or link did not arrive, and a copy may have replaced it."""
        self.failure = ""
        """Why the kernel has ended a connection that we had not closed."""
        self._naming: set[int] = set()
        self._stand_ins: dict[int, int] = {}
        self._deferred: dict[int, _Sync] = {}
        self._mounts = mounts
        self._poller = poller
        self._operations = Operations(disk)
        self._frozen_until: float | None = None
        self._syncs_until_hold: int | None = None
        self._waiting: list[_Sync] = []
        self._failures: dict[int, tuple[int, int]] = {}
        """For each inode, the handle whose sync failed last, and the newest handle at that time."""
        self._spans: dict[tuple[int, int], tuple[int, int]] = {}
        """For each thread and handle, the range of an O_DSYNC write whose sync comes next."""
        self._held_syncs = self._slow_syncs = 0
        self._random = random.Random(0)

    @property
    def is_stalled(self) -> bool:
        """Whether a caller may be waiting, so that `tick` must be called regularly."""
        return bool(self._waiting) or self._frozen_until is not None

    def mount(self) -> None:
        """Replace the current mount, if there is one. The kernel's caches are then empty."""
        self.abort()
        self.disk.forget_all()
        self._operations = Operations(self.disk)
        self.device = self._mounts.mount(self.directory)
        self._poller.register(self.device, select.EPOLLIN)

    def abort(self) -> None:
        """Close the connection, so that every current and future call on this mount fails."""
        if self.device is not None:
            os.close(self.device)
        self.device = self._frozen_until = self._syncs_until_hold = None
        self._waiting.clear()
        self._spans.clear()
        self._failures.clear()

    def serve(self) -> bool:
        """Read one request, and answer it. Return True if a sync now waits for `tick`."""
        if (device := self.device) is None:
            return False
        try:
            os.readv(device, _BUFFERS)
            length, opcode, unique, inode, offset, flags = fuse.WRITE_IN.unpack_from(_BUFFER)
        except BlockingIOError:  # the caller was killed, and the kernel withdrew its request
            return False
        except OSError as error:
            self.failure = f"lost the connection to its disk ({error.strerror})"
            self.disk.note_unmodelled(self.failure)
            self.abort()
            return False
        self.disk.advance(time.time_ns())
        try:
            if opcode != _WRITE:
                return self._serve_other()
            # Most requests are writes, so they take the shortest path.
            if self.before_write:
                thread, write_flags = fuse.WRITER.unpack_from(_BUFFER)
                self.before_write(None if write_flags & fuse.WRITE_CACHE else thread)
            size = self.disk.write(inode, offset, _BUFFER[_WRITE_DATA:length])
            if flags & _UNBUFFERED:
                self._note_unbuffered(flags, offset, offset + size)
            os.write(device, fuse.WRITE_OUT.pack(_WRITE_RESPONSE, unique, size))
        except OSError as error:
            if opcode == fuse.Opcode.FALLOCATE:  # The file may have grown before the disk was full.
                self._respond(0, -fuse.INVALIDATE_INODE, fuse.INVALIDATION.pack(inode, -1))
            self._respond(unique, error.errno or errno.EIO)
        return False

    def tick(self) -> None:
        """Answer the syncs that have waited for long enough, and those of killed callers."""
        now = time.monotonic()
        if self._frozen_until is not None and now >= self._frozen_until:
            self.abort()
        for sync in tuple(self._waiting):
            if now >= sync.due and self._frozen_until is None:
                self._waiting.remove(sync)
                self._finish_sync(sync)
            elif is_being_killed(sync.thread):  # even SIGKILL does not end a call that we have read
                self._waiting.remove(sync)
                self._respond(sync.unique, errno.EINTR)

    def hold_syncs(self, after: int) -> None:
        """Complete *after* more syncs, and leave the following ones unanswered."""
        self._syncs_until_hold = after

    def set_trouble(self, trouble: Trouble | None) -> None:
        """Start or stop misbehaving."""
        self.disk.trouble = trouble
        self._failures.clear()
        if trouble is not Trouble.SLOW:
            self._hurry()

    def freeze(self) -> None:
        """Stop answering until the next mount."""
        if self.device is not None and self._frozen_until is None:
            self._poller.unregister(self.device)
            self._frozen_until = time.monotonic() + STALL_SECONDS_MAX
            if isinstance(self.disk, TracedDisk):
                for sync in self._waiting:
                    self.disk.note(sync.name, inode=sync.inode or 0, fate="in flight")

    def lose_power(self, seed: int, image: str) -> Losses:
        """Lose unsynced changes, keep what remains as *image*, and mount the disk again."""
        self.abort()
        self.disk.advance(time.time_ns())
        losses = self.disk.crash(seed)
        if len(self.images) == IMAGES_MAX:
            self.disk.release(self.images.pop(1)[1])
        self.images.append((image, self.disk.snapshot()))
        self.mount()
        return losses

    def counts(self) -> DiskCounts:
        """Return what the node has asked of the disk."""
        return replace(self.disk.counts(), held_syncs=self._held_syncs, slow_syncs=self._slow_syncs)

    def open_inodes(self) -> set[int]:
        """Return the files that are open or mapped."""
        return set(self._operations.open_files.values())

    def symlinks(self) -> list[tuple[bytes, bytes]]:
        """Return the path and the target of each symlink."""
        return [(entry.path, entry.target) for entry in self.disk.walk() if entry.target]

    def _note_unbuffered(self, flags: int, start: int, end: int) -> None:
        """Apply O_DIRECT and O_DSYNC to the current write, which may be a part of a larger one."""
        _, _, _, inode, _, _, thread = fuse.IN_HEADER.unpack_from(_BUFFER)
        if flags & _DIRECT and start % _SECTOR == end % _SECTOR == 0:
            self.disk.write_out(inode, start, end)
        if flags & os.O_DSYNC:
            (handle,) = fuse.NUMBER.unpack_from(_BUFFER, fuse.IN_HEADER.size)
            first, last = self._spans.get((thread, handle), (start, end))
            self._spans[thread, handle] = min(first, start), max(last, end)

    def _serve_other(self) -> bool:
        length, opcode, unique, inode, uid, gid, thread = fuse.IN_HEADER.unpack_from(_BUFFER)
        body = _BUFFER[fuse.IN_HEADER.size : length]
        if thread in self._naming and opcode in _NAMINGS | _STEPS_OF_A_COPY:
            self._naming.remove(thread)
            self.has_lost_naming |= opcode not in _NAMINGS
        if opcode in _SYNCS:
            handle, flags = fuse.FSYNC_IN.unpack_from(body)
            data_only, span = bool(flags & fuse.DATA_ONLY), self._spans.pop((thread, handle), None)
            sync = _Sync(unique, inode, handle, data_only, thread, span)
            if thread in self._stand_ins:
                self._deferred[thread] = sync
                self._respond(unique, 0)
            else:
                self._begin_sync(sync)
        elif opcode == fuse.Opcode.IOCTL:
            self._serve_ioctl(unique, thread, body)
        elif (handler := self._operations.handlers.get(opcode)) is None:
            self._respond(unique, errno.ENOSYS)
        else:
            self._operations.caller = uid, gid
            if (response := handler(inode, body)) is not None:
                self._respond(unique, 0, response)
        return bool(self._waiting)

    def _serve_ioctl(self, unique: int, thread: int, body: memoryview) -> None:
        argument, sync = body[fuse.IOCTL_IN.size :], None
        match fuse.IOCTL_IN.unpack_from(body)[0]:
            case fuse.SYNC_DISK:
                sync = _Sync(unique, inode=None, handle=0, data_only=False, thread=thread)
            case fuse.AWAIT_SYNC if thread in self._deferred:
                sync = self._deferred.pop(thread)
            case fuse.STAND_IN:
                (self._stand_ins[thread],) = fuse.NUMBER.unpack_from(argument)
            case fuse.EXPECT_NAMING:
                self._naming.add(*fuse.NUMBER.unpack_from(argument))
            case fuse.WRITE_RANGE:
                self.disk.write_out(*fuse.RANGE.unpack_from(argument))
            case _:
                raise OSError(errno.ENOTTY, "unknown ioctl")
        if sync is None:
            self._respond(unique, 0, fuse.IOCTL_OUT)
        else:
            caller = self._stand_ins.pop(thread, thread)
            self._begin_sync(sync._replace(unique=unique, thread=caller, response=fuse.IOCTL_OUT))

    def _begin_sync(self, sync: _Sync) -> None:
        if self.request_sync:
            done = partial(self._end_sync, sync)
            self.request_sync(sync.thread, done, sync.inode, sync.data_only, sync.span)
            return
        is_held = self._syncs_until_hold == 0
        if self._syncs_until_hold:
            self._syncs_until_hold -= 1
        if is_held:
            delay = STALL_SECONDS_MAX
            self._held_syncs += 1
        elif self.disk.trouble is Trouble.SLOW:
            delay = self._random.uniform(*SLOW_SECONDS)
            self._slow_syncs += 1
        else:
            self._finish_sync(sync)
            return
        self._waiting.append(sync._replace(is_held=is_held, due=time.monotonic() + delay))

    def _finish_sync(self, sync: _Sync) -> None:
        if sync.inode is None:
            self.disk.write_back(asked=True)
            self._end_sync(sync, 0)
            return
        # Linux reports a failure once to each handle that was open at the time.
        failed, newest = self._failures.get(sync.inode, (None, inf))
        is_retry = sync.handle == failed or sync.handle > newest
        try:
            self.disk.sync(sync.inode, data_only=sync.data_only, is_retry=is_retry, span=sync.span)
        except OSError as error:
            self._failures[sync.inode] = sync.handle, self._operations.last_handle
            self._end_sync(sync, error.errno or errno.EIO)
        else:
            self._end_sync(sync, 0)

    def _end_sync(self, sync: _Sync, code: int) -> None:
        if self.device is not None:
            self._respond(sync.unique, code, b"" if code else sync.response)

    def _hurry(self) -> None:
        """Complete the slow syncs now. The held ones keep waiting."""
        self._waiting = [sync if sync.is_held else sync._replace(due=0.0) for sync in self._waiting]
        self.tick()

    def _respond(self, unique: int, code: int, body: bytes = b"") -> None:
        assert self.device is not None
        header = fuse.OUT_HEADER.pack(fuse.OUT_HEADER.size + len(body), -code, unique)
        try:
            os.write(self.device, header + body)
        except FileNotFoundError:  # the kernel no longer waits for this response
            return
