"""Every mixture of a member's files from different moments serves its newest data, or is refused.

The oracle does not read the files' names. The commands are numbered,
so it finds a file's data by searching its bytes. It knows the crashes from having watched the run.
"""

import itertools
import os
import re
from collections import Counter
from contextlib import closing
from dataclasses import replace
from random import Random

import pytest

from huffleraft import core, journal_file
from huffleraft.driver import (
    ApplyCommand,
    DecodeError,
    DiskImage,
    Replica,
    RestoreSnapshot,
    RestoreState,
    SnapshotFailed,
    decode_journal,
    replay_journal,
)
from huffleraft.driver.replica.snapshots import file_store, leftovers
from huffleraft.driver.replica.snapshots.file_names import (
    FileName,
    Stamp,
    generate_name,
    parse_name,
)
from huffleraft.journal_file import JournalFile
from huffleraft.snapshot_files import SnapshotFiles
from tests.huffleraft.driver.members import change_to
from tests.huffleraft.node.store.system_calls import hooked

END = b"end of the snapshot"


@pytest.fixture(autouse=True)
def no_real_syncs(monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda _: None)


class OwnJournal:
    """A host's own storage for the journal, which checks nothing."""

    def __init__(self, path):
        self.path = path

    def read(self):
        return self.path.read_bytes() if self.path.exists() else b""

    def write(self, data, replaces):
        self.path.write_bytes(data if replaces else self.read() + data)

    def close(self):
        pass


HOSTS = {"files": (JournalFile, True), "memory": (JournalFile, False), "own": (OwnJournal, True)}


class Member:
    """A host that follows docs/embed/snapshots.md. Its state is its commands, joined."""

    def __init__(self, folder, host, node, now=0, **options):
        folder.mkdir(exist_ok=True)
        kind, has_files = HOSTS[host]
        self.journal, self.files = kind(folder / "journal"), SnapshotFiles(folder / "journal")
        self.state, self.halt, self.failures, self.close = b"", None, [], self.journal.close
        self.replica = Replica(
            node,
            self.journal.read(),
            now,
            members={node: node} if node == "leader" else None,
            limits=core.Limits(trailing_entries=0, retained_bytes=0),
            snapshot_files=has_files,
            **options,
        )

    def serve(self, now=0, look=lambda: None):
        replica = self.replica
        for _ in range(3):
            replica.tick(now)
            for task in replica.snapshot_tasks():
                replica.task_done(task, self.files.perform(task), now)
                look()
            while write := replica.next_write():
                self.journal.write(write.data, write.replaces)
                replica.written(write, now)
                look()
            for result in replica.results():
                self.carry_out(result)
                if isinstance(result, RestoreSnapshot):
                    replica.restored(now)

    def carry_out(self, result):
        match result:
            case ApplyCommand(command):
                self.state += command
            case RestoreState(data):
                self.state = data.split()[0]
            case RestoreSnapshot(file):
                self.state = b"".join(self.files.read(file)).split()[0]
            case SnapshotFailed(_, reason):
                self.failures.append(reason)
            case core.Halt(reason):
                self.halt = reason


