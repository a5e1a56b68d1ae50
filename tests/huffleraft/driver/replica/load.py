"""The load of a progress run, and the bounds within which the healed hosts must serve it."""

import itertools
from collections import deque
from dataclasses import replace
from random import Random

from huffleraft import core
from huffleraft.core.policies.retention import ENTRY_OVERHEAD
from tests.huffleraft.driver.replica.cluster import OperatedCluster
from tests.huffleraft.driver.replica.operators import IMPORT, Operator
from tests.verification.progress.excuses import Excuse

# The bounds, in seconds. The timeouts are the defaults, so the longest election timeout is 1.2.
RECOVERY = 15
RESPONSE = 1
STUCK_DISK = 16 * 1.2  # how long a leader waits for its own snapshot, or for its peers' disks

SNAPSHOT_EVERY = 12  # entries
STEP = 0.1  # seconds between two writes
TOO_LITTLE = (0, 600)  # values of retained_bytes that do not cover the transfer of a snapshot
REPORT = 3  # for this many seconds in a row, a leader must report a member that it has outrun
LIMITS = core.Limits(
    trailing_entries=8,
    entries_per_append=8,
    bytes_per_append=4000,
    appends_in_flight=4,
    promotion_lag=5,
)


def waits_for_a_disk(leader):
    """Whether *leader* is writing a snapshot, or needs peers that answer but store nothing."""
    server = leader.replica.server
    if leader.world.watcher.leaderships[server.id, server.current_term].needs_a_stalled_peer(
        server
    ):
        return True
    return server.snapshot is not None and server.disk.snapshot_index < server.snapshot.id.index


def draw_world(seed, rng, recordings):
    initial = {
        f"n{number + 1}": f"n{number + 1}.example" for number in range(rng.choice([3, 3, 4, 5]))
    }
    retained = rng.choice(TOO_LITTLE) if rng.random() < 0.25 else LIMITS.retained_bytes
    limits = replace(LIMITS, lease=rng.random() < 0.5, retained_bytes=retained)
    files, imported = rng.choice([0, 0.3, 1]), rng.choice([b"", b"", IMPORT])
    return OperatedCluster(
        seed, limits=limits, initial=initial, files=files, imported=imported, recordings=recordings
    )


