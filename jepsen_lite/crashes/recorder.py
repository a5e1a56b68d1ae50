"""Run a program on a disk, and record its calls and its output in order."""

from __future__ import annotations

import errno
import os
import select
from collections.abc import Callable
from contextlib import closing
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any, Final, NamedTuple, NoReturn, cast

from jepsen_lite.crashes.causes import pattern_of
from jepsen_lite.crashes.holds import Holds
from jepsen_lite.crashes.interceptor import Interceptor
from jepsen_lite.crashes.options import Action
from jepsen_lite.crashes.recording import (
    BEGIN_SYNC,
    CHANGES,
    FULL,
    METHODS,
    PRINT,
    SHORT,
    Event,
    StillDisk,
)
from jepsen_lite.crashes.sandbox import Exit, Program, Sandbox, read_available
from jepsen_lite.crashes.space import Space, pages_for
from jepsen_lite.crashes.sync_starts import SyncStarts
from jepsen_lite.machine.disks.drive import Drive
from jepsen_lite.machine.disks.model import PAGE, Attributes, Disk, Usage
from jepsen_lite.machine.disks.model.disk import ZERO_RANGE
from jepsen_lite.machine.disks.mounts import Mounts
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import InvalidPlan

BYTES_MAX: Final = 1 << 30
CALLS_MAX: Final = 1_000_000
LINGER_SECONDS: Final = 5.0
"""How long processes in the background may go on after the program's first process has exited."""

FALLIBLE: Final = frozenset({"write", "fallocate", "sync"})

DETOURS: Final = frozenset({GapCode.EDGE_CROSSED, GapCode.CALL_REFUSED})
"""The gaps for a call that failed only in the test. The program may have done something else."""


def casts_doubt(gap: Gap) -> bool:
    """Return whether *gap* is a detour that the program would not take in ordinary use.

    Containers refuse io_uring by default, so a failure of that fallback is a real one.
    """
    return gap.code in DETOURS and gap.subject != "io_uring"


class Injection(NamedTuple):
    """An error, such as "EIO", for the `FALLIBLE` call with this number. The first is number 0."""

    number: int
    error: str


class Filling(NamedTuple):
    """A disk that fills up. These are the arguments of its `Space`."""

    pages: int
    seconds: float
    refusals: int = 0


class Take(NamedTuple):
    """What was observed of one program."""

    events: list[Event]
    exit: Exit
    unmodelled: tuple[str, ...]
    left_processes: bool
    gaps: tuple[Gap, ...]
    """The recorder's blind spots that the program may have touched."""
    has_missed_changes: bool = False
    """Whether the events lead to other files than those which the program has left."""
    turning_points: tuple[int, ...] = ()
    """Those of its `Space`, if the disk has filled up."""


