"""Serve the stops of the traced threads, and run their calls one at a time."""

from __future__ import annotations

import os
import signal
import sys
import traceback
import warnings
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

from jepsen_lite.machine.disks.model import Disk
from jepsen_lite.machine.tracing import ptrace
from jepsen_lite.machine.tracing.call import Call
from jepsen_lite.machine.tracing.filter import enter
from jepsen_lite.machine.tracing.gate import Gate
from jepsen_lite.machine.tracing.handlers import Handlers
from jepsen_lite.machine.tracing.steps import Run, Steps, Sync

if sys.platform != "win32":
    import resource

_STOPS_AT_ONCE: Final = 64
_DESCRIPTORS_WANTED: Final = 1 << 16


class _Progress(NamedTuple):
    """A call whose handler waits for the result of *step*."""

    call: Call
    steps: Steps
    step: Run | Sync


class Tracer:
    """Repeats on *disk* what processes do in *directory*, which must start with the same files.

    The processes see *boot_id* as the machine's boot ID. If there is an *on_sync*, it gets each
    sync, and must apply it and call `finish_sync`, at once or later. A *gate* can refuse or shorten
    calls. A rename or a link across the edge of *directory* fails, and counts as unmodelled, unless
    there is an *on_crossing* to get the path outside.

    Use a tracer from one thread only. It reaps all children of this process.
    """

    def __init__(
        self,
        disk: Disk,
        directory: Path,
        *,
        boot_id: str | None = None,
        on_sync: Callable[[Sync], object] | None = None,
        gate: Gate | None = None,
        on_crossing: Callable[[bytes], object] | None = None,
    ) -> None:
        self._handlers = Handlers(disk, directory, boot_id, gate, on_crossing)
        self.threads: set[int] = set()
        self.paused: set[int] = set()
        """The threads that wait for SIGCONT. In /proc, they seem to wait for us."""
        self.refused = self._handlers.refused
        """The features that a process asked for and did not get, such as "io_uring"."""
        self.gaps = self._handlers.gaps
        """The calls that may have made more durable than the model knows."""
        self._on_sync = on_sync or (lambda sync: self.finish_sync(sync, sync.apply(disk)))
        self._in_progress: dict[int, _Progress] = {}
        self._running_alone: int | None = None
        self._queue: list[int] = []
        """The threads that have stopped before or after a call, and wait for their handlers."""

    def attach(self, pid: int) -> None:
        """Trace the child *pid*, which must call `filter.enter` afterwards. May raise OSError."""
        ptrace.seize(pid)
        self.threads.add(pid)
        soft, hard = _first_file_limits()  # We keep the files of all processes open.
        resource.setrlimit(
            resource.RLIMIT_NOFILE, (max(soft, min(hard, _DESCRIPTORS_WANTED)), hard)
        )

    def spawn(self, main: Callable[[], object]) -> int:
        """Call *main* in a new, traced process, and return its ID. May raise OSError."""
        gate, opener = os.pipe()
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            pid = os.fork()
        if pid == 0:
            try:
                os.close(opener)
                if os.read(gate, 1):
                    resource.setrlimit(resource.RLIMIT_NOFILE, _first_file_limits())
                    enter()
                    main()
                    os._exit(0)
            except Exception:  # noqa: BLE001  # it must not return into the parent's code
                traceback.print_exc()
            finally:
                os._exit(1)
        try:
            self.attach(pid)
            os.write(opener, b".")
        finally:
            os.close(gate)
            os.close(opener)
            if pid not in self.threads:
                os.waitpid(pid, 0)
        return pid

    def serve(self) -> dict[int, int]:
        """Serve what SIGCHLD has announced, and return the exit code of each thread that is gone.

        A busy program never runs out of stops, so this may return early and raise SIGCHLD again.
        """
        changes: list[tuple[int, int]] = []
        while len(changes) < _STOPS_AT_ONCE and (ready := _ready()):
            changes += ready
            for thread, status in ready:
                self.handle(thread, status)
        if len(changes) >= _STOPS_AT_ONCE:
            signal.raise_signal(signal.SIGCHLD)
        return {
            thread: os.waitstatus_to_exitcode(status)
            for thread, status in changes
            if not os.WIFSTOPPED(status)
        }

    def handle(self, thread: int, status: int) -> None:
        """Serve one result of `waitpid`."""
        self.paused.discard(thread)
        if os.WIFSTOPPED(status):
            self.threads.add(thread)
            with suppress(ProcessLookupError):  # `waitpid` will report its death
                self._handle_stop(thread, status)
        else:
            self.threads.discard(thread)
            if os.WIFSIGNALED(status):  # Nothing reports the old ID of a thread in an exec.
                self.threads -= {
                    other
                    for other in self.threads
                    if not (other in self._in_progress or other in self._queue or _is_traced(other))
                }
            self._abandon_call(thread)
            if thread in (writers := self._handlers.mappings.writers):
                writers.remove(thread)
                self.collect_stores()
        while self._queue and self._running_alone is None:
            with suppress(ProcessLookupError):
                self._take_turn(self._queue.pop(0))

    def finish_sync(self, sync: Sync, error: int = 0) -> None:
        """Let *sync* return, with an error number or 0. Its thread may have been killed."""
        progress = self._in_progress.get(sync.thread)
        if progress and progress.step is sync:
            with suppress(ProcessLookupError):
                self._advance(progress.call, progress.steps, -error)

    def collect_stores(self) -> None:
        """Pass on the new stores through mappings, as happens anyway when a sync begins."""
        if self._running_alone is None:  # The data of a write in flight would look like a store.
            with suppress(OSError):  # A full disk reports itself.
                self._handlers.mappings.collect()

    def open_inodes(self) -> set[int]:
        """Return the files that are open, or mapped for writing."""
        return self._handlers.open_inodes(self.threads)

    def finish(self, *, compare: bool = True) -> bool:
        """Kill the remaining processes, and return whether the disk matches the directory.

        Turn *compare* off if other processes may rightly have changed the directory.
        """
        killed: set[int] = set()
        with suppress(ChildProcessError):
            while self.threads:
                for thread in self.threads - killed:
                    with suppress(ProcessLookupError):
                        os.kill(thread, signal.SIGKILL)
                    killed.add(thread)
                self.handle(*os.waitpid(-1, ptrace.WAIT_FOR_ALL))
        return self._handlers.finish(compare=compare)

    def _handle_stop(self, thread: int, status: int) -> None:
        event, signal_number = status >> 16, os.WSTOPSIG(status)
        if event == ptrace.EVENT_SECCOMP or ptrace.is_end_of_call(status):
            if thread == self._running_alone:
                self._take_turn(thread)
            else:
                self._queue.append(thread)
        elif event == ptrace.EVENT_STOP and signal_number != signal.SIGTRAP:
            ptrace.listen(thread)
            self.paused.add(thread)
        elif event == ptrace.EVENT_EXEC:
            # The caller now has the ID of its process, whose first thread died without a report.
            self._abandon_call(thread)
            self.threads -= {ptrace.event_message(thread)} - {thread}
            ptrace.resume(thread)
        elif event in ptrace.EVENTS_OF_BIRTH:
            if _is_traced(child := ptrace.event_message(thread)):  # It may be gone already.
                self.threads.add(child)
            if thread in self._in_progress:  # Its handler waits for the end of this call.
                ptrace.run_call(thread)
            else:
                ptrace.resume(thread)
        else:
            ptrace.resume(thread, 0 if event else signal_number)

    def _take_turn(self, thread: int) -> None:
        if progress := self._in_progress.get(thread):
            self._advance(progress.call, progress.steps, ptrace.result(thread))
        else:
            self._handlers.release_unused(self.threads)
            call = Call(thread)
            self._advance(call, self._handlers.follow(call), None)

    def _advance(self, call: Call, steps: Steps, result: int | None) -> None:
        """Give a handler the *result* of its last step, and start its next one."""
        self._end_step(call.thread)
        try:
            step = steps.send(result)
        except StopIteration:
            ptrace.resume(call.thread)
            return
        self._in_progress[call.thread] = _Progress(call, steps, step)
        if isinstance(step, Sync):
            self._on_sync(step)
            return
        if step is Run.ALONE:
            self._running_alone = call.thread
        call.has_run = True
        ptrace.run_call(call.thread)

    def _end_step(self, thread: int) -> _Progress | None:
        if thread == self._running_alone:
            self._running_alone = None
        return self._in_progress.pop(thread, None)

    def _abandon_call(self, thread: int) -> None:
        """Record what the call of a dead thread has done."""
        if thread in self._queue:
            self._queue.remove(thread)
        if progress := self._end_step(thread):
            if isinstance(progress.step, Run):
                next(progress.steps, None)
            progress.steps.close()


@cache
def _first_file_limits() -> tuple[int, int]:
    """Return the limits on open files from before a tracer raised them."""
    return resource.getrlimit(resource.RLIMIT_NOFILE)


def _ready() -> list[tuple[int, int]]:
    """Return all waiting reports. If we served each at once, one thread could starve the others."""
    reports = []
    with suppress(ChildProcessError):
        while (report := os.waitpid(-1, os.WNOHANG | ptrace.WAIT_FOR_ALL))[0]:
            reports.append(report)
    return reports


def _is_traced(thread: int) -> bool:
    try:
        os.waitid(os.P_PID, thread, os.WEXITED | os.WNOHANG | os.WNOWAIT | ptrace.WAIT_FOR_ALL)
    except ChildProcessError:
        return False
    return True
