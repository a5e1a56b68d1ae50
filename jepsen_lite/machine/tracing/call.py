"""A stopped system call, and what its arguments mean to the thread that made it.

The tracer keeps no table of descriptors, offsets or working directories. It reads them from /proc.
"""

from __future__ import annotations

import ctypes
import errno
import os
import stat
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Final, NamedTuple

from jepsen_lite.machine.tracing import ptrace
from jepsen_lite.machine.tracing.numbers import NATIVE

AT_FDCWD: Final = -100

_NAMES: Final = {number: name for name, number in NATIVE.others.items()}
_PATH_BYTES_MAX: Final = 4096
_SYMLINKS_MAX: Final = 40
WITHOUT_TAG: Final = (1 << 56) - 1  # arm64 ignores the highest byte of an address


class OpenFile(NamedTuple):
    """The state of a descriptor."""

    position: int
    flags: int


class Call:
    """The call at which the filter has stopped *thread*."""

    def __init__(self, thread: int) -> None:
        entry = ptrace.entry(thread)
        self.thread = thread
        self.stack = entry.stack
        self.arguments = entry.arguments
        self.name = _NAMES.get(entry.number) or f"system call {entry.number}"
        if entry.audit_code != NATIVE.audit_code:
            self.name = "a 32-bit system call"
        self.has_run = self.is_skipped = False
        self.has_path = False
        self._undo: list[Callable[[], object]] = []

    def set_result(self, result: int) -> None:
        """Make the call return *result*. If it has not run yet, it never will."""
        if not self.has_run:
            ptrace.skip_call(self.thread)
            self.is_skipped = True
        ptrace.set_register(self.thread, NATIVE.result_register, result)

    def set_argument(self, index: int, value: int) -> None:
        """Change an argument until `restore`. Programs expect its register to stay the same."""
        put = partial(ptrace.set_register, self.thread, NATIVE.argument_registers[index])
        self._undo.append(partial(put, self.arguments[index]))
        put(value)

    def borrow(self, address: int, data: bytes) -> None:
        """Change the thread's memory until `restore`."""
        self._undo.append(partial(self.write, address, self.read(address, len(data))))
        self.write(address, data)

    def restore(self) -> None:
        """Put back the arguments and the borrowed memory, once the call has run."""
        with suppress(ProcessLookupError, FileNotFoundError):  # It has been killed meanwhile.
            while self._undo:
                self._undo.pop()()

    def read(self, address: int, size: int) -> bytes:
        """Return *size* bytes of the thread's memory, or fewer if its mapping ends earlier."""
        return _read(b"/proc/%d/mem" % self.thread, size, address & WITHOUT_TAG)

    def write(self, address: int, data: bytes) -> None:
        """Change the thread's memory."""
        with opened(b"/proc/%d/mem" % self.thread, os.O_WRONLY) as memory:
            os.pwrite(memory, data, address & WITHOUT_TAG)

    def number_at(self, address: int) -> int:
        """Return the 64-bit number at *address*."""
        return int.from_bytes(self.read(address, 8), "little", signed=True)

    def text_at(self, address: int, size: int = _PATH_BYTES_MAX) -> bytes:
        """Return the C string at *address*. That of a null pointer is empty."""
        return self.read(address, size).partition(b"\0")[0] if address else b""

    def file(self, descriptor: int) -> bytes:
        """Return a path that leads us to the file behind one of the thread's descriptors."""
        return b"/proc/%d/fd/%d" % (self.thread, _as_int(descriptor))

    def open_file(self, descriptor: int) -> OpenFile:
        """Return the current state of one of the thread's descriptors."""
        words = _read(b"/proc/%d/fdinfo/%d" % (self.thread, _as_int(descriptor)), 128, 0).split()
        return OpenFile(int(words[1]), int(words[3], 8))

    def resolve(self, base: int, name: bytes, *, follow: bool) -> bytes:
        """Return a path that leads us to where *name* leads the thread from the descriptor *base*.

        Its last part need not exist. If it is a symlink, *follow* decides. We cannot leave symlinks
        to the kernel, because /dev/fd, for one, would lead to our own descriptors.
        """
        self.has_path = True
        root = b"/proc/%d/root" % self.thread
        path = b"/proc/%d/cwd" % self.thread if _as_int(base) == AT_FDCWD else self.file(base)
        for _ in range(_SYMLINKS_MAX + 1):
            if name.startswith(b"/"):
                path = root
            parts = [part for part in name.split(b"/") if part]
            for index, part in enumerate(parts, 1):
                if (follow or index < len(parts)) and (target := self._target(path, part)):
                    name = b"/".join([target, *parts[index:]])
                    break
                path += b"/" + part
            else:
                return path
        raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))

    def _target(self, folder: bytes, name: bytes) -> bytes | None:
        """Return the target of a symlink, except for those in /proc that lead to an open file."""
        path = folder + b"/" + name
        status = status_of(path, follow=False)
        if status is None or not stat.S_ISLNK(status.st_mode):
            return None
        if status.st_dev != os.stat("/proc").st_dev:
            return os.readlink(path)
        return b"%d" % self.thread if name in {b"self", b"thread-self"} else None


def status_of(path: bytes, *, follow: bool = True) -> os.stat_result | None:
    """Return the status of a file, or None if there is no such file."""
    try:
        return os.stat(path, follow_symlinks=follow)
    except FileNotFoundError:
        return None


@contextmanager
def opened(path: bytes, flags: int) -> Iterator[int]:
    """Yield a descriptor of *path*."""
    descriptor = os.open(path, flags)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def own_path(descriptor: int) -> bytes:
    """Return a path to the file behind one of our own descriptors."""
    return b"/proc/self/fd/%d" % descriptor


def _read(path: bytes, size: int, offset: int) -> bytes:
    with opened(path, os.O_RDONLY) as descriptor:
        return os.pread(descriptor, size, offset)


def _as_int(argument: int) -> int:
    """Return the lower half of a register. For an `int`, the upper half may hold anything."""
    return ctypes.c_int(argument).value
