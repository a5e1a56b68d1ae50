"""A member that joins after the cluster version was raised runs no older call again."""

import anyio
import pytest

from huffleraft import MemoryDisk, RaftMachine
from huffleraft.errors import MethodRaised, OutcomeUnknown
from tests.huffleraft.node.classes.mistakes import module_of
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT
from tests.huffleraft.raftstore.test_commands_on_the_leader import BANK, at_version_8, bank

pytestmark = [pytest.mark.anyio, pytest.mark.long]


async def test_a_newcomer_gets_no_entry_while_the_leaders_log_has_older_calls():
    repaired = BANK.replace("-= amount", "-= amount; self.accounts['ann'] = account")
    options = {"listen": "127.0.0.1:0", "settings": FAST}
    async with at_version_8(bank(), MemoryDisk(), create=True, **options) as first:
        with pytest.raises(MethodRaised, match="ChangeNotStored"):
            await first.call("withdraw", 30)
        withheld, context = anyio.Event(), first._node._context
        kind = module_of(repaired.replace("MORE", "")).Bank
        opening = RaftMachine.open(kind, MemoryDisk(), join=[first.address], **options)

        def note_heartbeat():
            if any(one.is_heard for _, one in context.server.role.progress):
                withheld.set()

        async def join():
            async with opening as second:
                assert await second.read("balance", timeout=TIMEOUT) == 100

        with anyio.fail_after(TIMEOUT):
            async with anyio.create_task_group() as tasks:
                with first._node.without_flushes():
                    with pytest.raises(OutcomeUnknown, match="has not stored its state"):
                        await first.upgrade(timeout=0.3)
                    first._node.on_change.add(note_heartbeat)
                    tasks.start_soon(join)
                    await withheld.wait()
                    assert context.has_obsolete_entries


async def test_an_upgrade_ends_only_once_no_member_would_run_an_older_call_after_a_crash():
    options = {"listen": "127.0.0.1:0", "settings": FAST}
    async with (
        at_version_8(bank(), MemoryDisk(), create=True, **options) as first,
        RaftMachine.open(bank(), disk := MemoryDisk(), join=[first.address], **options) as second,
    ):
        with anyio.fail_after(TIMEOUT):  # A learner would be sent a snapshot instead.
            await first._node.on_change.wait_until(
                lambda: len(first.server.configuration.voters) > 1
            )
        with (
            second._node.without_flushes(),
            pytest.raises(OutcomeUnknown, match=f"{second.node_id} has not stored its state"),
        ):
            await first.upgrade(timeout=1)
        raised = await first.upgrade(timeout=TIMEOUT)
        assert disk.last_applied >= raised.index
