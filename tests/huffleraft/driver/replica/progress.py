"""The progress check for `Replica`: heal only a quorum, and leave every other fault in place.

Once the quorum has recovered, each stage in this module puts it through one more event.
tests/verification/progress/README.md states the bounds.

These are the events after the recovery, each with what it requires:

- A distant follower's ReadIndex request is lost, at ten times the usual rate of writes. The read
  succeeds in time.
- A member restarts with an older disk. It halts again after an automatic restart, or catches up, by
  the deadline.
- A member restarts with an empty disk. It halts twice within 3 s, and catches up once it has its
  own disk again.
- A copy of a member runs beside it. The leader stays, and requests succeed in time.
- The leader restarts or hands over while a voter is restoring. The cluster recovers without waiting
  for the restore.
- An idle leader loses the snapshot file that a member needs. The member catches up by the deadline.
- With the default limits, a member lacks 20 s of data on a link of 125 or 250 kB/s. It catches up
  within 40 s, without an election.
- A member's journal needs 70 s to store the leader's snapshot. It catches up from that snapshot.
- Snapshot files take 6 s to write. The leader stays, and requests succeed in time.
- Snapshots inside the journal take as long. The leader stays, and serves its own requests within 7
  s.
"""

from collections import Counter
from math import inf

from huffleraft import core
from tests.huffleraft.driver.replica.healing import (
    DISK_SPEED,
    SNAPSHOT_SIZE,
    cause_faults,
    forward,
    heal,
    heal_a_quorum,
)
from tests.huffleraft.driver.replica.hosts import RESTART_DELAY
from tests.huffleraft.driver.replica.load import (
    RECOVERY,
    RESPONSE,
    STEP,
    STUCK_DISK,
    TOO_LITTLE,
    Run,
)
from tests.verification.progress.completions import BASICS, CHANGES, IMPORTS, TRANSFERS
from tests.verification.progress.excuses import Excuse

SITUATIONS = (
    "joint configuration",
    "snapshot transfer",
    "one-way cut",
    "slow disk",
    "move",
    "move that no configuration has",
    "leader outside the quorum",
    "lost read request",
    "lost entries",
    "outrun member",
    "large snapshot in a file",
    "large snapshot in the journal",
    "stranger outside the quorum",
    "wiped member",
    "running copy",
    "slow restore",
    "lost snapshot file",
    "backlog on a slow link",
)
COMPLETES = (*BASICS, CHANGES, IMPORTS, TRANSFERS)

LARGE_SNAPSHOT_SIZE = 6 * DISK_SPEED
INSTALL_SECONDS = 70  # 58 quorum checks
BACKLOG_SECONDS = 20  # how long a slow link needs for the entries that a member has missed


def return_a_member(run):
    """Heal one more host, which needs a snapshot while the quorum goes on committing."""
    world, leader = run.world, run.world.leader()
    members = leader.replica.server.configuration
    spare = [name for name in run.hosts if members.is_quorum(world.healed - {name})]
    spare = [name for name in spare if name != leader.name and name not in world.removed]
    if not spare:
        return
    host = run.hosts[run.rng.choice(spare)]
    host.crash()
    forward(run, host)
    learners = {*members.learners, host.name} - set(members.voters)
    unhealed = set(members.members) - world.healed - {host.name}  # a wrong address is a fault too
    change = world.change_members(leader, members.voters, learners, keep_addresses_of=unhealed)
    run.require(leader, change, "a change")
    run.serve(2, "while a member was down")
    run.requests.clear()
    heal(run, host)
    run.recover(f"the return of {host.name}")
    run.spare = None if host is world.leader() else host


def lose_a_read_request(run):
    """Drop a distant follower's ReadIndex request, while most heartbeats announce commits."""
    if not (host := run.spare):
        return
    world, link = run.world, (host.name, run.world.leader().name)
    host.latency, run.takes_snapshots = run.rng.uniform(0.03, 0.045), False
    world.padding = b""
    run.serve(0.2, "with a distant follower", step=STEP / 10, readers=[])
    world.cuts.add(link)
    run.require(host, ref := host.read(), "a read whose request was lost")
    world.cuts.remove(link)
    while ref not in host.answers:
        run.serve(STEP, "with a distant follower", step=STEP / 10, readers=[])
    host.latency = 0
    run.serve(0.3, "with a distant follower")
    run.takes_snapshots = True
    run.reached.add("lost read request")


