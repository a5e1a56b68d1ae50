"""Each small cluster model can be explored completely, and exposes the bug planted for it.

The tests assert the exact number of states, because a different number means that the core's
behaviour has changed. `make worlds` uses larger bounds.
"""

from __future__ import annotations

import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from huffleraft.core import Timer, replication
from huffleraft.driver import Timing
from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import World
from tests.support.planted import first_in_ci
from tests.verification.state_explorer.__main__ import WORLD_BUGS
from tests.verification.state_explorer.bounds import PRE_VOTES, Bounds
from tests.verification.state_explorer.catalogue import WORLDS
from tests.verification.state_explorer.explore import explore
from tests.verification.state_explorer.initial_state import begin
from tests.verification.state_explorer.progress import ProgressCheck
from tests.verification.state_explorer.symmetry import Alike

pytestmark = pytest.mark.timeout(600)  # seconds of computing, beside other tests

DISTINCT = {
    "election": 11_043,
    "replication": 9_356,
    "durability": 17_748,
    "figure-8": 412,
    "membership": 37_199,
    "promotion": 224,
    "snapshot": 9_319,
    "reads": 15_739,
    "follower-reads": 767_532,  # most differ only in how often a request was resent
    "lease-restart": 16_189,
    "lease-transfer": 14_860,
    "lease-members": 36_992,
    "any-budget": 5_876,
    "any-retention": 9_902,
    "any-step-down": 2_346,
}
DECISIONS = {
    "any-budget": {"send all", "send nothing", "send a part", "send within 0 bytes"},
    "any-retention": {
        "keep nothing",
        "keep from before the log",
        "keep from an applied entry",
        "keep from after the snapshot",
    },
    "any-step-down": {"stay", "step down", "campaign", "sit out"},
}
"""The decisions that each world must have made."""


@pytest.mark.long
@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=[pytest.mark.full] if count > 10_000 else [])
        for name, count in DISTINCT.items()
    ],
)
def test_an_exhaustive_search_with_small_bounds_finds_no_violation(name: str) -> None:
    world = begin(WORLDS[name].small)
    report = explore(world, check_progress=True)

    assert (report.broken, report.seen) == (None, ""), (
        f"python -m tests.verification.state_explorer --world {name}"
    )
    assert report.exhausted
    assert report.distinct == DISTINCT[name]
    assert set(world.decisions) >= DECISIONS.get(name, set())


@pytest.mark.long
@pytest.mark.parametrize(
    "bug,world",
    first_in_ci(select(World), name=lambda bug, _: bug.name),
)
def test_each_exhaustive_search_catches_its_planted_bug(bug, world) -> None:
    command = [
        sys.executable,
        "-m",
        "tests.verification.state_explorer",
        "--world",
        world.name,
        "--bound",
        "small",
        "--bug",
        *([] if bug is WORLD_BUGS[world.name][0] else [bug.name]),
    ]

    run = subprocess.run(command, capture_output=True, text=True, check=False)

    assert run.returncode == 0, f"{' '.join(command)}\n{run.stdout[-2000:]}{run.stderr[-2000:]}"
    assert run.stdout.splitlines()[-1].startswith(f"{bug.name}: {world.invariant} after ")
    assert run.stderr.count("\r") == 0, "progress is shown to people alone"
    if world.name in DECISIONS:
        command.append("--decisions=policies")
        run = subprocess.run(command, capture_output=True, text=True, check=False)
        assert run.stdout.endswith(": not caught\n"), "the bug must need an unusual decision"


@pytest.mark.long
@pytest.mark.parametrize("short", [Timer.STICKINESS, Timer.ELECTION])
def test_a_timer_that_the_driver_makes_no_longer_than_a_lease_is_caught(short, monkeypatch):
    duration = Timing.duration
    monkeypatch.setattr(
        Timing,
        "duration",
        lambda self, timer, uniform: duration(
            self, Timer.LEASE if timer is short else timer, uniform
        ),
    )

    assert explore(begin(WORLDS["lease-restart"].small)).broken == "LeaseExclusion"


def test_a_healthy_quorum_has_a_majority_of_each_configuration_in_its_logs():
    world = begin(WORLDS["promotion"].small)  # only the first node has the joint configuration

    assert ProgressCheck(world).healthy_quorums(world.initial) == [(1, 2), (0, 1, 3), (0, 2, 3)]


def test_a_leader_that_never_repairs_a_log_fails_the_progress_check(monkeypatch):
    world = begin(WORLDS["promotion"].small)
    monkeypatch.setattr(replication, "refused", lambda progress, *_: progress)

    assert explore(world, check_progress=True).broken == "QuorumCommits"


def test_every_cluster_model_documents_its_small_and_large_bounds() -> None:
    assert set(WORLDS) == set(WORLD_BUGS) == set(DISTINCT)
    for world in WORLDS.values():
        assert "Small:" in world.about
        assert "Large:" in world.about


@pytest.mark.full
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


@pytest.mark.full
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


def test_the_manual_has_the_same_numbers_of_states() -> None:
    page = Path(__file__).parents[3] / "docs/verification/exhaustive-search.md"
    rows = re.findall(r"(?m)^\| ([\w-]+) \|[^|]*\| ([\d,]+) \|", page.read_text("utf-8"))

    assert {name: int(count.replace(",", "")) for name, count in rows} == DISTINCT
