"""Generated programs, which run on a disk and on the oracle side by side."""

import errno
from random import Random

import pytest
from hypothesis import strategies as st

from jepsen_lite.machine.disks.model import ROOT, Disk
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.machine.disks.model.oracle import SECOND, Oracle, State

WEIGHTS = {
    "create": 3,
    "mkdir": 3,
    "append": 5,
    "write": 4,
    "truncate": 2,
    "fallocate": 1,
    "close": 1,
    "link": 1,
    "remove": 2,
    "rename": 6,
    "sync": 3,
    "sync_range": 1,
    "write_out": 1,
    "wait": 1,
    "crash": 2,
}
KINDS = [kind for kind, weight in WEIGHTS.items() for _ in range(weight)]
NAMES = [b"a", b"b", b"c"]
SIZES = [0, 1, 50, 511, 512, 700, 4095, 4096, 4097, 6000, 8192]

# A step is a kind and the seed of its arguments, so that any step can be shrunk away.
programs = st.lists(st.tuples(st.sampled_from(KINDS), st.integers(0, 1 << 16)), min_size=15)


def seeded_program(seed, length=40):
    random = Random(seed)
    kinds = random.sample(KINDS, random.randint(8, len(KINDS)))
    return [(random.choice(kinds), random.randrange(1 << 16)) for _ in range(length)]


