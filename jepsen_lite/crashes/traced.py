"""Record a program with ptrace, in a real directory."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from pathlib import Path

from jepsen_lite.crashes import places
from jepsen_lite.crashes.holds import Holds
from jepsen_lite.crashes.options import Action
from jepsen_lite.crashes.recorder import Filling, Injection, Recorder, Take, wait_for
from jepsen_lite.crashes.recording import StillDisk
from jepsen_lite.crashes.sandbox import Program, Sandbox, read_available
from jepsen_lite.machine.disks.mounts import Mounts
from jepsen_lite.machine.tracing.filter import enter
from jepsen_lite.machine.tracing.steps import Sync
from jepsen_lite.machine.tracing.tracer import Tracer
from jepsen_lite.outcome.gaps import Gap, GapCode


class _TracedProgram(Program):
    """A program that *tracer* serves and reaps."""

    def __init__(
        self, action: Action, directory: Path, stdin: bytes, stdout: int | None, tracer: Tracer
    ) -> None:
        self._tracer = tracer
        gate, opener = os.pipe()

        def prepare() -> None:
            os.close(opener)
            os.read(gate, 1)
            os.close(gate)
            enter()

        super().__init__(action, directory, stdin, stdout, prepare)
        assert self._process.pid is not None
        tracer.attach(self._process.pid)
        os.close(gate)
        os.close(opener)

    def _reap(self) -> None:
        read_available(self._exits)
        for thread, status in self._tracer.serve().items():
            if thread == self._process.pid and self._status is None:
                self._status = status
        self._has_children = self._status is None or bool(self._tracer.threads)


def record(
    action: Action,
    disk: StillDisk,
    directory: Path,
    seconds: float,
    *,
    boot_id: str,
    stdin: bytes = b"",
    acknowledges: bool = True,
    injection: Injection | Filling | None = None,
    slow_syncs: bool = False,
    watches_edge: bool = True,  # noqa: ARG001  # unlike with FUSE, that disturbs no program
    confine: Callable[[Mounts | None], object] = lambda _: None,
) -> Take:
    """Run *action* for up to *seconds*, while *directory* holds the files of *disk*."""

    def trace() -> Take:
        holds = Holds(slow_syncs)
        recorder = Recorder(disk, injection, holds)
        outside: list[bytes] = []

        def on_sync(sync: Sync) -> None:
            done = partial(tracer.finish_sync, sync)
            recorder.request_sync(sync.thread, done, sync.inode, sync.data_only, sync.span)

        tracer = Tracer(
            recorder.as_disk(),
            directory,
            boot_id=boot_id,
            on_sync=on_sync,
            gate=recorder if injection else None,
            on_crossing=outside.append,
        )
        holds.observer.paused = tracer.paused
        if recorder.space:
            recorder.space.open_inodes = tracer.open_inodes
        output, stdout = os.pipe()
        os.set_blocking(output, False)
        recorder.read_output = partial(read_available, output)
        recorder.collect_stores = tracer.collect_stores
        program = _TracedProgram(action, directory, stdin, stdout if acknowledges else None, tracer)
        program.watch(output, recorder.buffer_output)
        ended, is_over = wait_for(program, holds, seconds)
        is_same = tracer.finish()
        recorder.record_output(is_complete=is_over)
        gaps = *holds.gaps(), *tracer.gaps, *_refusals(tracer, outside)
        return recorder.take(ended, gaps, is_over=is_over)._replace(has_missed_changes=not is_same)

    def serve(mounts: Mounts | None, _: None) -> Take:
        confine(mounts)
        with places.filled(mounts, directory, disk.walk()):
            return trace()

    with closing(Sandbox(serve)) as sandbox:
        sandbox.submit(None)
        return sandbox.result()


def _refusals(tracer: Tracer, outside: list[bytes]) -> Iterator[Gap]:
    """Yield the calls that failed only because of the test."""
    if outside:
        path = outside[0].decode(errors="replace")
        reason = f"a rename or a link failed, because {path} is outside the directory under test"
        yield Gap(GapCode.EDGE_CROSSED, "moves into or out of the directory", reason)
    for feature in sorted(tracer.refused):
        yield Gap(GapCode.CALL_REFUSED, feature, f"the ptrace recorder had to refuse {feature}")
