"""The calls of a sequence, on real ext4."""

import ctypes
import mmap
import os
import shutil
from contextlib import ExitStack

from tests.end_to_end.ext4.sequences import STAMPED, play

WRITE_AND_WAIT = 7


def left_by_ext4(calls, image):
    """Make *calls*, cut the power, and return the files that are left, and their attributes."""
    folder = image.root / "files"
    folder.mkdir()
    with ExitStack() as descriptors:
        play(calls, Real(folder, descriptors))
        image.cut_power()
    image.unmount()
    image.mount()
    paths = paths_in(folder)
    attributes = {
        name: (status.st_mode, min(status.st_atime_ns, STAMPED), min(status.st_mtime_ns, STAMPED))
        for name, status in zip(paths, map(os.stat, paths.values()), strict=True)
    }
    files = {name: path.read_bytes() for name, path in paths.items()}
    shutil.rmtree(folder)
    return files, attributes


def paths_in(folder):
    return {str(path.relative_to(folder)): path for path in folder.rglob("*") if path.is_file()}


class Real:
    """Leaves its descriptors open, because closing one can start writeback."""

    def __init__(self, folder, descriptors):
        self.folder, self.descriptors = folder, descriptors

    def open(self, name, flags=os.O_RDWR):
        descriptor = os.open(self.folder / name, flags, 0o600)
        self.descriptors.callback(os.close, descriptor)
        return descriptor

    def mkdir(self, name):
        (self.folder / name).mkdir()

    def create(self, name):
        self.open(name, os.O_RDWR | os.O_CREAT | os.O_EXCL)

    def append(self, name, length, byte):
        return os.write(self.open(name, os.O_RDWR | os.O_APPEND), bytes([byte]) * length)

    def write(self, name, offset, length, byte, flags=0):
        with mmap.mmap(-1, length) as aligned:
            aligned[:] = bytes([byte]) * length
            return os.pwrite(self.open(name, os.O_RDWR | flags), aligned, offset)

    def write_dsync(self, *arguments):
        self.write(*arguments, os.O_DSYNC)

    def write_direct(self, *arguments):
        self.write(*arguments, os.O_DIRECT)

    def truncate(self, name, size):
        os.ftruncate(self.open(name), size)

    def fallocate(self, name, mode, *span):
        _libc("fallocate64", self.open(name), mode, *map(ctypes.c_int64, span))

    def close(self, name):
        os.close(os.open(self.folder / name, os.O_RDWR))

    def rename(self, name, to):
        (self.folder / name).rename(self.folder / to)

    def link(self, name, to):
        os.link(self.folder / name, self.folder / to)

    def unlink(self, name):
        (self.folder / name).unlink()

    def chmod(self, name, mode):
        (self.folder / name).chmod(mode)

    def utime(self, name, time):
        os.utime(self.folder / name, ns=(time, time))

    def symlink(self, name, length):
        (self.folder / name).symlink_to("x" * length)

    def fsync(self, name):
        os.fsync(self.open(name, os.O_RDONLY))

    def fdatasync(self, name):
        os.fdatasync(self.open(name))

    def sync_file_range(self, name, *span):
        _libc("sync_file_range", self.open(name), *map(ctypes.c_int64, span), WRITE_AND_WAIT)

    def background_commit(self):
        self.fsync("")

    sync_directory = fsync
    background_write = sync_file_range


def _libc(name, *arguments):
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments):
        raise OSError(ctypes.get_errno(), f"{name} failed")
