"""Inject faults into real processes, which are fake nodes."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from random import Random

import pytest

from jepsen_lite.machine.cluster.process_events import Phase, read_processes
from jepsen_lite.nemeses.catalogue import PAUSE_ONE
from jepsen_lite.nemeses.faults import Cut, Delay, Kill, Pause, Transfer, isolation, links_between
from jepsen_lite.nemeses.inject import heal_all
from jepsen_lite.nemeses.journal import FaultRecord, Journal, read_faults
from jepsen_lite.nemeses.rounds import Pace
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.membership import snapshots_installed
from jepsen_lite.targets.huffleraft.nemeses.inject import injected
from jepsen_lite.targets.huffleraft.nemeses.kinds import (
    CUT_CLIENTS,
    ISOLATE_LEADER,
    JOIN,
    REMOVE_LEADER,
)
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers
from tests.jepsen_lite.machine.cluster.three import TIMEOUT, all_agree, fake_nodes
from tests.jepsen_lite.nemeses.running import ALL_KINDS, run_nemesis

pytestmark = [pytest.mark.anyio, pytest.mark.long]

QUICK = Pace(fault=(0.9, 1.0), outage=(0.5, 0.6), calm=(0.1, 0.3), rest=(0.1, 0.3))


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    async with Cluster.start(fake_nodes(), tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        await all_agree(cluster)
        yield cluster


@pytest.fixture
def journal(tmp_path: Path) -> Iterator[Journal]:
    with Journal(tmp_path / "faults.jsonl") as journal:
        yield journal


def recorded_faults(cluster: Cluster) -> tuple[FaultRecord, ...]:
    return read_faults(cluster.run_folder / "faults.jsonl")


async def test_the_undo_step_is_in_the_journal_before_the_fault_begins(
    cluster: Cluster, journal: Journal
) -> None:
    async with injected(Kill(("n2",)), cluster, journal, kind="kill-one", dice=Random(1)) as active:
        (record,) = recorded_faults(cluster)
        assert (record.undo, record.nodes, record.end_ns) == ("restart n2", ("n2",), None)
        assert list(journal.active) == [record]
        events = read_processes(cluster.run_folder)
        (ended,) = [one for one in events if one.event is Phase.ENDED]
        assert record.begin_ns < ended.time_ns
        assert cluster.running() == ("n1", "n3")
    assert cluster.running() == ("n1", "n2", "n3")
    (record,) = recorded_faults(cluster)
    assert record == active.record
    assert record.did_bite
    assert record.bit.gone == {"n2": -9}
    assert record.end_ns is not None
    assert journal.active == ()


async def test_a_fault_that_cannot_be_recorded_is_not_injected(
    cluster: Cluster, journal: Journal
) -> None:
    journal.close()
    with pytest.raises(ValueError, match="closed file"):
        async with injected(Kill(("n2",)), cluster, journal, kind="kill-one", dice=Random(1)):
            pass
    assert [process.boot for process in cluster.nodes.values()] == [1, 1, 1]
    assert Phase.ENDED not in {one.event for one in read_processes(cluster.run_folder)}


async def test_a_pause_has_an_effect_if_the_process_stops(
    cluster: Cluster, journal: Journal
) -> None:
    async with injected(Pause(("n3",)), cluster, journal, kind="pause-one", dice=Random(1)):
        assert cluster.running() == ("n1", "n2")
    (record,) = recorded_faults(cluster)
    assert (record.bit.stood_still, record.did_bite) == (("n3",), True)
    assert cluster.running() == ("n1", "n2", "n3")


async def test_isolating_the_leader_has_an_effect_once_another_node_leads(
    cluster: Cluster, journal: Journal
) -> None:
    leader = cluster.leader()
    assert leader is not None
    term = cluster.term()
    async with injected(
        Cut(isolation(leader, cluster.nodes)),
        cluster,
        journal,
        kind="isolate-leader",
        dice=Random(1),
        target=(leader,),
        unseats=True,
    ):
        assert await cluster.until(lambda: cluster.term() > term, TIMEOUT)
    (record,) = recorded_faults(cluster)
    assert record.did_bite
    assert record.bit.new_leader not in {None, leader}
    assert record.bit.new_term == cluster.term()
    assert record.bit.bytes_held
    await cluster.ready(within=TIMEOUT)


async def test_a_transfer_has_an_effect_if_it_succeeds_and_another_node_leads(
    cluster: Cluster, journal: Journal
) -> None:
    leader, term = cluster.leader(), cluster.term()
    assert leader is not None
    for node in ("n3", leader):  # A follower cannot transfer leadership.
        async with injected(
            Transfer(node),
            cluster,
            journal,
            kind="transfer-leader",
            dice=Random(1),
            target=(node,),
            unseats=True,
        ):
            if node == leader:
                assert await cluster.until(lambda: cluster.term() > term, TIMEOUT)
    refused, record = recorded_faults(cluster)
    assert (refused.bit.handed_to, refused.did_bite) == (None, False)
    assert record.did_bite
    assert record.bit.handed_to == record.bit.new_leader == cluster.leader()
    assert (record.nodes, record.links) == ((), ())


async def test_faults_on_nodes_that_are_down_have_no_effect(
    cluster: Cluster, journal: Journal
) -> None:
    await cluster.kill(cluster.nodes)
    links = links_between(cluster.nodes)
    slow = Delay(tuple((link, 0.01) for link in links))
    for fault in (Cut(links), slow, Pause(("n1",)), Kill(("n1",))):
        async with injected(fault, cluster, journal, kind="any", dice=Random(1)):
            pass
    assert [record.did_bite for record in recorded_faults(cluster)] == [False] * 4


async def test_heal_all_also_undoes_faults_that_are_not_in_the_journal(
    cluster: Cluster, journal: Journal
) -> None:
    await cluster.proxy.cut(links_between(cluster.nodes))
    await cluster.proxy.delay(dict.fromkeys(links_between(cluster.nodes), 30.0))
    await cluster.kill(["n1"])
    await cluster.pause(["n2"])
    await heal_all(cluster)
    assert cluster.running() == ("n1", "n2", "n3")
    assert await cluster.settled(TIMEOUT) is not None


async def test_an_interrupted_nemesis_undoes_its_active_faults(
    cluster: Cluster, journal: Journal
) -> None:
    slow = Pace(fault=(60, 60), outage=(60, 60), calm=(60, 60))
    members = WantedMembers(cluster)
    injecting = run_nemesis(
        cluster, journal, seed=3, time_limit=60, kinds=ALL_KINDS, pace=slow, members=members
    )
    nemesis = asyncio.create_task(injecting)
    async with asyncio.timeout(TIMEOUT):
        while len({one.track for one in journal.active}) < len(Track):
            await cluster.refresh()
    nemesis.cancel()
    with pytest.raises(asyncio.CancelledError):
        await nemesis
    assert journal.active == ()
    assert all(record.end_ns is not None for record in recorded_faults(cluster))
    assert (await members.finish(TIMEOUT))[1] == ""
    assert len(cluster.running()) == 3
    assert await cluster.settled(TIMEOUT) is not None


async def test_a_kind_without_an_effect_is_retried_and_then_reported(
    cluster: Cluster, journal: Journal
) -> None:
    """The fault cuts off clients, but there are none."""
    outcome = await run_nemesis(
        cluster, journal, seed=5, time_limit=3, kinds=[CUT_CLIENTS], pace=QUICK
    )
    assert len(outcome.faults) >= 2
    assert not any(fault.did_bite for fault in outcome.faults)
    assert outcome.unbitten == ("cut-clients",)


async def test_a_nemesis_continues_until_there_is_enough_load_or_overtime_ends(
    cluster: Cluster, journal: Journal
) -> None:
    """The time limit expires before the first fault, which gives the only kind its effect."""
    instant = Pace(fault=(0.0, 0.0), outage=(0.0, 0.0), calm=(0.0, 0.0))
    for is_enough, most, injected_faults in (
        (lambda: True, math.inf, 1),
        (lambda: len(journal.closed) >= 4, math.inf, 3),
        (lambda: False, 1.0, 0),
    ):
        outcome = await run_nemesis(
            cluster,
            journal,
            seed=5,
            time_limit=1e-9,
            kinds=[PAUSE_ONE],
            pace=instant,
            most=most,
            is_enough=is_enough,
        )
        assert len(outcome.faults) == injected_faults


@pytest.mark.full
async def test_a_join_is_followed_by_a_removal_even_after_the_time_limit(
    cluster: Cluster, journal: Journal
) -> None:
    """Both kinds have had an effect long before the limit, which may fall between the two."""
    members = WantedMembers(cluster)
    instant = Pace(rest=(0.0, 0.0))
    outcome = await run_nemesis(
        cluster,
        journal,
        seed=7,
        time_limit=4,
        most=30,  # No fault starts once the run is overdue, and a join is slow on a busy machine.
        kinds=[JOIN, REMOVE_LEADER],
        pace=instant,
        members=members,
    )
    kinds = [fault.kind for fault in outcome.faults]
    assert kinds == ["join", "remove-leader"] * (len(kinds) // 2)
    assert (members.is_larger, len(cluster.nodes)) == (False, 3)


async def test_a_fault_that_should_depose_the_leader_lasts_until_another_node_leads(
    cluster: Cluster, journal: Journal
) -> None:
    """Its planned time is too short for an election, as any fault's can be on a busy machine."""
    instant = Pace(fault=(0.0, 0.0), outage=(0.0, 0.0), calm=(0.0, 0.0))
    outcome = await run_nemesis(
        cluster, journal, seed=7, time_limit=0.1, most=600, kinds=[ISOLATE_LEADER], pace=instant
    )
    (fault,) = outcome.faults
    assert fault.did_bite
    assert fault.bit.new_leader not in {None, *fault.target}
    assert outcome.unbitten == ()