def take_large_snapshots(run):
    """Take snapshots that occupy the disks for longer than any timeout."""
    world, seconds = run.world, LARGE_SNAPSHOT_SIZE / DISK_SPEED
    world.snapshot_size, run.takes_snapshots = LARGE_SNAPSHOT_SIZE, False
    if hosts := [host for host in run.members() if host.has_files]:
        for host in hosts:
            host.take_snapshot()
        run.serve(seconds + RESPONSE, "during a large snapshot in a file")
        assert not any(host.replica.is_saving_snapshot for host in hosts), "a save never ended"
        run.reached.add("large snapshot in a file")
    if hosts := [host for host in run.members() if not host.has_files]:
        for host in run.rng.choice([hosts, run.rng.sample(hosts, 1)]):
            host.take_snapshot()
        run.excuse(Excuse.SNAPSHOT_IN_JOURNAL)
        run.response = seconds + RESPONSE  # their appends wait for the new journal
        # A follower rejects a read that the leader cannot confirm for seconds.
        during, readers = "during a large snapshot in the journal", [world.leader()]
        run.serve(run.response + RESPONSE, during, readers=readers)
        run.reached.add("large snapshot in the journal")
    world.snapshot_size, run.takes_snapshots, run.response = SNAPSHOT_SIZE, True, RESPONSE


def wipe_a_member(run):
    """Start a follower on empty storage. It must halt each time, and return with its own."""
    if not (host := run.spare):
        return
    run.finish_requests()
    for stranger in run.operator.wipe([host]):
        run.world.healed.add(stranger.name)
        run.serve(2 * (RESTART_DELAY + RESPONSE), "while a member was wiped")
        assert len(stranger.halts) > 1, f"the wiped {host.name} kept running\n{run.describe()}"
        run.world.healed.remove(stranger.name)
        host.remount()
        run.recover_again(f"the return of the storage of {host.name}")
        run.reached.add("wiped member")


def run_a_copy(run):
    """Run a clone beside a member, which must go on serving, also under the next leader."""
    world, host = run.world, run.rng.choice(run.members())
    if world.committed.is_quorum({host.name}):
        return
    prevent_election_of_a_copy(run, host)
    clone = host.copy(knows_address=run.rng.random() < 0.7)
    run.serve(run.rng.choice([0, RESPONSE]), "before a copy started")
    world.healed.add(clone.name)
    host.has_copy = True
    clone.start()
    run.serve(4, f"beside a copy of {host.name}")
    clone.stop()
    world.healed.remove(clone.name)
    run.serve(2, f"after a copy of {host.name} stopped")
    host.has_copy = False
    world.leader().restart()
    run.recover_again(f"a restart of the leader, after a copy of {host.name} ran")
    run.reached.add("running copy")


def restore_slowly(run):
    """Replace the leader while a follower is restoring, as in a rolling restart."""
    world, leader = run.world, run.world.leader()
    voters = [one for one in run.members() if world.committed.has_vote(one.name)]
    if not (host := next((one for one in voters if one is not leader), None)):
        return
    run.finish_requests()
    host.has_files, host.restore_time = True, 1000
    host.restart()
    world.run(RESPONSE)
    if run.rng.random() < 0.7:
        leader.transfer()
    else:
        leader.restart()
    run.recover("a change of leader during a slow restore")
    run.reached.update(["slow restore"] * host.is_restoring)
    host.crash()
    heal(run, host)
    run.recover_again(f"the return of {host.name}")


def lose_a_snapshot_file(run):
    """Lose the file of an idle leader, just before a follower needs it."""
    if not (host := run.spare):
        return
    host.crash()
    for one in run.members():
        one.has_files = True
        one.restart()
    run.recover_again("a restart with snapshot files")
    world, leader = run.world, run.world.leader()
    run.serve(2, "while a member was down")
    world.run(RESPONSE)
    leader.take_snapshot()
    world.run(RESPONSE)
    leader.lost_files.update(leader.files)
    before = world.reached["a lost snapshot file"]
    run.catch_up(host, RECOVERY, "after the leader lost its snapshot file")
    if world.reached["a lost snapshot file"] > before:
        run.reached.add("lost snapshot file")
    run.recover_again("the loss of a snapshot file")


