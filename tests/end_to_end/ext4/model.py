"""The calls of a sequence on the model, and the search for an outcome that leaves given files."""

from jepsen_lite.machine.disks.model import PAGE, Outcome
from jepsen_lite.machine.disks.model.inodes import NOW
from jepsen_lite.machine.disks.model.survival import FileOutcome, Span
from tests.end_to_end.ext4.sequences import STAMPED
from tests.jepsen_lite.machine.disks.model.folder import Folder, files_of


class Model:
    def __init__(self):
        self.folder = Folder()
        self.disk.advance(STAMPED)

    def __getattr__(self, name):
        return getattr(self.folder, name)

    def create(self, name):
        self.disk.create(*self.place(name), 0o600)

    def append(self, name, length, byte):
        return self.write(name, self.disk.attributes(self.inode(name)).size, length, byte)

    def write(self, name, offset, length, byte):
        return self.disk.write(self.inode(name), offset, bytes([byte]) * length)

    def write_dsync(self, name, offset, length, byte):
        self.write(name, offset, length, byte)
        self.folder.sync_range(name, offset, offset + length)

    def write_direct(self, name, offset, length, byte):
        self.write(name, offset, length, byte)
        self.sync_file_range(name, offset, length)

    def sync_file_range(self, name, offset, length):
        self.folder.write_out(name, offset, offset + length)

    def link(self, name, to):
        self.disk.link(self.inode(name), *self.place(to))

    def chmod(self, name, mode):
        self.disk.change_attributes(self.inode(name), mode=mode)

    def utime(self, name, time):
        self.disk.change_attributes(self.inode(name), atime=time, mtime=time)

    def symlink(self, name, length):
        self.disk.symlink(*self.place(name), b"x" * length)

    def sync_directory(self, name):
        self.folder.fsync(name)

    def background_write(self, name, *_):
        """Only check that the file exists."""
        self.inode(name)

    def background_commit(self):
        pass


def can_leave(disk, files, attributes=None):
    """Return whether some outcome leaves *files*, with whole pages and a size that ext4 allows."""
    for reached in [*disk._journal.pending, NOW]:
        entries = list(disk.after(Outcome(reached)).walk())
        if attributes and not all(_fits(each, attributes) for each in entries):
            continue
        wanted = {each.attributes.inode: files.get(each.path.decode()) for each in entries}
        twin = disk.copy()
        twin._journal.commit_before(reached)
        parts = [_closest(each, wanted.get(each.file.number) or b"") for each in twin._unsynced()]
        if files_of(disk.after(Outcome(reached, files=tuple(parts)))) == files:
            return True
    return False


def _fits(entry, attributes):
    """The model keeps the time of a write whenever ext4 can, so ext4 may have an earlier one."""
    if (real := attributes.get(entry.path.decode())) is None:
        return True
    ours = entry.attributes
    return (ours.mode, ours.atime) == real[:2] and ours.mtime in {real[2], STAMPED}


def _closest(unsynced, data):
    is_possible = any(
        len(data) in sizes
        for append in unsynced.appends
        for sizes in ([append.end], *unsynced.cuts(append))
    )
    spans = [
        Span(at, at + PAGE, moment + 1)
        for at in range(0, len(data), PAGE)
        for moment in unsynced.file.moments()
        if unsynced.page(at // PAGE, moment + 1).startswith(data[at : at + PAGE])
    ]
    return FileOutcome(unsynced.file.number, len(data) if is_possible else 0, tuple(spans))
