"""An old cluster raises its version by itself, and its errors lead out of every obstacle."""

import logging
import re
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial

import anyio
import pytest

from huffleraft import MemoryHub, RaftMachine, RaftStore
from huffleraft.client import Acquire, End, Grant, Put, Transaction
from huffleraft.errors import LevelTooLow, MemberRefused, MemberRemoved
from huffleraft.node.codec.levels import NEWEST, PREVIOUS, SERVED
from huffleraft.node.kv.commands import Set, Transact, encode_command
from huffleraft.node.runtime.requests.change_requests import ChangeRequest
from tests.huffleraft.node.classes.mistakes import module_of
from tests.huffleraft.raftstore.old_logs import THREE, logged_call, old_disk, old_disks
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT
from tests.huffleraft.raftstore.test_state_check import small_slices  # noqa: F401
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

SETTINGS = replace(FAST, heartbeat=0.15, request_timeout=2.0, verify_interval=None)
KEYS = [encode_command(Set(f"k{number:02}", b"old")) for number in range(60)]


def transaction(*steps):
    return encode_command(Transact(Transaction(then=steps)))


class Cluster:
    """Starts and stops the nodes of *disks*, in any order."""

    def __init__(self, tasks, disks):
        self.nodes, self._stops = {}, {}
        self._tasks, self._disks, self._hub = tasks, disks, MemoryHub()

    async def start(self, *names, kind=None):
        """Start these nodes. One that is running is restarted."""
        for name in names:
            await self.stop(name)
            await self._tasks.start(self._run, name, kind)

    async def stop(self, name):
        if name in self.nodes:
            asked, done = self._stops[name]
            asked.set()
            await done.wait()

    async def _run(self, name, kind, task_status):
        asked, done = self._stops[name] = anyio.Event(), anyio.Event()
        open_node = partial(RaftMachine.open, kind) if kind else RaftStore.open
        try:
            async with open_node(self._disks[name], hub=self._hub, settings=SETTINGS) as node:
                self.nodes[name] = node
                task_status.started()
                await asked.wait()
        except MemberRemoved:
            pass
        del self.nodes[name]
        done.set()

    async def refusal(self, write):
        """Return the error with which every node refuses *write*, and which the leader reports."""
        await anyio.sleep(2 * SETTINGS.election_max)
        messages = set()
        for node in self.nodes.values():
            began = anyio.current_time()
            with pytest.raises(LevelTooLow) as refused:
                await write(node)
            waited = anyio.current_time() - began
            assert SETTINGS.request_timeout / 2 <= waited < SETTINGS.request_timeout
            assert (await node.ready()).ready
            messages.add(str(refused.value))
        status = await self.nodes[node.server.leader].status()
        assert messages == {status["upgrade_awaits"]}
        return messages.pop()

    async def require_healthy(self):
        await anyio.sleep(2 * SETTINGS.election_max)
        statuses = [await node.status(hash=True) for node in self.nodes.values()]
        assert {(one["level"], one["upgrade_awaits"]) for one in statuses} == {(SERVED, None)}
        assert len({one["hash"] for one in statuses}) == 1


@asynccontextmanager
async def running(disks, *names, kind=None):
    with anyio.fail_after(10 * TIMEOUT):
        async with anyio.create_task_group() as tasks:
            cluster = Cluster(tasks, disks)
            await cluster.start(*(names or disks), kind=kind)
            yield cluster
            for name in list(cluster.nodes):
                await cluster.stop(name)


def set_key(node):
    return node.set("new", b"")


def test_the_previous_release_can_still_open_a_cluster_that_has_raised_itself():
    assert SERVED <= PREVIOUS


async def test_a_write_waits_for_the_last_member_and_is_applied_at_the_new_version():
    async with running(old_disks(1, KEYS), "n1", "n2") as cluster:
        await cluster.nodes["n1"].leader_known()
        async with anyio.create_task_group() as tasks:
            for node in cluster.nodes.values():
                tasks.start_soon(node.transact, Put("new", b"", ttl=60))
            tasks.start_soon(node.changes, "new")
            await anyio.sleep(0.5)
            await cluster.start("n3")
        assert (await node.get("new")).version == 2
        await cluster.require_healthy()


@pytest.mark.long
@pytest.mark.parametrize("level, remedy", [(1, "remove"), (8, "start")])
async def test_a_dead_member_is_named_and_can_be_started_or_removed(level, remedy, caplog):
    async with running(old_disks(level, KEYS), "n1", "n2") as cluster:
        why, node = await cluster.refusal(set_key), cluster.nodes["n1"]
        assert caplog.text.count(why) == 1
        assert (await node.get("k00")).value == b"old"
        assert len((await node.local_api.patient.select(b"k")).result.keys) == len(KEYS)
        assert not (await node.local_api.patient.leases()).result
        assert (await node.local_api.make_backup()).index > len(KEYS)
        dead = re.search(r"`huffleraft cluster remove (\w+)`", why)[1]
        await (node.remove(dead) if remedy == "remove" else cluster.start(dead))
        assert (await set_key(node)).version == 1
        await cluster.require_healthy()


@pytest.mark.long
async def test_a_watch_of_a_cluster_without_a_history_is_refused_in_the_end():
    async with running(old_disks(3, KEYS), "n1", "n2") as cluster:
        for node in cluster.nodes.values():
            with pytest.raises(LevelTooLow, match="from 3 to 9"):
                await node.changes("k00", after=0)


