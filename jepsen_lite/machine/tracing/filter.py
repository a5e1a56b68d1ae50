"""The seccomp filter that passes all but the harmless calls to the tracer. See seccomp(2)."""

from __future__ import annotations

import ctypes
import os
from struct import pack
from typing import Final, NamedTuple

from jepsen_lite.machine.tracing.numbers import NATIVE

CLONE_UNTRACED: Final = 0x80_0000

_LOAD, _AND, _IF_EQUAL, _IF_ABOVE, _IF_AT_LEAST, _RETURN = 0x20, 0x54, 0x15, 0x25, 0x35, 0x06
_NUMBER, _ARCHITECTURE, _ARGUMENTS = 0, 4, 16
_SET_SECCOMP, _SET_NO_NEW_PRIVILEGES, _MODE_FILTER = 22, 38, 2


class _Instruction(NamedTuple):
    operation: int
    operand: int
    skip_if_true: int = 0
    skip_if_false: int = 0


_ALLOW: Final = _Instruction(_RETURN, 0x7FFF_0000)
_TRACE: Final = _Instruction(_RETURN, 0x7FF0_0000)


class _Condition(NamedTuple):
    """Decides about a call by comparing some bits of one argument with a value."""

    argument: int
    mask: int
    value: int
    if_equal: _Instruction = _TRACE
    otherwise: _Instruction = _ALLOW


_CONDITIONS: Final = {
    "mmap": _Condition(3, 0x21, 0x01),  # MAP_SHARED without MAP_ANONYMOUS
    "mprotect": _Condition(2, 0x2, 0x2),  # PROT_WRITE
    "pkey_mprotect": _Condition(2, 0x2, 0x2),
    "madvise": _Condition(2, 0xFFFF_FFFF, 9),  # MADV_REMOVE
    "clone": _Condition(0, CLONE_UNTRACED, CLONE_UNTRACED),
    "fcntl": _Condition(1, 0xFFFF_FFFF, 1024),  # F_SETLEASE
    "seccomp": _Condition(1, 0x8, 0x8),  # a new listener, which would get calls instead of us
    "ioctl": _Condition(1, 0xFF00, 0x5400, _ALLOW, _TRACE),  # terminals, and FIOCLEX and the like
}


def enter() -> None:
    """Install the filter in this process. Unless a tracer has attached, most calls then fail."""
    # LeakSanitizer attaches to its own process at the exit, and fails if that has a tracer.
    os.environ["LSAN_OPTIONS"] = f"{os.environ.get('LSAN_OPTIONS', '')}:detect_leaks=0".lstrip(":")
    program = [
        pack("=HBBI", step.operation, step.skip_if_true, step.skip_if_false, step.operand)
        for step in _program()
    ]
    code = ctypes.create_string_buffer(b"".join(program))
    header = pack("HP", len(program), ctypes.addressof(code))
    prctl = ctypes.CDLL(None, use_errno=True).prctl
    if prctl(_SET_SECCOMP, _MODE_FILTER, header, 0, 0) < 0:
        prctl(_SET_NO_NEW_PRIVILEGES, 1, 0, 0, 0)  # An ordinary user must give up setuid programs.
        if prctl(_SET_SECCOMP, _MODE_FILTER, header, 0, 0) < 0:
            raise OSError(ctypes.get_errno(), "cannot install a seccomp filter")


def _program() -> list[_Instruction]:
    program = [
        _Instruction(_LOAD, _ARCHITECTURE),
        _Instruction(_IF_EQUAL, NATIVE.audit_code, skip_if_true=1),
        _TRACE,
        _Instruction(_LOAD, _NUMBER),
    ]
    harmless = set(NATIVE.harmless.values())
    firsts = sorted(number for number in harmless if number - 1 not in harmless)
    lasts = sorted(number for number in harmless if number + 1 not in harmless)
    for first, last in zip(firsts, lasts, strict=True):
        program += [
            _Instruction(_IF_AT_LEAST, first, skip_if_false=2),
            _Instruction(_IF_ABOVE, last, skip_if_true=1),
            _ALLOW,
        ]
    for name, condition in _CONDITIONS.items():
        program += [
            _Instruction(_IF_EQUAL, NATIVE.others[name], skip_if_false=5),
            _Instruction(_LOAD, _ARGUMENTS + 8 * condition.argument),
            _Instruction(_AND, condition.mask),
            _Instruction(_IF_EQUAL, condition.value, skip_if_false=1),
            condition.if_equal,
            condition.otherwise,
        ]
    return [*program, _TRACE]
