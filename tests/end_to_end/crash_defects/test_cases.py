"""`make crash-defects` requires the particular cause of each defect, and not just a failure."""

from types import SimpleNamespace

import pytest

from jepsen_lite.machine.disks.values import Call
from tests.end_to_end.crash_defects.cases import DEFECTS, problems

pytestmark = pytest.mark.long

CAUSES = DEFECTS["tantivy_commit"]


def failure(message="found []", fate="lost", advice="Sync the directory after ... meta.json"):
    calls = Call(1, "rename", ".tmp1", "to meta.json", fate), Call(2, "print", "", '"committed"')
    return SimpleNamespace(message=message, calls=calls, advice=advice)


def test_the_known_cause_must_be_found():
    assert problems([failure()], CAUSES) == []
    assert problems([], CAUSES) == ["did not find that the rename of meta.json is not synced"]


@pytest.mark.parametrize("other", [{"message": "timeout"}, {"fate": "kept"}, {"advice": ""}])
def test_another_failure_neither_replaces_the_cause_nor_hides_beside_it(other):
    assert len(problems([failure(**other)], CAUSES)) == 2
    assert len(problems([failure(), failure(**other)], CAUSES)) == 1
