"""Each mistake of a host is reported under the name of the obligation that it breaks."""

from contextlib import suppress
from dataclasses import replace

import pytest

from huffleraft import core
from huffleraft.conformance import Recorder, check
from huffleraft.core.identities import ClusterIdentity, Identities
from huffleraft.driver import DiskImage, Driver
from tests.huffleraft.conformance.hosts import (
    INITIAL,
    DriverHost,
    PlainStepHost,
    ReplicaHost,
    StepHost,
)
from tests.huffleraft.conformance.line_hosts import LinesHost, PlainLinesHost
from tests.huffleraft.conformance.workload import Workload
from tests.support.planted import first_in_ci


def work(world):
    world.work()


def read_after_each_write(world):
    """Read while entries commit, so that some step both applies an entry and serves a read."""
    world.work()
    for _ in range(40):
        leader = world.leader()
        leader.do(leader.propose, b"c%d" % next(world.order))
        for _ in range(8):
            world.run(0.004)
            for host in world.running():
                host.do(host.read, False)


def crash_the_leader(world):
    world.work(20)
    world.crash(leader := world.leader())
    world.run(2)
    leader.start()
    world.work(5)


def transfer(world):
    world.work(20)
    world.leader().do(world.leader().transfer)
    world.run(1.5)


def snapshot(world):
    world.work(20)
    world.run(1)
    with suppress(AssertionError):  # the core refuses it too
        world.leader().snapshot()


def restart_from_a_snapshot(world):
    world.work(20)
    world.leader().do(world.leader().snapshot)
    crash_the_leader(world)


def snapshot_an_earlier_state(world):
    """Nobody restores this snapshot, so only its data shows the mistake."""
    world.work(20)
    data = world.leader().serialize()
    world.work(3)
    world.leader().replica.take_snapshot(data, world.now, index=world.leader().replica.applied)
    world.work(3)


def halt(world):
    world.work(20)
    world.leader().do(world.leader().fail)
    world.run(1)


def deliver_a_reset_timer(world):
    """Deliver an expiry that was queued just before a heartbeat reset the timer."""
    world.work(20)
    host = next(host for host in world.running() if host.server.leader not in (None, host.name))
    host.step(core.TimerExpired(core.Timer.STICKINESS), host.clock())


def crash_with_an_uncommitted_entry(world):
    world.work(20)
    leader = world.leader()
    world.isolated = leader.name
    leader.do(leader.propose, b"never committed")
    world.run(0.4)
    leader.crash()
    leader.start()


def restart_from(change):
    """Return a scenario that restarts the leader from change(its disk, an older copy of it)."""

    def scenario(world):
        world.work(20)
        host = world.leader()
        older = host.disk
        world.work(5)
        world.run(1)
        host.crash()
        host.disk = change(host.disk, older)
        host.start()

    return scenario


def copy_from_an_earlier_boot(world):
    world.work(20)
    host = world.leader()
    copy = host.disk
    host.crash()
    host.start()
    world.work(15)
    host.crash()
    host.disk = copy
    host.start()


def start_twice(world):
    world.work(20)
    twin = type(world.hosts["n1"])(world, "n1")
    twin.disk = world.hosts["n1"].disk
    twin.start()
    world.run(0.5)


def change_a_command(disk, _):
    *others, last = disk.log.between(1, disk.log.last_index)
    return replace(disk, log=core.Log(disk.log.base, [*others, replace(last, payload=b"other")]))


def half_a_write(world):
    """Store the vote of a write that is in flight, but not its entries."""
    world.work(20)
    host = world.hosts["n4"]
    entries = (core.Entry(9, 1, None),)
    host.handle(core.Received(core.AppendEntriesRequest("n1", 9, core.ORIGIN, entries, 0)))
    host.unsynced, host.disk = [], host.disk.after(replace(host.unsynced[0], entries=()))
    host.crash()
    host.start()


