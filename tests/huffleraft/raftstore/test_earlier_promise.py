"""A node reports that it waits out the promise of an earlier start."""

import anyio
import pytest

from huffleraft import MemoryDisk, MemoryHub, NodeSettings, RaftStore
from huffleraft.node.runtime.clock import BoottimeClock

MEMBERS = {node: f"{node}.invalid:1" for node in ("n1", "n2", "n3")}


@pytest.mark.anyio
@pytest.mark.parametrize("earlier, is_reported", [(600, True), (0.7, False)])
async def test_a_wait_beyond_the_election_timeout_is_logged(
    earlier, is_reported, caplog, monkeypatch
):
    monkeypatch.setattr(BoottimeClock, "runs_in_sleep", True)  # or macOS would refuse lease reads
    disk = MemoryDisk()
    for timeout in (earlier, 0.6):
        settings = NodeSettings(
            lease_reads=True, election_min=timeout, election_max=2 * timeout, founding_patience=0.01
        )
        async with RaftStore.open(
            disk, node_id="n1", bootstrap=MEMBERS, hub=MemoryHub(), settings=settings
        ):
            await anyio.wait_all_tasks_blocked()

    assert ("n1 takes no part in elections for" in caplog.text) == is_reported
