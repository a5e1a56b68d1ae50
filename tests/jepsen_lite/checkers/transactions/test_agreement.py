"""The checker agrees with brute force on small histories, and with simulated databases."""

import os
from collections import Counter
from itertools import permutations
from random import Random

import pytest

from jepsen_lite.checkers.registry import check_history, model_named
from jepsen_lite.checkers.transactions import graph as kinds
from jepsen_lite.checkers.transactions.cycles import find_cycles
from jepsen_lite.checkers.transactions.findings import ANOMALIES
from jepsen_lite.checkers.transactions.graph import Graph, Order, Shape
from jepsen_lite.checkers.transactions.levels import LEVELS
from jepsen_lite.checkers.transactions.lists import Lists
from jepsen_lite.checkers.transactions.transaction import parse_transactions
from jepsen_lite.history import History
from jepsen_lite.outcome.verdict import Verdict
from tests.jepsen_lite.checkers.transactions import database, phenomena, reference
from tests.jepsen_lite.checkers.transactions.generated import (
    blind_writes,
    crossed_choices,
    small_history,
)
from tests.jepsen_lite.checkers.transactions.notation import history_of

ROUNDS = int(os.environ.get("HUFFLERAFT_ROUNDS", "1"))
"""A factor for the number of random cases. Their seeds are fixed, so every run is the same."""

COMPLETE = [name for name, level in LEVELS.items() if not level.partial]
"""The levels that have a definition by brute force."""

SAMPLES = {
    "lists": ("list-append", small_history),
    "registers": ("rw-register", lambda rng: database.as_registers(small_history(rng))),
    "blind-writes": ("rw-register", blind_writes),
    "crossed-choices": ("rw-register", crossed_choices),
}


def expected_verdict(history, level):
    registers = history.model.name == "rw-register"
    if level.endswith("read-uncommitted"):
        is_valid = phenomena.has_no_write_cycle(history, level)
    elif level in phenomena.ALLOWED_CYCLES:
        is_valid = phenomena.satisfies(history, level, registers=registers)
    else:
        is_valid = reference.satisfies(history, level, registers=registers)
    if not is_valid:
        return Verdict.FALSE
    return Verdict.TRUE if reference.has_evidence(history, level) else Verdict.UNKNOWN


def compare_with_brute_force(sample, seeds, levels=COMPLETE):
    """Compare the verdicts on small histories. Count them by level, expected and actual verdict."""
    model, generate = SAMPLES[sample]
    verdicts = Counter()
    for seed in seeds:
        history = History.of(generate(Random(seed)), model_named(model))
        for level in levels:
            result = check_history(history, model, consistency=level)
            expected = expected_verdict(history, level)
            verdicts[level, expected, result.valid] += 1
            if result.valid is not expected:  # A violation may be missed only with a warning.
                assert expected is Verdict.FALSE, (sample, seed, level)
                warning = " ".join(result.details["incomplete"])
                assert "order of the last appends" in warning or (
                    level == "consistent-view" and "Not every order" in warning
                ), (sample, seed, level)
                assert result.valid is Verdict.UNKNOWN or warning in result.message
            for finding in result.findings:
                if finding.cycle and model == "list-append":
                    reference.verify_cycle(history, finding)
                elif finding.kind not in ANOMALIES:
                    proof = reference.only(history, finding.operations)
                    assert expected_verdict(proof, level) is Verdict.FALSE, (sample, seed, level)
    return verdicts


@pytest.mark.parametrize("sample", ["lists", "registers", "blind-writes"])
@pytest.mark.parametrize("count", [15, pytest.param(120 * ROUNDS, marks=pytest.mark.long)])
def test_the_verdict_agrees_with_brute_force(sample, count):
    verdicts = compare_with_brute_force(sample, range(count))
    seen = {verdict for _, verdict, _ in verdicts}
    assert seen >= {Verdict.TRUE, Verdict.FALSE}
    assert Verdict.UNKNOWN in seen or sample == "blind-writes"


@pytest.mark.long
def test_the_verdict_agrees_with_brute_force_if_the_search_must_guess():
    levels = ["snapshot-isolation", "serializable"]
    verdicts = compare_with_brute_force("crossed-choices", range(60 * ROUNDS), levels)
    assert len(verdicts) == 4


