"""An append that has only a new commit index waits briefly, because the next may replace it."""

import pytest

from huffleraft.core import Leader, ReadReady
from huffleraft.driver import ApplyCommand, Replica

MEMBERS = {name: name for name in ("n1", "n2", "n3")}


class Cluster:
    """Three members whose packets and writes take no time."""

    def __init__(self):
        self.now, self.packets = 0.0, 0
        self.replicas = {name: Replica(name, b"", 0.0, members=MEMBERS) for name in MEMBERS}
        self.results = {name: [] for name in MEMBERS}
        while not all(one.applied for one in self.replicas.values()):
            self.wait()
        (self.leader,) = (r for r in self.replicas.values() if isinstance(r.server.role, Leader))
        self.follower = next(one for one in self.replicas.values() if one is not self.leader)

    def settle(self):
        before = None
        while before != (before := self.packets):
            for name, replica in self.replicas.items():
                while write := replica.next_write():
                    replica.written(write, self.now)
                for to, packet in replica.outgoing():
                    self.packets += 1
                    self.replicas[to].receive(packet, self.now)
                self.results[name] += replica.results()

    def wait(self):
        """Wait as the manual's loop does."""
        self.now += min(one.timeout(self.now) for one in self.replicas.values())
        for replica in self.replicas.values():
            replica.tick(self.now)
        self.settle()

    def write(self):
        self.leader.propose(b"command", self.now)
        self.settle()

    def applied_by_follower(self):
        return sum(isinstance(one, ApplyCommand) for one in self.results[self.follower.server.id])


@pytest.fixture
def cluster():
    return Cluster()


def test_consecutive_writes_take_four_packets_each_and_the_last_commit_follows_soon(cluster):
    packets, began = cluster.packets, cluster.now
    for _ in range(5):
        cluster.write()
    assert (cluster.packets - packets, cluster.applied_by_follower()) == (20, 4)
    while cluster.applied_by_follower() < 5:
        cluster.wait()
    assert cluster.now - began < 0.005


def test_a_read_on_a_follower_is_not_delayed(cluster):
    cluster.write()
    cluster.follower.read(cluster.now)
    cluster.settle()
    results = cluster.results[cluster.follower.server.id]
    assert list(map(type, results[-2:])) == [ApplyCommand, ReadReady]


def test_a_leader_that_stops_announces_its_last_commit(cluster):
    cluster.write()
    cluster.leader.stop(cluster.now)
    for to, packet in cluster.leader.outgoing():
        cluster.replicas[to].receive(packet, cluster.now)
    assert ApplyCommand in map(type, cluster.follower.results())
