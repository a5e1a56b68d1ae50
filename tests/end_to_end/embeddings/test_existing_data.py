"""The recipes of docs/embed/existing-data.md work on real files, with or without snapshot files."""

import json
import shutil
from contextlib import ExitStack
from pathlib import Path
from random import Random

import pytest

from huffleraft import core
from huffleraft.driver import (
    ApplyCommand,
    DecodeError,
    Replica,
    RestoreSnapshot,
    RestoreState,
    journal_from_state,
)
from huffleraft.journal_file import JournalFile
from tests.huffleraft.driver.members import change_to
from tests.project.test_docs import DOCS, blocks

IMPORT, STREAM, RECOVER = (text for _, text in blocks(DOCS / "embed" / "existing-data.md"))
MEMBERS = {"n1": "address-1", "n2": "address-2", "n3": "address-3"}
ADDRESSES = MEMBERS | {"n4": "address-4"}

pytestmark = pytest.mark.long


class Network(ExitStack):
    """Members with real files, in simulated time. Each state is a list of notes."""

    def __init__(self, snapshot_files):
        super().__init__()
        self.snapshot_files = snapshot_files
        self.now, self.random = 0.0, Random(1)
        self.replicas, self.journals, self.notes = {}, {}, {}
        self.halts, self.refusals = {}, {}

    def start(self, folder, cluster, *nodes):
        for node in nodes:
            journal = self.journals[node] = self.enter_context(
                JournalFile(f"{folder}/{node}/journal")
            )
            self.notes[node] = []
            self.replicas[node] = Replica(
                node,
                journal.read(),
                self.now,
                cluster=cluster,
                limits=core.Limits(trailing_entries=0),
                uniform=self.random.uniform,
                snapshot_files=self.snapshot_files,
            )
        self.run(3)

    def kill(self, *nodes):
        for node in nodes:
            del self.replicas[node], self.notes[node]
            self.journals.pop(node).close()

    @property
    def leader(self):
        (leader,) = (one for node, one in self.replicas.items() if one.server.leader == node)
        return leader

    def post(self, note):
        self.leader.propose(note.encode(), self.now)
        self.run(0.3)

    def run(self, seconds):
        for _ in range(round(seconds / 0.05)):
            self.now += 0.05
            for node in list(self.replicas):
                self._serve(node, self.replicas[node], self.journals[node])

    def _serve(self, node, replica, journal):
        replica.tick(self.now)
        for task in replica.snapshot_tasks():
            replica.task_done(task, journal.snapshots.perform(task), self.now)
        while write := replica.next_write():
            journal.write(write.data, write.replaces)
            replica.written(write, self.now)
        for address, packet in replica.outgoing():
            for peer in (one for one in self.replicas if ADDRESSES[one] == address):
                try:
                    self.replicas[peer].receive(packet, self.now)
                except DecodeError as error:
                    self.refusals[peer] = str(error)
        for result in replica.results():
            match result:
                case ApplyCommand(command):
                    self.notes[node].append(command.decode())
                case RestoreState(data):
                    self.notes[node] = json.loads(data)
                case RestoreSnapshot(file):
                    self.notes[node] = json.loads(b"".join(journal.snapshots.read(file)))
                    replica.restored(self.now)
                case core.Halt(reason):
                    self.halts[node] = reason
                    self.kill(node)


@pytest.fixture(params=[False, True], ids=["in the journal", "in files"])
def network(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with Network(request.param) as network:
        yield network


def follow(recipe):
    """Run a block of the page, and return its variables."""
    variables = {}
    exec(recipe, variables)
    return variables


def found(folder, cluster, node, members, data, index):
    with JournalFile(f"{folder}/{node}/journal") as journal:
        journal.write(journal_from_state(node, members, data, cluster=cluster, index=index), True)


def test_imported_data_survives_a_restart_and_a_repeated_import_and_reaches_a_joiner(network):
    recipe, folder = (STREAM, "streamed") if network.snapshot_files else (IMPORT, "imported")
    follow(recipe)
    network.start(folder, "board-2", *MEMBERS)
    network.post("third")
    network.kill(*MEMBERS)
    with pytest.raises(FileExistsError):
        follow(recipe)

    network.start(folder, "board-2", *ADDRESSES)
    change_to(network.leader, MEMBERS, network.now, learners={"n4": ADDRESSES["n4"]})
    network.run(3)

    assert network.notes == {node: ["first", "second", "third"] for node in ADDRESSES}
    assert (network.halts, network.refusals) == ({}, {})


def test_the_best_survivor_founds_a_cluster_that_an_old_member_cannot_disturb(network):
    follow(IMPORT)
    network.start("imported", "board-2", *MEMBERS)
    network.post("third")
    for node, replica in network.replicas.items():
        replica.take_snapshot(
            json.dumps(network.notes[node]).encode(), network.now, index=replica.applied
        )
    lost = network.leader.server.id
    behind, ahead = (node for node in MEMBERS if node != lost)
    network.run(0.3)
    network.kill(behind)
    network.post("fourth")
    network.kill(lost, ahead)
    Path("old").mkdir()
    shutil.move(f"imported/{lost}", "old")

    recovered = follow(RECOVER)
    found("new", "board-3", ahead, {ahead: MEMBERS[ahead]}, recovered["data"], recovered["index"])
    network.start("new", "board-3", ahead, behind)
    network.start("old", "board-2", lost)
    learners = {behind: MEMBERS[behind]}
    change_to(network.leader, {ahead: MEMBERS[ahead]}, network.now, learners=learners)
    network.run(3)
    network.post("fifth")

    notes = ["first", "second", "third", "fourth", "fifth"]
    assert network.notes[ahead] == network.notes[behind] == notes
    assert "'board-2'" in network.refusals[ahead]
    assert network.halts == {}


def test_a_member_with_another_backup_is_named_and_starts_over_as_the_page_says(network):
    for node, data in zip(MEMBERS, [b'["new"]', b'["new"]', b'["old"]'], strict=True):
        found("restored", "board-2", node, MEMBERS, data, 1 << 40)
    network.start("restored", "board-2", *MEMBERS)
    assert "different initial states" in network.halts["n3"]
    network.kill(*network.replicas)

    shutil.rmtree("restored/n3")
    found("restored", "board-2", "n3", MEMBERS, b'["new"]', 1 << 40)
    network.start("restored", "board-2", *MEMBERS)
    network.post("later")

    assert network.notes == {node: ["new", "later"] for node in MEMBERS}
    assert network.leader.applied > 1 << 40
