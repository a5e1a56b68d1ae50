"""Stop some system calls of a process until another has seen them. See seccomp_unotify(2)."""

from __future__ import annotations

import ctypes
import errno
import platform
import re
import select
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from struct import Struct, pack
from typing import Final, NamedTuple

if sys.platform != "win32":
    import fcntl

    _LIBC: Final = ctypes.CDLL(None, use_errno=True)

FILE_SYNCS: Final = ("fsync", "fdatasync")
NAMINGS: Final = ("rename", "renameat", "renameat2", "link", "linkat")

_TABLE: Final = {  # on x86-64 and on arm64, with 0 for a call that does not exist
    "architecture": (0xC000_003E, 0xC000_00B7),
    "32-bit architecture": (0x4000_0003, 0x4000_0028),
    "32-bit sync": (36, 36),
    "32-bit syncfs": (344, 373),
    "seccomp": (317, 277),
    "sync": (162, 81),
    "syncfs": (306, 267),
    "sync_file_range": (277, 84),
    "fsync": (74, 82),
    "fdatasync": (75, 83),
    "rename": (82, 0),
    "renameat": (264, 38),
    "renameat2": (316, 276),
    "link": (86, 0),
    "linkat": (265, 37),
}
_COLUMN: Final = {"x86_64": 0, "aarch64": 1}.get(platform.machine())
_NUMBERS: Final = {
    name: row[_COLUMN] for name, row in _TABLE.items() if _COLUMN is not None and row[_COLUMN]
}

_INSTRUCTION: Final = Struct("=HBBI")  # operation, how many to skip if true and if false, operand
_LOAD, _IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_CALL, _ARCHITECTURE, _FOURTH_ARGUMENT = 0, 4, 40
_ALLOW, _NOTIFY = 0x7FFF_0000, 0x7FC0_0000
_WAIT_BEFORE, _WRITE_AND_WAIT = 0x1, 0x6  # flags of sync_file_range

_SET_NO_NEW_PRIVILEGES: Final = 38
_SET_MODE_FILTER: Final = 1
_NEW_LISTENER: Final = 1 << 3
_WAIT_KILLABLE: Final = 1 << 5  # since Linux 5.19
_KERNEL: Final = tuple(map(int, re.findall(r"\d+", platform.release())[:2]))
_OLDEST_KERNEL: Final = (5, 9)
"""Earlier kernels do not report that the last process with a filter has exited."""

_RECEIVE, _SEND = 0xC050_2100, 0xC018_2101
_NOTIFICATION: Final = Struct("=QI4xi12x6q")  # ID, thread, number of the call, arguments
_RESPONSE: Final = Struct("=Q12xI")  # ID, flags
_CONTINUE: Final = 1


class StoppedCall(NamedTuple):
    """A system call that waits for `resume`."""

    id: int
    thread: int
    name: str
    arguments: list[int]


def install_filter(more: Collection[str] = ()) -> int | None:
    """Stop `sync`, `syncfs`, a waiting `sync_file_range` and *more*, here and in all descendants.

    Return the descriptor that reports them, or None if the machine does not allow that.
    """
    if not _NUMBERS or sys.maxsize < 1 << 32:
        return None
    names = {"sync", "syncfs", *more}
    listener = _install(_NEW_LISTENER | _WAIT_KILLABLE, names)
    if listener is None and _KERNEL >= _OLDEST_KERNEL:
        # Any signal now interrupts a stopped call, so a slow fsync might never finish.
        listener = _install(_NEW_LISTENER, names.difference(FILE_SYNCS))
    return listener


def _install(flags: int, names: Collection[str]) -> int | None:
    numbers = [number for name, number in _NUMBERS.items() if name in names]
    program = [
        (_LOAD, 0, 0, _ARCHITECTURE),
        (_IF_EQUAL, 0, 5, _NUMBERS["32-bit architecture"]),
        (_LOAD, 0, 0, _CALL),
        (_IF_EQUAL, 2, 0, _NUMBERS["32-bit sync"]),
        (_IF_EQUAL, 1, 0, _NUMBERS["32-bit syncfs"]),
        (_RETURN, 0, 0, _ALLOW),
        (_RETURN, 0, 0, _NOTIFY),
        (_IF_EQUAL, 0, len(numbers) + 5, _NUMBERS["architecture"]),
        (_LOAD, 0, 0, _CALL),
        *((_IF_EQUAL, len(numbers) - at + 4, 0, number) for at, number in enumerate(numbers)),
        (_IF_EQUAL, 0, 3, _NUMBERS["sync_file_range"]),
        (_LOAD, 0, 0, _FOURTH_ARGUMENT),
        (_IF_EQUAL, 2, 0, _WRITE_AND_WAIT),
        (_IF_EQUAL, 1, 0, _WRITE_AND_WAIT | _WAIT_BEFORE),
        (_RETURN, 0, 0, _ALLOW),
        (_RETURN, 0, 0, _NOTIFY),
    ]
    code = ctypes.create_string_buffer(b"".join(_INSTRUCTION.pack(*step) for step in program))
    header = pack("HP", len(program), ctypes.addressof(code))
    arguments = _NUMBERS["seccomp"], _SET_MODE_FILTER, flags, header
    listener: int = _LIBC.syscall(*arguments)
    if listener < 0 and ctypes.get_errno() == errno.EACCES:
        # An ordinary user must give up setuid programs, which fail in our user namespace anyway.
        _LIBC.prctl(_SET_NO_NEW_PRIVILEGES, 1, 0, 0, 0)
        listener = _LIBC.syscall(*arguments)
    return listener if listener >= 0 else None


def stopped_calls(listener: int) -> Iterator[StoppedCall]:
    """Yield each watched call, until every process with the filter has exited."""
    names = {number: name.removeprefix("32-bit ") for name, number in _NUMBERS.items()}
    poller = select.poll()
    poller.register(listener, select.POLLIN)
    while not poller.poll()[0][1] & select.POLLHUP:
        try:
            notification = fcntl.ioctl(listener, _RECEIVE, bytes(_NOTIFICATION.size))
        except (FileNotFoundError, InterruptedError):  # the caller was killed, or we were paused
            continue
        identifier, thread, number, *arguments = _NOTIFICATION.unpack(notification)
        yield StoppedCall(identifier, thread, names[number], arguments)


def resume(listener: int, call: StoppedCall, *, is_done: bool) -> None:
    """Make *call* return 0 if it *is_done*. Otherwise, let the kernel execute it."""
    with suppress(FileNotFoundError):  # the caller was killed
        fcntl.ioctl(listener, _SEND, _RESPONSE.pack(call.id, 0 if is_done else _CONTINUE))
