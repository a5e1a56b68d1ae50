"""The correct service stays linearizable and recovers under seeded random faults."""

from random import Random
from typing import get_args

import pytest

from benchmarks.detection.service.settings import Bug
from tests.bugs.detection.cluster import Cluster
from tests.bugs.detection.linearizable import is_linearizable
from tests.support.amounts import amount

pytestmark = pytest.mark.full


def inject(cluster, random):
    leaders = list(filter(cluster.leads, cluster.names))
    name = random.choice(leaders if leaders and random.random() < 0.6 else cluster.names)
    match random.randrange(12):
        case 0:
            cluster.kill(name)
        case 1:
            cluster.crashing.add(name)
        case 2:
            cluster.lose_power(*cluster.names)
            cluster.start(*random.sample(cluster.names, len(cluster.names) - 1))
        case 3:
            cluster.pause(name)
        case 4:
            cluster.isolate(name)
        case 5:
            cluster.cuts |= {(other, name) for other in cluster.names}
        case 6:
            cluster.cuts.add((name, random.choice(cluster.names)))
        case 7:
            cluster.kill(name)
            cluster.start(name)
        case _:
            repair(cluster)


def repair(cluster):
    cluster.heal()
    cluster.crashing.clear()
    for name in cluster.names:
        cluster.resume(name)
        if name not in cluster.nodes:
            cluster.start(name)


def simulate(seed, bug=None):
    random = Random(seed)
    size, longest = random.choice([3, 3, 5]), random.choice([0.01, 0.3, 2])
    cluster = Cluster(bug, size=size, random=random, snapshot_entries=random.choice([5, 40]))
    cluster.delay = lambda: random.uniform(0, longest if random.random() < 0.1 else 0.005)
    written = {}
    for step in range(300):
        if random.random() < 0.08:
            inject(cluster, random)
        key = f"key{random.randint(step // 12, step // 12 + 2)}"
        command = random.choice(
            [
                ["read", key],
                ["write", key, str(step)],
                ["cas", key, written.get(key, ""), str(step)],
            ]
        )
        if command[0] != "read":
            written[key] = command[-1]
        cluster.send(random.choice(cluster.names), *command)
        cluster.run(random.choice([0, 0.002, 0.05, 0.2]))
    cluster.delay = lambda: 0.001
    repair(cluster)
    cluster.run(5)
    final = [cluster.call(random.choice(cluster.names), "read", key) for key in written]
    final += [cluster.call(name, "write", name, "last") for name in cluster.names]
    cluster.run(0.3)
    return cluster, final


def check(seed):
    cluster, final = simulate(seed)
    assert is_linearizable(cluster.calls.values()), f"seed {seed}"
    assert all(call.outcome == "ok" for call in final), f"seed {seed}"
    first, *others = (node.store.data for node in cluster.nodes.values())
    assert all(data == first for data in others), f"seed {seed}"


@pytest.mark.parametrize("seed", range(10))
def test_the_correct_service_is_linearizable_and_recovers(seed):
    check(seed)


@pytest.mark.parametrize("first", range(10, 1010, 250))
def test_the_correct_service_survives_many_more_schedules(first):
    for seed in range(first, first + amount(250, in_ci=50)):
        check(seed)


@pytest.mark.parametrize("bug", ["ack-before-replication", "no-truncation", "term-not-stored"])
def test_the_simulation_finds_a_bug(bug):
    assert not all(is_linearizable(simulate(seed, bug)[0].calls.values()) for seed in range(200))


@pytest.mark.parametrize("bug", get_args(Bug))
def test_no_bug_gives_itself_away_by_an_exception(bug):
    for seed in range(15):
        simulate(seed, bug)