class Run:
    """Calls *on_crash* with the oracle, the states before and after, and the losses."""

    def __init__(self, model, on_crash):
        self.disk = Disk(model, now=0)
        self.ext4 = model is CrashModel.EXT4
        self.on_crash = on_crash
        self.oracle = Oracle(State(), self.ext4, 0)
        for kind in ("mkdir", "mkdir", "create", "create", "append", "append"):
            self.step(kind, len(self.oracle.trees))
        self.disk.write_back()
        self.oracle = Oracle(State.of(self.disk), self.ext4, 0)

    def play(self, program):
        for kind, seed in [*program, ("crash", len(program) + program[-1][1])]:
            self.step(kind, seed)

    def step(self, kind, seed):
        self.random = Random(seed)
        self.seen = self.oracle.state.visible()
        if kind not in {"create", "mkdir", "remove", "rename", "sync", "wait", "crash"}:
            if self.seen.files:
                inode = self.random.choice(sorted(self.seen.files))
                getattr(self, kind)(inode, self.seen.files[inode])
        else:
            getattr(self, kind)()

    def place(self):
        directory = self.random.choice(sorted(self.seen.directories))
        name = self.random.choice(NAMES)
        return directory, name, self.seen.directories[directory].get(name)

    def used_place(self):
        places = [
            (directory, name, inode)
            for directory, names in sorted(self.seen.directories.items())
            for name, inode in sorted(names.items())
        ]
        return self.random.choice(places) if places else (ROOT, b"a", None)

    def create(self):
        directory, name, old = self.place()
        if not old:
            inode = self.disk.create(directory, name, 0o644).inode
            self.oracle.set_content(inode, b"", by_write=True)
            self.oracle.set_names((directory, name, inode))

    def mkdir(self):
        directory, name, old = self.place()
        if not old:
            inode = self.disk.mkdir(directory, name, 0o755).inode
            self.oracle.state.directories[inode] = {}
            self.oracle.set_names((directory, name, inode))

    def append(self, inode, old):
        self.write(inode, old, len(old))

    def write(self, inode, old, offset=None):
        offset = self.random.choice(SIZES) if offset is None else offset
        size = self.random.choice(SIZES[1:])
        data = bytes(size) if self.random.random() < 0.15 else self.random.randbytes(size)
        assert self.disk.write(inode, offset, memoryview(data)) == size
        if offset > len(old):
            self.oracle.gapped.add(inode)
        new = old[:offset].ljust(offset, b"\0") + data + old[offset + size :]
        self.oracle.set_content(inode, new, by_write=True)

    def truncate(self, inode, old):
        size = self.random.choice([0, 0, *SIZES])
        self.disk.truncate(inode, size)
        self.oracle.set_content(inode, old[:size].ljust(size, b"\0"), by_write=False)

    def fallocate(self, inode, old):
        mode = self.random.choice([0, 1, 3, 16, 17])
        start, length = self.random.choice(SIZES), self.random.choice(SIZES[1:])
        self.disk.fallocate(inode, mode, start, length)
        new = old.ljust(start + length, b"\0")
        if mode > 1:
            new = new[:start] + bytes(length) + new[start + length :]
        self.oracle.set_content(inode, new[: len(old)] if mode & 1 else new, by_write=False)

    def close(self, inode, _):
        self.disk.close(inode)

    def link(self, inode, _):
        directory, name, old = self.place()
        if not old:
            self.disk.link(inode, directory, name)
            self.oracle.set_names((directory, name, inode))

    def remove(self):
        directory, name, inode = self.used_place()
        if inode and not self.seen.directories.get(inode):
            (self.disk.unlink if inode in self.seen.files else self.disk.rmdir)(directory, name)
            self.oracle.set_names((directory, name, None))

    def rename(self):
        (source, name, moved), (target, new_name, other) = self.used_place(), self.place()
        exchange = bool(other) and self.random.random() < 0.3
        arguments = source, name, target, new_name, 2 * exchange
        if refusal := self.refusal(source, moved, target, other, exchange):
            with pytest.raises(OSError) as caught:
                self.disk.rename(*arguments)
            assert caught.value.errno == refusal
            return
        self.disk.rename(*arguments)
        if moved != other:
            left = other if exchange else None
            self.oracle.set_names((source, name, left), (target, new_name, moved))

    def refusal(self, source, moved, target, other, exchange):
        directories = self.seen.directories

        def holds(outer, inner):
            return outer in directories and inner in {outer, *self.seen.paths(outer).values()}

        if not moved:
            return errno.ENOENT
        if holds(moved, target):
            return errno.EINVAL
        if holds(other, source):
            return errno.EINVAL if exchange else errno.ENOTEMPTY
        if not other or other == moved or exchange:
            return None
        if (moved in directories) != (other in directories):
            return errno.ENOTDIR if moved in directories else errno.EISDIR
        return errno.ENOTEMPTY if directories.get(other) else None

    def sync(self):
        inode = self.random.choice(sorted([*self.seen.files, *self.seen.directories]))
        data_only = self.random.random() < 0.5
        self.disk.sync(inode, data_only)
        self.oracle.sync(inode, data_only)

    def sync_range(self, inode, _):
        start, end = sorted(self.random.sample(SIZES, 2))
        self.disk.sync(inode, data_only=True, span=(start, end))
        self.oracle.sync_range(inode, start, end)

    def write_out(self, inode, _):
        start, end = sorted(self.random.sample(SIZES, 2))
        self.disk.write_out(inode, start, end)
        self.oracle.write_out(inode, start, end)

    def wait(self):
        now = self.oracle.now + self.random.choice([1, 3, 5, 31, 35]) * SECOND
        self.disk.advance(now)
        self.oracle.advance(now)

    def crash(self):
        assert State.of(self.disk) == self.seen
        check_memory(self.disk)
        losses = self.disk.crash(self.random.randrange(1 << 32))
        after = State.of(self.disk)
        self.on_crash(self, after, losses)
        check_memory(self.disk)
        self.oracle = Oracle(after, self.ext4, self.oracle.now)


def check_memory(disk):
    """Check that the disk has counted at least the pages that it can reach."""
    changes = disk._journal.pending.values()
    inodes = {*disk._inodes.values(), *(inode for each in changes for inode in each.inodes)}
    files = [inode for inode in inodes if hasattr(inode, "dirty")]
    tables = [content.pages for file in files for content in (file.cached, file.stored)]
    tables += [getattr(each, "pages", {}) for each in changes]
    pages = {id(page) for table in tables for page in table.values()}
    pages |= {id(version.page) for file in files for version in file.earlier}
    assert disk.memory == sum(each.cost() for each in inodes) + sum(each.cost for each in changes)
    assert disk.memory >= 4096 * len(pages) + 1536 * len(inodes)
