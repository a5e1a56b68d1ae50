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
from typing import Final, NamedTuple, TypeAlias

if sys.platform != "win32":
    import fcntl

    _LIBC: Final = ctypes.CDLL(None, use_errno=True)

FILE_SYNCS: Final = ("fsync", "fdatasync")
NAMINGS: Final = ("rename", "renameat", "renameat2", "link", "linkat")
OTHER_RANGE_SYNC: Final = "other sync_file_range"
"""One that waits for the writes of an earlier call, or that has a 32-bit program's arguments."""

_TABLE: Final = {  # on x86-64 and on arm64, with 0 for a call that does not exist
    "architecture": (0xC000_003E, 0xC000_00B7),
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
_TABLE_32: Final = {  # on i386 and on arm
    "architecture": (0x4000_0003, 0x4000_0028),
    "sync": (36, 36),
    "syncfs": (344, 373),
    OTHER_RANGE_SYNC: (314, 341),
    "rename": (38, 38),
    "renameat": (302, 329),
    "renameat2": (353, 382),
    "link": (9, 9),
    "linkat": (303, 330),
}
_COLUMN: Final = {"x86_64": 0, "aarch64": 1}.get(platform.machine())
_NUMBERS, _NUMBERS_32 = (
    {name: row[_COLUMN] for name, row in table.items() if _COLUMN is not None and row[_COLUMN]}
    for table in (_TABLE, _TABLE_32)
)

_INSTRUCTION: Final = Struct("=HBBI")  # operation, how many to skip if true and if false, operand
_Program: TypeAlias = list[tuple[int, int, int, int]]
_LOAD, _IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_CALL, _ARCHITECTURE, _FOURTH_ARGUMENT = 0, 4, 40
_ALLOW, _NOTIFY = 0x7FFF_0000, 0x7FC0_0000
_WRITES_AND_WAITS, _WAITS_FOR_EARLIER = (6, 7), (1, 3, 4, 5)
"""Flags of `sync_file_range`, where 1 waits before, 2 writes, and 4 waits after."""

_SET_NO_NEW_PRIVILEGES: Final = 38
_SET_MODE_FILTER: Final = 1
_NEW_LISTENER: Final = 1 << 3
_WAIT_KILLABLE: Final = 1 << 5  # since Linux 5.19
_KERNEL: Final = tuple(map(int, re.findall(r"\d+", platform.release())[:2]))
_OLDEST_KERNEL: Final = (5, 9)
"""Earlier kernels do not report that the last process with a filter has exited."""

_RECEIVE, _SEND = 0xC050_2100, 0xC018_2101
_NOTIFICATION: Final = Struct("=QI4xiI8x6q")  # ID, thread, call, architecture, arguments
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
    waits = _WRITES_AND_WAITS + _WAITS_FOR_EARLIER * (OTHER_RANGE_SYNC in names)
    native, narrow = (
        _stop_if(_CALL, [number for name, number in numbers.items() if name in names])
        for numbers in (_NUMBERS, _NUMBERS_32)
    )
    native += _only_if(_CALL, _NUMBERS["sync_file_range"], _stop_if(_FOURTH_ARGUMENT, waits))
    program = [
        *_only_if(_ARCHITECTURE, _NUMBERS["architecture"], native),
        *_only_if(_ARCHITECTURE, _NUMBERS_32["architecture"], narrow),
        (_RETURN, 0, 0, _ALLOW),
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


def _only_if(field: int, value: int, body: _Program) -> _Program:
    return [(_LOAD, 0, 0, field), (_IF_EQUAL, 0, len(body), value), *body]


def _stop_if(field: int, values: Collection[int]) -> _Program:
    return [step for one in values for step in _only_if(field, one, [(_RETURN, 0, 0, _NOTIFY)])]


def stopped_calls(listener: int) -> Iterator[StoppedCall]:
    """Yield each watched call, until every process with the filter has exited."""
    names = {
        (numbers["architecture"], number): name
        for numbers in (_NUMBERS, _NUMBERS_32)
        for name, number in numbers.items()
    }
    poller = select.poll()
    poller.register(listener, select.POLLIN)
    while not poller.poll()[0][1] & select.POLLHUP:
        try:
            notification = fcntl.ioctl(listener, _RECEIVE, bytes(_NOTIFICATION.size))
        except (FileNotFoundError, InterruptedError):  # the caller was killed, or we were paused
            continue
        identifier, thread, number, architecture, *arguments = _NOTIFICATION.unpack(notification)
        name = names[architecture, number]
        if name == "sync_file_range" and arguments[3] & 0xFFFF_FFFF in _WAITS_FOR_EARLIER:
            name = OTHER_RANGE_SYNC
        yield StoppedCall(identifier, thread, name, arguments)


def resume(listener: int, call: StoppedCall, *, is_done: bool) -> None:
    """Make *call* return 0 if it *is_done*. Otherwise, let the kernel execute it."""
    with suppress(FileNotFoundError):  # the caller was killed
        fcntl.ioctl(listener, _SEND, _RESPONSE.pack(call.id, 0 if is_done else _CONTINUE))
