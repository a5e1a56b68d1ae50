"""The hosts of an `OperatedCluster`, which restart after a halt and can be moved or replaced."""

from huffleraft import core
from huffleraft.driver import (
    ApplyCommand,
    ReadSnapshot,
    SnapshotFailed,
    journal_from_state,
)
from tests.huffleraft.driver.replica.world import FAULTY, Host
from tests.huffleraft.driver.replica.world.files import MemoryFiles
from tests.huffleraft.driver.replica.world.host import INJECTED_ERROR
from tests.verification.progress.completions import IMPORTS

IMPORT_INDEX = 7
RESTART_DELAY = 0.5  # seconds from a halt to the automatic restart


class OperatedHost(Host):
    """A host that may fail only in the ways that its disk and its operator explain."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self.members = world.initial if name in world.initial else None
        self.timing = world.timing
        self.identities = None  # those of the last configuration that it has applied
        self.stand_in = None  # the stranger that runs at its address, while its storage is away
        self.address, self.knows_address = f"{name}.example", False
        self.has_lost_data = self.has_copy = self.was_wiped = False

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
        if world.conditions is FAULTY:  # a host may start to keep its snapshots in files
            self.has_files = self.has_files or world.rng.random() < world.files
        self.options["address"] = self.address if self.knows_address else ""
        super().start()

    def back_up(self):
        return self.journal, dict(self.files), self.has_files

    def load(self, backup):
        self.journal, files, self.has_files = backup
        self.files = MemoryFiles(files)

    def roll_back(self, backup):
        """Put the storage aside, and start a process on *backup*."""
        self.crash()
        self.stand_in = stranger = Stranger(self, self.address)
        stranger.load(backup)
        stranger.is_copy, stranger.timing = True, self.timing
        stranger.start()
        return stranger

    def wipe(self, members=None, data=b""):
        """Put the storage aside, and start a process on an empty one or on an import of *data*."""
        self.crash()
        self.stand_in = stranger = Stranger(self, self.address)
        self.was_wiped, stranger.members = True, members
        stranger.starts_empty = (
            not data and bool(members) and members.keys() == {*self.world.initial}
        )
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
        clone.load(self.back_up())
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

    def perform(self, task):
        if not (isinstance(task, ReadSnapshot) and task.name in self.lost_files):
            return super().perform(task)
        self.world.reached["a lost snapshot file"] += 1
        if self.world.rng.random() < 0.5:
            raise FileNotFoundError("the file is missing")
        return bytes(task.size)

    def finish_restore(self, file, index):
        super().finish_restore(file, index)
        if self.restore_time:
            self.world.reached["a slow restore"] += 1
        if self.lost_files:
            self.later(0, self.take_snapshot)

    def snapshot_data(self, size):
        # The separator varies, so that a mix of the chunks of two snapshots is noticed.
        separator = b" " * (int(self.id[1:]) + len(self.state) % 3 + len(self.lost_files))
        return separator.join(self.state).ljust(size or self.world.snapshot_size)

    def observe(self, server):
        if server.last_applied >= server.membership.index:
            self.identities = server.configuration.identities
        if not self.world.furthest or server.commit_index > self.world.furthest.commit_index:
            self.world.note_commit(server)

    def pump(self):
        self.observe(self.server)
        super().pump()

    @property
    def is_checked(self):
        return True  # the operator makes only mistakes that must be harmless

    def carry_out(self, result):
        world = self.world
        if (ref := getattr(result, "ref", None)) is not None:
            assert ref in self.pending, f"{result} is for no pending request"
        match result:
            case ApplyCommand(command):
                assert command != b"foreign", f"{self.name} applied another cluster's command"
            case SnapshotFailed(_, reason):
                assert self.lost_files or INJECTED_ERROR in reason, f"{self.name}: {reason}"
                self.later(0.1, self.take_snapshot)  # as docs/embed/snapshots.md advises
            case core.Reply(ref, core.Committed()) if isinstance(self.pending[ref], bytes):
                if world.imported:
                    world.watcher.counts[IMPORTS] = 1
                world.after(0, world.read_on_old_leaders)
            case core.Halt(reason, cause):
                assert self.may_halt(result), f"{self.name} halted: {reason}"
                self.restart_later(cause)
        super().carry_out(result)

    def may_halt(self, halt):
        if halt.cause is core.HaltCause.WRONG_CLUSTER:  # it has acknowledged nothing yet
            return self.world.has_two_origins and self.replica.server.log.last_id.term <= 1
        if halt.cause is core.HaltCause.ENTRIES_LOST:
            return self.has_lost_data
        return halt.cause is core.HaltCause.STORAGE_FAILED and INJECTED_ERROR in halt.reason

    def restart_later(self, cause):
        """Restart as under a service manager. Beside a healed quorum, a bad disk stays bad."""
        if cause is not core.HaltCause.STORAGE_FAILED or not self.world.healed:
            self.world.after(RESTART_DELAY, lambda: self.replica or self.start())


class Stranger(OperatedHost):
    """A process with the id of *original*, but another disk. It must not get the cluster's data."""

    is_checked = starts_empty = False

    def __init__(self, original, address):
        world = original.world
        super().__init__(world, f"stranger {len(world.strangers) + 1}")
        self.id, self.address, self.is_copy, self.is_stopped = original.id, address, False, False
        world.strangers[self.name], world.listeners[address] = self, self.name

    def start(self):
        if not self.is_stopped:
            super().start()

    def is_impostor(self):
        return True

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
                hosts = [self.world.hosts[name] for name in self.world.initial]
                kept = [host.name for host in hosts if not host.was_wiped]
                assert not (self.starts_empty and kept), f"a second cluster serves without {kept}"
                self.world.reached["a second cluster"] += 1
            case core.Halt(_, cause):
                self.restart_later(cause)
        Host.carry_out(self, result)
