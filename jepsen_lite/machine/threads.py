"""Find out from /proc what the threads of a tree of processes are waiting for. See proc(5).

Reading about a process can need its locks, or leave the reader to write back its mapped files. So
the thread that serves its disk may only call `is_alone`.
"""

from __future__ import annotations

import os
import platform
import re
import time
from collections import defaultdict
from collections.abc import Collection, Sequence
from contextlib import suppress
from ctypes import c_int
from enum import Enum, auto
from math import inf
from pathlib import Path
from struct import Struct
from typing import Final, NamedTuple

_NUMBERS: Final = {  # on x86-64 and on arm64
    "accept": (43, 202),
    "accept4": (288, 242),
    "clock_nanosleep": (230, 115),
    "epoll_pwait": (281, 22),
    "epoll_pwait2": (441, 441),
    "epoll_wait": (232, None),
    "fcntl": (72, 25),
    "flock": (73, 32),
    "futex": (202, 98),
    "io_getevents": (208, 4),
    "msgrcv": (70, 188),
    "nanosleep": (35, 101),
    "pause": (34, None),
    "poll": (7, None),
    "ppoll": (271, 73),
    "pselect6": (270, 72),
    "read": (0, 63),
    "readv": (19, 65),
    "recvfrom": (45, 207),
    "recvmsg": (47, 212),
    "restart_syscall": (219, 128),
    "rt_sigsuspend": (130, 133),
    "rt_sigtimedwait": (128, 137),
    "select": (23, None),
    "semop": (65, 193),
    "semtimedop": (220, 192),
    "sendmsg": (46, 211),
    "sendto": (44, 206),
    "wait4": (61, 260),
    "waitid": (247, 95),
    "write": (1, 64),
    "writev": (20, 66),
}
_COLUMN: Final = {"x86_64": 0, "aarch64": 1}.get(platform.machine())
_NAMES: Final = {row[_COLUMN]: name for name, row in _NUMBERS.items() if _COLUMN is not None}

# The argument that holds a call's timeout, or that points to it.
_MILLISECONDS_AT: Final = {"poll": 2, "epoll_wait": 3, "epoll_pwait": 3}
_TIME_AT: Final = {
    "clock_nanosleep": 2,
    "epoll_pwait2": 3,
    "futex": 3,
    "io_getevents": 4,
    "nanosleep": 0,
    "ppoll": 2,
    "pselect6": 4,
    "rt_sigtimedwait": 2,
    "select": 4,
    "semtimedop": 3,
}
_TIME: Final = Struct("=qq")
_TIMER_ABSTIME: Final = 1
_MAX_CLOCKS: Final = 16
_FUTEX_COMMAND, _FUTEX_CLOCK_REALTIME, _FUTEX_LOCK_PI = 0x7F, 0x100, 6

_TIMER_VALUE: Final = re.compile(rb"\nit_value: \((\d+), (\d+)\)")
_STATUS: Final = re.compile(rb"\nState:\s+(\S).*?\nPPid:\s+(\d+)", re.DOTALL)
_PROCESS_WAITS: Final = frozenset({b"do_wait", b"pipe_read", b"anon_pipe_read"})
_LISTS_CHILDREN: Final = Path("/proc/thread-self/children").exists()


class Thread(NamedTuple):
    """A thread at one moment. It has not run between two equal values, unless it is runnable."""

    id: int
    parent: int
    """The parent of its process."""
    is_runnable: bool
    """Whether it waits for nothing but a core, or its tracer."""
    switches: bytes
    """The kernel's counts of how often it has left a core."""
    is_stuck: bool = False
    """Whether it waits for a lock of the kernel, or for a real disk."""


class Reason(Enum):
    """What a thread is waiting for."""

    PROCESS = auto()
    """A child, or the other end of a pipe."""
    EVENT = auto()
    """A lock, a message, a signal or the like, perhaps with a timeout."""
    TIME = auto()
    OTHER = auto()
    """Something that may end at any moment, such as a page fault."""
    HIDDEN = auto()
    """The machine does not tell us."""


class Wait(NamedTuple):
    """The system call in which a thread sleeps, and for how many more *seconds* at most."""

    reason: Reason
    call: str = ""
    seconds: float = inf


def threads_below(root: int, ignored: Collection[int]) -> set[int]:
    """Return the threads of the descendants of *root*, except those of the *ignored* processes.

    Only the first thread of *root* may have children.
    """
    children = defaultdict(list) if _LISTS_CHILDREN else _all_children()
    found, processes = set(), [root]
    for process in processes:
        for thread in [root] if process == root else _numbers_in(f"/proc/{process}/task"):
            if process != root:
                found.add(thread)
            with suppress(OSError):
                listed = _read(f"/proc/{process}/task/{thread}/children")
                children[process] += map(int, listed.split())
        processes += set(children.pop(process, ())).difference(ignored)
    return found


def is_alone(thread: int, root: int, ignored: Collection[int]) -> bool:
    """Return True if all other `threads_below` *root* surely wait for a child or a pipe."""
    if not _LISTS_CHILDREN:
        return False
    if not (others := threads_below(root, ignored) - {thread}):
        return True
    # While we look, one of them can start a child or wake another.
    return (
        _wait_for_processes(others)
        and threads_below(root, ignored) - {thread} == others
        and _wait_for_processes(others)
    )


def state_of(thread: int) -> Thread | None:
    """Return the state of *thread*, unless it has exited and its parent can know that."""
    with suppress(OSError):
        status = _read(f"/proc/{thread}/status")
        match = _STATUS.search(status)
        if match and (match[1] not in b"ZX" or _awaits_tracer(thread, status)):
            switches = status.partition(b"\nvoluntary_ctxt_switches:")[2]
            return Thread(thread, int(match[2]), match[1] in b"RtZX", switches, match[1] == b"D")
    return None


