"""Membership changes on three real nodes, each with the evidence that it was completed."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from random import Random

import pytest

from jepsen_lite.nemeses.faults import Cut, Join, RemoveLeader, Replace, links_between
from jepsen_lite.nemeses.journal import Journal, read_faults
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig
from jepsen_lite.targets.huffleraft.cluster.membership import memberships, snapshots_installed
from jepsen_lite.targets.huffleraft.cluster.process import LEFT
from jepsen_lite.targets.huffleraft.nemeses.inject import injected
from jepsen_lite.targets.huffleraft.nemeses.member_changes import change_members
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers

pytestmark = pytest.mark.anyio

TIMEOUT = 30.0


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    async with Cluster.start(ClusterConfig(size=3), tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        yield cluster


@pytest.fixture
def journal(tmp_path: Path) -> Iterator[Journal]:
    with Journal(tmp_path / "faults.jsonl") as journal:
        yield journal


@pytest.mark.full
async def test_members_join_are_replaced_under_a_cut_and_the_leader_is_removed(
    cluster: Cluster, journal: Journal, tmp_path: Path
) -> None:
    members = WantedMembers(cluster)

    joined = await change_members(Join(), members, journal, kind="join")
    assert joined.did_bite, joined
    assert joined.bit.joined == "n4"

    victim, *others = [node for node in cluster.nodes if node != cluster.leader()]
    between = Cut(links_between(others))  # The leader still reaches a majority.
    async with injected(between, cluster, journal, kind="cut-one", dice=Random(1)):
        replacing = asyncio.create_task(
            change_members(Replace(victim), members, journal, kind="replace-member")
        )
        assert await cluster.until(lambda: victim not in (cluster.voters() or (victim,)), TIMEOUT)
    replaced = await replacing
    assert replaced.did_bite, replaced
    assert replaced.bit.meanwhile == ("cut-one",)
    assert not (tmp_path / "nodes" / victim / "data").exists()

    leader = cluster.leader()
    assert leader is not None
    removed = await change_members(RemoveLeader(leader), members, journal, kind="remove-leader")
    assert removed.did_bite, removed
    assert removed.bit.gone == {leader: LEFT}

    assert await members.finish(TIMEOUT) == ("", "")
    assert await cluster.settled(TIMEOUT) is not None
    assert len(cluster.nodes) == 3
    assert cluster.unexpected_ends == []
    assert memberships(cluster.samples)[-1].voters == tuple(sorted(cluster.nodes))
    assert read_faults(tmp_path / "faults.jsonl")[-1] == removed
    assert snapshots_installed(cluster.samples).keys() >= set(cluster.nodes)


@pytest.mark.long
async def test_an_interrupted_change_is_in_the_journal_and_is_completed_later(
    cluster: Cluster, journal: Journal, tmp_path: Path
) -> None:
    members = WantedMembers(cluster)
    leader = cluster.leader()
    victim = next(node for node in cluster.nodes if node != leader)
    changing = asyncio.create_task(
        change_members(Replace(victim), members, journal, kind="replace-member")
    )
    async with asyncio.timeout(TIMEOUT):
        while victim not in cluster.condemned:
            await cluster.refresh()
    (begun,) = read_faults(tmp_path / "faults.jsonl")
    assert begun.undo == f"remove {victim}, delete its data, add a new node"
    assert begun.nodes == (victim,)
    changing.cancel()
    with pytest.raises(asyncio.CancelledError):
        await changing

    (record,) = read_faults(tmp_path / "faults.jsonl")
    assert record.end_ns is not None
    assert not record.did_bite
    completed, unfinished = await members.finish(TIMEOUT)
    assert unfinished == ""
    assert (
        completed == f"completed the membership change of {victim}; "
        "added n4 because the cluster was too small"
    )
    assert await cluster.settled(TIMEOUT) is not None
