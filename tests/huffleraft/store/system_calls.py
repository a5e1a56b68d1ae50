"""What SQLite and Python are about to ask of the system, one call at a time.

SQLite lets its calls be replaced while it runs (`xSetSystemCall`, https://sqlite.org/c3ref/vfs.html),
and Python tells an audit hook of its own.  So a test can look at a directory between any two calls,
or answer one with an error that a real disk gives only when it is full, without root and strace.

Neither tells of syncs.  `os.fsync` is replaced for Python's, and for SQLite's the method by which
it syncs a file that it opens meanwhile (https://sqlite.org/c3ref/io_methods.html).
"""

from __future__ import annotations

import _sqlite3
import ctypes
import os
import sqlite3
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import cache, partial
from pathlib import Path
from typing import Any

import pytest

from tests.support.descriptors import refers_to

Hook = Callable[[str, int], None]
"""Told the call's name and, if it has one, its descriptor (else -1), before the call is made.

An OSError that it raises is the call's answer; Python's own calls are answered by it as well.
"""

_CHANGING = {"open", "os.rename", "os.remove", "os.link", "os.mkdir", "os.rmdir", "os.truncate"}

_hooks: list[Hook] = []


def _audit(event: str, _: tuple[object, ...]) -> None:
    if _hooks and event in _CHANGING:
        _call_hook(event, -1)


@cache
def _start_auditing() -> None:
    """Add the audit hook only when a test needs it, because it slows the process down for good."""
    sys.addaudithook(_audit)


def _call_hook(name: str, descriptor: int) -> None:
    hook = _hooks.pop()  # what the hook itself does is not told
    try:
        hook(name, descriptor)
    finally:
        _hooks.append(hook)


class _Vfs(ctypes.Structure):
    _fields_ = (
        ("version", ctypes.c_int),
        ("file_size", ctypes.c_int),
        ("path_max", ctypes.c_int),
        ("next", ctypes.c_void_p),
        ("name", ctypes.c_char_p),
        ("data", ctypes.c_void_p),
        ("methods", ctypes.c_void_p * 13),
        ("set_call", ctypes.c_void_p),
        ("get_call", ctypes.c_void_p),
        ("next_call", ctypes.c_void_p),
    )


_int, _long, _pointer = ctypes.c_int, ctypes.c_longlong, ctypes.c_void_p
_CALLS: dict[str, tuple[Any, ...]] = {
    "write": (ctypes.c_ssize_t, _int, _pointer, ctypes.c_size_t),
    "pwrite": (ctypes.c_ssize_t, _int, _pointer, ctypes.c_size_t, _long),
    "pwrite64": (ctypes.c_ssize_t, _int, _pointer, ctypes.c_size_t, _long),
    "ftruncate": (_int, _int, _long),
    "unlink": (_int, ctypes.c_char_p),
}
"""Those that change a file, with the types of their results and arguments."""

_SET = ctypes.CFUNCTYPE(_int, _pointer, ctypes.c_char_p, _pointer)
_GET = ctypes.CFUNCTYPE(_pointer, _pointer, ctypes.c_char_p)


class _Methods(ctypes.Structure):
    _fields_ = (("version", ctypes.c_int), ("methods", ctypes.c_void_p * 18))


class _File(ctypes.Structure):
    """What SQLite knows of an open file, as far as its `unixFile` has been the same for years."""

    _fields_ = (
        ("methods", ctypes.POINTER(_Methods)),
        ("vfs", ctypes.c_void_p),
        ("inode", ctypes.c_void_p),
        ("descriptor", ctypes.c_int),
    )


_XOPEN, _XSYNC = 0, 4  # where the two stand among the methods of a `sqlite3_vfs`, and of a file
_OPEN = ctypes.CFUNCTYPE(_int, _pointer, _pointer, ctypes.POINTER(_File), _int, _pointer)
_SYNC = ctypes.CFUNCTYPE(_int, ctypes.POINTER(_File), _int)
_OPEN_DIRECTORY = ctypes.CFUNCTYPE(_int, ctypes.c_char_p, ctypes.POINTER(_int))

_telling: dict[int, tuple[_Methods, Any]] = {}
"""Methods of files that tell of syncs, by the address of those that they stand for.

They are kept for good: a file may be open for longer than anybody listens.
"""


