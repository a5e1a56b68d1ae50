"""Each small cluster model can be explored completely, and exposes the bug planted for it.

The tests assert the exact number of states, because a different number means that the core's
behaviour has changed. `make worlds` uses larger bounds.
"""

from __future__ import annotations

import subprocess
import sys
from dataclasses import replace

import pytest

from tests.tools.state_explorer.__main__ import WORLD_BUGS
from tests.tools.state_explorer.bounds import PRE_VOTES, Bounds
from tests.tools.state_explorer.catalogue import WORLDS
from tests.tools.state_explorer.explore import explore
from tests.tools.state_explorer.initial_state import begin
from tests.tools.state_explorer.symmetry import Alike

pytestmark = pytest.mark.timeout(600)  # seconds of computing, beside other tests

DISTINCT = {
    "election": 11_043,
    "replication": 9_356,
    "durability": 17_748,
    "figure-8": 412,
    "membership": 37_199,
    "snapshot": 9_279,
    "reads": 15_739,
    "follower-reads": 767_532,  # most differ only in how often a request was resent
}


@pytest.mark.long
@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=[pytest.mark.deep] if count > 10_000 else [])
        for name, count in DISTINCT.items()
    ],
)
def test_an_exhaustive_search_with_small_bounds_finds_no_violation(name: str) -> None:
    report = explore(begin(WORLDS[name].small))

    assert (report.broken, report.seen) == (None, ""), (
        f"python -m tests.tools.state_explorer --world {name}"
    )
    assert report.exhausted
    assert report.distinct == DISTINCT[name]


SOON = {"figure-8"}
"""The world whose bug `make test` searches for. `make properties` also covers the others."""


@pytest.mark.long
@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=[] if name in SOON else [pytest.mark.deep]) for name in WORLDS],
)
def test_each_exhaustive_search_catches_its_planted_bug(name: str) -> None:
    command = [
        sys.executable,
        "-m",
        "tests.tools.state_explorer",
        "--world",
        name,
        "--bound",
        "small",
        "--bug",
    ]

    run = subprocess.run(command, capture_output=True, text=True, check=False)

    assert run.returncode == 0, f"{' '.join(command)}\n{run.stdout[-2000:]}{run.stderr[-2000:]}"
    bug, world = WORLD_BUGS[name]
    assert run.stdout.splitlines()[-1].startswith(f"{bug.name}: {world.invariant} after ")
    assert run.stderr.count("\r") == 0, "progress is shown to people alone"


def test_every_cluster_model_documents_its_small_and_large_bounds() -> None:
    assert set(WORLDS) == set(WORLD_BUGS) == set(DISTINCT)
    for world in WORLDS.values():
        assert "Small:" in world.about
        assert "Large:" in world.about


@pytest.mark.deep
def test_symmetry_reduction_keeps_one_state_of_each_equivalence_class() -> None:
    bounds = Bounds(start="cluster n1 n2 n3", terms=2, at_once=(), symmetric=True)
    whole = explore(begin(replace(bounds, symmetric=False)))
    reduced = explore(begin(bounds))

    world = begin(bounds)
    alike = Alike(world)
    seen, waiting = {world.initial}, [world.initial]
    while waiting:
        for _, after in world.successors(waiting.pop()):
            if after not in seen:
                seen.add(after)
                waiting.append(after)
    assert len(seen) == whole.distinct
    assert len({alike(state) for state in seen}) == reduced.distinct


@pytest.mark.long
def test_discarding_obsolete_messages_does_not_change_the_reachable_node_states() -> None:
    bounds = Bounds(start="cluster n1 n2 n3", terms=2, at_once=PRE_VOTES)

    def nodes_seen(bounds: Bounds) -> set[object]:
        world = begin(bounds)
        assert explore(world).exhausted
        return {world.nodes[number] for number in range(len(world.nodes))}

    assert nodes_seen(bounds) == nodes_seen(replace(bounds, forget=False))


def test_a_search_that_reaches_its_state_limit_is_reported_as_incomplete() -> None:
    report = explore(begin(WORLDS["election"].small), most=1000)

    assert not report.exhausted
    assert report.waiting > 0
    assert report.distinct >= 1000
