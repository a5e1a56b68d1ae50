"""No failed call and no full disk makes huffleraft lose what it has acknowledged."""

from contextlib import suppress
from functools import partial
from random import Random
from unittest.mock import patch

import pytest

from huffleraft.cli import main
from huffleraft.journal_file import JournalFile
from huffleraft.node.ports import Row
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.node.store.snapshots.memory import write_copy
from tests.end_to_end.crash_safety import test_backup as backup
from tests.end_to_end.crash_safety import test_journal as journal
from tests.end_to_end.crash_safety import test_node_store as store
from tests.huffleraft.client.test_both_clients import server
from tests.huffleraft.node.http import single_node

pytestmark = [pytest.mark.full, pytest.mark.timeout(1200)]


def apply_and_reopen_after_errors():
    acknowledged = 0
    for _ in range(3):
        with suppress(OSError), JournalFile("n1/journal") as file:
            member = journal.Member(True, file)
            for command in journal.COMMANDS[acknowledged:]:
                if command not in member.state:  # A write that failed may have been stored.
                    if member.state:
                        member.replica.take_snapshot(
                            b" ".join(member.state), 0, index=member.replica.applied
                        )
                        member.serve()
                    member.replica.propose(command, 0)
                    member.serve()
                acknowledged += 1
                print(f"applied {len(member.state)}")
            return


def back_up_again_after_errors():
    rows = MemoryDisk(rows={"large": Row(Random(0).randbytes(20_000), 1, 1)}, last_applied=1)
    snapshot = write_copy(rows.pages(), 1)
    with patch.object(single_node, "write_copy", return_value=snapshot), server() as node:
        for _ in range(3):
            with pytest.raises(SystemExit) as exited:
                main(["cluster", "backup", "backup", "--endpoints", node.address, "-o", "jsonl"])
            if not exited.value.code:
                return


PROGRAMS = {
    "journal": (
        partial(journal.Member, True),
        apply_and_reopen_after_errors,
        partial(journal.check, True),
    ),
    "backup": (backup.former_backup, back_up_again_after_errors, backup.check_backup),
    "node": (partial(store.contents, store.NODE), store.run, store.check),
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_nothing_acknowledged_is_lost(crash_test, name, tmp_path):
    setup, run, check = PROGRAMS[name]
    store.expected()  # These fill the caches before the forks.
    store.contents(tmp_path)

    result = crash_test.assert_passes(run, check, setup=setup, errors="ENOSPC")

    print(result)
    assert "Filled the disk at 0 " not in str(result)
    assert not {"short writes", "work after a full disk"} & {gap.subject for gap in result.gaps}
