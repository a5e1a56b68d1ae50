"""Pass `sync`, `syncfs` and `sync_file_range` on to a disk, which FUSE does not do.

A seccomp filter stops these calls, and a helper repeats each as an ioctl of the disk. The helper is
a process in a crash test, and a thread of the harness in a cluster run.

*on_missed* is called if the machine forbids the filter, or does not let us inspect a caller.
"""

from __future__ import annotations

import ctypes
import gc
import os
import socket
import stat
import threading
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final, NamedTuple

from jepsen_lite.machine.disks import protocol as fuse
from jepsen_lite.machine.disks.edges import shares_file_system
from jepsen_lite.machine.disks.seccomp import StoppedCall, install_filter, resume, stopped_calls
from jepsen_lite.machine.disks.unseen import flush_mappings, flush_pages
from jepsen_lite.machine.namespaces.privileges import call_libc
from jepsen_lite.support.descriptors import close_all_but
from jepsen_lite.support.visibility import is_hidden

_THREADS_MAX: Final = 1024


class Extension(NamedTuple):
    """Further calls to stop, and a function that takes the place of `pass_on` for all calls."""

    calls: Collection[str]
    handle: Callable[[StoppedCall], bool]
    is_harmless: Callable[[StoppedCall], bool] = lambda _: False
    """Tells without blocking whether the kernel can take a call, which saves a thread."""


def watch_syncs(
    directory: Path,
    on_missed: Callable[[], object] = lambda: None,
    extension: Extension | None = None,
) -> int | None:
    """Make the syncs of this process and its descendants reach the disk at *directory*.

    Return the pid of the helper, or None if the machine does not allow it. The helper is an orphan
    that holds none of our descriptors. It exits once all the watched processes have been reaped.
    """
    extension = extension or Extension((), lambda call: pass_on(call, directory, on_missed))
    ours, theirs = socket.socketpair()
    with ours:
        with theirs:
            if (child := os.fork()) == 0:
                try:
                    if os.fork() == 0:  # the program may wait for all of its children
                        _run_helper(theirs, extension, on_missed)
                finally:
                    os._exit(0)
        os.waitpid(child, 0)
        helper = ours.recv(32)
        if helper and _send_listener(ours, extension.calls):
            return int(helper)
    on_missed()
    return None


@contextmanager
def watching_children(
    directory: Path, on_missed: Callable[[], object]
) -> Iterator[Callable[[], object]]:
    """Yield a `preexec_fn` that makes the syncs of a child reach the disk at *directory*.

    They are served from the end of the block, until the child and its descendants have exited.
    """
    ours, theirs = socket.socketpair()
    with ours, theirs:
        try:
            yield lambda: _send_listener(theirs)
        finally:
            theirs.shutdown(socket.SHUT_WR)
            for listener in _listeners(ours, on_missed):
                arguments = listener, lambda call: pass_on(call, directory, on_missed)
                threading.Thread(target=_serve, args=arguments, daemon=True).start()


def _send_listener(channel: socket.socket, calls: Collection[str] = ()) -> bool:
    if (listener := install_filter(calls)) is None:
        channel.send(b".")
        return False
    # `socket.send_fds` imports a module, which is unsafe after a process with threads has forked.
    channel.sendmsg([b"."], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, ctypes.c_int(listener))])
    os.close(listener)
    return True


def _listeners(channel: socket.socket, on_missed: Callable[[], object]) -> Iterator[int]:
    """Yield the listeners that arrive. A message without one means that the filter was refused."""
    while (message := socket.recv_fds(channel, 1, 1))[0]:
        if not message[1]:
            on_missed()
        for listener in message[1]:
            os.set_inheritable(listener, False)
            yield listener


def _run_helper(
    channel: socket.socket, extension: Extension, on_missed: Callable[[], object]
) -> None:
    gc.disable()  # an inherited object could close a descriptor whose number we have reused
    os.setsid()
    close_all_but(channel.fileno())
    channel.send(b"%d" % os.getpid())
    if (listener := next(_listeners(channel, on_missed), None)) is not None:
        # One call may be held, and must not keep the others waiting.
        with ThreadPoolExecutor(_THREADS_MAX) as pool:
            for call in stopped_calls(listener):
                if extension.is_harmless(call):
                    resume(listener, call, is_done=False)
                else:
                    pool.submit(_answer, listener, call, extension.handle)


def _serve(listener: int, handle: Callable[[StoppedCall], bool]) -> None:
    try:
        for call in stopped_calls(listener):
            _answer(listener, call, handle)
    finally:
        os.close(listener)


def _answer(listener: int, call: StoppedCall, handle: Callable[[StoppedCall], bool]) -> None:
    is_done = call.name == "sync"  # the host's own disks are of no interest
    try:
        with suppress(OSError):  # the kernel reports bad arguments and a dead disk itself
            is_done = handle(call)
    finally:
        resume(listener, call, is_done=is_done)


def pass_on(call: StoppedCall, directory: Path, on_missed: Callable[[], object]) -> bool:
    """Repeat *call* for the disk, or return False if it concerns another file system."""
    if is_hidden(call.thread):
        on_missed()
    return _pass_on(call, directory)


def _pass_on(call: StoppedCall, directory: Path) -> bool:
    descriptor, offset, length = call.arguments[:3]
    file = directory if call.name == "sync" else Path(f"/proc/{call.thread}/fd/{descriptor}")
    root = os.open(directory, os.O_RDONLY)  # first, so that no call outlives a power loss
    try:
        status, disk = file.stat(), os.fstat(root).st_dev
        if status.st_dev != disk and not (call.name == "syncfs" and shares_file_system(file, disk)):
            return False
        if call.name != "sync_file_range":
            flush_mappings([directory])
            call_libc("ioctl", root, fuse.SYNC_DISK, None)
            return True
        if not stat.S_ISREG(status.st_mode) or min(offset, length) < 0:
            return False
        with suppress(PermissionError):
            flush_pages(file, offset, length)
        end = min(offset + length, status.st_size) if length else status.st_size
        if offset < end:
            call_libc("ioctl", root, fuse.WRITE_RANGE, fuse.RANGE.pack(status.st_ino, offset, end))
        return True
    finally:
        os.close(root)
