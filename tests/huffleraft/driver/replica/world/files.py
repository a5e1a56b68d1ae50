"""The two places for a host's snapshot files: memory, which can lose power, and a real folder."""

from huffleraft.driver import DeleteSnapshot, ReadSnapshot, SweepSnapshots, WriteSnapshot
from huffleraft.snapshot_files import SnapshotFiles


class MemoryFiles(dict):
    """The contents of each file, by name. `MemoryFiles(other)` is a copy."""

    def __init__(self, files=()):
        super().__init__(files)
        self._unsynced = {}  # for each file that is being written, its durable size

    def perform(self, task):
        match task:
            case WriteSnapshot(name, offset, chunks):
                before = self[name] if offset else b""
                assert len(before) == offset, "a snapshot file has a hole, or is overwritten"
                self[name], self._unsynced[name] = before + b"".join(chunks), offset
            case ReadSnapshot(name, offset, size):
                return self[name][offset : offset + size]
            case DeleteSnapshot(name):
                self.discard(name)
            case SweepSnapshots(keep):
                for name in self.keys() - {keep}:
                    self.discard(name)
        return b""

    def read(self, file):
        assert file.name in self, "a snapshot file was deleted before it was restored"
        return [self[file.name]]

    def size(self, name):
        return len(self.get(name, b""))

    def durable_size(self, name):
        return self._unsynced.get(name, self.size(name))

    def discard(self, name):
        self.pop(name, None)

    def sync(self, name):
        del self._unsynced[name]

    def lose_power(self, rng):
        """Cut off some of the data that is not synced. Return the names of those files."""
        torn, self._unsynced = self._unsynced, {}
        for name, offset in torn.items():
            self[name] = self[name][: rng.randint(offset, len(self[name]))]
        return list(torn)


class RealFiles(SnapshotFiles):
    """The product's own files. `perform` syncs each write, and removes the file if that fails."""

    def size(self, name):
        return self.path(name).stat().st_size

    durable_size = size

    def discard(self, name):
        pass

    def sync(self, name):
        pass

    def lose_power(self, _rng):
        return []
