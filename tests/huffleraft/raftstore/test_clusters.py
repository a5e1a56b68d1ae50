"""Clusters of three nodes, in memory and on SQLite over loopback. Any node serves requests."""

from __future__ import annotations

import shutil
from dataclasses import replace
from functools import partial
from pathlib import Path

import anyio
import pytest

from huffleraft import RaftStore
from huffleraft.errors import EntriesLost, FounderDiskGone, NotLeader
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.raftstore import Mismatch, Written
from tests.huffleraft.raftstore.stores import FAST, STABLE, TIMEOUT, has_everything, stores

pytestmark = pytest.mark.anyio


@pytest.fixture(params=["memory", "sockets"])
def root(request: pytest.FixtureRequest, tmp_path: Path) -> Path | None:
    return tmp_path if request.param == "sockets" else None


async def value_on(store: RaftStore, key: str) -> bytes | None:
    found = await store.get(key)
    return found.value if found else None


@pytest.mark.long
async def test_any_node_accepts_every_operation(root: Path | None) -> None:
    async with stores(root) as cluster:
        one, two, three = cluster.running.values()

        changed = await one.set("k", b"1")
        assert isinstance(await two.cas("k", b"1", b"2"), Written)
        mismatch = await three.cas("k", b"1", b"3")
        assert isinstance(mismatch, Mismatch)
        assert mismatch.current == b"2"
        assert [await value_on(store, "k") for store in (one, two, three)] == [b"2"] * 3
        assert not (await two.delete("k")).replayed
        assert not await one.get("k")
        assert changed.version == 1

        session = await three.register_session()
        stamp = SessionStamp(session, 1)
        first = await one.set("s", b"once", session=stamp)
        again = await two.set("s", b"once", session=stamp)
        assert (again.index, again.version, again.replayed) == (first.index, 1, True)


@pytest.mark.long
async def test_any_node_lists_the_keys_in_order_page_by_page(root: Path | None) -> None:
    # If the deleted key had been flushed first, the page would be one key shorter.
    in_memory = replace(FAST, flush_interval=TIMEOUT)
    async with stores(root, settings=in_memory) as cluster:
        one, two, three = cluster.running.values()
        for number in range(12):
            await one.set(f"k{number:02}", b"1")
        await two.delete("k03")
        last = (await three.set("other", b"2")).index

        page = await two.page("k", "k01", limit=3)
        assert [listed.key for listed in page.keys] == ["k02", "k04", "k05"]
        assert (page.next, page.index >= last) == ("k05", True)
        scanned = [(listed.key, listed.value) async for listed in three.scan()]
        assert scanned == [(f"k{n:02}", b"1") for n in range(12) if n != 3] + [("other", b"2")]
        with pytest.raises(ValueError, match="1 to 1000 keys are expected"):
            await one.page(limit=0)


@pytest.mark.long
async def test_the_cluster_continues_when_the_leader_closes_and_the_old_leader_catches_up(
    root: Path | None,
) -> None:
    async with stores(root) as cluster:
        leader = (await cluster.leader()).node_id
        await cluster.running[leader].set("before", b"1")

        await cluster.close(leader)
        survivor = next(iter(cluster.running.values()))
        assert await value_on(survivor, "before") == b"1"
        written = await survivor.set("after", b"2", timeout=10)
        again = await cluster.open(leader)
        while not (await again.ready()).ready:
            await again.leader_known()
            await anyio.lowlevel.checkpoint()

        assert again.boot == 2
        assert await value_on(again, "after") == b"2"
        assert again.server.commit_index >= written.index


@pytest.mark.long
async def test_a_leader_reports_the_progress_of_its_peers_and_which_are_silent() -> None:
    async with stores(None, settings=STABLE) as cluster:
        silent, follower = (one.node_id for one in await cluster.followers())
        leader = await cluster.leader()
        await cluster.close(silent)
        with anyio.fail_after(TIMEOUT):
            while (await leader.status())["progress"][silent]["answers"]:
                await anyio.lowlevel.checkpoint()

        index = (await leader.set("a", b"1")).index

        progress = (await leader.status())["progress"]
        assert progress[silent]["match_index"] < index
        assert progress[follower] == {
            "match_index": index,
            "answers": True,
            "installing": False,
            "problem": "",
        }
        assert (await cluster.running[follower].status())["progress"] == {}


