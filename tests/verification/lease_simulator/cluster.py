"""Runs one seed: reads, restarts, partitions, stalled disks, transfers and membership changes.

Links and disks take no time unless they are stalled, which is the worst case for a lease. A stale
read needs a broken promise and a well-timed election, so each half is also checked on its own:

- PromiseKept: a member that has responded to a leader cannot vote before its promise ends.
- LeasePromised: a read without a round trip uses a lease that the promises of a quorum outlast.
- LeaseExclusion: no later term has had a leader at the time of such a read.
"""

from collections import Counter, deque
from itertools import permutations
from random import Random

from huffleraft import core
from huffleraft.core.invariants import require
from huffleraft.driver.packets import decode_packet
from tests.verification.lease_simulator.member import MOMENT, Member

REQUIRED = (
    "lease reads",
    "lease reads after a membership change",
    "leases that lacked promises",
    "restarts under a longer promise",
    "votes after a promise",
    "votes in a transfer",
    "delayed packets",
)
_TIMEOUTS = (1, 1, 3.7, 4, 4)
"""Values of `election_min`. Two of them differ by less than the clocks may drift."""
_ROUNDS, _ACTIONS = 10, 10


def simulate(seed: int) -> Counter[str]:
    """Run *seed*, and return how often it reached each situation."""
    cluster = Cluster(Random(seed))
    for _ in range(_ROUNDS):
        cluster.recover()
        for _ in range(_ACTIONS):
            cluster.act()
    return cluster.counts


