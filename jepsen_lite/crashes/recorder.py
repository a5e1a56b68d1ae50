"""Run a program on a disk, and record its calls and its output in order."""

from __future__ import annotations

import errno
import mmap
import os
import select
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple, cast

from jepsen_lite.crashes.options import Action
from jepsen_lite.crashes.recording import METHODS, PRINT, Event, StillDisk
from jepsen_lite.crashes.sandbox import Exit, Program, Sandbox, read_available
from jepsen_lite.machine.disks.drive import Drive
from jepsen_lite.machine.disks.global_syncs import watch_syncs
from jepsen_lite.machine.disks.model import Disk
from jepsen_lite.machine.disks.mounts import Mounts
from jepsen_lite.plan import InvalidPlan

BYTES_MAX: Final = 1 << 30
CALLS_MAX: Final = 1_000_000
LINGER_SECONDS: Final = 5.0
"""How long processes in the background may go on after the program's first process has exited."""

FALLIBLE: Final = frozenset({"write", "fallocate", "sync"})


class Injection(NamedTuple):
    """An error, such as "EIO", for the `FALLIBLE` call with this number. The first is number 0."""

    number: int
    error: str


class Take(NamedTuple):
    """What was observed of one program."""

    events: list[Event]
    exit: Exit
    unmodelled: tuple[str, ...]
    left_processes: bool
    sees_global_syncs: bool


class Recorder:
    """Stands in for *disk*, and records the calls that change it.

    Output is read before each call is made. It therefore follows every call that had returned when
    it was printed. With several threads it may follow some more, which promises less, not more.
    """

    def __init__(self, disk: StillDisk, injection: Injection | None = None) -> None:
        self.events: list[Event] = []
        self.read_output: Callable[[], bytes] = bytes
        self._disk = disk
        self._injection = injection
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

    def buffer_output(self) -> None:
        """Take what the program has printed, so that it does not block."""
        data = self.read_output()
        self._output += data
        self._charge(len(data))

    def record_output(self, *, is_complete: bool = False) -> None:
        """Record the whole lines that were printed. Half a line could promise something else."""
        self.buffer_output()
        if end := len(self._output) if is_complete else self._output.rfind(b"\n") + 1:
            self.events.append(Event(PRINT, (bytes(self._output[:end]),), {}, self._now))
            del self._output[:end]

    def _call(self, name: str, *args: Any, **options: Any) -> Any:
        if name != "close":  # The kernel reports a close late, so the output may be newer.
            self.record_output()
        args = tuple(bytes(one) if isinstance(one, memoryview) else one for one in args)
        self._charge(len(args[2]) if name == "write" else 0)
        error = ""
        if name in FALLIBLE:
            if self._injection and self._injection.number == self._fallible:
                error = self._injection.error
            self._fallible += 1
        event = Event(name, args, options, self._now, error)
        result = self._disk.apply(event)
        self.events.append(event)
        if error:
            raise OSError(getattr(errno, error), error)
        return result

    def _charge(self, size: int) -> None:
        self._bytes += size
        if self._bytes > BYTES_MAX or len(self.events) >= CALLS_MAX:
            raise InvalidPlan(
                f"a recording holds at most {BYTES_MAX >> 20:,} MiB and {CALLS_MAX:,} calls; "
                "test a smaller piece of work"
            )


def record(
    action: Action,
    disk: StillDisk,
    directory: Path,
    seconds: float,
    *,
    stdin: bytes = b"",
    acknowledges: bool = True,
    injection: Injection | None = None,
) -> Take:
    """Run *action* for up to *seconds*, with a copy of *disk* mounted on *directory*."""

    def serve(mounts: Mounts | None, _: None) -> Take:
        assert mounts is not None
        recorder = Recorder(disk, injection)
        drive = Drive(recorder.as_disk(), directory, mounts, select.epoll())
        drive.mount()
        device = drive.device
        assert device is not None
        output, stdout = os.pipe()
        os.set_blocking(output, False)
        recorder.read_output = partial(read_available, output)
        missed_syncs = mmap.mmap(-1, 1)  # shared with the program's process

        def prepare() -> None:
            os.close(device)
            watch_syncs(directory, partial(missed_syncs.__setitem__, 0, 1))

        program = Program(action, directory, stdin, stdout if acknowledges else None, prepare)
        program.watch(device, drive.serve)
        program.watch(output, recorder.buffer_output)
        ended = program.wait(seconds)
        is_over = ended.status is not None and program.wait_for_all(LINGER_SECONDS)
        while is_over and device in dict(program.poller.poll(0)):
            drive.serve()
        recorder.record_output(is_complete=is_over)
        return Take(
            recorder.events, ended, disk.counts().unmodelled, not is_over, not missed_syncs[0]
        )

    with closing(Sandbox(serve, needs_mounts=True)) as sandbox:
        sandbox.submit(None)
        return sandbox.result()