@pytest.mark.long
async def test_the_local_api_of_a_follower_names_the_leader_instead_of_forwarding(
    root: Path | None,
) -> None:
    async with stores(root) as cluster:
        follower = (await cluster.followers())[0]
        with anyio.fail_after(TIMEOUT / 2), pytest.raises(NotLeader) as refusal:
            await follower.local_api.set("k", b"v", timeout=2 * TIMEOUT)  # it does not retry

        leader = await cluster.leader()
        assert refusal.value.leader_id == leader.node_id
        assert refusal.value.address == cluster.bootstrap[leader.node_id]
        outcome = await leader.local_api.set("k", b"v")
        assert (outcome.index, outcome.term) == (outcome.result.index, leader.server.current_term)


async def test_all_nodes_reach_the_same_state(root: Path | None) -> None:
    async with stores(root) as cluster:
        nodes = list(cluster.running.values())
        for number in range(30):
            await nodes[number % 3].set(f"k{number % 7}", b"%d" % number)
        last = await nodes[0].set("last", b"")

        hashes = set()
        for node in nodes:
            status = await node.status(hash=True)
            while status["hash_index"] < last.index:
                await node.get("last")
                await anyio.lowlevel.checkpoint()
                status = await node.status(hash=True)
            hashes.add((status["hash"], status["cluster_id"], status["leader"]))
        assert len(hashes) == 1


@pytest.mark.long
async def test_concurrent_clients_lose_no_writes(root: Path | None) -> None:
    async with stores(root, settings=STABLE) as cluster:
        nodes = list(cluster.running.values())
        written: list[Written] = []

        async def client(number: int) -> None:
            written.append(await nodes[number % 3].set("counter", b"%d" % number))

        async with anyio.create_task_group() as clients:
            for number in range(60):
                clients.start_soon(client, number)

        assert sorted(one.version for one in written) == list(range(1, 61))


@pytest.mark.long
async def test_an_initial_member_whose_directory_is_gone_does_not_bootstrap_again(
    tmp_path: Path,
) -> None:
    async with stores(tmp_path) as cluster:
        lost = (await cluster.followers())[0].node_id
        await cluster.close(lost)
        shutil.rmtree(tmp_path / lost)

        with pytest.raises(FounderDiskGone) as error:
            async with RaftStore.open(
                tmp_path / lost,
                node_id=lost,
                listen=cluster.bootstrap[lost],
                bootstrap=cluster.bootstrap,
                settings=FAST,
            ):
                pass

        assert (error.value.node_id, error.value.boot) == (lost, 1)
        assert not (tmp_path / lost / "huffleraft.db").exists()


@pytest.mark.long
@pytest.mark.parametrize("starts", [1, 2])
async def test_a_node_on_an_old_copy_of_its_directory_stops_and_stays_stopped(
    tmp_path: Path, starts: int
) -> None:
    async with stores(tmp_path, settings=STABLE) as cluster:
        name, copy = (await cluster.followers())[0].node_id, tmp_path / "copy"
        await cluster.close(name)
        shutil.copytree(tmp_path / name, copy)
        for number in range(starts):
            store = await cluster.open(name)
            await store.set("key", b"%d" % number)
            leader = await cluster.leader()
            await cluster.until(partial(has_everything, leader, name))
            await cluster.close(name)

        for expected in ("acknowledged", "an earlier start found that"):
            with pytest.raises(EntriesLost, match=f"{expected}.*cluster remove {name}"):
                async with RaftStore.open(
                    copy, listen=cluster.bootstrap[name], create=True, settings=STABLE
                ):
                    await anyio.sleep_forever()

        # Copying the right files over the marked ones leaves the mark in place.
        shutil.copy(copy / "entries-lost.txt", tmp_path / name)
        assert await value_on(await cluster.open(name), "key") == b"%d" % (starts - 1)


@pytest.mark.long
async def test_a_cancelled_operation_leaves_no_pending_request(root: Path | None) -> None:
    async with stores(root) as cluster:
        leader = await cluster.leader()
        await leader.set("k", b"before")
        for follower in await cluster.followers():
            await cluster.close(follower.node_id)

        async with anyio.create_task_group() as clients:
            clients.start_soon(leader.set, "k", b"cancelled")
            clients.start_soon(leader.get, "k")
            while len(leader._node._loop.requests) < 2:
                await anyio.lowlevel.checkpoint()
            clients.cancel_scope.cancel()
        assert len(leader._node._loop.requests) == 0
