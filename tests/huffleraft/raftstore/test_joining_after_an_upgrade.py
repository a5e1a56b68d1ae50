"""A new member replays an old log, but runs no older call once the cluster version is raised."""

import anyio
import pytest

from huffleraft import MemoryDisk, RaftMachine, RaftStore
from huffleraft.client import Client, OperationFailed, Patience
from huffleraft.errors import OutcomeUnknown
from tests.huffleraft.node.classes.mistakes import module_of
from tests.huffleraft.raftstore.old_logs import logged_call, old_disks
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT, until_applied
from tests.huffleraft.raftstore.test_cluster_versions import unpacked
from tests.huffleraft.raftstore.test_commands_on_the_leader import (
    BANK,
    bank,
    large,
    with_a_failed_withdrawal,
)
from tests.support.ports import free_addresses

pytestmark = [pytest.mark.anyio, pytest.mark.long]

OPTIONS = {"listen": "127.0.0.1:0", "settings": FAST}


async def require_same_state(first, second):
    """Require that *second* has reached the state of *first* without a snapshot."""
    with anyio.fail_after(TIMEOUT):
        while True:
            await until_applied(second, first.server.log.last_index)
            ours, theirs = await first.status(hash=True), await second.status(hash=True)
            if ours["hash_index"] == theirs["hash_index"]:
                break
    assert (theirs["hash"], theirs["installs"]) == (ours["hash"], 0)


@pytest.mark.parametrize("level", [1, 4, 8])
async def test_a_newcomer_replays_a_stored_log_and_reaches_the_same_state(level, tmp_path):
    """The log of version 8 has entries of the versions 5 to 8."""
    async with RaftStore.open(unpacked(level, tmp_path / "node"), **OPTIONS) as first:
        await first.set("new", b"")
        joining = RaftStore.open(MemoryDisk(), join=[first.address], learner=True, **OPTIONS)
        async with joining as second:
            await require_same_state(first, second)
            assert (await second.get("apple")).value == b"2"


async def test_a_newcomer_joins_a_cluster_that_refuses_writes_and_replays_its_calls():
    (address,), kind = free_addresses(1), large()
    disk = old_disks(8, [logged_call(kind, "idle")], {"n1": address}, kind)["n1"]
    async with (
        RaftMachine.open(kind, disk, listen=address, settings=FAST) as first,
        RaftMachine.open(kind, MemoryDisk(), join=[address], learner=True, **OPTIONS) as second,
    ):
        await second.joined()
        await require_same_state(first, second)
        assert second.server.configuration.level == 8
        async with Client(second.address, patience=Patience(total=2)) as client:
            with pytest.raises(OperationFailed, match=r"300 kB.*set __runs_on__") as refused:
                await client.call("idle")
        assert (refused.value.code, refused.value.definite) == ("level-too-low", True)


async def test_a_newcomer_gets_no_entry_while_the_leaders_log_has_older_calls():
    repaired = BANK.replace("-= amount", "-= amount; self.accounts['ann'] = account")
    disk = with_a_failed_withdrawal(bank())
    async with RaftMachine.open(bank(), disk, **OPTIONS) as first:
        withheld, context = anyio.Event(), first._node._context
        kind = module_of(repaired.replace("MORE", "")).Bank
        opening = RaftMachine.open(kind, MemoryDisk(), join=[first.address], **OPTIONS)

        def note_heartbeat():
            if any(one.is_heard for _, one in context.server.role.progress):
                withheld.set()

        async def join():
            async with opening as second:
                assert await second.read("balance", timeout=TIMEOUT) == 100

        with anyio.fail_after(TIMEOUT):
            async with anyio.create_task_group() as tasks:
                with first._node._loop.writer.without_flushes():
                    await first._node.on_change.wait_until(lambda: context.has_obsolete_entries)
                    first._node.on_change.add(note_heartbeat)
                    tasks.start_soon(join)
                    await withheld.wait()
                    assert context.has_obsolete_entries


async def test_an_upgrade_ends_only_once_no_member_would_run_an_older_call_after_a_crash():
    members = dict(zip(("n1", "n2"), free_addresses(2), strict=True))
    disks = old_disks(8, [logged_call(bank(), "withdraw", 30)], members, bank())

    def opening(node):
        return RaftMachine.open(bank(), disks[node], listen=members[node], settings=FAST)

    async with opening("n2") as second:
        with second._node._loop.writer.without_flushes():
            async with opening("n1") as first:
                await first.call("withdraw", 1)
                with pytest.raises(OutcomeUnknown, match="n2 has not stored its state"):
                    await first.upgrade(timeout=1)
        async with opening("n1") as first:
            await first.upgrade(timeout=TIMEOUT)
            assert not second._node.has_old_calls
            assert disks["n2"].last_applied > 3
