"""Intercepts the system calls of SQLite and Python that change files.

SQLite lets a program replace its system calls (`xSetSystemCall`,
https://sqlite.org/c3ref/vfs.html), and Python reports its own to an audit hook. A test can
therefore inspect a directory between any two calls, or fail one as a full disk would, without root
or strace.

Neither mechanism covers syncs. For those, this module replaces `os.fsync`, and the sync method of
each file that SQLite opens meanwhile (https://sqlite.org/c3ref/io_methods.html).
"""

from __future__ import annotations

import _sqlite3
import ctypes
import os
import sqlite3
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import cache, partial
from pathlib import Path
from typing import Any

import pytest

from tests.support.descriptors import refers_to

Hook = Callable[[str, int], None]
"""A function that is called before each system call, with its name and its descriptor or -1.

If the hook raises OSError, the call fails with that error, in SQLite as in Python.
"""

_CHANGING = {"open", "os.rename", "os.remove", "os.link", "os.mkdir", "os.rmdir", "os.truncate"}

_hooks: list[Hook] = []
_calling = threading.RLock()
"""Held while a hook runs. An idle writer thread may be in one just as its block ends."""


def _audit(event: str, _: tuple[object, ...]) -> None:
    if _hooks and event in _CHANGING:
        _call_hook(event, -1)


@cache
def _start_auditing() -> None:
    """Add the audit hook only when a test needs it, because it slows the process permanently."""
    sys.addaudithook(_audit)


def _call_hook(name: str, descriptor: int) -> None:
    with _calling:
        if _hooks:
            hook = _hooks.pop()  # do not report the hook's own calls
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
"""The calls that change a file, with the types of their results and arguments."""

_SET = ctypes.CFUNCTYPE(_int, _pointer, ctypes.c_char_p, _pointer)
_GET = ctypes.CFUNCTYPE(_pointer, _pointer, ctypes.c_char_p)


class _Methods(ctypes.Structure):
    _fields_ = (("version", ctypes.c_int), ("methods", ctypes.c_void_p * 18))


class _File(ctypes.Structure):
    """The first fields of SQLite's `unixFile`, whose layout has not changed for years."""

    _fields_ = (
        ("methods", ctypes.POINTER(_Methods)),
        ("vfs", ctypes.c_void_p),
        ("inode", ctypes.c_void_p),
        ("descriptor", ctypes.c_int),
    )


_XOPEN, _XSYNC = 0, 4  # their positions among the methods of a `sqlite3_vfs` and of a file
_OPEN = ctypes.CFUNCTYPE(_int, _pointer, _pointer, ctypes.POINTER(_File), _int, _pointer)
_SYNC = ctypes.CFUNCTYPE(_int, ctypes.POINTER(_File), _int)
_OPEN_DIRECTORY = ctypes.CFUNCTYPE(_int, ctypes.c_char_p, ctypes.POINTER(_int))

_hooked_tables: dict[int, tuple[_Methods, Any]] = {}
"""File method tables that report syncs, by the address of the table that each replaces.

They are never freed, because a file may stay open after its hook is removed.
"""


@contextmanager
def hooked(hook: Hook) -> Iterator[None]:
    """Call *hook* before each system call that changes or syncs a file, within the block.

    SQLite's syncs are reported only for files that it opened within the block.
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
    replace("openDirectory", _OPEN_DIRECTORY, _wrap_open_directory)
    xopen, fsync = vfs.contents.methods[_XOPEN], os.fsync
    kept.append(_OPEN(_wrap_open(_OPEN(xopen))))
    tables = vfs.contents.methods, sqlite_vfs(b"unix-none").contents.methods
    for methods in tables:
        methods[_XOPEN] = ctypes.cast(kept[-1], _pointer).value

    def hooked_fsync(descriptor: int) -> None:
        if _hooks:
            _call_hook("fsync", descriptor)
        fsync(descriptor)

    os.fsync = hooked_fsync
    _hooks.append(hook)
    try:
        yield
    finally:
        with _calling:
            _hooks.remove(hook)
        os.fsync = fsync
        for methods in tables:
            methods[_XOPEN] = xopen
        set_call(vfs, None, None)


def refusing(error: int, file: Path) -> AbstractContextManager[None]:
    """Make SQLite's writes to *file* fail with *error*, within the block."""

    def refuse(name: str, descriptor: int) -> None:
        if "write" in name and refers_to(descriptor, file):
            raise OSError(error, os.strerror(error))

    return hooked(refuse)


def sqlite_vfs(name: bytes | None = None) -> Any:
    """Return SQLite's OS interface, a `sqlite3_vfs`, or skip the test if it is inaccessible."""
    sqlite3.connect(":memory:").close()  # SQLite initializes itself on first use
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


def _wrap_open_directory(real: Any) -> Callable[..., int]:
    """Wrap `openDirectory` to report a sync, because SQLite opens a directory only to sync it."""

    def open_directory(path: bytes, descriptor: Any) -> int:
        result: int = real(path, descriptor)
        if not result and _hooks:
            with suppress(OSError):  # SQLite mostly ignores the result of this sync
                _call_hook("fsync", descriptor[0])
        return result

    return open_directory


def _wrap_open(real: Any) -> Callable[..., int]:
    """Wrap SQLite's `xOpen`, so that the files it opens report their syncs."""

    def open_file(vfs: int, path: int, file: Any, flags: int, flags_out: int) -> int:
        result: int = real(vfs, path, file, flags, flags_out)
        if not result:
            file.contents.methods = ctypes.pointer(_hooked_methods(file.contents.methods))
        return result

    return open_file


def _hooked_methods(real: Any) -> _Methods:
    address = ctypes.addressof(real.contents)
    if address not in _hooked_tables:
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

        hooked_sync = _SYNC(sync)
        methods.methods[_XSYNC] = ctypes.cast(hooked_sync, _pointer).value
        _hooked_tables[address] = methods, hooked_sync
    return _hooked_tables[address][0]
