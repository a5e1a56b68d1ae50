"""A storage that drops a kind of write is caught, or the report says that this went untested."""

import pytest

from huffleraft import core
from huffleraft.conformance import assert_conforms, check
from huffleraft.conformance.report import WriteKind
from huffleraft.driver import DiskImage
from tests.huffleraft.conformance.hosts import INITIAL, StepHost
from tests.huffleraft.conformance.workload import Workload


class CannotStartError(Exception):
    """The core refused the stored state."""


class TableHost(StepHost):
    """Keeps one row for each entry, and drops the kinds of write that are among its faults."""

    def __init__(self, world, name):
        super().__init__(world, name)
        vote, log = self.disk.vote, self.disk.log
        self.boots, self.term, self.voted_for = 0, vote.current_term, vote.voted_for
        self.stored_snapshot, self.base = None, log.base
        self.rows = {entry.index: entry for entry in log.between(1, log.last_index)}

    def store(self, write):
        if write.vote and not self.has(WriteKind.TERM):
            self.term = write.vote.current_term
        if write.vote and not self.has(WriteKind.VOTE):
            self.voted_for = write.vote.voted_for
        if write.snapshot:
            is_own = write.snapshot.id.index <= self.applied
            if not self.has(WriteKind.SNAPSHOT if is_own else WriteKind.SNAPSHOT_INSTALL):
                self.stored_snapshot = write.snapshot
        if write.base and not self.has("keeps compacted entries"):
            self.rows = {index: row for index, row in self.rows.items() if index > write.base.index}
            if not self.has(WriteKind.COMPACTION):
                self.base = write.base
        if write.truncate_from and not self.has(WriteKind.TRUNCATION):
            self.rows = {
                index: row for index, row in self.rows.items() if index < write.truncate_from
            }
        for entry in write.entries:
            kind = {bytes: WriteKind.COMMAND, core.Configuration: WriteKind.CONFIGURATION}
            if not self.has(kind.get(type(entry.payload))):
                self.rows[entry.index] = entry

    def next_disk(self):
        self.boots += 1
        vote = core.Vote(self.term, self.voted_for)
        try:
            log = core.Log(self.base, [self.rows[index] for index in sorted(self.rows)])
            disk = DiskImage(self.name, self.boots, vote, self.stored_snapshot, log)
            disk.recover()
        except ValueError as error:
            raise CannotStartError from error
        return disk


# Each scenario returns a host whose storage has been given the write that the scenario is about.


def elect(world):
    world.until(world.leader)
    world.work(3)
    return world.leader()


def add_a_learner(world):
    leader = elect(world)
    leader.do(leader.change_members, set(INITIAL), {"n4"})
    return leader


def take_a_snapshot(world):
    leader = elect(world)
    leader.do(leader.snapshot)
    return leader


def install_a_snapshot(world):
    leader = take_a_snapshot(world)
    leader.do(leader.change_members, set(INITIAL), {"n4"})
    world.until(lambda: world.hosts["n4"].server.snapshot)
    return world.hosts["n4"]


def truncate(world):
    leader = elect(world)
    world.isolated = leader.name
    for _ in range(4):
        leader.do(leader.propose, b"lost")
    world.until(lambda: world.leader() not in (None, leader))
    world.isolated = None
    world.until(lambda: leader.server.log.last_id == world.leader().server.log.last_id)
    return leader


def overwrite_the_truncated_entries(world):
    host = truncate(world)
    world.work(4)
    return host


def vote_in_an_earlier_term(world):
    leader = elect(world)
    world.isolated = leader.name
    world.until(lambda: world.leader() not in (None, leader))
    world.isolated = None
    world.until(lambda: leader.server.vote.voted_for is None)
    return leader


def restart_after(scenario, directory, *faults, is_restarted=True):
    with Workload(directory, TableHost, 1, *faults) as world:
        host = scenario(world)
        world.run(0.5)
        if is_restarted:
            host.restart()
            world.run(0.5)
    return directory


def is_caught(play, *arguments):
    try:
        return any(one.obligation == "O2" for one in check(play(*arguments)).violations)
    except CannotStartError:
        return True


def assert_reported_as_untested(directory, kind):
    report = assert_conforms(directory)
    assert kind.value in report.storage_not_covered
    assert kind.value not in report.covered + report.not_covered
    (line,) = (one for one in str(report).splitlines() if "for the storage" in one)
    assert kind.value in line


SCENARIOS = {
    WriteKind.TERM: elect,
    WriteKind.VOTE: elect,
    WriteKind.COMMAND: elect,
    WriteKind.CONFIGURATION: add_a_learner,
    WriteKind.TRUNCATION: truncate,
    WriteKind.SNAPSHOT: take_a_snapshot,
    WriteKind.SNAPSHOT_INSTALL: install_a_snapshot,
    WriteKind.COMPACTION: take_a_snapshot,
}
KINDS = [
    pytest.param(kind, marks=[] if kind is WriteKind.TRUNCATION else [pytest.mark.long])
    for kind in WriteKind
]


@pytest.mark.parametrize("kind", KINDS)
def test_a_dropped_write_is_caught_in_a_run_that_covers_its_kind(tmp_path, kind):
    report = assert_conforms(restart_after(SCENARIOS[kind], tmp_path / "correct"))
    assert kind.value in report.covered
    assert kind.value not in report.storage_not_covered
    assert is_caught(restart_after, SCENARIOS[kind], tmp_path / "faulty", kind)


@pytest.mark.parametrize("kind", KINDS)
def test_a_write_without_a_restart_is_reported_as_untested(tmp_path, kind):
    restart_after(SCENARIOS[kind], tmp_path, kind, is_restarted=False)
    assert_reported_as_untested(tmp_path, kind)


@pytest.mark.long
@pytest.mark.parametrize(
    "kind, scenario",
    [
        (WriteKind.CONFIGURATION, elect),
        (WriteKind.TRUNCATION, elect),
        (WriteKind.SNAPSHOT, install_a_snapshot),  # of another node
        (WriteKind.SNAPSHOT_INSTALL, take_a_snapshot),
        (WriteKind.COMPACTION, elect),
        (WriteKind.TRUNCATION, overwrite_the_truncated_entries),
        (WriteKind.VOTE, vote_in_an_earlier_term),
    ],
)
def test_a_restart_that_cannot_show_a_write_does_not_cover_it(tmp_path, kind, scenario):
    assert_reported_as_untested(restart_after(scenario, tmp_path, kind), kind)


@pytest.mark.long
def test_a_storage_may_keep_compacted_entries_but_then_compaction_is_not_covered(tmp_path):
    restart_after(take_a_snapshot, tmp_path, "keeps compacted entries")
    assert_reported_as_untested(tmp_path, WriteKind.COMPACTION)


@pytest.mark.long
@pytest.mark.parametrize("kind", WriteKind)
def test_a_storage_never_passes_with_credit_for_a_write_that_it_drops(tmp_path, kind):
    for seed in range(2):
        try:
            with Workload(tmp_path / str(seed), TableHost, seed, kind) as world:
                elect(world)
                for _ in range(40):
                    world.run(world.rng.expovariate(12))
                    world.act()
        except CannotStartError:
            continue
        report = check(tmp_path / str(seed))
        assert report.violations or kind.value not in report.covered, f"seed {seed}"
