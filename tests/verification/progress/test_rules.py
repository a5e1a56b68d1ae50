"""The rules tell a leader whose snapshot advances from one whose snapshot has stalled."""

from types import SimpleNamespace

import pytest

from huffleraft import core
from huffleraft.core.invariants import InvariantViolation
from tests.verification.progress.rules import STALLED_CHECKS, Leadership

LEADER = SimpleNamespace(
    id="a",
    current_term=3,
    disk=SimpleNamespace(outstanding=()),
    role=core.Follower(),
    peers=("b", "c"),
    configuration=SimpleNamespace(is_quorum=lambda names: len(names) >= 2),
    log=SimpleNamespace(base=SimpleNamespace(index=10), last_index=12),
)
"""A leader of three that has compacted entries which both peers lack."""


@pytest.mark.parametrize(
    "bytes_per_check,checks,is_excused",
    [(1, 3 * STALLED_CHECKS, True), (0, STALLED_CHECKS, True), (0, STALLED_CHECKS + 1, False)],
    ids=["advancing slowly", "paused", "stalled"],
)
def test_a_slow_leader_may_stay_only_while_its_snapshot_advances(
    bytes_per_check, checks, is_excused
):
    leadership = Leadership()
    leadership.note_bytes("b", "snapshot", 1)

    for check in range(1, checks + 1):
        leadership.check_quorum(LEADER, LEADER)
        leadership.note_bytes("b", "snapshot", 1 + check * bytes_per_check)

    assert leadership.awaits_an_advancing_snapshot(LEADER) == is_excused


def test_a_rejected_request_of_an_earlier_term_does_not_oblige_a_leader_to_stay():
    def give_way_after(conflict):
        leadership = Leadership()
        rejection = core.AppendEntriesResponse("b", 3, core.EntryId(2, 11), False, 0, conflict, 0)
        leadership.note(LEADER, core.Received(rejection))
        leadership.check_quorum(LEADER, LEADER)

    give_way_after(conflict=None)
    with pytest.raises(InvariantViolation, match="AdvancingLeaderStays"):
        give_way_after(conflict=core.EntryId(2, 10))
