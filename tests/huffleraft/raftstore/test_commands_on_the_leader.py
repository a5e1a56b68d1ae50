"""Clusters whose class runs on the leader: rollouts, large changes, and raising the version."""

import random

import anyio
import pytest

from huffleraft import MemoryCluster, MemoryDisk, NodeSettings, RaftMachine, Table, command, query
from huffleraft.core import Limits, Persist
from huffleraft.errors import (
    BadRequest,
    ConfigurationInvalid,
    MachineMismatch,
    MethodRaised,
    NoLeader,
    OutcomeUnknown,
)
from huffleraft.node.classes.leader import stored
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.memory import MemoryStore
from huffleraft.node.store.sqlite import open_sqlite
from huffleraft.raftstore.restore.survivor import restore_survivor
from tests.huffleraft.node.classes.mistakes import module_of
from tests.huffleraft.raftstore.old_logs import logged_call, old_disk, old_disks
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

SHOP = """
@dataclass
class Order:
    item: str
    FIELD

class Shop:
    STATE

    @command
    def order(self, item: str) -> str:
        self.orders[item] = Order(item)
        return repr(self.orders[item])

    @command
    def touch(self, item: str) -> str:
        return repr(self.orders[item])

    @query
    def read(self) -> list[str]:
        return [repr(one) for one in self.orders.values()]
"""
STATES = ["orders: dict[str, Order] = {}", "orders: Table[Order]"]
NEW_FIELD = "id: uuid.UUID = field(default_factory=uuid4)"


def shop(state=STATES[0], field=""):
    return module_of(SHOP.replace("STATE", state).replace("FIELD", field)).Shop


async def lead_with(cluster, node_id):
    await (await cluster.leader()).transfer_leadership(node_id)
    assert (await cluster.leader()).node_id == node_id


async def replace(cluster, node_id, kind):
    await cluster.stop(node_id)
    await cluster.start(node_id, kind=kind)
    await cluster[node_id].call("read")


@pytest.mark.long
@pytest.mark.parametrize("state", STATES)
async def test_an_old_version_that_cannot_lead_hands_over_and_keeps_running(state):
    async with MemoryCluster.of_machines(shop(state)) as cluster:
        await cluster["n1"].call("order", "tea")
        await replace(cluster, "n3", shop(state, NEW_FIELD))
        await lead_with(cluster, "n3")
        milk = await cluster["n1"].call("order", "milk")
        await cluster.stop("n2")
        await cluster.start("n2")

        await lead_with(cluster, "n1")
        assert await cluster["n1"].call("touch", "milk") == milk
        assert (await cluster.leader()).node_id == "n3"
        assert len(await cluster["n2"].call("read")) == 2

        await cluster.crash("n3")
        with pytest.raises(NoLeader):
            await cluster["n1"].call("touch", "milk")
        await cluster.start("n3")
        assert await cluster["n1"].call("touch", "milk") == milk


async def test_a_lone_node_explains_a_row_that_it_cannot_read(monkeypatch):
    monkeypatch.setattr(stored, "_SAMPLE_ROWS", 1)
    disk = MemoryDisk()
    for field, item in (("", "a"), (NEW_FIELD, "b")):
        async with RaftMachine.open(shop(STATES[1], field), disk) as node:
            await node.call("order", item)
    async with RaftMachine.open(shop(STATES[1]), disk) as node:
        with pytest.raises(BadRequest, match=r"has Order\.id, which this version"):
            await node.call("touch", "b")
        await node.call("touch", "a")


async def test_a_version_that_never_led_and_cannot_load_the_state_does_not_start():
    async with MemoryCluster.of_machines(shop(field=NEW_FIELD)) as cluster:
        await cluster["n1"].call("order", "tea")
        await cluster["n3"].call("read")
        await cluster.stop("n3")
        with pytest.raises(MachineMismatch, match=r"has Order\.id"):
            await cluster.start("n3", kind=shop())


async def test_a_lone_node_does_not_start_with_an_earlier_version():
    disk = MemoryDisk()
    for kind in (shop(), shop(field=NEW_FIELD)):
        async with RaftMachine.open(kind, disk) as node:
            await node.call("order", "tea")
    with pytest.raises(MachineMismatch, match=r"has Order\.id"):
        async with RaftMachine.open(shop(), disk):
            pass


async def test_a_new_fields_factory_runs_once_for_the_whole_cluster():
    async with MemoryCluster.of_machines(shop()) as cluster:
        await cluster["n1"].call("order", "tea")
        for node_id in ("n1", "n2", "n3"):
            await replace(cluster, node_id, shop(field=NEW_FIELD))
        assert len({(await node.call("read"))[0] for node in cluster.nodes}) == 1


class Blobs:
    blobs: Table[bytes]

    @command
    def fill(self, count: int) -> int:
        self.blobs.update({str(n): random.randbytes(1_000) for n in range(count)})
        return sum(map(sum, self.blobs.values()))

    @command
    def flood(self) -> None:
        self.blobs.update({str(n): bytes(1_000_000) for n in range(17)})

    @command
    def roll(self, key: str) -> bytes | None:
        return self.blobs.get(f"{key}{random.random()}")

    @query
    def total(self) -> int:
        return sum(map(sum, self.blobs.values()))


