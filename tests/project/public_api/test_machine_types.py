"""A type checker knows the arguments and the results of a replicated class's methods."""

import subprocess
import sys

import pytest

from tests.project.public_api.signatures import ROOT

CLASS = """
from typing import assert_type
from huffleraft import At, RaftMachine, query
from huffleraft.raftstore import SyncRaftMachine

class Notes:
    @query
    def get(self, key: str, at: At = At.FILLED_IN) -> int:
        return 0
"""

# In strict mode, mypy reports each `type: ignore` that hides no error.
USE = """
async def use_RaftMachine(node: RaftMachine[Notes]) -> None:
    assert_type(await node.read(Notes.get, "a", consistency="stale"), int)
    assert_type(await node.wait_for(Notes.get, "a"), int)
    assert_type(await node.wait_for(Notes.get, "a", until=lambda now: now > 1), int)
    await node.read(Notes.get, 1)  # type: ignore
    await node.wait_for(Notes.get, "a", until=str.isdigit)  # type: ignore
    async with node.leadership() as lead:
        assert_type(await lead.call(Notes.get, key="a"), int)
        assert_type(lead.term, int)
        await lead.call(Notes.get, 1)  # type: ignore
"""


@pytest.mark.deep
def test_mypy_knows_the_results_and_rejects_wrong_arguments():
    blocking = USE.replace("async ", "").replace("await ", "").replace("Raft", "SyncRaft")
    command = [sys.executable, "-m", "mypy", "--disable-error-code=ignore-without-code", "-c"]
    checked = subprocess.run(
        [*command, CLASS + USE + blocking], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert checked.returncode == 0, checked.stdout + checked.stderr
