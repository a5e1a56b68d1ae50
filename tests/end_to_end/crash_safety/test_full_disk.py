"""No failed call and no full disk makes huffleraft lose what it has acknowledged."""

from functools import partial

import pytest

from tests.end_to_end.crash_safety import test_backup as backup
from tests.end_to_end.crash_safety import test_journal as journal
from tests.end_to_end.crash_safety import test_node_store as store

pytestmark = [pytest.mark.release, pytest.mark.timeout(1200)]

PROGRAMS = {
    "journal": (
        partial(journal.Member, True),
        partial(journal.run, True),
        partial(journal.check, True),
    ),
    "backup": (backup.former_backup, backup.back_up, backup.check_backup),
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
