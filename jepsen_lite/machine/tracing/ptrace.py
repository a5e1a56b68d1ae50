"""The requests of ptrace(2). Each raises ProcessLookupError if the thread has been killed."""

from __future__ import annotations

import ctypes
import os
import signal
from collections.abc import Callable
from functools import cache
from struct import Struct
from typing import Final, NamedTuple

from jepsen_lite.machine.tracing.numbers import NATIVE

EVENTS_OF_BIRTH: Final = frozenset({1, 2, 3})  # fork, vfork and clone
EVENT_EXEC: Final = 4
EVENT_SECCOMP: Final = 7
EVENT_STOP: Final = 128
WAIT_FOR_ALL: Final = 0x4000_0000

_CONT, _SYSCALL, _GETEVENTMSG, _GETREGSET, _SETREGSET = 7, 24, 0x4201, 0x4204, 0x4205
_SEIZE, _LISTEN, _GET_SYSCALL_INFO = 0x4206, 0x4208, 0x420E
_TRACESYSGOOD, _EXITKILL = 1, 1 << 20
_GENERAL_REGISTERS, _ARM_SYSTEM_CALL = 1, 0x404
_AT_EXIT, _AT_FILTER = 2, 3
_INFO: Final = Struct(
    "=B3xI8xQ7q"
)  # kind of stop, architecture, stack, number or result, arguments


class Entry(NamedTuple):
    """A call that the filter has stopped."""

    audit_code: int
    stack: int
    number: int
    arguments: list[int]


def seize(pid: int) -> None:
    """Trace *pid* and its future descendants. They are killed when the calling thread exits."""
    events = sum(1 << event for event in (*EVENTS_OF_BIRTH, EVENT_EXEC, EVENT_SECCOMP))
    _request(_SEIZE, pid, 0, events | _TRACESYSGOOD | _EXITKILL)


def resume(thread: int, signal_number: int = 0) -> None:
    """Let *thread* go on, and deliver the signal at which it has stopped."""
    _request(_CONT, thread, 0, signal_number)


def run_call(thread: int) -> None:
    """Let *thread* execute its call, and stop it again before the call returns."""
    _request(_SYSCALL, thread, 0, 0)


def is_end_of_call(status: int) -> bool:
    """Return whether a *status* from `waitpid` reports the stop that `run_call` asks for."""
    return os.WSTOPSIG(status) == signal.SIGTRAP | 0x80


def listen(thread: int) -> None:
    """Leave *thread* paused until its process gets SIGCONT."""
    _request(_LISTEN, thread, 0, 0)


def event_message(thread: int) -> int:
    """Return the ID of the new child after a birth, or the thread's old ID after an exec."""
    message = ctypes.c_ulong()
    _request(_GETEVENTMSG, thread, 0, ctypes.addressof(message))
    return message.value


def is_stopped(thread: int) -> bool:
    """Return whether *thread* still waits for us. Only SIGKILL can wake it."""
    try:
        event_message(thread)
    except ProcessLookupError:
        return False
    return True


def entry(thread: int) -> Entry:
    """Return the call that *thread* is about to make."""
    audit_code, stack, number, *arguments = _information(thread, _AT_FILTER)
    return Entry(audit_code, stack, number, arguments)


def result(thread: int) -> int:
    """Return the result of the call that *thread* has made. An error is negative."""
    return _information(thread, _AT_EXIT)[2]


def skip_call(thread: int) -> None:
    """Keep the kernel from executing the call that *thread* is about to make."""
    if NATIVE.number_register is None:
        set_register(thread, 0, -1, _ARM_SYSTEM_CALL)
    else:
        set_register(thread, NATIVE.number_register, -1)


def set_register(thread: int, index: int, value: int, kind: int = _GENERAL_REGISTERS) -> None:
    """Change one register of *thread*."""
    registers = (ctypes.c_int64 * 64)()
    vector = (ctypes.c_size_t * 2)(ctypes.addressof(registers), ctypes.sizeof(registers))
    _request(_GETREGSET, thread, kind, ctypes.addressof(vector))  # also sets the true length
    registers[index] = value
    _request(_SETREGSET, thread, kind, ctypes.addressof(vector))


def _information(thread: int, expected_stop: int) -> list[int]:
    buffer = ctypes.create_string_buffer(_INFO.size)
    _request(_GET_SYSCALL_INFO, thread, _INFO.size, ctypes.addressof(buffer))
    stop, *fields = _INFO.unpack(buffer.raw)
    if stop != expected_stop:  # Another thread has called exec, and has taken over this ID.
        raise ProcessLookupError
    return fields


def _request(request: int, thread: int, address: int, data: int) -> None:
    if _function()(request, thread, address, data) < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))


@cache
def _function() -> Callable[[int, int, int, int], int]:
    function = ctypes.CDLL(None, use_errno=True).ptrace
    function.argtypes = ctypes.c_int, ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p
    function.restype = ctypes.c_long
    return function
