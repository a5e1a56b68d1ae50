"""Run a node under a sampling profiler: `python -m benchmarks.sampling FOLDER -- serve ...`.

The operating system sends a signal after every millisecond or two of CPU time. The handler charges
each thread's CPU time since the previous signal to the code that the thread is running now. The
results therefore exclude waiting, and add up to the CPU time that the system reports. Calls are not
traced, so the program slows down by only a few percent.

A sample is charged to the innermost stack frame that belongs to a part listed in `PARTS`. Time in
the standard library or in MessagePack is therefore charged to the caller. So is time in C code,
which has no frames. System calls are C code, and their caller is the event loop.

On SIGUSR1, the profiler writes its samples to a file in FOLDER and resets them.
"""

from __future__ import annotations

import json
import os
import signal
import sys
import threading
import time
from collections import defaultdict
from pathlib import Path
from types import CodeType, FrameType
from typing import Final

from huffleraft.system.thread_frames import current_frames

_INTERVAL: Final = 0.002
"""The sampling interval, in seconds of the process's CPU time."""

PARTS: Final = (
    ("/huffleraft/node/http/", "HTTP"),
    ("/huffleraft/node/runtime/peers/frames.py", "codec"),
    ("/huffleraft/node/runtime/peers/message_frames.py", "codec"),
    ("/huffleraft/node/codec/", "codec"),
    ("/huffleraft/core/invariants/", "checks of each step"),
    ("/huffleraft/core/", "core step"),
    ("/huffleraft/node/kv/", "kv"),
    ("/huffleraft/node/machine/", "kv"),
    ("/huffleraft/system/socket_stream.py", "event loop"),
    ("/huffleraft/node/store/", "store"),
    ("/huffleraft/node/runtime/", "runtime"),
    ("/huffleraft/raftstore/", "runtime"),
    ("/huffleraft/node/service/", "runtime"),
    ("/asyncio/", "event loop"),
    ("/anyio/", "event loop"),
    ("/concurrent/", "event loop"),
    ("/threading.py", "event loop"),
)
"""Maps a fragment of a source file's path to a part of the program. The first match wins."""

_CALLS: Final = {
    "send": "sending",
}
"""Event loop functions that do little more than one system call, and are reported separately."""

ELSEWHERE: Final = "elsewhere"


class Sampler:
    """Adds up the CPU time of all threads by the code that they are running."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._main = threading.get_ident()
        self._seconds: defaultdict[tuple[str, str, str], float] = defaultdict(float)
        self._cpu_used: dict[int, float] = {}
        self._places: dict[CodeType, tuple[str, str] | None] = {}
        self._dumps = 0

    def start(self) -> None:
        """Start sampling. Must be called from the main thread."""
        signal.signal(signal.SIGPROF, self._sample)
        signal.signal(signal.SIGUSR1, self._dump)
        signal.setitimer(signal.ITIMER_PROF, _INTERVAL, _INTERVAL)

    def _sample(self, _signum: int, here: FrameType | None) -> None:
        frames = current_frames()
        for thread, frame in frames.items():
            cpu_used = time.clock_gettime(time.pthread_getcpuclockid(thread))
            spent = cpu_used - self._cpu_used.get(thread, 0.0)
            if spent:
                self._cpu_used[thread] = cpu_used
                main = thread == self._main
                place = self._place(here if main else frame)
                self._seconds["main" if main else "others", *place] += spent
        for gone in self._cpu_used.keys() - frames.keys():
            del self._cpu_used[gone]  # a new thread may reuse this identifier
        self._cpu_used[self._main] = time.thread_time()  # exclude the time spent in this handler

    def _place(self, frame: FrameType | None) -> tuple[str, str]:
        """Return the part and the function to charge for a stack whose top is *frame*."""
        while frame is not None:
            code = frame.f_code
            try:
                place = self._places[code]
            except KeyError:
                place = self._places[code] = _place_of(code)
            if place is not None:
                return place
            frame = frame.f_back
        return ELSEWHERE, ""

    def _dump(self, _signum: int, _frame: FrameType | None) -> None:
        rows = [[*where, seconds] for where, seconds in self._seconds.items()]
        self._seconds.clear()
        self._dumps += 1
        draft = self._folder / f"{os.getpid()}.draft"
        draft.write_text(json.dumps(rows), encoding="utf-8")
        draft.rename(dump_path(self._folder, os.getpid(), self._dumps))


def dump_path(folder: Path, pid: int, number: int) -> Path:
    """Return the path of dump *number* of process *pid*. Dumps are numbered from 1."""
    return folder / f"{pid}.{number}.json"


def _place_of(code: CodeType) -> tuple[str, str] | None:
    path = code.co_filename.replace(os.sep, "/")
    for within, part in PARTS:
        if within in path:
            where = f"{'/'.join(path.rsplit('/', 2)[-2:])}:{code.co_name}"
            if part == "event loop":
                return f"{part}: {_CALLS.get(code.co_name, 'tasks and callbacks')}", where
            return part, where
    return None


def main() -> None:
    """Run huffleraft's command line with the profiler enabled."""
    match sys.argv[1:]:
        case [folder, "--", *arguments]:
            Sampler(Path(folder)).start()
        case _:
            sys.exit("usage: python -m benchmarks.sampling FOLDER -- ARGUMENTS")
    from huffleraft.cli import main as huffleraft  # noqa: PLC0415  # profile the import too

    sys.argv = ["huffleraft", *arguments]
    huffleraft()


if __name__ == "__main__":
    main()