@pytest.mark.parametrize("level", [name for name in LEVELS if name not in COMPLETE])
def test_a_partial_level_lies_between_two_others_and_a_pass_says_that_it_is_partial(level):
    for seed in range(10):
        history = History.of(blind_writes(Random(seed)), model_named("rw-register"))
        result = check_history(history, "rw-register", consistency=level)
        if result.valid is Verdict.FALSE:
            assert expected_verdict(history, "snapshot-isolation") is Verdict.FALSE
        else:
            assert expected_verdict(history, "read-committed") is result.valid
        if result.valid is Verdict.TRUE:
            assert f"Only some of the anomalies that {level} forbids" in result.message


def simple_cycles(count, edges):
    """Yield the shape, the order and the length of every cycle in *edges*."""
    for size in range(2, count + 1):
        for nodes in permutations(range(count), size):
            pairs = list(zip(nodes, nodes[1:] + nodes[:1], strict=True))
            if nodes[0] == min(nodes) and all(pair in edges for pair in pairs):
                labels = [edges[pair].label for pair in pairs]
                shape = Shape(min(3, 1 + labels.count("rw")) if {"rw", "wr"} & set(labels) else 0)
                if any(labels[at - 1] == labels[at] == "rw" for at in range(size)):
                    shape = Shape.G2_ITEM
                yield shape, max(edges[pair].order for pair in pairs), size


@pytest.mark.long
@pytest.mark.parametrize("budget", [0, 100_000])
def test_the_most_severe_cycles_of_a_random_graph_are_found_and_are_smallest(budget):
    rng = Random(1)
    choices = (kinds.WW, kinds.WR, kinds.RW, kinds.RW, kinds.PROCESS, kinds.REALTIME)
    transactions = parse_transactions(history_of(*["a="] * 6), lists=True)
    for _ in range(150 * ROUNDS):
        pairs = rng.sample(list(permutations(range(6), 2)), rng.randint(6, 13))
        edges = {pair: rng.choice(choices) for pair in pairs}
        graph = Graph(transactions)
        for (source, target), kind in edges.items():
            graph.add_all([transactions[source]], [transactions[target]], kind, None)
        found = find_cycles(graph, Order.REALTIME, budget).found
        every = sorted(simple_cycles(6, edges))
        assert all((*kind, len(cycle)) in every for kind, cycle in found.items())
        for shape, order, size in every:
            if any(s <= shape and o <= order and (s, o) != (shape, order) for s, o, _ in every):
                continue
            if budget:
                assert len(found[shape, order]) <= size
            else:
                limit = Shape.G_NONADJACENT if shape is Shape.G_SINGLE else shape
                assert any(s <= limit and o <= order for s, o in found)


# The level of each simulated database, and the next stronger levels, which it must violate.
STRONGER = {
    "none": ["read-uncommitted"],
    "read-uncommitted": ["read-committed"],
    "read-committed": ["snapshot-isolation", "repeatable-read"],
    "snapshot-isolation": ["serializable", "strong-session-snapshot-isolation"],
    "strong-session-snapshot-isolation": ["serializable", "strong-snapshot-isolation"],
    "strong-snapshot-isolation": ["serializable"],
    "serializable": ["strong-session-serializable"],
    "strong-session-serializable": ["strict-serializable"],
    "strict-serializable": [],
}


@pytest.mark.long
@pytest.mark.parametrize("level", database.LEVELS)
def test_a_database_violates_the_levels_above_its_own(level):
    history = History.of(database.simulate(level, 1000, seed=1), model_named("list-append"))
    result = check_history(history, "list-append")
    assert set(STRONGER[level]) <= set(result.details["ruled_out"])
    for finding in result.findings:
        if finding.cycle:
            reference.verify_cycle(history, finding)


@pytest.mark.long
@pytest.mark.parametrize("level", database.LEVELS[1:])
def test_a_database_passes_at_its_own_level(level):
    for seed in range(ROUNDS):
        events = database.simulate(level, 400, seed, timeouts=0.05)
        for model, each in ("list-append", events), ("rw-register", database.as_registers(events)):
            result = check_history(History.of(each, model_named(model)), model, consistency=level)
            assert result.valid is Verdict.TRUE, result.findings
            assert "read-" in level or not result.details["incomplete"]


@pytest.mark.long
def test_the_graph_stays_small_when_many_reads_miss_many_appends():
    history = history_of(*(f"a= a+{element}" for element in range(1000)))
    transactions = parse_transactions(history, lists=True)
    graph = Graph(transactions)
    Lists(transactions).add_dependencies(graph)
    graph.add_order(transactions, Order.REALTIME)
    assert sum(map(len, graph.edges)) < 15 * len(transactions)
