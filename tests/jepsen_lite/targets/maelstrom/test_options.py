"""The options, the topologies and the figures."""

import sys
from random import Random
from statistics import mean

import pytest

from jepsen_lite import TargetError
from jepsen_lite.history import Event, EventType, Operation
from jepsen_lite.run.launch import new_run
from jepsen_lite.targets.maelstrom.figures import figures_of, visibility
from jepsen_lite.targets.maelstrom.options import DISTRIBUTIONS, neighbors


def plan(options=None, **arguments):
    return new_run("maelstrom", options={"bin": sys.executable, **(options or {})}, **arguments)


@pytest.mark.parametrize(
    "topology, expected",
    [
        ("grid", "bd ace b ae bd"),
        ("line", "b ac bd ce d"),
        ("total", "bcde acde abde abce abcd"),
        ("tree", "bc ade a b b"),
        ("tree3", "bcd ae a a b"),
        ("tree4", "bcde a a a a"),
    ],
)
def test_the_topologies_of_five_nodes(topology, expected):
    assert list(map("".join, neighbors(topology, "abcde").values())) == expected.split()
    assert neighbors(topology, "a") == {"a": []}


@pytest.mark.parametrize("name", DISTRIBUTIONS)
def test_the_latency_is_the_mean_of_every_distribution(name):
    rng = Random(0)

    assert mean(DISTRIBUTIONS[name](rng) for _ in range(2000)) == pytest.approx(1, abs=0.1)


def test_the_defaults_are_those_of_maelstrom():
    run = plan(workload="broadcast")

    assert (run.plan.nodes, run.plan.rate, run.faults.kinds) == (5, 5, ())
    assert (run.system.target.settle_seconds, run.system.target.operation_seconds) == (10, 5)


@pytest.mark.parametrize("concurrency, each", [("4n", 4), ("10", 2), (11, 3)])
def test_the_concurrency_is_spread_over_the_nodes(concurrency, each):
    assert plan({"concurrency": concurrency}).system.target.clients_per_node == each


@pytest.mark.parametrize(
    "options, arguments, message",
    [
        ({"bin": None}, {}, "--bin PATH"),
        ({"topology": "ring"}, {}, "choose from grid"),
        ({"latency": "-1"}, {}, "latency must be at least 0"),
        ({"timeout": "nan"}, {}, "timeout must be above 0"),
        ({"key_count": "0"}, {}, "key-count must be from 1 to 1000"),
        ({"max_writes_per_key": "0"}, {}, "max-writes-per-key must be at least 1"),
        ({"concurrency": "0n"}, {}, "such as 2n"),
        ({}, {"workload": "bank"}, "choose from echo"),
        ({}, {"network": "namespaces"}, "its own network"),
    ],
)
def test_a_wrong_option_is_explained(options, arguments, message):
    with pytest.raises(ValueError, match=message):
        plan(options, **arguments)


@pytest.mark.parametrize(
    "name, message", [("missing", "there is no program"), (".", "not a file"), ("node", "chmod")]
)
def test_a_program_that_cannot_run_is_explained(tmp_path, name, message):
    (tmp_path / "node").touch()

    with pytest.raises(TargetError, match=message):
        plan({"bin": tmp_path / name})


def test_the_figures_of_a_set():
    def operation(f, value, begin, end, kind=EventType.OK, **extra):
        common = {"process": 0, "f": f, "value": value, "extra": extra}
        invoke = Event(type=EventType.INVOKE, time=begin * 10**6, **common)
        return Operation(invoke, 0, Event(type=kind, time=end * 10**6, **common), 0)

    operations = [
        *(operation("add", element, 0, 10) for element in (1, 2, 3, 4)),
        operation("add", 5, 0, 900, EventType.INFO),
        operation("add", 6, 0, 900, EventType.FAIL),
        operation("read", [1], 30, 31),
        operation("read", [1, 2, 3, 4], 40, 41),
        operation("read", [1, 2], 50, 90),
        operation("read", [1, 2, 3], 100, 101, final=True),
    ]

    assert figures_of(operations, {"clients": 16, "servers": 4}, is_set=True) == {
        "operations that did not succeed": 2,
        "messages": 20,
        "messages per operation": 2,
        "messages between servers per operation": 0.4,
        "latency, median (ms)": 10,
        "latency, 99th percentile (ms)": 40,
        "latency, maximum (ms)": 40,
        "time until visible everywhere, median (ms)": 20,
        "time until visible everywhere, 99th percentile (ms)": 40,
        "time until visible everywhere, maximum (ms)": 40,
    }


def test_the_sizes_and_rates_of_the_gossip_glomers_challenges_are_accepted():
    assert plan(nodes=25, rate=1000).load.rate_limit()
    with pytest.raises(ValueError, match="at most 10000 per second"):
        plan(rate=20_000)


def test_an_element_is_known_from_the_first_read_that_returns_it():
    def operation(f, value, begin, end):
        common = {"process": 0, "f": f, "value": value}
        invoke = Event(type=EventType.INVOKE, time=begin, **common)
        return Operation(invoke, 0, Event(type=EventType.OK, time=end, **common), 0)

    add, unacknowledged = operation("add", 1, 0, 500), 2
    reads = [([1], 10, 20), ([unacknowledged], 90, 100), ([1], 130, 140), ([1, 2], 600, 610)]

    assert sorted(visibility([add, *(operation("read", *read) for read in reads)])) == [30, 70]


@pytest.mark.parametrize(
    "options, workload, faults, share",
    [
        ({}, "unique-ids", "none", None),
        ({"availability": "total"}, "unique-ids", "kill", 1),
        ({"availability": 0.9}, "echo", "none", 0.9),
        ({}, "echo", "none", 1),
        ({}, "echo", "partition,loss", 1),
        ({}, "echo", "partition,pause", None),
        ({}, "echo", "freeze", None),
        ({}, "echo", "churn", None),
    ],
)
def test_only_echo_requires_availability_by_default(options, workload, faults, share):
    assert plan(options, workload=workload, faults=faults).faults.availability() == share


@pytest.mark.parametrize("share", ["most", "1.5", "-0.1", "nan"])
def test_an_availability_that_is_not_a_share_is_rejected(share):
    with pytest.raises(ValueError, match="availability must be total or a number from 0 to 1"):
        plan({"availability": share})
