"""The real core passes the simulator's checks, and a seed always gives the same run."""

from __future__ import annotations

import hashlib
import os
import subprocess
import sys
from random import Random

import pytest

from huffleraft.core import Persisted, step
from tests.support.seed import SEED
from tests.verification.core_simulator.cluster import SimulatedCluster
from tests.verification.core_simulator.conditions import draw
from tests.verification.core_simulator.output import step_line
from tests.verification.core_simulator.running import Judge, Tally, run
from tests.verification.core_simulator.simulation import Simulation
from tests.verification.timeline import Timeline

FIXED_SEED = 20_000


@pytest.mark.long
@pytest.mark.timeout(180)
def test_the_real_core_passes_all_checks_with_a_fixed_seed() -> None:
    tally = Tally()

    found = run(FIXED_SEED, 60, Judge.BOTH, runs=16, tally=tally)

    assert found is None, f"{found.broken}\n{found.seen}\nto reproduce: {found.command}"
    assert tally.operations > 1_000, "clients have to be heard for the judge to be worth something"
    assert tally.unknown == 0, "the judge has to come to an end"


@pytest.mark.timeout(180)
@pytest.mark.full
def test_the_real_core_passes_all_checks_with_the_seed_of_the_test_run() -> None:
    found = run(SEED, 5, Judge.BOTH)

    assert found is None, f"{found.broken}\n{found.seen}\nto reproduce: {found.command}"


@pytest.mark.long
def test_a_no_op_event_never_changes_a_server_that_has_no_pending_writes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    look, looked = SimulatedCluster.look, list[str]()

    def look_closer(cluster: SimulatedCluster) -> None:
        look(cluster)
        for node in cluster.nodes.values():
            server = node.server
            if server is not None and not server.disk.outstanding:
                assert step(server, Persisted(0)) == (server, ())
                looked.append(server.id)

    monkeypatch.setattr(SimulatedCluster, "look", look_closer)

    found = run(FIXED_SEED, 60, Judge.INVARIANTS, runs=6)

    assert found is None, f"{found.broken}\n{found.seen}"
    assert len(looked) > 500


def digest(seed: int) -> str:
    """Return a hash of all steps and of the history in the simulation of *seed*."""
    told = hashlib.sha256()
    simulation = Simulation(
        seed, check=False, told=lambda *step: told.update(step_line(*step).encode())
    )
    simulation.run()
    for event in simulation.clients.events:
        told.update(repr(event.to_json()).encode())
    return told.hexdigest()


@pytest.mark.full
def test_a_seed_gives_the_same_run_in_any_process() -> None:
    script = (
        "from tests.verification.core_simulator.test_simulation import digest; print(digest(7))"
    )
    others = [
        subprocess.run(
            [sys.executable, "-c", script],
            env={**os.environ, "PYTHONHASHSEED": hashes},
            capture_output=True,
            text=True,
            check=True,
        ).stdout.strip()
        for hashes in ("1", "2")
    ]

    assert others == [digest(7)] * 2
    assert digest(8) != digest(7)


@pytest.mark.full
def test_the_choice_of_checks_does_not_change_the_simulation() -> None:
    tallies = {judge: Tally() for judge in Judge}

    for judge, tally in tallies.items():
        assert run(FIXED_SEED, 0, judge, runs=3, tally=tally) is None

    assert len({(one.runs, one.operations) for one in tallies.values()}) == 1


def test_generated_conditions_cover_every_cluster_size_and_combine_features() -> None:
    weathers = [draw(Random(seed)) for seed in range(300)]

    assert {1, 2, 3, 4, 5, 7} == {one.founders for one in weathers}
    assert max(one.founders + one.spares for one in weathers) == 7
    assert any(one.limits.lease and one.changes and one.transfers for one in weathers)


def test_timers_fire_before_other_events_at_the_same_time() -> None:
    timeline, seen = Timeline(), list[str]()
    timeline.after(5, lambda: seen.append("message"))
    timeline.after(5, lambda: seen.append("timer"), expiry=True)
    timeline.after(4, lambda: seen.append("before"))

    timeline.run(10)

    assert (seen, timeline.now) == (["before", "timer", "message"], 10)