def send_a_backlog(run):
    """With the default limits, return a member that lacks megabytes over a slow link."""
    if not (host := run.spare):
        return
    world, members, run.takes_snapshots = run.world, run.members(), False
    world.limits, world.bandwidth = core.Limits(lease=world.limits.lease), inf
    for one in run.hosts.values():
        one.crash()
        one.disk_speed = inf
        if one in members and one is not host:
            one.start()
    run.recover_again("a restart with the default limits")
    leader, bandwidth = world.leader(), run.rng.choice([125_000, 250_000])
    world.padding = b" " * (bandwidth * BACKLOG_SECONDS // 200)
    for _ in range(200):
        world.propose(leader)
    world.run(RESPONSE)
    world.bandwidth, world.padding = bandwidth, b""
    for one in members:  # make the quorum depend on the slow link, if it can
        others = {host.name, *(each.name for each in run.members())} - {one.name}
        if one is not leader and world.committed.is_quorum(others):
            one.crash()
    term, run.spare = leader.replica.server.current_term, None
    run.catch_up(host, 2 * BACKLOG_SECONDS, "over a slow link")
    assert leader.replica.server.current_term == term, "a backlog deposed the leader"
    run.reached.add("backlog on a slow link")


def install_slowly(run):
    """Return a member whose journal needs longer for a snapshot than a silent peer is awaited."""
    world, host = run.world, run.spare
    if not host or host.has_files or world.limits.retained_bytes in TOO_LITTLE:
        return
    run.finish_requests()
    stored = dict(world.leader().server.role.progress)[host.name].match_index
    host.crash()
    world.run(STUCK_DISK + 2)  # until the leader keeps no entries for it
    run.serve(3, "while a member was down")
    run.finish_requests()
    world.files, leader = 0, world.leader()
    host.start()
    if leader.server.log.base.index < stored:  # kept for an unhealed member, so no snapshot is sent
        run.recover_again(f"the return of {host.name}")
        return
    restores, snapshot = len(host.restores), host.server.snapshot
    host.disk_speed = SNAPSHOT_SIZE / INSTALL_SECONDS
    world.until(lambda: host.server.snapshot != snapshot and host.write.replaces, RECOVERY)
    host.disk_speed, index = DISK_SPEED, host.server.snapshot.id.index
    world.run(INSTALL_SECONDS - 5)
    run.serve(4, "during a slow install", readers=[leader])
    run.recover_again("a slow install")
    assert host.restores[restores:] == [index], "a slow install needed a second snapshot"
    run.reached.add("slow install")


def try_one_more_event(run):
    events = [wipe_a_member, run_a_copy, restore_slowly]
    events += [lose_a_snapshot_file, send_a_backlog]
    events[run.seed % len(events)](run)


def lose_entries(run):
    """Restart a follower with an older disk. It must halt or catch up."""
    if not (host := run.spare):
        return
    world, disk = run.world, host.back_up()
    others = [one for one in run.members() if one is not host]
    run.serve(RESPONSE, "before a member lost entries", readers=others)
    host.crash()
    host.load(disk)
    host.has_lost_data, host.halts, acknowledged = True, [], world.acknowledged
    host.start()
    deadline = world.now + RECOVERY
    while len(host.halts) < 2 and len(host.state) <= acknowledged:
        assert world.now < deadline, (
            f"{host.name} lost entries, but neither halted nor caught up\n{run.describe()}"
        )
        run.serve(0.5, "after a member lost entries", readers=others)
    run.reached.add("lost entries")


def prevent_election_of_a_copy(run, host):
    """Stop the hosts that may not hear from the leader, if they and *host* are a quorum."""
    others = run.hosts.keys() - run.world.healed
    known = [one.replica.server.configuration for one in run.hosts.values() if one.replica]
    if any(one.voters and one.is_quorum({host.name, *others}) for one in known):
        run.excuse(Excuse.ELECTABLE_COPY)
        for name in sorted(others):
            run.hosts[name].crash()


def run_progress(seed, recordings=None):
    """Return the counts and situations of the run. Raise AssertionError if it missed a bound."""
    run = Run(seed, recordings=recordings)
    cause_faults(run)
    heal_a_quorum(run)
    run.recover("healing a quorum")
    return_a_member(run)
    lose_a_read_request(run)
    take_large_snapshots(run)
    if seed % 3 == 0:
        install_slowly(run)
    try_one_more_event(run)
    lose_entries(run)
    run.world.observer.finish()
    return run.world.watcher.counts + Counter(run.reached)