FAULTS = [
    # obligation, host, fault, scenario, words of the sentence
    ("O1", StepHost, "stale state", work, "other than the result of the previous step"),
    ("O1", ReplicaHost, "reply first", work, "the reply to request"),
    ("O1", DriverHost, "read first", read_after_each_write, "carried out the read"),
    ("O1", ReplicaHost, "apply twice", work, "had already reached"),
    ("O1", StepHost, "apply skipped", work, "was still due"),
    ("O1", ReplicaHost, "command changed", work, "with other contents"),
    ("O1", StepHost, "snapshot ahead", snapshot, "A snapshot claimed"),
    ("O1", ReplicaHost, "snapshot before apply", work, "do not take all of results()"),
    ("O1", ReplicaHost, "snapshot within apply", work, "holds the state as of"),
    ("O1", ReplicaHost, "", snapshot_an_earlier_state, "pass index="),
    ("O1", ReplicaHost, "restore ignored", restart_from_a_snapshot, "restored the snapshot"),
    ("O1", ReplicaHost, "claims applied", crash_the_leader, "with last_applied 5"),
    ("O1", ReplicaHost, "state survives", crash_the_leader, "without last_applied"),
    ("O1", ReplicaHost, "applies in the background", work, "finish each result"),
    ("O1", ReplicaHost, "not deterministic on n1", work, "O1: node n1"),
    ("O1", DriverHost, "claims applied", crash_with_an_uncommitted_entry, "last_applied"),
    ("O2", StepHost, "persisted early", work, "before it was synced"),
    ("O2", StepHost, "writes overtake", work, "was synced after"),
    ("O2", ReplicaHost, "", restart_from(lambda _, older: older), "it had synced"),
    ("O2", DriverHost, "", restart_from(lambda d, _: replace(d, vote=core.Vote(2))), "no vote"),
    ("O2 LogMatching", DriverHost, "", restart_from(change_a_command), "differs in entry"),
    ("O2", StepHost, "", half_a_write, "atomically"),
    ("O2 O3", ReplicaHost, "written early", work, "left before write"),
    ("O3", StepHost, "send early", work, "left before write"),
    ("O3", DriverHost, "forged message", work, "never produced"),
    ("O4", PlainStepHost, "no cancel", transfer, "was cancelled"),
    ("O4", StepHost, "", deliver_a_reset_timer, "after it was reset"),
    ("O4", PlainStepHost, "reset keeps expiry", work, "had already expired"),
    ("O4", StepHost, "late timers", lambda world: world.work(70), "usually lasts"),
    ("O4", PlainStepHost, "late timers", lambda world: world.work(70), "usually lasts"),
    ("O4", ReplicaHost, "stopped clock", lambda world: world.work(60), "clock advanced"),
    ("O4", DriverHost, "fast clock", work, "clock advanced"),
    ("O4", StepHost, "no leader_disconnected", crash_the_leader, "leader_disconnected()"),
    ("O5", DriverHost, "other timing", work, "the same Timing"),
    ("O5", PlainStepHost, "other timing", work, "equally long"),
    ("O5", StepHost, "short election", work, "The election timer"),
    ("O5", StepHost, "long lease", lambda world: world.work(50), "A lease was still running"),
    ("O5", DriverHost, "ignores leases", crash_the_leader, "uses leases"),
    ("O6", StepHost, "same ref", work, "used the ref 0"),
    ("O6", DriverHost, "same boot", crash_the_leader, "already run as boot 1"),
    ("O6", ReplicaHost, "", restart_from(lambda *_: b""), "an empty disk"),
    ("O6", ReplicaHost, "", copy_from_an_earlier_boot, "an older disk"),
    ("O6", ReplicaHost, "", start_twice, "still running under the same id"),
    ("O7", StepHost, "ignores halt", halt, "after Halt"),
    ("O7", DriverHost, "applies after halt", halt, "after Halt"),
    ("LogMatching", DriverHost, "other members", work, "pass the same members"),
    ("O1", LinesHost, "apply skipped", work, "was still due"),
    ("O1", LinesHost, "not deterministic on n1", work, "The state at index"),
    ("O2", LinesHost, "persisted early", work, "before it was synced"),
    ("O2", LinesHost, "", restart_from(lambda d, _: replace(d, vote=core.Vote(2))), "no vote"),
    ("O3", LinesHost, "send early", work, "left before write"),
    ("O4", PlainLinesHost, "no cancel", transfer, "was cancelled"),
    ("O4", LinesHost, "late timers", lambda world: world.work(70), "usually lasts"),
    ("O5", LinesHost, "long lease", lambda world: world.work(50), "A lease was still running"),
    ("O5", PlainLinesHost, "other timing", work, "equally long"),
    ("O6", LinesHost, "same ref", work, "used the ref 0"),
    ("O6", LinesHost, "same boot", crash_the_leader, "already run as boot 1"),
    ("O7", LinesHost, "ignores halt", halt, "after Halt"),
    ("Difference", LinesHost, "port omits after", work, ".after is 1 in the core, and absent"),
    ("Difference", LinesHost, "stale state", work, "the result of the previous one (O1)"),
]
QUICK = {"reply first", "written early", "no cancel", "other timing", "same boot", "ignores halt"}