@contextmanager
def hooked(hook: Hook) -> Iterator[None]:
    """Have *hook* told of each call that changes or syncs a file, while the block runs.

    Of SQLite's syncs it is told if SQLite has opened the file within the block.
    """
    _start_auditing()
    vfs = sqlite_vfs()
    set_call, get_call = _SET(vfs.contents.set_call), _GET(vfs.contents.get_call)
    kept: list[Any] = []

    def replace(name: str, function: Any, through: Callable[[Any], Callable[..., int]]) -> None:
        address = get_call(vfs, name.encode())
        if address:
            kept.append(function(through(function(address))))
            set_call(vfs, name.encode(), ctypes.cast(kept[-1], _pointer))

    for name, types in _CALLS.items():
        replace(name, ctypes.CFUNCTYPE(*types, use_errno=True), partial(_through_hook, name))
    replace("openDirectory", _OPEN_DIRECTORY, _telling_of_directory)
    xopen, fsync = vfs.contents.methods[_XOPEN], os.fsync
    kept.append(_OPEN(_telling_of_syncs(_OPEN(xopen))))
    tables = vfs.contents.methods, sqlite_vfs(b"unix-none").contents.methods
    for methods in tables:
        methods[_XOPEN] = ctypes.cast(kept[-1], _pointer).value

    def told_fsync(descriptor: int) -> None:
        if _hooks:
            _call_hook("fsync", descriptor)
        fsync(descriptor)

    os.fsync = told_fsync
    _hooks.append(hook)
    try:
        yield
    finally:
        _hooks.remove(hook)
        os.fsync = fsync
        for methods in tables:
            methods[_XOPEN] = xopen
        set_call(vfs, None, None)


def refusing(error: int, file: Path) -> AbstractContextManager[None]:
    """Have SQLite's writes to *file* answered by *error*, while the block runs."""

    def refuse(name: str, descriptor: int) -> None:
        if "write" in name and refers_to(descriptor, file):
            raise OSError(error, os.strerror(error))

    return hooked(refuse)


def sqlite_vfs(name: bytes | None = None) -> Any:
    """SQLite's way to the system, a `sqlite3_vfs`; skips the test where it cannot be had."""
    sqlite3.connect(":memory:").close()  # SQLite knows its defaults once it was used
    library = ctypes.CDLL(getattr(_sqlite3, "__file__", None))
    try:
        find = library.sqlite3_vfs_find
    except AttributeError:
        pytest.skip("this Python hides the functions of its SQLite")
    find.restype = ctypes.POINTER(_Vfs)
    return find(name)


def _through_hook(name: str, real: Any) -> Callable[..., int]:
    def call(*arguments: Any) -> int:
        if _hooks:
            try:
                _call_hook(name, arguments[0] if isinstance(arguments[0], int) else -1)
            except OSError as error:
                ctypes.set_errno(error.errno or 0)
                return -1
        result: int = real(*arguments)
        return result

    return call


def _telling_of_directory(real: Any) -> Callable[..., int]:
    """SQLite opens a directory only to sync it."""

    def open_directory(path: bytes, descriptor: Any) -> int:
        result: int = real(path, descriptor)
        if not result and _hooks:
            with suppress(OSError):  # SQLite hardly looks at how this one went
                _call_hook("fsync", descriptor[0])
        return result

    return open_directory


def _telling_of_syncs(real: Any) -> Callable[..., int]:
    """SQLite's way to open a file, after which it tells when it syncs that one."""

    def open_file(vfs: int, path: int, file: Any, flags: int, flags_out: int) -> int:
        result: int = real(vfs, path, file, flags, flags_out)
        if not result:
            file.contents.methods = ctypes.pointer(_telling_methods(file.contents.methods))
        return result

    return open_file


def _telling_methods(real: Any) -> _Methods:
    address = ctypes.addressof(real.contents)
    if address not in _telling:
        methods = _Methods.from_buffer_copy(real.contents)
        real_sync = _SYNC(methods.methods[_XSYNC])

        def sync(file: Any, flags: int) -> int:
            if _hooks:
                try:
                    _call_hook("fsync", file.contents.descriptor)
                except OSError:
                    return sqlite3.SQLITE_IOERR_FSYNC
            result: int = real_sync(file, flags)
            return result

        told = _SYNC(sync)
        methods.methods[_XSYNC] = ctypes.cast(told, _pointer).value
        _telling[address] = methods, told
    return _telling[address][0]