class Run:
    """One run. Its methods raise AssertionError if the healed hosts miss a bound."""

    def __init__(self, seed, world=None, recordings=None):
        rng = Random(f"progress {seed}")
        self.world = world or draw_world(seed, rng, recordings)
        self.excuse = self.world.watcher.excuse
        self.operator = Operator(self.world, changes_timing=False)
        self.seed, self.rng, self.hosts = seed, rng, self.world.hosts
        self.reached, self.takes_snapshots = set(), True
        self.requests = deque()  # the requests that must succeed; see `require`
        self.response = RESPONSE  # the time that they may take
        self.spare = None  # a healed follower that the quorum does not need

    def step(self, seconds=STEP):
        """Let time pass, and take the snapshots that are due."""
        self.world.run(seconds)
        self.operator.write_to_strangers()
        for host in self.hosts.values():
            is_due = host.replica and host.replica.applied >= host.snapshot_at + SNAPSHOT_EVERY
            if is_due and self.takes_snapshots and not host.replica.is_saving_snapshot:
                host.take_snapshot()
            if host.replica:
                self.check_space(host)

    def check_space(self, host):
        """Check that *host* keeps a bounded number of old entries and of snapshot files."""
        server = host.replica.server
        first = server.log.base.index + 1
        last = (server.snapshot.id.index if server.snapshot else 0) - server.limits.trailing_entries
        size = server.log.bytes_between(first, last) + ENTRY_OVERHEAD * (last - first + 1)
        assert size <= server.limits.retained_bytes, f"{host.name} retains {size} bytes of entries"
        # One is current, one is in the journal, one is being saved and one is being received.
        is_bounded = len(host.files) <= 4 + len(server.peers) or host.may_have_leftovers
        assert is_bounded or host.name not in self.world.healed, (
            f"{host.name} keeps the files {sorted(host.files)}"
        )

    def members(self):
        """Return the healed hosts that are running and are members of the latest configuration."""
        names = self.world.healed.intersection(self.world.furthest.configuration.members)
        return [self.hosts[name] for name in sorted(names) if self.hosts[name].replica]

    def recover(self, event):
        """Write until a healed leader commits, and all healed members keep up with it."""
        world = self.world
        deadline, begin = world.now + RECOVERY, world.now
        proposals, committed_by, restores = [], {}, self.count_restores()
        acknowledged = deque(maxlen=round(RESPONSE / 2 / STEP))
        steps_per_write, unexplained_at = 1, world.now
        for count in itertools.count():
            proposals += [
                (host, host.answers, world.propose(host), world.now)
                for host in self.hosts.values()
                if host.replica and host.replica.server.leader == host.name
                if count % steps_per_write == 0
            ]
            self.step()
            acknowledged.append(world.acknowledged)
            committed_by |= {
                host: proposed
                for host, answers, ref, proposed in proposals
                if ref in answers and isinstance(answers[ref][1], core.Committed)
            }
            proposals = [one for one in proposals if one[2] not in one[1]]
            leader = world.leader()
            ready = [one for one in self.members() if not one.restore_time]
            behind = [one.name for one in ready if len(one.state) < acknowledged[0]]
            outrun = self.outrun_members(leader)
            is_limited = world.limits.retained_bytes in TOO_LITTLE
            if not (is_limited and behind and outrun.issuperset(behind)):
                unexplained_at = world.now
            elif world.now > unexplained_at + REPORT and steps_per_write == 1:
                self.reached.add("outrun member")
                self.excuse(Excuse.OUTRUN_MEMBER)
                steps_per_write, deadline = 10, world.now + RECOVERY  # as the report advises
            if leader and leader.name not in world.healed and waits_for_a_disk(leader):
                self.excuse(Excuse.WAITING_LEADER)
                deadline = max(deadline, begin + STUCK_DISK + RECOVERY)
            # By then a leader that lacks a quorum has stepped down, and slow packets have arrived.
            if committed_by.get(leader, 0) > begin + 2 * RESPONSE:
                is_prompt = world.now - committed_by[leader] < RESPONSE / 2
                if leader.name not in world.healed:
                    # It has a quorum of its own, so a member that it cannot reach has to wait.
                    self.reached.add("leader outside the quorum")
                    self.excuse(Excuse.OUTSIDE_LEADER)
                    leader.crash()
                    deadline = world.now + RECOVERY
                elif is_prompt and not behind and not outrun and self.is_settled(leader):
                    break
            if world.now > deadline:
                problem = "a report of an outrun member stayed" if outrun else "no steady commits"
                problem = f"{', '.join(behind)} did not catch up" if behind else problem
                raise AssertionError(f"{problem} within {RECOVERY} s of {event}\n{self.describe()}")
        if self.count_restores() > restores:
            self.reached.add("snapshot transfer")

    def outrun_members(self, leader):
        """Return the healed members that *leader* reports as too slow for the writes."""
        world = self.world
        names = world.healed.intersection(leader.replica.outrun_peers if leader else ())
        if names and world.limits.retained_bytes not in TOO_LITTLE:
            leadership = world.watcher.leaderships[leader.name, leader.server.current_term]
            assert all(map(leadership.has_needed_two_snapshots, names)), f"{names} are not outrun"
        return names

    def count_restores(self):
        return sum(len(self.hosts[name].restores) for name in self.world.healed)

    def is_settled(self, leader):
        """Whether no change is pending, and no peer will depose *leader* with a later term."""
        world, server = self.world, leader.replica.server
        for peer in (self.hosts[name] for name in server.peers):
            links = {(leader.name, peer.name), (peer.name, leader.name)}
            is_cut = world.isolated == peer.name or not links.isdisjoint(world.cuts)
            is_lost = server.configuration.address_of(peer.name) not in world.listeners
            can_answer = peer.replica and not (is_cut or is_lost or peer.sync_time > RECOVERY)
            if can_answer and peer.replica.server.current_term > server.current_term:
                self.excuse(Excuse.LATER_TERM)
                return False
        return not server.configuration.is_joint and server.last_applied >= server.membership.index

    def serve(self, seconds, during, *, step=STEP, readers=None):
        """Require that the leader stays, and that every write and read succeeds in time."""
        world, leader = self.world, self.world.leader()
        term = leader.replica.server.current_term
        for count in range(round(seconds / step)):
            self.require(leader, world.propose(leader), "a write")
            if count % 4 == 0 and (hosts := self.members() if readers is None else readers):
                host = self.rng.choice(hosts)
                lease = host is leader and self.rng.random() < 0.5
                self.require(host, host.read(lease=lease), "a read")
            self.step(self.rng.uniform(0.5, 1.5) * step)
            server = leader.replica.server
            assert (server.leader, server.current_term) == (leader.name, term), (
                f"the leader was deposed {during}\n{self.describe()}"
            )
            while self.requests and self.requests[0][0] <= world.now:
                deadline, host, answers, ref, what = self.requests.popleft()
                when, outcome = answers.get(ref, (deadline, None))
                is_success = isinstance(outcome, core.Committed | core.ReadReady)
                is_in_time = is_success and when <= deadline
                assert is_in_time, (
                    f"{what} on {host.name} did not succeed within {self.response} s {during}: "
                    f"{outcome}\n{self.describe()}"
                )

    def require(self, host, ref, what):
        self.requests.append((self.world.now + self.response, host, host.answers, ref, what))

    def finish_requests(self):
        """Check the requests in flight, before a stage restarts the hosts that have them."""
        self.serve(RESPONSE, "between two stages", readers=[])
        self.requests.clear()

    def recover_again(self, event):
        self.requests.clear()
        self.recover(event)
        self.spare = None if self.spare is self.world.leader() else self.spare

    def catch_up(self, host, seconds, how):
        """Start *host*, which must get all commands within *seconds*, without further writes."""
        world, deadline = self.world, self.world.now + seconds
        host.start()
        while len(host.state) < world.acknowledged:
            assert world.now < deadline, f"{host.name} stayed behind {how}\n{self.describe()}"
            world.run(STEP)

    def describe(self):
        world = self.world
        lines = [
            f"  at {world.now:.1f} s: cuts {sorted(world.cuts)}, isolated {world.isolated}",
            f"  retained_bytes {world.limits.retained_bytes}, padding {len(world.padding)}",
        ]
        for name, host in self.hosts.items():
            line = f"  {name} at {host.address}{' (healed)' if name in world.healed else ''}: "
            if server := host.replica and host.replica.server:
                line += (
                    f"{type(server.role).__name__} of term {server.current_term}, "
                    f"log {server.log.base.index}..{server.log.last_index}, "
                    f"applied {server.last_applied}, {len(host.restores)} restores, "
                    f"sync {host.sync_time} s, {len(host.files)} files, {server.configuration}"
                )
            lines.append(line if server else line + "down")
        return "\n".join(lines)
