"""The journal returns what was written to it, also after a power loss."""

import os
import stat
from contextlib import closing, suppress
from itertools import starmap
from pathlib import Path
from random import Random
from tempfile import mkdtemp

import pytest

from benchmarks.detection.service.journal import Journal
from benchmarks.detection.service.store import CorruptJournalError

pytestmark = pytest.mark.full

VOTE, ENTRY = ["vote", 1, "n1"], ["entry", 1, 1, ["write", "a\nb", "é"]]


def recover_and_write(path, *batches):
    with closing(Journal(path)) as journal:
        records = journal.recover()
        for batch in batches:
            journal.write(batch, sync=True)
    return records


def test_an_incomplete_batch_is_dropped_as_a_whole(tmp_path):
    path = tmp_path / "journal"
    recover_and_write(path, [VOTE], [ENTRY, ENTRY])
    path.write_bytes(path.read_bytes()[:-5])

    assert recover_and_write(path, [ENTRY]) == [VOTE]
    assert recover_and_write(path) == [VOTE, ENTRY]


def test_a_snapshot_replaces_earlier_records(tmp_path):
    path, snapshot = tmp_path / "journal", ["snapshot", 0, 0, {}]
    recover_and_write(path, [ENTRY], [snapshot, VOTE], [ENTRY])

    assert recover_and_write(path) == [snapshot, VOTE, ENTRY]


class Disk:
    """Notes the files that a kill or a power loss could leave, just before each fsync.

    A power loss keeps the names as they are or as they were last synced. It cuts the unsynced data
    of a file short, and may replace a part of that data with zeros.
    """

    def __init__(self, folder, random):
        self.folder, self.random = folder, random
        self.files, self.synced_sizes, self.synced_names = {}, {}, {}
        self.allowed = [[]]
        self.outcomes = {"kill": [], "power loss": []}

    def fsync(self, descriptor):
        names = self.crash()
        status = os.fstat(descriptor)
        self.synced_sizes[status.st_ino] = status.st_size
        if stat.S_ISDIR(status.st_mode):
            self.synced_names = names

    def crash(self):
        names = {path.name: path.stat().st_ino for path in self.folder.iterdir()}
        for name, inode in names.items():
            if inode not in self.files:  # An open file keeps its content and its inode number.
                self.files[inode] = os.open(self.folder / name, os.O_RDONLY)
        durable = self.random.choice([names, self.synced_names])
        killed = {name: self.read(inode) for name, inode in names.items()}
        torn = {name: self.tear(inode) for name, inode in durable.items()}
        self.outcomes["kill"].append((killed, self.allowed))
        self.outcomes["power loss"].append((torn, self.allowed))
        return names

    def read(self, inode):
        return os.pread(self.files[inode], 1 << 16, 0)

    def tear(self, inode):
        content, synced = self.read(inode), self.synced_sizes.get(inode, 0)
        size = self.random.choice([len(content), self.random.randint(synced, len(content))])
        start, end = sorted(self.random.randint(synced, size) for _ in range(2))
        return content[:start] + bytes(end - start) + content[end:size]

    def close(self):
        for descriptor in self.files.values():
            os.close(descriptor)


@pytest.mark.parametrize("bug", [None, "rename-without-sync", "torn-record"])
def test_only_a_power_loss_exposes_a_bug_of_the_journal(tmp_path, monkeypatch, bug):
    random, written = Random(1), []
    (tmp_path / "node").mkdir()
    with closing(Disk(tmp_path / "node", random)) as disk:
        monkeypatch.setattr(os, "fsync", disk.fsync)
        with closing(Journal(tmp_path / "node" / "journal", bug)) as journal:
            for n in range(20):
                replaces = random.random() < 0.3
                batch = [["snapshot", n, 1, {"x": str(n)}]] * replaces + [["vote", n, None]]
                earlier, written = written, batch if replaces else written + batch
                disk.allowed = [earlier, written]
                journal.write(batch, sync=True)
                disk.allowed = [written]
                disk.crash()
    monkeypatch.setattr(os, "fsync", lambda _: None)

    def recovers(files, allowed):
        folder = Path(mkdtemp(dir=tmp_path))
        for name, content in files.items():
            (folder / name).write_bytes(content)
        with suppress(CorruptJournalError), closing(Journal(folder / "journal", bug)) as journal:
            return journal.recover() in allowed
        return False

    assert all(starmap(recovers, disk.outcomes["kill"]))
    assert all(starmap(recovers, disk.outcomes["power loss"])) == (bug is None)