class Recorder:
    """Stands in for *disk*, and records the calls that change it.

    Output is read before each call is made. It therefore follows every call that had returned when
    it was printed. With several threads it may follow some more, which promises less, not more.

    A call that may need space must first be admitted, as `Gate` describes.
    """

    def __init__(
        self,
        disk: StillDisk,
        injection: Injection | Filling | None = None,
        holds: Holds | None = None,
    ) -> None:
        self.events: list[Event] = []
        self.read_output: Callable[[], bytes] = bytes
        self.collect_stores: Callable[[], object] = lambda: None
        self._disk = disk
        self.space = Space(disk, *injection) if isinstance(injection, Filling) else None
        self._injection = injection if isinstance(injection, Injection) else None
        self._cuts: dict[int, int] = {}
        """The offsets at which the latest admitted calls run out of space, by their inodes."""
        self._holds = holds
        if holds:
            holds.read_output = self.buffer_output
        self._tickets = count()
        self._starts = SyncStarts()
        self._last_sync = 0
        self._has_printed = False
        self._output = bytearray()
        self._now = self._bytes = self._fallible = 0

    def __getattr__(self, name: str) -> Any:
        return partial(self._call, name) if name in METHODS else getattr(self._disk, name)

    def as_disk(self) -> Disk:
        """Return this object, for code that expects a disk."""
        return cast("Disk", self)

    def advance(self, now: int) -> None:
        """Set the time of the next calls."""
        self._now = now

    def admit_write(self, inode: int, offset: int, size: int) -> int:
        """Return how many of *size* bytes fit, or raise OSError."""
        if self._next_error():
            self._call("write", inode, offset, b"")
        fitting = self._fitting(inode, offset, size)
        return fitting or self._refuse("write", inode, offset, b"", size=size)

    def admit_fallocate(self, inode: int, mode: int, offset: int, length: int) -> int:
        """Return how many of *length* bytes fit, or raise OSError."""
        call = "fallocate", inode, mode, offset, length
        if self._next_error():
            self._call(*call)
        fitting = self._fitting(inode, offset, length) if pages_for(self._disk, *call) else length
        if fitting < (length if mode & ZERO_RANGE else 1):
            self._refuse(*call)
        return fitting

    def admit_name(self, kind: str, parent: int, name: bytes, target: bytes = b"") -> None:
        """Raise OSError if there is no space for a new directory or symlink."""
        pages = pages_for(self._disk, kind, parent, name, target)
        if self.space and self.space.grant(pages) < pages:
            self._refuse(kind, parent, name)

    def free_pages(self) -> int | None:
        """Return the free space of a disk that has filled up."""
        return self.space.free() if self.space else None

    def take(self, ended: Exit, gaps: tuple[Gap, ...], *, is_over: bool) -> Take:
        """Return what was recorded. *is_over* means that all the processes have exited."""
        unmodelled = self._disk.counts().unmodelled
        points = self.space.turning_points() if self.space else ()
        return Take(self.events, ended, unmodelled, not is_over, gaps, turning_points=points)

    def write(self, inode: int, offset: int, data: bytes | memoryview) -> int:
        """Record a write, and whether it was cut short."""
        self._call("write", inode, offset, data)
        if self._cuts.pop(inode, None) == (end := offset + len(data)):
            self.events.append(Event("write", (inode, end, b""), {}, self._now, SHORT))
        return len(data)

    def fallocate(self, inode: int, mode: int, offset: int, length: int) -> None:
        """Record an allocation. As on ext4, one that was cut short fails, but keeps its part."""
        self._call("fallocate", inode, mode, offset, length)
        if self._cuts.pop(inode, None) == offset + length:
            self._refuse("fallocate", inode, mode, offset, length)

    def buffer_output(self) -> None:
        """Take what the program has printed, so that it does not block."""
        data = self.read_output()
        if data and self._holds:
            self._holds.note_output()
        self._output += data
        self._charge(len(data))

    def record_output(self, *, is_complete: bool = False) -> None:
        """Record the whole lines that were printed. Half a line could promise something else."""
        self.buffer_output()
        if end := len(self._output) if is_complete else self._output.rfind(b"\n") + 1:
            self.events.append(Event(PRINT, (bytes(self._output[:end]),), {}, self._now))
            del self._output[:end]
            self._has_printed = True

    def request_sync(
        self,
        thread: int,
        done: Callable[[int], object],
        inode: int | None,
        data_only: bool = False,
        span: tuple[int, int] | None = None,
    ) -> None:
        """Begin a sync of *inode*, or of the whole disk, for which *thread* waits.

        Call *done* with the error number or 0 once it has finished, which may be at once.
        """
        scope = {"data_only": data_only, "span": span}
        try:
            if inode is None:
                self._call("write_back", asked=True)
            else:
                self._call("sync", inode, **scope)
        except OSError as error:
            done(error.errno or errno.EIO)
            return
        if not (self._holds and self._holds.enabled):
            done(0)
            return
        # The program cannot see what is durable, so only the recording needs the delay.
        sync = self.events.pop()
        changes = CHANGES & {event.name for event in self.events[self._last_sync :]}
        kind = inode and pattern_of(self._disk.path_of(inode)), changes, self._has_printed
        self._last_sync = len(self.events)
        begin = sync._replace(name=BEGIN_SYNC, options={**scope, "ticket": next(self._tickets)})
        self.events.insert(self._starts.insert(thread, len(self.events)), begin)
        self._holds.hold(thread, kind, partial(self._finish_sync, begin, sync, done))

    def _finish_sync(self, begin: Event, sync: Event, done: Callable[[int], object]) -> None:
        if self._holds and self._holds.seconds:
            self.collect_stores()
        self.record_output()
        events = self.events
        last = next(at for at in reversed(range(len(events))) if events[at].name != "close")
        if events[last] is begin:
            events[last] = sync
        else:
            options = {**sync.options, "ticket": begin.options["ticket"]}
            events.append(sync._replace(options=options, time=self._now))
        done(0)

    def _call(self, name: str, *args: Any, **options: Any) -> Any:
        if name != "close":  # The kernel reports a close late, so the output may be newer.
            self.record_output()
        args = tuple(bytes(one) if isinstance(one, memoryview) else one for one in args)
        self._charge(len(args[2]) if name == "write" else 0)
        error = ""
        if name in FALLIBLE:
            error = self._next_error()
            self._fallible += 1
        if self.space:
            self.space.count(name, *args)
        event = Event(name, args, options, self._now, error)
        result = self._disk.apply(event)
        self.events.append(event)
        if error:
            raise OSError(getattr(errno, error), error)
        return result

    def _next_error(self) -> str:
        """Return the error to inject into the next `FALLIBLE` call, if any."""
        injection = self._injection
        return injection.error if injection and injection.number == self._fallible else ""

    def _fitting(self, inode: int, offset: int, size: int) -> int:
        self._cuts.pop(inode, None)
        fitting = self.space.fitting(inode, offset, size) if self.space else size
        if fitting < size:
            self._cuts[inode] = offset + fitting
        return fitting

    def _refuse(self, name: str, inode: int, *args: Any, size: int = 0) -> NoReturn:
        """Fail for lack of space. A loop of retries is recorded once."""
        self._cuts.pop(inode, None)
        self.record_output()
        event = Event(name, (inode, *args), {}, 0, FULL)
        if self.events[-1:] != [event]:
            self.events.append(event)
        if self.space:
            self.space.note_refusal((name, event.args, size))
        raise OSError(errno.ENOSPC, FULL)

    def _charge(self, size: int) -> None:
        self._bytes += size
        if self._bytes > BYTES_MAX or len(self.events) >= CALLS_MAX:
            raise InvalidPlan(
                f"a recording holds at most {BYTES_MAX >> 20:,} MiB and {CALLS_MAX:,} calls; "
                "test a smaller piece of work"
            )