@pytest.mark.long
async def test_a_write_goes_on_waiting_while_the_leader_restarts():
    async with running(old_disks(8), "n1", "n2") as cluster, anyio.create_task_group() as tasks:
        await anyio.sleep(2 * SETTINGS.election_max)
        leader = cluster.nodes["n1"].server.leader
        follower = cluster.nodes["n2" if leader == "n1" else "n1"]
        tasks.start_soon(partial(follower.set, "new", b"", timeout=TIMEOUT))
        await anyio.sleep(0.1)
        with anyio.fail_after(1):
            await cluster.start(leader, "n3")


async def test_no_lease_expires_until_writes_are_accepted():
    disks = old_disks(8, [transaction(Put("leased", b"", ttl=2))])
    async with running(disks, "n1", "n2") as cluster:
        await anyio.sleep(5)
        await cluster.start("n3")
        await set_key(node := cluster.nodes["n1"])
        await anyio.sleep(1.5)
        assert await node.get("leased")
        await anyio.sleep(2.5)
        assert not await node.get("leased")


@pytest.mark.parametrize("level", [4, 7])
async def test_a_value_that_replaced_a_lock_at_an_old_version_stays(level):
    take = Put("report", b"", 5) if level == 4 else Acquire("report", b"", 5)
    log = [transaction(Grant(600, 5), take), encode_command(Set("report", b"figures"))]
    async with RaftStore.open(old_disk(level, log)) as store:
        await store.transact(End(5))
        assert (await store.get("report")).value == b"figures"


async def test_a_release_in_an_old_log_still_deletes_the_value_that_replaced_the_lock():
    take, replace_it = transaction(Grant(600, 5), Acquire("k", b"", 5)), Set("k", b"figures")
    disk = old_disk(7, [take, encode_command(replace_it), transaction(End(5))])
    async with RaftStore.open(disk) as store:
        assert not await store.get("k")


@pytest.mark.long
@pytest.mark.parametrize("damaged, number", [("n1", 0), ("n3", 59)])
async def test_a_member_whose_state_differs_is_named_and_can_be_removed(damaged, number):
    disks, wrong = old_disks(8, KEYS), list(KEYS)
    wrong[number] = encode_command(Set(f"k{number:02}", b"wrong"))
    disks[damaged] = old_disks(8, wrong)[damaged]
    async with running(disks) as cluster:
        why = await cluster.refusal(set_key)
        assert re.search(f"the state of {damaged} differs.*recovery.md", why)
        node = cluster.nodes["n2"]
        with pytest.raises(MemberRefused, match=f"not raised, because the state of {damaged}"):
            await node._node.api.change_members(ChangeRequest(level=NEWEST), forward=True)
        await node.remove(damaged)
        await set_key(node)
        await cluster.stop(damaged)
        await cluster.require_healthy()
        assert (await node.get(f"k{number:02}")).value == b"old"


CLASS = """
class Old:
    MORE
    total: int = 0

    @command
    def add(self) -> int:
        self.total += 1
        return self.total

    @command
    def keep(self) -> None:
        self.kept = KEPT

    @query
    def read(self) -> int:
        return self.total
"""
LARGE = "kept: bytes = b''"


def old_class(more, kept):
    return module_of(CLASS.replace("MORE", more).replace("KEPT", kept)).Old


def disks_of(kind):
    return old_disks(8, [logged_call(kind, "add"), logged_call(kind, "keep")], kind=kind)


def add(node):
    return node.call("add")


@pytest.mark.long
async def test_three_states_that_all_differ_are_healthy_once_one_is_chosen():
    kind = old_class("kept: float = 0.0", "random.random()")
    async with running(disks_of(kind), kind=kind) as cluster:
        assert "no majority shows whether n1 or n2 or n3 is right" in await cluster.refusal(add)
        await cluster.nodes["n1"].change_members(remove=["n2", "n3"])
        assert await add(cluster.nodes["n1"]) == 2


@pytest.mark.long
@pytest.mark.parametrize(
    "more, kept, advice, corrected",
    [
        (LARGE, "bytes(300_000)", '__runs_on__ = "leader"', f"{LARGE}; __runs_on__ = 'leader'"),
        (LARGE, "bytes(300_000)", '"every-node"', f"{LARGE}; __runs_on__ = 'every-node'"),
        ("kept: int = 0", "'text'", "a wider annotation", "kept: int | str = 0"),
        ("kept: int = 0", "object()", "in __removed__", "__removed__ = ('kept',)"),
        ("kept: random.Random | None = None", "None", "in __removed__", "__removed__ = ('kept',)"),
    ],
)
async def test_a_class_that_is_large_or_cannot_be_saved_is_told_what_to_change(
    more, kept, advice, corrected, caplog
):
    caplog.set_level(logging.INFO, "huffleraft")
    kind = old_class(more, kept)
    async with running(disks_of(kind), kind=kind) as cluster:
        assert advice in await cluster.refusal(add)
        with anyio.fail_after(SETTINGS.election_min):
            assert await cluster.nodes["n1"].call("read") == 1
        await cluster.start(*THREE, kind=old_class(corrected, kept))
        assert await add(cluster.nodes["n2"]) == 2
        await cluster.require_healthy()
    place = "every node" if "every-node" in corrected else "the leader"
    assert f"version is now 9, and the class's commands run on {place}" in caplog.text


@pytest.mark.long
async def test_a_follower_that_cannot_hash_its_state_is_named(caplog):
    fits, misfits = old_class("kept: int | str = 0", "'x'"), old_class("kept: int = 0", "'x'")
    async with running(disks_of(fits), "n1", "n2", kind=fits) as cluster:
        await cluster.nodes["n1"].leader_known()
        await cluster.start("n3", kind=misfits)
        assert "the state of n3 could not be compared" in await cluster.refusal(add)
        assert "the state of Old cannot be saved" in caplog.text
        await cluster.start("n3", kind=fits)
        assert await add(cluster.nodes["n3"]) == 2
        await cluster.require_healthy()
