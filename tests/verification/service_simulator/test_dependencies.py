"""A fault excuses only the calls that rely on the member or the machine that has it."""

import math
from collections import Counter
from types import SimpleNamespace

import pytest

from huffleraft.core import Configuration, Follower, Leader, Transfer
from tests.verification.service_simulator.conditions import Condition, Conditions
from tests.verification.service_simulator.dependencies import Dependencies


class Named(SimpleNamespace):
    __hash__, __eq__ = object.__hash__, object.__eq__


def build_world(voters, transfer_to=None):
    """Return a stand-in for a run in which m0 leads, and the client c1 is connected to m1."""
    names = [f"m{number}" for number in range(voters)]
    configuration = Configuration.of(dict.fromkeys(names, ""))
    leading = Leader(progress=(), term_start=0, transfer=transfer_to and Transfer(1, transfer_to))
    members = []
    for name in names:
        role = Follower("m0") if members else leading
        server = Named(role=role, leader="m0", current_term=1, configuration=configuration)
        server.id = name
        api = Named(server=server, _node=Named(server=server, applied=0))
        process = Named(api=api, life=Named(node=name), stays=True, is_ready=True, ready_at=0)
        process.member = Named(id=name, machine=name, process=process)
        members.append(process.member)
    cluster = Named(everyone=members, open=members, leader=members[0], configuration=configuration)
    cluster.processes = {one.process.life: one.process for one in members}
    environment = Named(pace=1, election_min=0.6)
    world = Named(now=100, counts=Counter(), cluster=cluster, environment=environment)
    world.network = Named(addresses={name: name for name in names})
    world.links = Named(clients_of=lambda machines: {"c1"} if "m1" in machines else set())
    world.conditions = Conditions(world)
    return world


def touched(world, impaired):
    """Return the nodes and clients whose calls the faults of those in *impaired* touch."""
    subjects = {one.id: one for one in world.cluster.everyone}
    for name in impaired:
        world.conditions.mark(Condition.IMPAIRED, of=subjects.get(name, name))
    lives = [*world.cluster.processes, Named(node="c1"), Named(node="c2")]
    return {life.node for life in lives if Dependencies(world).had_fault(life, world.now)}


@pytest.mark.parametrize(
    "voters, impaired, expected",
    [
        (3, [], set()),
        (3, ["c2"], {"c2"}),
        (3, ["m2"], {"m2"}),
        (3, ["m1"], {"m1", "c1"}),
        (5, ["m2", "m3"], {"m2", "m3"}),
    ],
)
def test_a_fault_beside_the_leader_and_its_quorum_touches_only_its_users(
    voters, impaired, expected
):
    assert touched(build_world(voters), impaired) == expected


@pytest.mark.parametrize(
    "voters, impaired, transfer_to",
    [(3, ["m0"], None), (2, ["m1"], None), (3, ["m1", "m2"], None), (5, ["m2"], "m2")],
)
def test_a_fault_of_the_leader_its_quorum_or_its_successor_touches_all(
    voters, impaired, transfer_to
):
    assert len(touched(build_world(voters, transfer_to), impaired)) == voters + 2


def test_a_fault_of_a_seed_touches_a_node_only_until_it_has_joined():
    world = build_world(5)
    *_, joined, joining = world.cluster.everyone
    joined.seeds = joining.seeds = ["m2"]
    joining.process.ready_at, joining.process.is_ready = math.inf, False

    assert touched(world, ["m2"]) == {"m2", joining.id}


@pytest.mark.parametrize("seconds, is_touched", [(0.01, True), (5, False)])
def test_a_fault_of_a_deposed_leader_touches_others_only_just_after_its_term(seconds, is_touched):
    world = build_world(5)
    world.cluster.on_step, world.cluster.observer, world.checks = [], Named(newest_term=1), []
    dependencies = Dependencies(world)
    dependencies.start()
    former, *others = world.cluster.everyone
    (stepped,), server = world.cluster.on_step, former.process.api.server
    stepped(server, None, server, [])

    world.now += seconds
    for one in others:
        one.process.api.server.current_term, one.process.api.server.leader = 2, None
    world.conditions.mark(Condition.IMPAIRED, of=former)

    assert dependencies.had_fault(others[-1].process.life, world.now) == is_touched
