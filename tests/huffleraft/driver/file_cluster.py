"""Replicas in simulated time whose snapshots are real files, for scenarios with snapshots."""

import itertools
from math import inf
from random import Random

from huffleraft import core
from huffleraft.conformance import Recorder
from huffleraft.driver import (
    ApplyCommand,
    Replica,
    RestoreSnapshot,
    RestoreState,
    SnapshotFailed,
    WriteSnapshot,
    decode_journal,
)
from huffleraft.snapshot_files import SnapshotFiles
from tests.verification.timeline import Timeline

NAMES = ("n1", "n2", "n3")
LIMITS = core.Limits(trailing_entries=2)


class Member:
    """A host. Its state is the list of applied commands, and a snapshot pads it with spaces."""

    def __init__(self, cluster, name):
        self.cluster, self.name = cluster, name
        self.journal, self.replica, self.recorder, self.uses_files = b"", None, None, True
        self.files = SnapshotFiles(cluster.folder / name)
        self.perform, self.restore_time = self.files.perform, 0
        self.failures, self.halts, self.restores, self.tasks = [], [], [], []

    def start(self, members=NAMES):
        cluster = self.cluster
        self.state, self.answers, self.alarm = [], {}, None
        if cluster.recordings:
            self.recorder = Recorder(
                cluster.recordings,
                self.name,
                state=lambda: b" ".join(self.state),
                clock=lambda: cluster.now,
            )
        self.replica = Replica(
            self.name,
            self.journal,
            cluster.now,
            members={name: name for name in members} or None,
            limits=cluster.limits,
            uniform=cluster.rng.uniform,
            observer=self.recorder,
            snapshot_files=self.uses_files,
        )
        self.pump()

    def crash(self):
        self.replica = None
        self.record("close")

    def record(self, method, *arguments):
        if self.recorder:
            getattr(self.recorder, method)(*arguments)

    def stored(self):
        return sorted(self.cluster.folder.glob(f"{self.name}.snapshot-*"))

    def take_snapshot(self, size=0):
        data = b" ".join(self.state).ljust(size)
        self.replica.take_snapshot(iter([data]) if self.uses_files else data, self.cluster.now)
        self.pump()

    def later(self, delay, action, *arguments):
        replica = self.replica

        def act():
            if self.replica is replica:
                action(*arguments)
                self.cluster.after_step(self)
                if self.replica:
                    self.pump()

        self.cluster.after(delay, act)

    def pump(self):
        cluster, replica = self.cluster, self.replica
        for task in replica.snapshot_tasks():
            self.tasks.append(task)
            self.later(cluster.delay(), self.begin_task, task)
        if write := replica.next_write():
            self.later(cluster.delay() + len(write.data) / cluster.disk_speed, self.store, write)
        for address, packet in replica.outgoing():
            self.record("sent", packet)
            cluster.send(self.name, address, packet)
        for result in replica.results():
            self.record("carried_out", result)
            self.carry_out(result)
        if self.replica and replica.deadline != self.alarm:
            self.alarm = replica.deadline
            self.later(max(0, self.alarm - cluster.now) + 1e-9, lambda: replica.tick(cluster.now))

    def begin_task(self, task):
        cluster, replica = self.cluster, self.replica
        try:
            data = self.perform(task)
        except Exception as error:  # noqa: BLE001 - a host reports any failure
            replica.task_failed(task, error, cluster.now)
            return
        size = len(data)
        if isinstance(task, WriteSnapshot):
            size = self.files.path(task.name).stat().st_size - task.offset
        self.later(size / cluster.disk_speed, lambda: replica.task_done(task, data, cluster.now))

    def store(self, write):
        self.journal = write.data if write.replaces else self.journal + write.data
        self.record("synced", write)
        # A crash can come between the sync and the report.
        self.cluster.after_step(self)
        if self.replica:
            self.replica.written(write, self.cluster.now)

    def restore(self, file):
        self.state = [b"half restored"]
        try:
            self.state = b"".join(self.files.read(file)).split()
        except (OSError, ValueError) as error:
            self.replica.restore_failed(error, self.cluster.now)
        else:
            self.replica.restored(self.cluster.now)

    def carry_out(self, result):
        match result:
            case ApplyCommand(command):
                self.state.append(command)
            case RestoreState(data, index):
                self.restores.append(index)
                self.state = data.split()
            case RestoreSnapshot(file, index):
                self.restores.append(index)
                self.later(self.restore_time, self.restore, file)
            case SnapshotFailed(_, reason):
                self.failures.append(reason)
            case core.Reply(ref, outcome):
                self.answers[ref] = outcome
            case core.ReadReady(ref):
                self.answers[ref] = result
            case core.Halt(reason):
                self.halts.append(reason)
                self.crash()

    def check_disk(self):
        """Check that a restart would find the snapshot that the journal names."""
        if self.journal and (file := decode_journal(self.journal).snapshot_file):
            assert sum(map(len, self.files.read(file))) == file.size


class Cluster(Timeline):
    """Three members, of which `leader` leads at first. The link to `follower` can be slowed."""

    def __init__(self, folder, *, seed=1, limits=LIMITS, in_memory=(), recordings=None):
        super().__init__()
        self.folder, self.limits, self.recordings = folder, limits, recordings
        self.rng, self.commands = Random(seed), itertools.count()
        self.disk_speed, self.bandwidth, self.latency, self.loss, self.jitter = inf, inf, 0, 0, 0
        self.link_free, self.longest_wait, self.bytes_sent = 0, 0, 0
        self.after_step, self.follower = lambda _member: None, None
        self.members = {name: Member(self, name) for name in NAMES}
        for member in self.members.values():
            member.start()
        self.run(2)
        ranked = sorted(
            self.members.values(), key=lambda one: one.replica.server.leader != one.name
        )
        self.leader, self.follower, self.third = ranked
        for role in in_memory:
            member = getattr(self, role)
            member.crash()
            member.uses_files = False
            member.start()
        if "leader" in in_memory:
            self.run(3)
            current = self.members[self.third.replica.server.leader]
            current.replica.transfer_leadership(self.leader.name, self.now)
            current.pump()
            self.run(1)

    def delay(self):
        return self.rng.uniform(0.001, 0.003)

    def send(self, source, target, packet):
        member, wait = self.members[target], 0.001
        if self.follower and self.follower.name in (source, target):
            wait += self.latency + self.rng.uniform(0, self.jitter)
            if member is self.follower:
                self.bytes_sent += len(packet)
                self.link_free = max(self.link_free, self.now) + len(packet) / self.bandwidth
                self.longest_wait = max(self.longest_wait, self.link_free - self.now)
                wait += self.link_free - self.now
            if self.rng.random() < self.loss:
                return
        if member.replica:
            member.later(wait, lambda: member.replica.receive(packet, self.now))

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

    def until(self, condition, seconds=10):
        end = self.now + seconds
        while not condition():
            assert self.now < end, "the condition never became true"
            self.run(0.005)

    def catch_up(self, seconds=10):
        self.until(lambda: self.follower.state == self.leader.state, seconds)