TIGHT = NodeSettings(limits=Limits(command_bytes=2_000, uncommitted_bytes=5_000))


async def test_a_change_may_exceed_what_the_log_takes_at_once():
    async with MemoryCluster.of_machines(Blobs, settings=TIGHT) as cluster:
        total = await cluster["n1"].call(Blobs.fill, 50)
        assert [await node.call(Blobs.total) for node in cluster.nodes] == [total] * 3
        with pytest.raises(MethodRaised, match="ChangeTooLarge"):
            await cluster["n1"].call(Blobs.flood)
        with pytest.raises(BadRequest, match="only 2000 are allowed"):
            await cluster["n1"].call(Blobs.roll, "x" * 3_000)


async def test_a_change_whose_leader_is_cut_off_halfway_has_no_effect():
    async with MemoryCluster.of_machines(Blobs, settings=TIGHT) as cluster:
        total = await cluster["n1"].call(Blobs.fill, 2)
        leader = await cluster.leader()
        begun, outcomes = leader.server.log.last_index, []

        async def fill():
            try:
                outcomes.append(await leader.call(Blobs.fill, 50))
            except Exception as error:  # noqa: BLE001
                outcomes.append(error)

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(fill)
            await leader._node.on_change.wait_until(lambda: leader.server.commit_index > begun + 4)
            cluster.isolate(leader.node_id)
        assert not isinstance(outcomes[0], int | OutcomeUnknown)
        cluster.heal()
        assert [await node.call(Blobs.total) for node in cluster.nodes] == [total] * 3
        total = await leader.call(Blobs.fill, 3)
        assert [await node.call(Blobs.total) for node in cluster.nodes] == [total] * 3


async def test_a_command_runs_again_after_the_disk_was_busy(monkeypatch):
    waits, fetch = [], MemoryStore.fetch_now

    def stall(store, keys, seconds):
        if seconds and len(waits) < 3:
            waits.append(seconds)
            raise TimeoutError
        return fetch(store, keys, seconds)

    monkeypatch.setattr(MemoryStore, "fetch_now", stall)
    async with RaftMachine.open(Blobs, MemoryDisk()) as node:
        assert await node.call(Blobs.roll, "a") is None
    assert waits[0] < waits[1] <= waits[2] <= NodeSettings().heartbeat


BANK = """
class Bank:
    MORE
    accounts: Table[list[int]]

    @command
    def withdraw(self, amount: int) -> None:
        account = self.accounts.setdefault("ann", [100])
        account[0] -= amount

    @query
    def balance(self) -> int:
        return self.accounts.get("ann", [100])[0]
"""
LARGE = """
class Large:
    MORE
    data: bytes = bytes(300_000)

    @command
    def idle(self) -> None: ...
"""


def bank(more=""):
    return module_of(BANK.replace("MORE", more)).Bank


def large(more=""):
    return module_of(LARGE.replace("MORE", more)).Large


def with_a_failed_withdrawal(kind):
    """At cluster version 8, this call has failed with ChangeNotStored."""
    return old_disk(8, [logged_call(kind, "withdraw", 30)], kind)


@pytest.mark.parametrize("more", ["", "__runs_on__ = 'every-node'"])
async def test_raising_the_version_drops_the_older_calls_from_the_log(more):
    kind = bank(more)
    async with RaftMachine.open(kind, with_a_failed_withdrawal(kind)) as node:
        await node.upgrade()
        assert node.server.log.base.index >= node.server.membership.index
        await node.call("withdraw", 30)
        assert await node.call("balance") == 70
        assert (await node.status())["commands_run_on"] == ("every-node" if more else "leader")


@pytest.mark.parametrize(
    "kind, error, why",
    [
        (bank("total: int = 0"), ConfigurationInvalid, "needs cluster version 9"),
        (bank("__runs_on__ = 'all'"), ConfigurationInvalid, 'must be "leader" or "every-node"'),
    ],
)
async def test_what_needs_version_9_is_refused_before(kind, error, why):
    with pytest.raises(error, match=why):
        async with RaftMachine.open(kind, old_disk(8, kind=kind)) as node:
            await node.call("idle")


@pytest.mark.long
@pytest.mark.parametrize("more, warns", [("", True), ("__runs_on__ = 'leader'", False)])
def test_a_restore_warns_of_a_large_class_that_has_not_chosen(more, warns, tmp_path, caplog):
    async def fill():
        kind, members = large(more), {"n1": "n1.invalid:1", "n2": "n2.invalid:1"}
        disk = old_disks(8, [logged_call(kind, "idle")], members, kind)["n1"]
        found = Founding("n1", disk.identity.cluster_id, disk.entries[0].payload)
        store, _ = await open_sqlite(tmp_path / "old", found=found)
        await store.write([Persist(1, vote=disk.vote, entries=tuple(disk.entries[1:]))])
        await store.close()

    anyio.run(fill)
    caplog.clear()
    restore_survivor(tmp_path / "old", tmp_path / "new", machine=large(more))
    assert ("set __runs_on__" in caplog.text) == warns