@pytest.mark.full
@pytest.mark.timeout(400)
async def test_a_nemesis_injects_every_kind_and_leaves_the_cluster_healthy(
    tmp_path: Path,
) -> None:
    kinds = [kind for kind in ALL_KINDS if kind.name != "cut-clients"]  # There are no clients.
    async with Cluster.start(fake_nodes(5), tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        members = WantedMembers(cluster)
        with Journal(tmp_path / "faults.jsonl") as journal:
            # A busy machine needs overtime until each kind has had an effect.
            outcome = await run_nemesis(
                cluster,
                journal,
                seed=11,
                time_limit=16,
                most=15,
                kinds=kinds,
                pace=QUICK,
                members=members,
            )
        await heal_all(cluster)
        assert (await members.finish(TIMEOUT))[1] == ""
        assert await cluster.settled(TIMEOUT) is not None
        assert len(cluster.nodes) == 5
        assert all(snapshots_installed(cluster.samples).get(node) for node in cluster.nodes)
    assert outcome.unbitten == ()
    assert outcome.faults == read_faults(tmp_path / "faults.jsonl")
    deposed_by = {fault.kind for fault in outcome.leader_changes}
    assert deposed_by >= {"isolate-leader", "kill-leader", "pause-leader", "remove-leader"}
    assert _tracks_overlap(outcome.faults)
    assert cluster.unexpected_ends == []


def _tracks_overlap(faults: tuple[FaultRecord, ...]) -> bool:
    return any(
        one.track != other.track and other.is_on(one.begin_ns) for one in faults for other in faults
    )
