"""The steps of scenes with snapshots, in a world whose snapshots are real files."""

import itertools

from huffleraft import core
from huffleraft.driver import decode_journal
from tests.huffleraft.driver.replica.world import Conditions, Host, World

NAMES = ("n1", "n2", "n3")
LIMITS = core.Limits(trailing_entries=2)
FAST = Conditions(link=(0.001, 0.001), disk=(0.001, 0.002))


class Member(Host):
    """A host whose files and tasks a test can inspect."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self.members = {one: one for one in NAMES} if name in NAMES else None
        self.has_files, self.tasks = True, []

    def begin_task(self, task):
        self.tasks.append(task)
        super().begin_task(task)

    def stored(self):
        return sorted(self.world.folder.glob(f"{self.name}.snapshot-*"))

    def check_disk(self):
        """Check that a restart would find the snapshot that the journal names."""
        if self.journal and (file := decode_journal(self.journal).snapshot_file):
            assert sum(map(len, self.files.read(file))) == file.size


class SnapshotScene(World):
    """Three members: `leader`, which leads at first, `follower` and `third`.

    Those that *in_memory* names keep their snapshots inside their journals.
    """

    def __init__(self, folder, *, seed=1, limits=LIMITS, in_memory=(), **options):
        super().__init__(seed, FAST, limits=limits, folder=folder, **options)
        self.commands = itertools.count()
        for name in NAMES:
            self.add(Member(self, name)).start()
        self.run(2)
        self.leader = self.newest_leader()
        self.follower, self.third = (one for one in self.running() if one is not self.leader)
        self.follower.bytes_received = 0
        for role in in_memory:
            member = getattr(self, role)
            member.has_files = False
            member.restart()
        if "leader" in in_memory:
            self.run(3)
            self.newest_leader().transfer(self.leader.name)
            self.run(1)

    def write(self, count=1, *, size=0, seconds=0.05):
        for _ in range(count):
            command = (b"c%d" % next(self.commands)).ljust(size, b".")
            self.leader.replica.propose(command, self.now)
        self.leader.pump()
        self.run(seconds)

    def leave_follower_behind(self, size):
        """Restart the follower, which then needs a snapshot of *size* bytes."""
        self.follower.crash()
        self.write(5)
        self.leader.take_snapshot(size)
        self.until(lambda: self.leader.replica.server.snapshot)
        self.run(0.1)
        self.follower.start()

    def catch_up(self, seconds=10):
        self.until(lambda: self.follower.state == self.leader.state, seconds)
