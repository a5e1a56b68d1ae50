"""A connected majority elects a leader after members have moved, whoever has heard of the move."""

import pytest

from huffleraft.driver import Replica
from tests.huffleraft.driver.replica.cluster import OperatedCluster
from tests.huffleraft.driver.replica.world import CALM


class Cluster(OperatedCluster):
    """A calm cluster of *size* voters. `roles` lists its hosts, with the first leader first."""

    def __init__(self, size):
        initial = {f"n{one + 1}": f"n{one + 1}.example" for one in range(size)}
        super().__init__(1, CALM, initial=initial)
        self.run(2)
        leader = self.leader()
        self.roles = [leader, *(self.hosts[name] for name in initial if name != leader.name)]

    def publish_addresses(self):
        ref = self.change_members(leader := self.leader(), self.initial, ())
        self.run(0.2)
        return ref in leader.answers

    def commits(self):
        self.run(4)
        before = self.acknowledged
        if leader := self.leader():
            self.propose(leader)
        self.run(0.2)
        return self.acknowledged > before


def test_a_voter_that_missed_a_move_answers_the_moved_candidate():  # Nomad, Consul
    world = Cluster(3)
    leader, moved, stale = world.roles
    stale.crash()
    moved.move(knows_address=False)
    assert world.publish_addresses()
    leader.crash()
    stale.start()
    assert world.commits()


def test_a_member_that_missed_its_own_move_is_reached_at_its_new_address():
    world = Cluster(3)
    leader, moved, _ = world.roles
    moved.move(knows_address=False)
    moved.crash()
    assert world.publish_addresses()
    leader.crash()
    moved.start()
    assert world.commits()


@pytest.mark.long
@pytest.mark.parametrize("knows_address", [False, True])
def test_a_move_that_no_configuration_has_needs_the_address_argument(knows_address):
    world = Cluster(3)
    leader, moved, _ = world.roles
    leader.crash()
    moved.move(knows_address=knows_address)
    assert world.commits() == knows_address


@pytest.mark.long
def test_a_member_keeps_its_new_address_when_the_entry_with_it_is_truncated():
    world = Cluster(5)
    leader, moved, *others = world.roles
    world.cuts = {(leader.name, one.name) for one in others}
    moved.move(knows_address=False)
    assert not world.publish_addresses()
    assert moved.replica.server.configuration.address_of(moved.name) == moved.address
    leader.crash()
    world.isolated = moved.name
    assert world.commits()
    next(one for one in others if one is not world.leader()).crash()
    world.isolated = None
    world.run(4)
    assert world.commits()
    assert moved.replica.server.configuration.address_of(moved.name) != moved.address


def test_no_packet_goes_to_an_old_address_once_the_move_is_committed():
    world = Cluster(3)
    moved = world.roles[1]
    old = moved.address
    moved.move(knows_address=False)
    assert world.publish_addresses()
    world.listeners[old] = "n4"  # which would raise DecodeError
    world.roles[0].crash()
    assert world.commits()


def test_an_address_must_be_text():
    with pytest.raises(TypeError):
        Replica("n1", b"", 0, address=("localhost", 7000))
