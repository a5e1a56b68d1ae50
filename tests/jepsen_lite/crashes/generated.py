"""Random programs with one thread and no mappings. Many of their calls fail, which is intended."""

# ruff: noqa: PTH101, PTH102, PTH104, PTH106, PTH211  # each line stands for one system call

import ctypes
import os
from functools import partial
from pathlib import Path
from random import Random

from jepsen_lite.machine.namespaces.privileges import call_libc
from tests.jepsen_lite.crashes.system_calls import (
    RWF_APPEND,
    RWF_DSYNC,
    RWF_SYNC,
    copy_file_range,
    pwritev2,
)

NAMES = ("a", "a", "b", "b", "c", "d/a", "d/../b", "./d//b", "e", "e/a")
SIZES = (0, 1, 100, 512, 4096, 5000)
MODES = (0, 0, os.O_TRUNC, os.O_TRUNC, os.O_APPEND, os.O_EXCL, os.O_DSYNC, os.O_SYNC)
AT_FDCWD = -100


def program(seed, length=60):
    """Return a function that makes *length* calls, and prints each result and the `times`."""
    return partial(_run, seed, length)


def _run(seed, length):
    random = Random(seed)
    os.mkdir("d")
    files = [os.open(name, os.O_RDWR | os.O_CREAT) for name in ("a", "b", "d/a")]
    folders = [os.open(name, os.O_RDONLY) for name in (".", "d")]
    for _ in range(length):
        name, call = random.choice(_calls(random, files, random.choice(folders)))
        try:
            call()
        except OSError as error:
            name += f": {error.strerror}"
        os.write(1, f"{name}\t{times()}\n".encode())
    for file in files:  # The order of the closes at an exit is up to the kernel.
        os.close(file)


def times():
    """Return the times of all files, in ascending order."""
    return sorted(path.lstat().st_mtime_ns for path in (Path(), *Path().rglob("*")))


def _calls(random, files, folder):
    file, source = random.sample(files, 2)
    name, other = random.sample(NAMES, 2)
    offset, size, mode = random.choice(SIZES), random.choice(SIZES), random.choice(MODES)
    data, span = random.randbytes(size), (ctypes.c_int64(offset), ctypes.c_int64(size))
    option = random.choice((0, RWF_DSYNC, RWF_SYNC, RWF_APPEND))
    paths = AT_FDCWD, name.encode(), AT_FDCWD, other.encode()

    def reopen(path, flags, base=None):
        new = os.open(path, os.O_RDWR | flags, dir_fd=base)
        os.dup2(new, file)
        os.close(new)

    common = {
        "open": lambda: reopen(name, os.O_CREAT | mode),
        "write": lambda: os.write(file, data),
        "pwrite": lambda: os.pwrite(file, data, offset),
        "rename": lambda: os.rename(name, other),
    }
    rare = {
        "openat": lambda: reopen(name, os.O_CREAT | mode, folder),
        "open a descriptor": lambda: reopen(f"/dev/fd/{source}", mode),
        "dup2": lambda: os.dup2(source, file),
        "lseek": lambda: os.lseek(file, offset, os.SEEK_SET),
        "writev": lambda: os.writev(file, [data[:7], data[7:]]),
        "pwritev2": lambda: pwritev2(file, [data], random.choice((offset, -1)), option),
        "sendfile": lambda: os.path.sameopenfile(file, source) or os.sendfile(file, source, 0, 99),
        "copy_file_range": lambda: copy_file_range(source, file, 99, 0, offset or None),
        "truncate": lambda: os.truncate(name, size),
        "ftruncate": lambda: os.ftruncate(file, size),
        "fallocate": lambda: call_libc("fallocate", file, random.choice((0, 1, 3)), *span),
        "fsync": lambda: os.fsync(file),
        "fdatasync": lambda: os.fdatasync(file),
        "fsync a directory": lambda: os.fsync(folder),
        "syncfs": lambda: call_libc("syncfs", file),
        "sync_file_range": lambda: call_libc("sync_file_range", file, *span, random.choice((2, 7))),
        "renameat": lambda: os.rename(name, other, src_dir_fd=folder),
        "renameat2": lambda: call_libc("renameat2", *paths, random.choice((1, 2))),
        "link": lambda: os.link(name, other),
        "symlink": lambda: os.symlink(random.choice("abd"), name),
        "unlink": lambda: os.unlink(name, dir_fd=folder),
        "mkdir": lambda: os.mkdir(name + "/"),
        "rmdir": lambda: os.rmdir(name),
        "chmod": lambda: os.chmod(name, 0o700),
        "fchmod": lambda: os.fchmod(file, 0o640),
        "utime": lambda: os.utime(name, (offset, size)),
        "touch": lambda: os.utime(file),
    }
    return [*common.items()] * 4 + [*rare.items()]