def read_folder(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def write_folder(folder, files):
    folder.mkdir(exist_ok=True)
    for path in list(folder.iterdir()):
        path.unlink()
    for name, data in files.items():
        (folder / name).write_bytes(data)


class Run:
    """A leader and a learner. `moments` has the files of *watched* before each system call."""

    def __init__(self, root, host, watched):
        self.root, self.host, self.watched, self.now = root, host, watched, 0
        self.members = {node: Member(root / node, host, node) for node in ("leader", "learner")}
        self.moments, self.numbers, self.is_connected = [], itertools.count(1), True

    def look(self, *_):
        if (files := read_folder(self.root / self.watched)) not in self.moments:
            self.moments.append(files)

    def settle(self):
        for _ in range(12):
            self.now += 0.05
            for member in self.members.values():
                with hooked(self.look):
                    member.serve(self.now, self.look)
                for to, packet in member.replica.outgoing():
                    if self.is_connected:
                        self.members[to].replica.receive(packet, self.now)

    def perform(self, steps):
        self.settle()
        for step in steps.split():
            leader, watched = self.members["leader"].replica, self.members[self.watched]
            match step:
                case "join":
                    learners = {"learner": "learner"}
                    change_to(leader, {"leader": "leader"}, self.now, learners=learners)
                case "write":
                    leader.propose(b"<command-%d>" % next(self.numbers), self.now)
                case "save" | "compact":
                    member = watched if step == "save" else self.members["leader"]
                    member.replica.take_snapshot(
                        member.state.ljust(5000) + END, self.now, index=member.replica.applied
                    )
                case "restart":
                    watched.close()
                    folder = self.root / self.watched
                    self.members[self.watched] = Member(folder, self.host, self.watched, self.now)
                case "cut" | "heal":
                    self.is_connected = step == "heal"
            self.settle()
        assert self.members[self.watched].state.count(b"<") == steps.count("write")
        for member in self.members.values():
            member.close()
        return self.moments


STEPS = {
    "leader": "write save write save restart write save",
    "learner": "join write save write cut write compact heal restart write",
}


def newest_in(name, data):
    """Return the highest command that a file holds. A part of a snapshot is of no use."""
    if "snapshot" in name and not data.endswith(END):
        return 0
    return max(map(int, re.findall(rb"<command-(\d)>", data)), default=0)


def start(folder, host, node):
    """Return the state that the member has after a start, or the reason why it refuses."""
    try:
        member = Member(folder, host, node)
    except (DecodeError, FileNotFoundError) as error:
        return str(error)
    with closing(member):
        member.serve()
        if node == "learner" and not member.halt:  # alone, it does not apply its log
            for result in replay_journal(member.journal.read()):
                member.carry_out(result)
        return member.halt or member.state


def contents_of(files):
    """Return the journal's image without the history, for whose write no download waits."""
    if journal := files.get("journal"):
        return replace(decode_journal(journal), history=None)
    return None


def check_mixture(files, moments, folder, host, node):
    write_folder(folder, files)
    state = start(folder, host, node)
    if isinstance(state, str):
        assert files not in moments, f"a crash is refused: {state}"
        assert read_folder(folder) == files, f"a refusal changed the files: {state}"
        assert "keep all of these files" in state
        return "refused"
    served = state.count(b"<")
    assert state == b"".join(b"<command-%d>" % number for number in range(1, served + 1))
    newer = {name: data for name, data in files.items() if newest_in(name, data) > served}
    for name, data in newer.items():
        assert "snapshot" in name, f"the data in {name} is not served"
        journals = [contents_of(moment) for moment in moments if moment.get(name) == data]
        assert contents_of(files) in journals, f"no crash explains {name}"
        assert start(folder, host, node) == state
        assert read_folder(folder).get(name) == data, "the only copy was deleted"
    return "kept" if newer else "served"


def check_mixtures(root, host, node, count=None):
    """Check every crash, and *count* other mixtures or all of them. Count the outcomes."""
    moments = Run(root, host, node).perform(STEPS[node])
    versions = {}
    for name, data in (item for moment in moments for item in sorted(moment.items())):
        # With its own journal, the host has to notice that the journal is missing.
        known = versions.setdefault(name, {} if (host, name) == ("own", "journal") else {None: 0})
        known[data] = 0
        if "snapshot" in name and len(known) == 2 and data.endswith(END):
            known[data[:100]] = 0  # a save was copied between two blocks
    choices = list(itertools.product(*versions.values()))
    mixtures = [
        {name: data for name, data in zip(versions, choice, strict=True) if data is not None}
        for choice in Random(1).sample(choices, min(count or len(choices), len(choices)))
    ]
    return Counter(
        check_mixture(files, moments, root / "mixed", host, node) for files in moments + mixtures
    )


@pytest.mark.long
@pytest.mark.parametrize("node", STEPS)
@pytest.mark.parametrize("host", HOSTS)
@pytest.mark.parametrize(
    "count",
    [
        60,
        pytest.param(None, marks=[pytest.mark.full, pytest.mark.timeout(900)]),
    ],
)
def test_a_mixture_serves_its_newest_data_or_is_refused_unchanged(host, node, count, tmp_path):
    outcomes = check_mixtures(tmp_path, host, node, count)

    has_download = node == "learner" and host != "memory"
    assert set(outcomes) == {"served", "refused", *["kept"] * has_download}


@pytest.mark.long
@pytest.mark.parametrize(
    "module, function, result, host, node, complaint",
    [
        (leftovers, "_could_follow", True, "own", "leader", "no crash explains"),
        (leftovers, "_could_follow", False, "own", "leader", "a crash is refused"),
        (leftovers, "may_have_been_installed", False, "files", "learner", "only copy"),
        (leftovers, "supersedes", False, "memory", "leader", "journal.new is not served"),
        (leftovers, "supersedes", True, "memory", "leader", "journal is not served"),
        (journal_file, "parse_name", None, "files", "leader", "no crash explains"),
    ],
)
def test_the_mixtures_reveal_each_missing_check(
    module, function, result, host, node, complaint, tmp_path, monkeypatch
):
    monkeypatch.setattr(module, function, lambda *_: result)

    with pytest.raises(AssertionError, match=complaint):
        check_mixtures(tmp_path, host, node)


def snapshots_in(files):
    return {name: data for name, data in files.items() if "snapshot" in name}


@pytest.mark.long
def test_a_partial_download_is_deleted_at_the_start_and_a_whole_one_at_the_next_download(tmp_path):
    moments = Run(tmp_path, "files", "learner").perform("join cut write compact heal")
    *partial, whole = itertools.islice(filter(snapshots_in, moments), 2)
    for files, left in ((*partial, {}), (whole, snapshots_in(whole))):
        write_folder(tmp_path / "learner", files)
        assert start(tmp_path / "learner", "files", "learner") == b""
        assert snapshots_in(read_folder(tmp_path / "learner")) == left

    run = Run(tmp_path, "files", "learner")
    run.settle()
    (name,) = snapshots_in(run.moments[-1])
    assert name not in whole
    for member in run.members.values():
        member.close()


def test_a_durable_state_machine_starts_without_its_snapshot_and_nothing_is_deleted(tmp_path):
    moments = Run(tmp_path, "files", "leader").perform("write save write save")
    older = snapshots_in(next(filter(snapshots_in, moments)))
    write_folder(tmp_path / "leader", {"journal": moments[-1]["journal"], **older})
    (restore,) = replay_journal(moments[-1]["journal"])

    with closing(
        Member(tmp_path / "leader", "files", "leader", last_applied=restore.index)
    ) as member:
        member.serve()

    assert (member.halt, "is missing" in member.failures[0]) == (None, True)
    assert snapshots_in(read_folder(tmp_path / "leader")) == older


def test_the_file_of_another_journal_with_the_same_entries_is_not_deleted(tmp_path):
    other = snapshots_in(Run(tmp_path, "own", "leader").perform("write save")[-1])
    write_folder(tmp_path / "leader", other)
    Run(tmp_path, "own", "leader").perform("write")

    assert "belongs to another" in start(tmp_path / "leader", "own", "leader")


@pytest.mark.long
@pytest.mark.parametrize("node", STEPS)
def test_files_without_stamps_open_and_are_protected_from_the_next_write_on(node, tmp_path):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(file_store, "generate_name", lambda *parts: generate_name(*parts[:3]))
        moments = Run(tmp_path, "files", node).perform(STEPS[node])
    with closing(Member(tmp_path / "leader", "files", "leader")) as leader:
        before = read_folder(tmp_path / "leader")
        leader.serve()
        leader.replica.take_snapshot(END, 0, index=leader.replica.applied)
        leader.serve()
    write_folder(tmp_path / "leader", read_folder(tmp_path / "leader") | before)

    assert "is newer than the journal" in start(tmp_path / "leader", "files", "leader")
    for files in moments:
        check_mixture(files, moments, tmp_path / "mixed", "files", node)


def image(*terms, **fields):
    log = core.Log(entries=[core.Entry(term, index, b"") for index, term in enumerate(terms, 1)])
    return replace(DiskImage("n1", 1, core.Vote(3, "n2"), log=log, storage=7), **fields)


@pytest.mark.parametrize(
    "new, expected",
    [
        (image(1, 2, 2), True),
        (image(1, 2, vote=core.Vote(4)), True),
        (image(1, 2, mark="a loss"), True),
        (image(1, 3, boot=2), True),
        (image(1, 3), False),
        (image(1, 2, boot=2), False),
        (image(1, 2, 2, boot=0), False),
        (image(1, boot=5, vote=core.Vote(4), mark="a loss"), False),
        (image(1, 2, 2, vote=core.Vote(3)), False),
        (image(1, 2, 2, boot=2, vote=core.Vote(2)), False),
        (image(1, 2, 2, storage=8), False),
        (image(1, 2, 2, node_id="n2"), False),
    ],
)
def test_a_replacement_is_finished_only_if_it_continues_the_journal(new, expected):
    assert leftovers.supersedes(new, image(1, 2)) is expected


def test_names_keep_their_format():
    stamp = Stamp(123456, 2, 40, 5000)
    assert generate_name(50, 3, 1, stamp) == "50-3-00110612345601202400450000393834673"
    assert parse_name("50-3-00110612345601202400450000393834673") == FileName(50, 3, stamp)
    assert parse_name("50-3-11104542148") == FileName(50, 3, None)  # as in release 0.5.0
