"""A disk that is addressed by paths."""

import stat

from jepsen_lite.machine.disks.model import ROOT, Disk
from jepsen_lite.plan import CrashModel

SECOND = 10**9


def files_of(disk):
    return {
        each.path.decode(): each.content.read(0, 1 << 30)
        for each in disk.walk()
        if stat.S_ISREG(each.attributes.mode)
    }


class Folder:
    """Starts with *files* as its durable content."""

    def __init__(self, model=CrashModel.EXT4, capacity=1 << 30, **files):
        self.disk = Disk(model, now=0, capacity=capacity)
        for name, data in files.items():
            self.write(name, data)
        self.disk.write_back()
        self.disk.reset_counts()

    def inode(self, path):
        return self.disk.lookup(*self.place(path)).inode if path else ROOT

    def place(self, path):
        parent, _, name = path.rpartition("/")
        return self.inode(parent), name.encode()

    def write(self, path, data, offset=None):
        """Write at *offset* or at the end, and create the file if necessary."""
        try:
            file = self.disk.lookup(*self.place(path))
        except FileNotFoundError:
            file = self.disk.create(*self.place(path), 0o644)
        self.disk.write(file.inode, file.size if offset is None else offset, data)
        return self

    def mkdir(self, path):
        self.disk.mkdir(*self.place(path), 0o755)
        return self

    def rename(self, path, to):
        self.disk.rename(*self.place(path), *self.place(to))
        return self

    def unlink(self, path):
        self.disk.unlink(*self.place(path))
        return self

    def truncate(self, path, size):
        self.disk.truncate(self.inode(path), size)
        return self

    def fallocate(self, path, mode, offset, length):
        self.disk.fallocate(self.inode(path), mode, offset, length)
        return self

    def close(self, path):
        self.disk.close(self.inode(path))
        return self

    def fsync(self, path=""):
        self.disk.sync(self.inode(path))
        return self

    def fdatasync(self, path):
        self.disk.sync(self.inode(path), data_only=True)
        return self

    def sync_range(self, path, start, end):
        self.disk.sync(self.inode(path), data_only=True, span=(start, end))
        return self

    def write_out(self, path, start=0, end=1 << 30):
        self.disk.write_out(self.inode(path), start, end)
        return self

    def at(self, seconds):
        self.disk.advance(int(seconds * SECOND))
        return self

    def files(self):
        return files_of(self.disk)

    def states(self, seed=0):
        """Return the files after each of the listed outcomes."""
        return [files_of(self.disk.after(outcome)) for outcome in self.disk.outcomes(seed)]

    def after_crash(self, seed):
        self.disk.crash(seed)
        return self.files()
