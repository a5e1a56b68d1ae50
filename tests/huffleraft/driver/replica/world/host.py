"""The host of a `Replica`. Its state machine is the list of the commands that it has applied."""

from typing import NamedTuple

from huffleraft import core
from huffleraft.driver import (
    ApplyCommand,
    DeleteSnapshot,
    Replica,
    RestoreSnapshot,
    RestoreState,
    SnapshotFailed,
    SweepSnapshots,
    WriteSnapshot,
)
from tests.huffleraft.driver.replica.world.conditions import happens
from tests.huffleraft.driver.replica.world.files import MemoryFiles, RealFiles
from tests.huffleraft.driver.replica.world.machine import Machine
from tests.huffleraft.driver.replica.world.promises import Promise, check_lease

INJECTED_ERROR = "the disk failed"  # a replica must quote this in what it reports


class Answer(NamedTuple):
    time: float
    outcome: object


class Host(Machine):
    """Follows the loop of the guide, on a disk that fails and loses power."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self.members, self.timing, self.has_files = None, None, False
        self.kind, self.options = Replica, {}  # the class, and its further arguments
        self.files = RealFiles(world.folder / name) if world.folder else MemoryFiles()
        self.replica, self.write, self.state = None, None, []
        self.restore_time, self.is_disk_stalled = 0, False
        self.halts, self.failures, self.restores = [], [], []
        self.promise = Promise(self)

    @property
    def journal(self):
        return self.world.journals[self.name]

    @journal.setter
    def journal(self, data):
        self.world.journals[self.name] = data

    @property
    def server(self):
        return self.replica.server

    @property
    def is_checked(self):
        """Whether Raft's guarantees hold for the running process."""
        return not self.process.is_impostor and self.world.has_guarantees

    # Starts and crashes.

    def is_impostor(self):
        """Whether a start would lack the member's latest journal, or run beside the member."""
        latest = self.world.latest_journals.get(self.id, self.journal)
        return self.journal != latest or self.id in self.world.observer.running

    def boot(self):
        world = self.world
        self.state, self.pending, self.answers = [], {}, {}
        self.is_restoring, self.may_have_leftovers, self.snapshot_at = False, False, 0
        options = {
            "members": self.members,
            "timing": self.timing,
            "limits": world.limits,
            "uniform": world.rng.uniform,
            "snapshot_files": self.has_files,
            "new_identity": world.new_identity,
            **self.options,
        }
        world.results.check_journal(self.journal)
        process = self.new_process(is_impostor=self.is_impostor(), state=self.serialize)
        self.promise.restart(options["timing"], options["limits"])
        process.on_step = self.promise.stepped
        self.replica = self.kind(self.id, self.journal, self.clock(), observer=process, **options)

    def crash(self):
        """Lose power. Any part of the write in flight may reach the disk."""
        world, rng, write = self.world, self.world.rng, self.write
        if write and write.replaces:
            self.store(rng.choice([self.journal, write.data]))
        elif write:
            part = write.data[: rng.choice([len(write.data), rng.randrange(len(write.data))])]
            self.store(self.journal + rng.choice([part, part.ljust(len(write.data), b"\0")]))
            world.reached["a torn write"] += 1
        for _ in self.files.lose_power(rng):
            world.reached["a torn snapshot file"] += 1
        self.replica = self.write = None
        super().crash()

    # Input.

    def tick(self):
        self.replica.tick(self.clock())

    def receive(self, data):
        self.replica.receive(data, self.clock())

    def request(self, ref, what):
        assert ref not in self.pending
        self.pending[ref] = what
        self.pump()
        return ref

    def propose(self, command):
        return self.request(self.replica.propose(command, self.clock()), command.rstrip())

    def read(self, lease=False):
        ref = self.request(self.replica.read(self.clock(), lease=lease), self.world.acknowledged)
        if lease and self.process and self.is_checked:
            is_served = ref in self.answers and type(self.answers[ref].outcome) is core.ReadReady
            check_lease(self, is_served=is_served)
        return ref

    def transfer(self, to=None):
        return self.request(self.replica.transfer_leadership(to, self.clock()), "transfer")

    def serialize(self):
        return b" ".join(self.state)

    def take_snapshot(self, size=0):
        """Take a snapshot, which is padded with spaces to *size* bytes."""
        if not self.is_restoring:
            self.snapshot_at = self.replica.applied
            self.replica.take_snapshot(
                self.snapshot_data(size), self.clock(), index=self.replica.applied
            )
            self.pump()

    def snapshot_data(self, size):
        data = self.serialize().ljust(size)
        return iter([data]) if self.has_files else data

    # Output.

    def pump(self):
        world, replica = self.world, self.replica
        if not self.is_disk_stalled and (write := replica.next_write()):
            self.begin_write(write)
        for address, data in replica.outgoing():
            if world.checks_packets:
                world.results.check_packet(self, data)
            self.promise.sent(data)
            self.send(address, data)
        self.take_results()
        if self.replica:
            for task in replica.snapshot_tasks():
                self.later(self.disk_delay(), self.begin_task, task)
            self.promise.check_timers()
            self.wake_at(replica.deadline)

    def take_results(self):
        for result in self.replica.results():
            self.report("carried_out", result)
            self.carry_out(result)

    def carry_out(self, result):
        world = self.world
        if self.is_checked:
            world.results.check(self, result)
        match result:
            case ApplyCommand(command):
                self.state.append(command.rstrip())
            case RestoreState(data, index):
                self.restores.append(index)
                self.restore(data, index)
            case RestoreSnapshot(file, index):
                self.restores.append(index)
                self.is_restoring = True
                seconds = self.disk_time(file.size) + self.restore_time
                self.later(seconds, self.finish_restore, file, index)
            case SnapshotFailed(_, reason):
                self.failures.append(reason)
            case core.ReadReady(ref) | core.Reply(ref):
                self.pending.pop(ref, None)
                self.answers[ref] = Answer(world.now, getattr(result, "outcome", result))
            case core.Halt():
                self.halts.append(result)
                self.crash()

    def restore(self, data, index):
        self.state, self.snapshot_at = data.split(), index
        if self.is_checked:
            self.world.results.check_restore(self.state, index)

    def finish_restore(self, file, index):
        self.state = [b"half restored"]
        try:
            data = b"".join(self.files.read(file))
        except (OSError, ValueError) as error:
            self.replica.restore_failed(error, self.clock())
        else:
            self.restore(data, index)
            self.is_restoring = False
            self.replica.restored(self.clock())

    # The journal.

    def store(self, journal):
        self.journal = journal
        if not self.process.is_impostor:
            self.world.latest_journals[self.id] = journal

    def begin_write(self, write):
        assert self.write is None, "O2: two writes are in flight"
        self.write = write
        self.later(self.disk_time(len(write.data)), self.finish_write)

    def finish_write(self):
        write, world = self.write, self.world
        if happens(world.conditions_of(self.name).write_error_chance, world.rng):
            self.replica.write_failed(INJECTED_ERROR, self.clock())
            return
        self.store(write.data if write.replaces else self.journal + write.data)
        self.write = None
        if write.replaces:
            world.results.check_image(self)
        self.report("synced", write)
        self.process.written(write.number)
        world.after_step(self)  # a crash can come between the sync and its report
        if self.replica:
            self.confirm_write(write)

    def confirm_write(self, write):
        self.replica.written(write, self.clock())

    # Snapshot files.

    def begin_task(self, task):
        world = self.world
        if happens(world.conditions_of(self.name).task_error_chance, world.rng):
            self.fail_task(task, INJECTED_ERROR)
            return
        try:
            data = self.perform(task)
        except OSError as error:
            self.fail_task(task, error)
        else:
            is_write = isinstance(task, WriteSnapshot)
            size = self.files.size(task.name) - task.offset if is_write else len(data)
            self.later(self.disk_time(size), self.finish_task, task, data)

    def perform(self, task):
        return self.files.perform(task)

    def fail_task(self, task, error):
        if isinstance(task, WriteSnapshot):
            self.files.discard(task.name)
        self.may_have_leftovers |= isinstance(task, DeleteSnapshot | SweepSnapshots)
        self.replica.task_failed(task, error, self.clock())

    def finish_task(self, task, data):
        if isinstance(task, WriteSnapshot):
            self.files.sync(task.name)
        self.replica.task_done(task, data, self.clock())