class ServingRecorder(Recorder):
    """A recorder that is the program's only disk, as with FUSE, and so admits each call itself."""

    _is_store = False

    def note_write(self, writer: int | None) -> None:
        """Note who makes the next write. See `SyncStarts`."""
        self._is_store = writer is None
        if self._holds and self._holds.enabled:
            self._starts.note_write(writer, len(self.events))

    def write(self, inode: int, offset: int, data: bytes | memoryview) -> int:
        """Write as much as fits. A store through a mapping has happened already, so it must fit."""
        size = len(data) if self._is_store else self.admit_write(inode, offset, len(data))
        return super().write(inode, offset, data[:size])

    def fallocate(self, inode: int, mode: int, offset: int, length: int) -> None:
        """Allocate as much as fits."""
        super().fallocate(inode, mode, offset, self.admit_fallocate(inode, mode, offset, length))

    def mkdir(self, parent: int, name: bytes, *rest: int) -> Attributes:
        """Create a directory, if it fits."""
        self.admit_name("mkdir", parent, name)
        return cast("Attributes", self._call("mkdir", parent, name, *rest))

    def symlink(self, parent: int, name: bytes, target: bytes, *owner: int) -> Attributes:
        """Create a symlink, if it fits."""
        self.admit_name("symlink", parent, name, target)
        return cast("Attributes", self._call("symlink", parent, name, target, *owner))

    def usage(self) -> Usage:
        """Return the size and the free space."""
        usage, pages = self._disk.usage(), self.free_pages()
        return usage if pages is None else usage._replace(free=pages * PAGE)


def wait_for(program: Program, holds: Holds, seconds: float) -> tuple[Exit, bool]:
    """Serve *program* and its *holds*. Return how it ended, and whether all its processes did."""
    program.watch(holds.timer, holds.tick)
    ended = Exit(None, "")
    for left in holds.allowance(seconds):
        if (ended := program.wait(left)).status is not None:
            break
    is_over = ended.status is not None and any(
        map(program.wait_for_all, holds.allowance(LINGER_SECONDS))
    )
    holds.enabled = False
    holds.release_all()
    return ended, is_over


def record(
    action: Action,
    disk: StillDisk,
    directory: Path,
    seconds: float,
    *,
    stdin: bytes = b"",
    acknowledges: bool = True,
    injection: Injection | Filling | None = None,
    slow_syncs: bool = False,
    watches_edge: bool = True,
    confine: Callable[[Mounts | None], object] = lambda _: None,
) -> Take:
    """Run *action* for up to *seconds*, with a copy of *disk* mounted on *directory*.

    The sandbox first calls *confine*.
    """

    def serve(mounts: Mounts | None, _: None) -> Take:
        assert mounts is not None
        confine(mounts)
        holds = Holds(slow_syncs)
        recorder = ServingRecorder(disk, injection, holds)
        drive = Drive(recorder.as_disk(), directory, mounts, select.epoll())
        drive.request_sync = recorder.request_sync
        drive.before_write = recorder.note_write
        if recorder.space:
            recorder.space.open_inodes = drive.open_inodes
        drive.mount()
        device = drive.device
        assert device is not None
        output, stdout = os.pipe()
        os.set_blocking(output, False)
        recorder.read_output = partial(read_available, output)
        interceptor = Interceptor(directory, slow_syncs=slow_syncs, watches_edge=watches_edge)
        holds.observer.ignored = interceptor.helpers

        def prepare() -> None:
            os.close(device)
            interceptor.install()

        program = Program(action, directory, stdin, stdout if acknowledges else None, prepare)
        program.watch(device, drive.serve)
        program.watch(output, recorder.buffer_output)
        ended, is_over = wait_for(program, holds, seconds)
        while is_over and device in dict(program.poller.poll(0)):
            drive.serve()
        recorder.record_output(is_complete=is_over)
        gaps = *holds.gaps(), *interceptor.gaps(has_lost_naming=drive.has_lost_naming)
        return recorder.take(ended, gaps, is_over=is_over)

    with closing(Sandbox(serve, needs_mounts=True)) as sandbox:
        sandbox.submit(None)
        return sandbox.result()