@pytest.mark.long
@pytest.mark.parametrize(
    "obligations, host, fault, scenario, words",
    first_in_ci(
        sorted(FAULTS, key=lambda row: row[2] not in QUICK),
        per=lambda obligations, *_: obligations,
        name=lambda *row: f"{row[0]}-{row[1].__name__}-{row[2] or row[4]}",
    ),
)
def test_a_planted_fault_is_named(tmp_path, obligations, host, fault, scenario, words):
    with Workload(tmp_path, host, 1, fault, lease="lease" in fault) as world:
        scenario(world)
    report = check(tmp_path)
    assert {one.obligation for one in report.violations} == set(obligations.split()), str(report)
    assert words in str(report)


def join_from_a_snapshot(world):
    world.work(20)
    leader = world.leader()
    leader.do(leader.snapshot)
    leader.do(leader.change_members, INITIAL, ["n4"])
    world.run(7)


@pytest.mark.long
@pytest.mark.parametrize(
    "host, fault, words",
    first_in_ci(
        [
            (ReplicaHost, "no tick on n2", "n2 never had tick() called"),
            (ReplicaHost, "no written on n2", "n2 was never told of a write that was synced (O2)"),
            (
                ReplicaHost,
                "sends nothing on n2",
                "n2 produced messages, but its host never sent one",
            ),
            (ReplicaHost, "other cluster on n4", "n4 never received a message"),
            (DriverHost, "error swallowed on n2", "n2 was left waiting for a write (O2)"),
            (DriverHost, "stream forgotten", "waiting for the end of a snapshot stream"),
        ]
    ),
)
def test_one_stuck_node_is_named(tmp_path, host, fault, words):
    with Workload(tmp_path, host, 1, fault) as world:
        world.work(50)
        if world.leader():  # A new cluster elects none until it has heard from every member.
            join_from_a_snapshot(world)
    (reason,) = check(tmp_path).missing
    assert words in reason


@pytest.mark.long
@pytest.mark.parametrize(
    "host, fault, words",
    [
        (ReplicaHost, "no tick", "never had tick() called"),
        (DriverHost, "no tick", "never had a timer delivered (O4)"),
        (ReplicaHost, "no written", "never told of a write that was synced (O2)"),
    ],
)
def test_a_stuck_cluster_is_explained(tmp_path, host, fault, words):
    with Workload(tmp_path, host, 1, fault) as world:
        world.run(5)
    reasons = check(tmp_path).missing
    assert len(reasons) >= 3
    assert all(words in reason for reason in reasons)


@pytest.mark.long
@pytest.mark.parametrize("host", [DriverHost, StepHost])
def test_a_lost_leader_without_leases_may_be_replaced_early(tmp_path, host):
    with Workload(tmp_path, host, 1) as world:
        crash_the_leader(world)
    assert check(tmp_path).verdict == "conforms"


def recover(recorder, disk):
    entries = disk.log.between(1, disk.log.last_index)
    return recorder.recover(
        disk.node_id, 1, core.Limits(), disk.vote, None, core.ORIGIN, entries, 0
    )


