"""A simulated host for `Replica`, with a disk that fails and loses power.

The checks use only what a host can see: the bytes in its journal and packets, and the results.
"""

from functools import lru_cache, partial
from math import inf

from huffleraft import core
from huffleraft.driver import (
    ApplyCommand,
    DecodeError,
    DeleteSnapshot,
    ReadSnapshot,
    Replica,
    RestoreSnapshot,
    RestoreState,
    SnapshotFailed,
    SweepSnapshots,
    WriteSnapshot,
    decode_journal,
    journal_from_state,
)
from huffleraft.driver.packets import decode_packet
from tests.verification.progress.completions import IMPORTS

IMPORT_INDEX = 7
INJECTED_ERROR = "the disk failed"  # a replica must quote this in what it reports
RESTART_DELAY = 0.5  # seconds from a halt to the automatic restart
read_disk = lru_cache(maxsize=16)(decode_journal)


class Host:
    """One machine. Its state machine is the list of the commands that it has applied."""

    def __init__(self, world, name):
        self.world, self.name, self.id = world, name, name
        self.members = world.initial if name in world.initial else None
        self.timing, self.restore_time, self.halts = world.timing, 0, []
        self.identities = None  # those of the last configuration that it has applied
        self.stand_in = None  # the stranger that runs at its address, while its storage is away
        self.journal, self.replica, self.write = b"", None, None
        self.boots_seen = set()
        self.address, self.knows_address = f"{name}.example", False
        self.has_lost_data = self.has_copy = False
        self.has_files, self.files = False, {}
        self.unsynced = {}  # for each snapshot file that is being written, its durable size
        self.sync_time, self.disk_speed, self.latency = 0, inf, 0

    def import_state(self, data):
        if data and self.members:
            self.journal = journal_from_state(
                self.id, self.members, data, cluster="", index=IMPORT_INDEX
            )

    def start(self):
        world = self.world
        if self.stand_in:
            return
        # A member cannot start without its snapshot, so lost files come back at a restart.
        self.lost_files = set()
        self.state, self.pending, self.answers, self.has_sent = [], {}, {}, False
        try:
            if self.journal:
                read_disk(self.journal)
        except DecodeError as error:
            raise AssertionError(f"O2: a crash left a journal that is refused: {error}") from error
        # A host may start to keep its snapshots in files at any restart.
        self.has_files = self.has_files or (world.is_faulty and world.rng.random() < world.files)
        self.is_restoring = self.may_have_leftovers = False
        self.replica = Replica(
            self.id,
            self.journal,
            world.now,
            members=self.members,
            timing=self.timing,
            address=self.address if self.knows_address else "",
            limits=world.limits,
            uniform=world.rng.uniform,
            snapshot_files=self.has_files,
            observer=None if isinstance(self, Stranger) else world.watcher,
            new_identity=lambda: world.rng.randrange(1, 1 << 63),
        )
        self.alarm, self.snapshot_at, self.restores = None, 0, 0
        self.pump()

    def crash(self):
        rng, write = self.world.rng, self.write
        if write and write.replaces:
            self.journal = rng.choice([self.journal, write.data])
        elif write:
            part = write.data[: rng.choice([len(write.data), rng.randrange(len(write.data))])]
            self.journal += rng.choice([part, part.ljust(len(write.data), b"\0")])
            self.world.reached["a torn write"] += 1
        for name, offset in self.unsynced.items():
            self.files[name] = self.files[name][: rng.randint(offset, len(self.files[name]))]
            self.world.reached["a torn snapshot file"] += 1
        self.replica, self.write, self.unsynced = None, None, {}

    def restart(self):
        self.crash()
        self.start()

    def wipe(self, members=None, data=b""):
        """Put the storage aside, and start a process on an empty one or on an import of *data*."""
        self.crash()
        self.stand_in = stranger = Stranger(self, self.address)
        stranger.members = members
        stranger.import_state(data)
        stranger.start()
        return stranger

    def remount(self):
        """Undo `wipe`."""
        if self.stand_in:
            self.stand_in.stop()
            self.stand_in, self.world.listeners[self.address] = None, self.name
            self.start()

    def copy(self, *, knows_address):
        """Return a clone of this machine at another address. It is not started yet."""
        clone = Stranger(self, f"copy.{self.address}")
        clone.journal, clone.files, clone.has_files = self.journal, dict(self.files), self.has_files
        clone.knows_address, clone.is_copy = knows_address, True
        return clone

    def move(self, *, knows_address):
        """Restart at a new address, which the host may or may not pass to its replica."""
        world = self.world
        self.crash()
        del world.listeners[self.address]
        world.former[self.address] = self.name
        self.address = f"{self.name}.{next(world.order)}.example"
        self.knows_address = knows_address
        world.listeners[self.address] = self.name
        world.reached["a move"] += 1
        self.start()

    def disk_time(self, size):
        return self.world.delay_of(self.name) + self.sync_time + size / self.disk_speed

    def later(self, delay, action):
        replica = self.replica
        self.world.after(delay, lambda: self.replica is replica and (action(), self.pump()))

    def finish_write(self):
        write, world = self.write, self.world
        if world.has_faults(self.name) and world.rng.random() < 0.004:
            self.replica.write_failed(INJECTED_ERROR, world.now)
            return
        self.journal = write.data if write.replaces else self.journal + write.data
        self.write = None
        if write.replaces and (file := read_disk(self.journal).snapshot_file):
            size = self.unsynced.get(file.name, len(self.files.get(file.name, b"")))
            assert size == file.size, "the journal names a snapshot file that is not durable"
        self.replica.written(write, world.now)

    def perform(self, task):
        """Carry out a task on the snapshot files, and report it once the disk has finished."""
        world, data, size = self.world, b"", 0
        if world.has_faults(self.name) and world.rng.random() < 0.02:
            self.fail_task(task, INJECTED_ERROR)
            return
        try:
            match task:
                case WriteSnapshot(name, offset, chunks):
                    before = self.files[name] if offset else b""
                    assert len(before) == offset, "a snapshot file has a hole, or is overwritten"
                    self.files[name], self.unsynced[name] = before + b"".join(chunks), offset
                    size = len(self.files[name]) - offset
                case ReadSnapshot(name, _, size) if name in self.lost_files:
                    world.reached["a lost snapshot file"] += 1
                    if world.rng.random() < 0.5:
                        self.fail_task(task, "the file is missing")
                        return
                    data = bytes(size)
                case ReadSnapshot(name, offset, size):
                    data = self.files[name][offset : offset + size]
                case DeleteSnapshot(name):
                    self.files.pop(name, None)
                case SweepSnapshots(keep):
                    self.files = {name: one for name, one in self.files.items() if name == keep}
        except InterruptedError as error:  # the replica has abandoned the write
            self.fail_task(task, error)
        else:
            self.later(self.disk_time(size), lambda: self.finish_task(task, data))

    def fail_task(self, task, error):
        if isinstance(task, WriteSnapshot):
            self.files.pop(task.name, None)
        self.may_have_leftovers |= isinstance(task, DeleteSnapshot | SweepSnapshots)
        self.replica.task_failed(task, error, self.world.now)

    def finish_task(self, task, data):
        if isinstance(task, WriteSnapshot):
            del self.unsynced[task.name]
        self.replica.task_done(task, data, self.world.now)

    def restore(self, data, index):
        world = self.world
        self.state, self.snapshot_at = data.split(), index
        self.restores += 1
        included = [one for one in world.history if world.indexes[one] <= index]
        assert self.state == included, "a snapshot has the wrong data"
        world.check_state(self.state)

    def finish_restore(self, file, index):
        assert file.name in self.files, "a snapshot file was deleted before it was restored"
        self.restore(self.files[file.name], index)
        self.is_restoring = False
        self.replica.restored(self.world.now)
        if self.restore_time:
            self.world.reached["a slow restore"] += 1
        if self.lost_files:
            self.later(0, self.take_snapshot)

    def take_snapshot(self):
        if self.is_restoring:
            return
        # The separator varies, so that a mix of the chunks of two snapshots is noticed.
        separator = b" " * (int(self.name[1:]) + len(self.state) % 3 + len(self.lost_files))
        data = separator.join(self.state).ljust(self.world.snapshot_size)
        self.snapshot_at = self.replica.applied
        self.replica.take_snapshot(data, self.world.now)
        self.pump()

    def request(self, ref, what):
        assert ref not in self.pending
        self.pending[ref] = what
        self.pump()
        return ref

    def observe(self, server):
        if server.last_applied >= server.membership.index:
            self.identities = server.configuration.identities
        if not self.world.furthest or server.commit_index > self.world.furthest.commit_index:
            self.world.note_commit(server)

    def pump(self):
        world, replica = self.world, self.replica
        self.observe(replica.server)
        if write := replica.next_write():
            assert self.write is None, "O2: two writes are in flight"
            self.write = write
            self.later(self.disk_time(len(write.data)), self.finish_write)
        for address, data in replica.outgoing():
            if world.checks_packets:
                self.check_packet(decode_packet(data).body)
            if address in world.listeners:
                world.send(self.name, world.listeners[address], data)
        for result in replica.results():
            self.carry_out(result)
        for task in replica.snapshot_tasks() if self.replica else ():
            self.later(world.delay_of(self.name), partial(self.perform, task))
        if self.replica and replica.deadline != self.alarm:
            self.alarm = replica.deadline
            self.later(max(0, self.alarm - world.now) + 1e-9, lambda: replica.tick(world.now))

    def check_packet(self, body):
        """Check that a crash right after sending *body* could not make it untrue."""
        self.world.reached[type(body).__name__] += 1
        boot = self.replica.server.boot
        assert self.has_sent or boot not in self.boots_seen, "O6: a boot number was reused"
        self.boots_seen.add(boot)
        self.has_sent = True
        assert self.journal, "O6: a packet was sent before the boot number was durable"
        disk = read_disk(self.journal)
        assert disk.boot == boot, "O6: a packet was sent before the boot number was durable"
        if isinstance(body, core.Message):
            assert body.term <= disk.vote.current_term, "O3: the term is not durable"
            if body.term == disk.vote.current_term:
                assert getattr(body, "match", 0) <= disk.log.last_index, "O3: an early ack"
                if isinstance(body, core.RequestVoteResponse) and body.vote_granted:
                    assert disk.vote.voted_for is not None, "O3: the vote is not durable"

    def carry_out(self, result):
        world = self.world
        world.reached[type(getattr(result, "outcome", result)).__name__] += 1
        match result:
            case ApplyCommand(padded, index, ref):
                command = padded.rstrip()
                assert command != b"foreign", f"{self.name} applied another cluster's command"
                world.indexes[command] = index
                self.state.append(command)
                assert ref is None or self.pending[ref] == command
                world.check_state(self.state)
            case RestoreState(data, index):
                self.restore(data, index)
            case RestoreSnapshot(file, index):
                self.is_restoring = True
                seconds = self.disk_time(file.size) + self.restore_time
                self.later(seconds, lambda: self.finish_restore(file, index))
            case SnapshotFailed() if self.lost_files:
                self.later(0.1, self.take_snapshot)
            case SnapshotFailed(_, reason):
                assert INJECTED_ERROR in reason, f"{self.name}: {reason}"
                self.later(0.1, self.take_snapshot)  # as docs/embed/snapshots.md advises
            case core.ReadReady(ref):
                assert len(self.state) >= self.pending.pop(ref), "a stale read"
                self.answers[ref] = world.now, result
            case core.Reply(ref, outcome):
                command = self.pending.pop(ref)
                self.answers[ref] = world.now, outcome
                if isinstance(command, bytes) and isinstance(outcome, core.Committed):
                    assert command in self.state, "O1: a reply came before its command was applied"
                    world.acknowledged = max(world.acknowledged, self.state.index(command) + 1)
                    if world.imported:
                        world.watcher.counts[IMPORTS] = 1
                    world.after(0, world.read_on_old_leaders)
                elif isinstance(command, bytes) and isinstance(outcome, core.Rejected):
                    world.rejected.add(command)
            case core.Halt(reason):
                assert self.may_halt(result), f"{self.name} halted: {reason}"
                assert not self.pending, "a request was never answered"
                self.halt(result.cause)

    def may_halt(self, halt):
        if halt.cause is core.HaltCause.WRONG_CLUSTER:  # it has acknowledged nothing yet
            return self.world.has_two_origins and self.replica.server.log.last_id.term <= 1
        if halt.cause is core.HaltCause.ENTRIES_LOST:
            return self.has_lost_data
        return halt.cause is core.HaltCause.STORAGE_FAILED and INJECTED_ERROR in halt.reason

    def halt(self, cause):
        """Exit, and restart as under a supervisor. Beside a healed quorum, a bad disk stays bad."""
        self.halts.append(cause)
        self.crash()
        if cause is not core.HaltCause.STORAGE_FAILED or not self.world.healed:
            self.world.after(RESTART_DELAY, lambda: self.replica or self.start())


class Stranger(Host):
    """A process with the id of *original*, but another disk. It must not get the cluster's data."""

    def __init__(self, original, address):
        world = original.world
        super().__init__(world, f"stranger {len(world.strangers) + 1}")
        self.id, self.address, self.is_copy, self.is_stopped = original.id, address, False, False
        world.strangers[self.name], world.listeners[address] = self, self.name

    def start(self):
        if not self.is_stopped:
            super().start()

    def stop(self):
        self.is_stopped = True
        self.crash()

    def observe(self, server):
        known, ours = server.configuration.identities, self.world.committed.identities
        if known and ours and not self.is_copy:
            assert known.cluster.number != ours.cluster.number, f"a false {self.id} was admitted"

    def carry_out(self, result):
        match result:
            case ApplyCommand(b"foreign"):
                self.world.reached["a second cluster"] += 1
            case RestoreSnapshot():
                self.replica.restored(self.world.now)
            case core.Halt():
                self.halt(result.cause)
