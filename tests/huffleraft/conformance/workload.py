"""The requests and faults for the simulated hosts of `hosts`.

The recorder's clock stalls at random, as a process on a loaded machine does.
"""

from dataclasses import replace

from huffleraft import core
from huffleraft.driver import Timing
from tests.huffleraft.conformance.hosts import INITIAL, ReplicaHost
from tests.huffleraft.driver.replica.world import CALM, World

LOSSY = replace(CALM, slow=(0, 0.3), slow_chance=0.03, copies=(0, 2, *[1] * 30))


class Workload(World):
    """Three initial members and one server that may join, on hosts of the class *host*.

    If there are *faults* to plant, they are left for the conformance check to find.
    """

    leader = World.newest_leader

    def __init__(self, directory, host, seed=0, *faults, lease=False, stalls=0.0):
        limits = core.Limits(trailing_entries=1, bytes_per_append=24, lease=lease)
        super().__init__(seed, LOSSY, limits=limits, recordings=directory, is_checked=not faults)
        self.faults, self.stalls, self.processes = faults, stalls, []
        for name in (*INITIAL, "n4"):
            self.add(host(self, name))

    def __enter__(self):
        for host in self.hosts.values():
            host.start()
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.stop_recording()

    def read_clock(self):
        before = self.now
        if self.rng.random() < self.stalls:
            self.now += self.rng.uniform(0, 2)
        return self.rng.choice([before, self.now])

    def work(self, requests=30):
        """Propose and read for a while, without crashes."""
        for _ in range(requests):
            self.run(0.08)
            host = self.rng.choice(self.running())
            leader = self.leader() or host
            for _ in range(2):
                leader.do(leader.propose, b"c%d" % next(self.order))
            self.run(0.01)
            host.do(host.read, self.limits.lease)

    def heal(self):
        """End the faults and add every server. Return those that commit nothing new within 18 s."""
        self.isolated, self.stalls = None, 0.0
        last = max(process.server.log.last_index for process in self.processes)
        for _ in range(40):
            for host in self.hosts.values():
                if host.process is None:
                    host.start()
            if leader := self.leader():
                voters = set(leader.server.configuration.voters)
                leader.do(leader.change_members, voters, set(self.hosts) - voters)
            self.work(5)
            recovered = {host.name for host in self.running() if host.server.commit_index > last}
            if recovered == set(self.hosts):
                break
        return set(self.hosts) - recovered

    def crash(self, host):
        host.crash()
        for other in self.running():
            if other.server.leader == host.name:
                other.do(other.leader_disconnected)

    def act(self):
        """Make one random request or cause one random fault."""
        host = self.rng.choice(list(self.hosts.values()))
        leader, roll = self.leader() or host, self.rng.random()
        if host.process is None:
            if isinstance(host, ReplicaHost):  # promises make it safe to change its timeouts
                host.timing = Timing(election_min=0.4 + roll / 2)
            host.start()
        elif roll < 0.45:
            leader.do(leader.propose, b"c%d" % next(self.order))
        elif roll < 0.65:
            host.do(host.read, roll < 0.55)
        elif roll < 0.8:
            host.do(host.snapshot)
        elif roll < 0.88:
            members = leader.server.configuration
            voters, learners = set(members.voters), set(members.learners) ^ {host.name}
            voters ^= {host.name} if host.name in members.members else set()
            leader.do(leader.change_members, voters, learners)
        elif roll < 0.9:
            leader.do(leader.transfer)
        elif roll < 0.95:
            self.crash(host)
        elif roll < 0.97:
            host.do(host.fail)
        else:
            self.isolated = self.rng.choice([None, host.name, leader.name])