def wait_of(thread: int) -> Wait:
    """Return what *thread* is waiting for."""
    try:
        number, *registers = _read(f"/proc/{thread}/syscall").split()
        if not registers or (call := _NAMES.get(int(number))) is None:
            return Wait(Reason.OTHER if _NAMES else Reason.HIDDEN, number.decode())
        arguments = [int(register, 16) for register in registers]
        if call == "restart_syscall":  # Under a tracer, even an ignored signal leads here.
            # The arguments are those of the interrupted call. The other calls start with a pointer.
            if arguments[0] >= _MAX_CLOCKS:
                return Wait(Reason.OTHER, call)
            call = "clock_nanosleep"
        seconds = min(_timeout(thread, call, arguments), _next_timer(thread, call, arguments))
        return Wait(_reason(thread, call, arguments), call, seconds)
    except PermissionError:
        return Wait(Reason.HIDDEN)
    except (OSError, ValueError):  # It has moved on, unless this kernel lacks the file.
        return Wait(Reason.OTHER if Path("/proc/self/syscall").exists() else Reason.HIDDEN)


def read_memory(thread: int, address: int, size: int) -> bytes:
    """Return up to *size* bytes of the memory of *thread*. Raise OSError if there are none."""
    memory = os.open(f"/proc/{thread}/mem", os.O_RDONLY)
    try:
        return os.pread(memory, size, address % (1 << 56))  # arm64 allows a tag in the top byte.
    finally:
        os.close(memory)


def _awaits_tracer(zombie: int, status: bytes) -> bool:
    """Return whether a tracer is about to reap *zombie*. Only then does its parent wake up.

    The first thread of a process cannot be reaped before the others. See ptrace(2).
    """
    has_to_stay = b"\nTgid:\t%d\n" % zombie in status and b"\nThreads:\t1\n" not in status
    return b"\nTracerPid:\t0\n" not in status and not has_to_stay


def _wait_for_processes(threads: Collection[int]) -> bool:
    try:
        return all(_read(f"/proc/{thread}/wchan") in _PROCESS_WAITS for thread in threads)
    except OSError:
        return False


def _reason(thread: int, call: str, arguments: Sequence[int]) -> Reason:
    match call:
        case "wait4" | "waitid":
            return Reason.PROCESS
        case "nanosleep" | "clock_nanosleep":
            return Reason.TIME
        case "select" | "pselect6" if not arguments[0]:
            return Reason.TIME
        case "read" | "readv" | "write" | "writev":
            target = str(Path(f"/proc/{thread}/fd/{arguments[0]}").readlink())
            if target.startswith("pipe:"):
                return Reason.PROCESS
            return Reason.OTHER if target.startswith("/") else Reason.EVENT
        case _:
            return Reason.EVENT


def _next_timer(thread: int, call: str, arguments: Sequence[int]) -> float:
    """Return the seconds until a timerfd can end this wait. See fdinfo in proc(5)."""
    if call in {"read", "readv"}:
        descriptors = [arguments[0]]
    elif "poll" in call or "select" in call:
        descriptors = _numbers_in(f"/proc/{thread}/fd")
    else:
        return inf
    seconds = inf
    for descriptor in descriptors:
        with suppress(OSError):
            if match := _TIMER_VALUE.search(_read(f"/proc/{thread}/fdinfo/{descriptor}")):
                seconds = min(seconds, int(match[1]) + int(match[2]) / 1e9 or inf)  # 0 is disarmed
    return seconds


def _timeout(thread: int, call: str, arguments: Sequence[int]) -> float:
    if call in _MILLISECONDS_AT:
        milliseconds = c_int(arguments[_MILLISECONDS_AT[call]]).value
        return inf if milliseconds < 0 else milliseconds / 1000
    if call not in _TIME_AT or not (address := arguments[_TIME_AT[call]]):
        return inf
    whole, part = _TIME.unpack(read_memory(thread, address, _TIME.size).ljust(_TIME.size, b"\0"))
    seconds: float = whole + part / (1e6 if call == "select" else 1e9)
    if call == "clock_nanosleep" and arguments[1] & _TIMER_ABSTIME:
        return seconds - time.clock_gettime(c_int(arguments[0]).value)
    if call == "futex" and (command := arguments[1] & _FUTEX_COMMAND):
        # Only FUTEX_WAIT, which is 0, takes a duration.
        is_real_time = command == _FUTEX_LOCK_PI or arguments[1] & _FUTEX_CLOCK_REALTIME
        return seconds - (time.time() if is_real_time else time.monotonic())
    return seconds


def _all_children() -> defaultdict[int, list[int]]:
    """Return the children of every process, for a kernel that does not list them."""
    children = defaultdict(list)
    for process in _numbers_in("/proc"):
        with suppress(OSError):
            if match := _STATUS.search(_read(f"/proc/{process}/status")):
                children[int(match[2])].append(process)
    return children


def _numbers_in(directory: str) -> list[int]:
    try:
        return [int(name) for name in os.listdir(directory) if name.isdigit()]  # noqa: PTH208
    except OSError:
        return []


def _read(path: str) -> bytes:
    """Return the content of a small file, in a fraction of the time that `Path` takes."""
    file = os.open(path, os.O_RDONLY)
    try:
        return b"".join(iter(lambda: os.read(file, 8192), b""))
    finally:
        os.close(file)
