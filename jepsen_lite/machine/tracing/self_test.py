"""Trace a known program, to find out whether the tracer can be trusted on this machine.

An emulator or a sandbox may accept the requests of ptrace, and still hide calls or ignore changes.
"""

from __future__ import annotations

import errno
import mmap
import os
import signal
import tempfile
import threading
import warnings
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks.boot import BOOT_ID
from jepsen_lite.machine.disks.model import Disk
from jepsen_lite.machine.tracing.numbers import IS_SUPPORTED
from jepsen_lite.machine.tracing.ptrace import WAIT_FOR_ALL
from jepsen_lite.machine.tracing.steps import Sync
from jepsen_lite.machine.tracing.tracer import Tracer
from jepsen_lite.plan import CrashModel

_SECONDS: Final = 60
_PASSED: Final = "passed"
_BOOT_ID: Final = "01234567-89ab-4def-8123-456789abcdef"
_FILES_AT_SYNCS: Final = [{b"a": b"first"}, {b"b": b"first second"}, {b"b": b"First second"}]


@cache
def obstacle(parent_folder: Path | None = None) -> str | None:
    """Return why tracing does not work, or None. The test uses a folder in *parent_folder*."""
    if platform_problem := _platform_problem():
        return platform_problem
    try:
        with tempfile.TemporaryDirectory(prefix="jepsen-lite-", dir=parent_folder) as folder:
            outcome = _test_in_child(Path(folder))
    except OSError as error:
        return f"the tracer cannot test itself ({error})"
    return None if outcome == _PASSED else outcome or "the tracer's test of itself did not finish"


def _platform_problem() -> str | None:
    if IS_SUPPORTED and Path("/proc/self/fdinfo").is_dir():
        return None
    return "the tracer needs Linux with /proc, and a 64-bit Python on x86-64 or arm64"


def _test_in_child(folder: Path) -> str:
    """Run the test in a process of its own, because a tracer reaps all children."""
    reader, writer = os.pipe()
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        pid = os.fork()
    if pid == 0:
        try:
            os.setsid()
            os.dup2(os.open(os.devnull, os.O_WRONLY), 2)
            for number in signal.SIGALRM, signal.SIGCHLD:
                signal.signal(number, signal.SIG_DFL)
            signal.alarm(_SECONDS)
            os.write(writer, _test(folder).encode())
        finally:
            os._exit(0)
    os.close(writer)
    try:
        return os.read(reader, 4096).decode(errors="replace")
    finally:
        os.close(reader)
        with suppress(ChildProcessError):
            os.waitpid(pid, 0)


def _test(folder: Path) -> str:
    disk, seen = Disk(CrashModel.EXT4, now=0), []

    def on_sync(sync: Sync) -> None:
        files = (entry for entry in disk.walk() if entry.path)
        seen.append({file.path: disk.read(file.attributes.inode, 0, 100) for file in files})
        tracer.finish_sync(sync, errno.EIO if sync.span else 0)

    tracer = Tracer(disk, folder, boot_id=_BOOT_ID, on_sync=on_sync)
    statuses = {}
    try:
        pid = tracer.spawn(partial(_known_program, folder))
        while tracer.threads:
            thread, status = os.waitpid(-1, WAIT_FOR_ALL)
            statuses[thread] = status
            tracer.handle(thread, status)
    except PermissionError:
        return (
            "ptrace is not permitted, because of a seccomp profile, a kernel.yama.ptrace_scope "
            "above 1, or a debugger that already traces this process"
        )
    except OSError as error:
        return (
            f"ptrace does not work ({error.strerror}); it needs Linux 5.3 or later, and a "
            "container must be built for this processor and not emulated"
        )
    tracer.finish()
    if unmodelled := disk.counts().unmodelled:
        return f"the tracer's test program {unmodelled[0]}"
    if statuses[pid] != 0 or seen != _FILES_AT_SYNCS:
        return "the tracer did not record its test program correctly"
    return _PASSED


def _known_program(folder: Path) -> None:
    """Use a child, a thread and a mapping, and check that the tracer can change calls."""
    os.chdir(folder)
    file = os.open("a", os.O_RDWR | os.O_CREAT)
    os.write(file, b"first")
    os.fsync(file)
    if (child := os.fork()) == 0:
        os.write(file, b" second")
        os._exit(0)
    os.waitpid(child, 0)
    thread = threading.Thread(target=os.rename, args=("a", "b"))
    thread.start()
    thread.join()
    os.fdatasync(file)
    memory = mmap.mmap(file, 0)
    memory[:1] = b"F"
    try:
        memory.flush()
    except OSError as error:
        if error.errno == errno.EIO and BOOT_ID.read_text() == _BOOT_ID + "\n":
            return
    os._exit(1)