def test_a_step_within_a_step_is_named(tmp_path, monkeypatch):
    event, step = core.TimerExpired(core.Timer.STICKINESS), core.step

    def interrupted(server, event, **options):
        monkeypatch.undo()
        recorder.step(server, event)
        return step(server, event, **options)

    with Recorder(tmp_path, "a") as recorder:
        server, _ = recover(recorder, DiskImage.new("a"))
        monkeypatch.setattr(core, "step", interrupted)
        recorder.step(server, event)
    (violation,) = check(tmp_path).violations
    assert (violation.obligation, violation.node, violation.boot) == ("O1", "a", 1)
    assert (violation.file, violation.record) == ("a.0001.rec", 3)
    assert "while another was running" in violation.sentence


@pytest.mark.parametrize("every, obligations", [(1, ["O4"]), (2, [])])
def test_a_clock_that_is_read_before_each_wait_is_named(tmp_path, every, obligations):
    """A host that is often paused after it reads the clock has made no mistake."""
    now, heartbeat = 0.0, core.AppendEntriesRequest("n2", 1, core.EntryId(1, 1), (), 0)
    with Recorder(tmp_path, "n1", clock=lambda: now) as recorder:
        driver = Driver(DiskImage.new("n1", INITIAL).next_boot(), now, observer=recorder)
        driver.tick(now := 0.7)
        for count in range(30):
            before, now = now, now + 0.1
            driver.handle(core.Received(heartbeat), now if count % every else before)
    assert [one.obligation for one in check(tmp_path).violations] == obligations


def test_the_entries_of_one_apply_may_be_reported_before_any_is_applied(tmp_path):
    entries = (core.Entry(1, 2, b"a"), core.Entry(1, 3, b"b"))
    for name, batches in (("n1", [entries]), ("n2", [entries[:1], entries[1:]])):
        state = bytearray()
        with Recorder(tmp_path, name, state=lambda state=state: bytes(state)) as recorder:
            driver = Driver(DiskImage.new(name, INITIAL).next_boot(), 0, observer=recorder)
            for batch in batches:
                last = driver.server.log.last_id
                driver.handle(core.Received(core.AppendEntriesRequest("n3", 1, last, batch, 3)), 0)
                recorder.synced(write := driver.next_batch())
                driver.written(write)
                driver.tick(0)
                for entry in batch:
                    recorder.carried_out(entry)
                state.extend(b"".join(entry.payload for entry in batch))
    report = check(tmp_path)
    assert (report.violations, "state" in report.covered) == ((), True)


def lead_alone(directory, name, term):
    """Record a server that believes it is the only voter, and commits an entry at index 2."""
    with Recorder(directory, name) as recorder:
        disk = replace(DiskImage.new(name, {name: name}), vote=core.Vote(term - 1))
        server, _ = recover(recorder, disk)
        server, _ = recorder.step(server, core.TimerExpired(core.Timer.ELECTION))
        recorder.synced(1)
        recorder.step(server, core.Persisted(1))


@pytest.mark.parametrize(
    "term, name", [(2, "ElectionSafety"), (3, "StateMachineSafety"), (3, "LeaderCompleteness")]
)
def test_nodes_that_disagree_are_reported(tmp_path, term, name):
    lead_alone(tmp_path, "a", 2)
    lead_alone(tmp_path, "b", term)
    assert name in {violation.obligation for violation in check(tmp_path).violations}


def test_a_storage_that_drops_identities_is_named(tmp_path):
    disk = DiskImage.new("n1", INITIAL)
    plain = disk.log.between(1, 1)[0].payload
    for payload in (replace(plain, identities=Identities(ClusterIdentity(7, 1))), plain):
        disk = replace(disk, log=core.Log(core.ORIGIN, (core.Entry(1, 1, payload),))).next_boot()
        with Recorder(tmp_path, "n1") as recorder:
            Driver(disk, 0, observer=recorder)
    report = check(tmp_path)
    assert [one.obligation for one in report.violations] == ["O2", "LogMatching"]
    assert "the identities of a configuration" in str(report)