class Cluster:
    def __init__(self, rng: Random) -> None:
        self.rng, self.now, self.counts = rng, 0.0, Counter[str]()
        self.first_voters, spare = rng.choice([("ab", "c"), ("abc", ""), ("abc", "d")])
        self.members = {
            name: Member(name, self.first_voters, rng, self.counts)
            for name in self.first_voters + spare
        }
        self.blocked: dict[tuple[str, str], list[bytes]] = {}
        """The packets that wait on each link that is down."""
        self.newest_term = 0
        """The latest term that has had a leader."""
        for member in self.members.values():
            member.start(0.0, rng.choice(_TIMEOUTS), has_leases=True)
        self.settle(*self.members.values())

    def leaders(self) -> list[Member]:
        return [member for name, member in self.members.items() if member.server.leader == name]

    def clock(self, member: Member) -> float:
        return self.now * member.rate

    def settle(self, *members: Member) -> None:
        """Finish the writes and deliver the packets of *members*, and all that follow from them."""
        waiting = deque(members)
        while waiting:
            member = waiting.popleft()
            member.write(self.now)
            self.take_results(member)
            if member.server.leader == member.name:
                self.newest_term = max(self.newest_term, member.server.current_term)
            for to, packet in member.replica.outgoing():
                member.sent(decode_packet(packet).body)
                if (member.name, to) in self.blocked:
                    self.blocked[member.name, to].append(packet)
                else:
                    waiting.append(receiver := self.members[to])
                    receiver.replica.receive(packet, self.clock(receiver))
            member.check_timers(self.now)

    def take_results(self, member: Member) -> list[object]:
        results = list[object](member.replica.results())
        for result in results:
            require(not isinstance(result, core.Halt), "NobodyHalts", "{}: {}", member.name, result)
        return results

    def read(self, leader: Member) -> None:
        """Request a lease read, and check the lease if the read is served without a round trip."""
        ref = leader.replica.read(self.clock(leader), lease=True)
        if core.ReadReady(ref) in self.take_results(leader):
            self.check_lease(leader.server, leader.expiry(core.Timer.LEASE))
        else:
            self.counts["leases that lacked promises"] += _holds_lease(leader.server)
        self.settle(leader)

    def check_lease(self, leader: core.Server, expiry: float) -> None:
        term, configuration = leader.current_term, leader.configuration
        read = f"{leader.id} serves a read in term {term} at {self.now:.3f} s"
        require(term >= self.newest_term, "LeaseExclusion", "{}, but has been replaced", read)
        bound = [
            name
            for name, member in self.members.items()
            if member.promised[0] == term and member.promised[1] > max(self.now, expiry)
        ]
        is_promised = configuration.is_quorum({leader.id, *bound})
        require(
            is_promised, "LeasePromised", "{}, but only the promises of {} outlast it", read, bound
        )
        if not configuration.is_quorum({leader.id}):
            self.counts["lease reads"] += 1
            has_changed = configuration.voters != tuple(self.first_voters)
            self.counts["lease reads after a membership change"] += has_changed

    def run(self, seconds: float) -> None:
        end = self.now + seconds
        while (
            due := min(self.members.values(), key=lambda member: member.deadline)
        ).deadline < end:
            self.now = max(self.now, due.deadline) + MOMENT
            due.replica.tick(self.clock(due))
            self.settle(due)
        self.now = max(self.now, end)

    def recover(self) -> None:
        """End all faults, and give the lead to any member. Short timeouts would always win it."""
        self.blocked.clear()
        for member in self.members.values():
            member.is_disk_stalled = False
        self.settle(*self.members.values())
        for _ in range(10):
            self.run(1)
            if self.leaders():
                break
        self.transfer(self.rng.choice(list(self.members.values())))

    def act(self) -> None:
        weights = {
            self.wait: 6,
            self.restart: 6,
            self.isolate: 2,
            self.isolate_leader: 2,
            self.block_link: 2,
            self.reconnect: 2,
            self.toggle_disk: 1,
            self.change_role: 1,
            self.transfer: 0.5,
            self.report_disconnection: 1,
        }
        (action,) = self.rng.choices(list(weights), list(weights.values()))
        members = list(self.members.values())
        followers = [member for member in members if member not in self.leaders()]
        action(self.rng.choice(members + 4 * followers))
        for leader in self.leaders():
            for _ in range(self.rng.choice([0, 2, 2])):  # the first read may only start a lease
                self.read(leader)

    # Actions.

    def wait(self, _: Member) -> None:
        self.run(self.rng.choice([0.3, 1.3, 1.3, 4]))

    def restart(self, member: Member) -> None:
        for _ in range(self.rng.choice([1, 1, 2])):
            member.start(self.now, self.rng.choice(_TIMEOUTS), has_leases=self.rng.random() < 0.85)
            self.settle(member)

    def isolate(self, member: Member) -> None:
        for link in permutations(self.members, 2):
            if member.name in link:
                self.blocked.setdefault((link[0], link[1]), [])

    def isolate_leader(self, _: Member) -> None:
        """Block what the leaders send. Sometimes they can still receive."""
        for leader in self.leaders():
            for name in self.members:
                self.blocked.setdefault((leader.name, name), [])
            if self.rng.random() < 0.5:
                self.isolate(leader)

    def block_link(self, member: Member) -> None:
        other = self.rng.choice([name for name in self.members if name != member.name])
        self.blocked.setdefault(self.rng.choice([(other, member.name), (member.name, other)]), [])

    def reconnect(self, member: Member) -> None:
        """Open the links of *member*. Some of the packets that waited arrive, in any order."""
        for link in [link for link in self.blocked if member.name in link]:
            packets, receiver = self.blocked.pop(link), self.members[link[1]]
            for packet in self.rng.sample(packets, min(len(packets), 3)):
                self.counts["delayed packets"] += 1
                receiver.replica.receive(packet, self.clock(receiver))
                self.settle(receiver)

    def toggle_disk(self, member: Member) -> None:
        member.is_disk_stalled = not member.is_disk_stalled
        self.settle(member)

    def change_role(self, member: Member) -> None:
        """Add *member* as a learner, promote it, or make it a learner again."""
        for leader in self.leaders():
            current = leader.server.configuration
            voters = {*current.voters} ^ ({member.name} & {*current.members})
            learners = {member.name, *current.members} - voters
            leader.replica.change_members(
                {name: name for name in sorted(voters)},
                self.clock(leader),
                learners={name: name for name in sorted(learners)},
                force=True,
            )
            self.settle(leader)

    def transfer(self, member: Member) -> None:
        for leader in self.leaders():
            leader.replica.transfer_leadership(member.name, self.clock(leader))
            self.settle(leader)

    def report_disconnection(self, member: Member) -> None:
        """Report a closed connection to the driver, as a node does. `Replica` has no such call."""
        if member.server.leader not in (None, member.name):
            has_leases = self.members[member.server.leader].server.limits.lease
            member.replica._driver.leader_disconnected(
                self.clock(member), may_hold_lease=has_leases
            )
            if not has_leases:
                member.release()
            member.check_timers(self.now)


def _holds_lease(server: core.Server) -> bool:
    role = server.role
    return isinstance(role, core.Leader) and role.lease is not None and role.lease.held
