"""A member whose state is known to differ does not pass that state on."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest

from huffleraft import MemoryCluster, MemoryDisk, RaftStore, errors
from huffleraft.core import Limits
from huffleraft.node.runtime.findings import KnownDifference
from huffleraft.node.runtime.snapshots.copies import Copies
from huffleraft.node.runtime.snapshots.receiver import SnapshotReceiver
from huffleraft.node.runtime.snapshots.sender import SnapshotSender
from huffleraft.node.runtime.state_check.rounds import StateCheck
from huffleraft.raftstore.lifecycle.diverged_file import DivergedFile
from tests.huffleraft.raftstore.stores import TIMEOUT, write_keys
from tests.huffleraft.raftstore.test_full_disk import until
from tests.huffleraft.raftstore.test_state_check import OFTEN, damage, until_reported

pytestmark = pytest.mark.anyio

SHORT_LOG = replace(OFTEN, request_timeout=0.5, limits=Limits(trailing_entries=1))
DIFFERENCES = (KnownDifference(("n1", "n2"), "n1"), KnownDifference(("n2", "n3"), None))


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


async def damage_leader(cluster: MemoryCluster[RaftStore]) -> str:
    """Damage the key "precious" on the leader's disk, and return the leader's id."""
    leader = await cluster.leader()
    await leader.set("precious", b"right", timeout=TIMEOUT)
    await leader.take_snapshot()
    damage(cluster.disks[leader.node_id], "precious")
    return leader.node_id


@pytest.mark.long
async def test_a_diverged_leader_hands_over_and_makes_no_backup_until_it_is_repaired() -> None:
    async with MemoryCluster.of_stores(settings=SHORT_LOG) as cluster:
        damaged = await damage_leader(cluster)
        await until(lambda: cluster[damaged].server.leader not in (None, damaged))
        with pytest.raises(errors.StateDiverged, match=damaged):
            await cluster[damaged].local_api.make_backup(timeout=TIMEOUT)
        leader = await cluster.leader()
        await leader.local_api.make_backup(timeout=TIMEOUT)
        await until(lambda: all(disk.diverged for disk in cluster.disks.values()))

        await leader.delete("precious", timeout=TIMEOUT)
        await until(lambda: not any(disk.diverged for disk in cluster.disks.values()))
        await cluster[damaged].local_api.make_backup(timeout=TIMEOUT)


@pytest.mark.long
@pytest.mark.parametrize("guard", ["sender", "receiver"])
async def test_a_diverged_leader_sends_no_snapshot_after_all_nodes_have_restarted(
    guard: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    if guard == "sender":
        monkeypatch.setattr(SnapshotReceiver, "_distrusts", lambda *_: False)
    else:  # as if the sender had missed the comparison
        monkeypatch.setattr(SnapshotSender, "_withholds_state", lambda _: False)
        monkeypatch.setattr(Copies, "after_iteration", Copies._wake)  # it keeps its copy too
    async with MemoryCluster.of_stores(settings=SHORT_LOG) as cluster:
        damaged = await damage_leader(cluster)
        good, behind = (name for name in cluster.disks if name != damaged)
        await until(lambda: all(disk.diverged for disk in cluster.disks.values()))
        await until(lambda: cluster[damaged].server.leader not in (None, damaged))
        await cluster.crash(behind)
        await write_keys(await cluster.leader(), 10)
        for name in damaged, good:
            await cluster[name].get("precious", timeout=TIMEOUT)
            await cluster[name].take_snapshot()
        for name in damaged, good:
            await cluster.crash(name)

        monkeypatch.setattr(StateCheck, "_members_to_compare", lambda _: [])
        for name in damaged, behind:
            await cluster.start(name)
        refusal = (
            f"{behind} needs a snapshot" if guard == "sender" else f"a snapshot from {damaged}"
        )
        await until(lambda: refusal in caplog.text or cluster[behind].server.commit_index > 10)
        assert not (await cluster[behind].status())["installs"]

        await cluster.start(good)
        assert (await cluster[behind].get("precious", timeout=TIMEOUT)).value == b"right"
        assert (await cluster[behind].status())["installs"]
        await until_reported(cluster.nodes, damaged)


@pytest.mark.long
async def test_in_a_tie_the_leader_stays_and_removing_one_side_clears_the_other(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with MemoryCluster.of_stores(2, settings=SHORT_LOG) as cluster:
        damaged = await damage_leader(cluster)
        (good,) = (node for node in cluster.nodes if node.node_id != damaged)
        term = good.server.current_term
        await until_reported(cluster.nodes, "n1", "n2")
        assert (await good.status())["state_check"]["undecided"] == ["n1", "n2"]
        assert "no majority shows whether n1 or n2 is right" in caplog.text
        passes = good.local_api.facts().state_checks
        await until(lambda: good.local_api.facts().state_checks > passes + 3)
        assert good.server.current_term == term

        await good.remove(damaged, timeout=TIMEOUT)
        await until(lambda: not cluster.disks[good.node_id].diverged)
        await good.local_api.make_backup(timeout=TIMEOUT)
        with suppress(errors.MemberRemoved):  # if it has learned of its removal
            await cluster.stop(damaged)


@pytest.mark.long
async def test_a_difference_is_saved_once_a_full_disk_has_space(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with MemoryCluster.of_stores(2, settings=SHORT_LOG) as cluster:
        disk = cluster.disks[await damage_leader(cluster)]
        disk.full = True
        await until(lambda: "cannot be saved yet" in caplog.text)
        disk.full = False
        await until(lambda: disk.diverged)


async def test_the_file_exists_only_while_there_are_differences(tmp_path: Path) -> None:
    await DivergedFile(tmp_path).save(DIFFERENCES)
    assert (tmp_path / "diverged.json").read_text() == (
        '{"differences":[{"members":["n1","n2"],"outvoted":"n1"},'
        '{"members":["n2","n3"],"outvoted":null}]}\n'
    )
    assert DivergedFile(tmp_path).saved == DIFFERENCES
    await DivergedFile(tmp_path).save(())
    assert not (tmp_path / "diverged.json").exists()


@pytest.mark.parametrize(
    "text", [b"{", b"\xff", b"{}", b'{"differences":[{"members":["n1","n2"],"outvoted":"n3"}]}']
)
async def test_a_node_does_not_start_with_an_unreadable_file(text: bytes) -> None:
    disk = MemoryDisk(diverged=text)
    with pytest.raises(errors.ConfigurationInvalid, match=r"diverged\.json .* cannot be read"):
        async with RaftStore.open(disk, listen=None):
            pass
    assert (disk.diverged, disk.locked) == (text, False)
