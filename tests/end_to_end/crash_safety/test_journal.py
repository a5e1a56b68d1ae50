"""A `Replica` on a `JournalFile` keeps each applied command, with its snapshots in files or not."""

from functools import partial

import pytest

from huffleraft.core import Halt, Limits
from huffleraft.driver import ApplyCommand, Replica, RestoreSnapshot, RestoreState, decode_journal
from huffleraft.journal_file import JournalFile
from tests.end_to_end.crash_safety.missing_syncs import without_sync

pytestmark = pytest.mark.long

COMMANDS = [b"a" * 10, b"b" * 5000, b"c" * 600]


class Member:
    """The only member of a cluster. Its state is the list of the applied commands."""

    def __init__(self, snapshot_files, journal=None):
        self.journal, self.state = journal or JournalFile("n1/journal"), []
        self.replica = Replica(
            "n1",
            self.journal.read(),
            0,
            members={"n1": "a"},
            limits=Limits(trailing_entries=0),
            snapshot_files=snapshot_files,
        )
        self.serve()

    def serve(self):
        replica, files = self.replica, self.journal.snapshots
        for _ in range(5):
            replica.tick(0)
            for task in replica.snapshot_tasks():
                replica.task_done(task, files.perform(task), 0)
            while write := replica.next_write():
                self.journal.write(write.data, write.replaces)
                replica.written(write, 0)
            for result in replica.results():
                match result:
                    case ApplyCommand(command):
                        self.state.append(command)
                    case RestoreState(data):
                        self.state = data.split()
                    case RestoreSnapshot(file):
                        self.state = b"".join(files.read(file)).split()
                        replica.restored(0)
                    case Halt(reason):
                        raise RuntimeError(reason)


def run(snapshot_files):
    """Start, and apply three commands with a compaction between each two."""
    member = Member(snapshot_files)
    for command in COMMANDS:
        if member.state:
            member.replica.take_snapshot(b" ".join(member.state), 0, index=member.replica.applied)
            member.serve()
            assert decode_journal(member.journal.read()).snapshot
        member.replica.propose(command, 0)
        member.serve()
        print(f"applied {len(member.state)}")


def check(snapshot_files, acknowledged):
    state, count = Member(snapshot_files).state, len(acknowledged)
    assert len(state) >= count, "an applied command was lost"
    assert state in (COMMANDS[:count], COMMANDS[: count + 1])


def options(files, model):
    """Test a restart on ext4, and a first start under the model that can lose its new folder."""
    setup = partial(Member, files) if model == "ext4" else None
    return {"check": partial(check, files), "setup": setup, "crash_model": model}


@pytest.mark.parametrize(
    "files, model",
    [
        (False, "ext4"),
        (True, "strict"),
        pytest.param(False, "strict", marks=pytest.mark.full),
        pytest.param(True, "ext4", marks=pytest.mark.full),
    ],
)
def test_no_applied_command_is_lost(crash_test, files, model):
    crash_test.assert_passes(partial(run, files), **options(files, model))


@pytest.mark.parametrize(
    "path, model, states, message",
    [
        ("n1/journal", "ext4", 1, "command was lost"),
        ("n1/journal.snapshot-*", "strict", 1, "the snapshot file"),
        pytest.param("n1/journal.new", "ext4", 2000, "is damaged", marks=pytest.mark.full),
        pytest.param("n1/journal.lock", "ext4", 2000, "is damaged", marks=pytest.mark.full),
        pytest.param("n1", "strict", 2000, "was lost", marks=pytest.mark.full),
        pytest.param(".", "strict", 2000, "command was lost", marks=pytest.mark.full),
    ],
)
def test_a_missing_sync_is_caught(crash_test, path, model, states, message):
    files = "snapshot" in path
    careless = without_sync(partial(run, files), path)

    result = crash_test.assert_caught(careless, states=states, **options(files, model))

    assert message in str(result)
