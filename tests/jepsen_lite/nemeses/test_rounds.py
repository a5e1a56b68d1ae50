"""The rounds of faults that a seed generates, for every size of cluster."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import combinations, islice
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.core.quorum import majority
from jepsen_lite.nemeses.faults import Cut, Kill, MemberChange, Pause, Replace
from jepsen_lite.nemeses.kinds import Kind, View, fits, may_overlap
from jepsen_lite.nemeses.rounds import FaultQueue, Pace, fault_rounds
from jepsen_lite.nemeses.tracks import Track, spare
from tests.jepsen_lite.nemeses.running import ALL_KINDS

SEEDS = st.integers(0, 2**32)
SIZES = st.integers(1, 9)
PACE = Pace.of(0.8)


@given(SEEDS, SIZES, st.sampled_from(Track))
def test_every_round_of_a_track_has_each_of_its_kinds_once(
    seed: int, size: int, track: Track
) -> None:
    kinds = [kind for kind in ALL_KINDS if kind.track is track and fits(kind, size)]
    if not kinds:
        return
    for faults in islice(fault_rounds(track, seed, ALL_KINDS, size, PACE), 3):
        assert sorted(fault.kind.name for fault in faults) == sorted(kind.name for kind in kinds)


def test_every_kind_fits_five_nodes() -> None:
    assert all(fits(kind, 5) for kind in ALL_KINDS)
    assert {kind.name for kind in ALL_KINDS if kind.unseats} == {
        "isolate-leader",
        "kill-leader",
        "pause-leader",
        "remove-leader",
        "transfer-leader",
    }


@given(SEEDS, SIZES, st.sampled_from(Track))
def test_the_same_seed_plans_the_same_faults(seed: int, size: int, track: Track) -> None:
    def rounds() -> object:
        return list(islice(fault_rounds(track, seed, ALL_KINDS[:], size, PACE), 2))

    if any(kind.track is track and fits(kind, size) for kind in ALL_KINDS):
        assert rounds() == rounds()


@given(SEEDS)
def test_a_fault_outlasts_four_elections_unless_no_leader_can_be_elected(seed: int) -> None:
    for track in Track:
        for fault in next(fault_rounds(track, seed, ALL_KINDS, 5, PACE)):
            assert 1 <= fault.calm <= 2 or (track is Track.MEMBERS and 3 <= fault.calm <= 5)
            if fault.kind.name in {"kill-majority", "kill-all"}:
                assert 2 <= fault.seconds <= 2.5
            elif fault.kind.momentary:
                assert fault.seconds == 0
            else:
                assert 4 * 0.8 <= fault.seconds <= 4


@given(SEEDS)
def test_a_round_of_each_track_takes_at_most_45_seconds(seed: int) -> None:
    for track in Track:
        faults = next(fault_rounds(track, seed, ALL_KINDS, 5, PACE))
        assert sum(fault.seconds + fault.calm for fault in faults) - faults[-1].calm <= 45


@given(SEEDS)
def test_a_fault_that_was_put_back_comes_again_before_the_next_round(seed: int) -> None:
    queue = FaultQueue(fault_rounds(Track.NETWORK, seed, ALL_KINDS, 5, PACE))
    taken = []
    for turn in range(8):
        queue.keep_only(lambda _: True)
        fault = queue.take(lambda _: True)
        assert fault is not None
        taken.append(fault)
        if turn == 0:
            queue.put_back(fault)
    assert taken[0] == taken[-1]
    assert len({fault.kind.name for fault in taken}) == 7


@given(SEEDS, st.sampled_from([kind for kind in ALL_KINDS if kind.track is Track.NETWORK]))
def test_keep_only_removes_the_other_faults_from_the_queue(seed: int, wanted: Kind) -> None:
    queue = FaultQueue(fault_rounds(Track.NETWORK, seed, ALL_KINDS, 5, PACE))
    for _ in range(2):
        queue.keep_only(lambda fault: fault.kind is wanted)
        fault = queue.take(lambda _: True)
        assert fault is not None
        assert fault.kind is wanted
        assert queue.take(lambda _: True) is None


def test_a_fault_that_may_not_begin_lets_the_next_go_first() -> None:
    queue = FaultQueue(fault_rounds(Track.PROCESSES, 1, ALL_KINDS, 5, PACE))
    queue.keep_only(lambda _: True)
    first = queue.take(lambda _: True)
    second = queue.take(lambda fault: fault.kind.name == "kill-all")
    assert first is not None
    assert second is not None
    assert second.kind.name == "kill-all"
    assert queue.take(lambda _: False) is None


@given(SIZES, st.sampled_from(ALL_KINDS), st.sampled_from(ALL_KINDS))
def test_a_leader_is_deposed_only_where_the_rest_can_elect_another(
    size: int, one: Kind, other: Kind
) -> None:
    if not fits(one, size) or not (one.unseats and may_overlap(one, other, size)):
        return
    assert size - one.takes(size) - other.takes(size) >= majority(size)


@given(SIZES, st.sampled_from(ALL_KINDS), st.sampled_from(ALL_KINDS))
def test_whether_two_kinds_may_overlap_does_not_depend_on_their_order(
    size: int, one: Kind, other: Kind
) -> None:
    assert may_overlap(one, other, size) == may_overlap(other, one, size)


def test_a_leader_is_deposed_by_one_fault_at_a_time() -> None:
    deposing = [kind for kind in ALL_KINDS if kind.unseats]
    assert len(deposing) == 5
    assert not any(may_overlap(one, other, 9) for one in deposing for other in deposing)


@pytest.mark.parametrize("one,other", tuple(combinations(Track, 2)))
def test_two_tracks_of_five_nodes_overlap_for_most_pairs(one: Track, other: Track) -> None:
    pairs = [
        may_overlap(kind, beside, 5)
        for kind in ALL_KINDS
        for beside in ALL_KINDS
        if (kind.track, beside.track) == (one, other)
    ]
    assert sum(pairs) / len(pairs) > 0.7


@given(SIZES, st.sampled_from(ALL_KINDS), st.sampled_from(ALL_KINDS))
def test_two_overlapping_faults_that_wait_for_progress_leave_a_quorum(
    size: int, one: Kind, other: Kind
) -> None:
    if one.patient and other.patient and may_overlap(one, other, size):
        assert size - one.takes(size) - other.takes(size) >= majority(size)


@given(SEEDS)
def test_a_member_joins_before_the_leader_is_removed(
    seed: int,
) -> None:
    (faults,) = islice(fault_rounds(Track.MEMBERS, seed, ALL_KINDS, 5, PACE), 1)
    names = [fault.kind.name for fault in faults]
    assert names.index("join") < names.index("remove-leader")


# Targets.


def view_of(size: int, down: set[int], at: int) -> View:
    nodes = tuple(f"n{number}" for number in range(1, size + 1))
    running = tuple(node for place, node in enumerate(nodes) if place not in down)
    leader = running[at] if at < len(running) else None
    return View(nodes, running, leader, voters=nodes)


VIEWS = st.builds(
    view_of,
    SIZES,
    st.sets(st.integers(0, 8)),
    st.integers(0, 8),
)


def _targets(kinds: Sequence[Kind], view: View, seed: int) -> list[tuple[Kind, tuple[str, ...]]]:
    aimed = [(kind, kind.aim(view, Random(seed))) for kind in kinds]
    return [
        (
            kind,
            choice.target if isinstance(choice.fault, MemberChange) else choice.fault.stopped_nodes,
        )
        for kind, choice in aimed
        if choice is not None
    ]


@given(VIEWS, SEEDS)
def test_only_running_nodes_are_targets(view: View, seed: int) -> None:
    for _, nodes in _targets(ALL_KINDS, view, seed):
        assert set(nodes) <= set(view.running)


@given(VIEWS, SEEDS)
def test_no_kind_stops_more_nodes_than_it_declares(view: View, seed: int) -> None:
    for kind, nodes in _targets(ALL_KINDS, view, seed):
        assert len(nodes) <= kind.takes(len(view.nodes))


@given(VIEWS, SEEDS)
def test_a_kind_that_is_aimed_at_the_leader_hits_no_other_node(view: View, seed: int) -> None:
    for kind in ALL_KINDS:
        if kind.unseats:
            aimed = kind.aim(view, Random(seed))
            assert (aimed is None) == (view.leader is None)
            assert aimed is None or aimed.target == (view.leader,)


@given(SEEDS)
def test_with_all_running_each_kind_hits_as_many_as_its_name_says(seed: int) -> None:
    view = view_of(5, set(), 2)
    targets = {kind.name: len(nodes) for kind, nodes in _targets(ALL_KINDS, view, seed)}
    assert targets["kill-one"] == targets["kill-leader"] == targets["pause-one"] == 1
    assert (targets["kill-minority"], targets["kill-majority"], targets["kill-all"]) == (2, 3, 5)


@given(SEEDS)
def test_halves_leave_a_majority_on_one_side(seed: int) -> None:
    (halves,) = [kind for kind in ALL_KINDS if kind.name == "halves"]
    view = view_of(5, set(), 0)
    aimed = halves.aim(view, Random(seed))
    assert aimed is not None
    assert isinstance(aimed.fault, Cut)
    assert len(aimed.target) == spare(5)
    assert len(aimed.fault.cut_links) == 12


@given(VIEWS, SEEDS)
def test_the_same_seed_chooses_the_same_target(view: View, seed: int) -> None:
    for kind in ALL_KINDS:
        assert kind.aim(view, Random(seed)) == kind.aim(view, Random(seed))


def test_pauses_pause_and_kills_kill() -> None:
    view = view_of(5, set(), 0)
    for kind in ALL_KINDS:
        aimed = kind.aim(view, Random(1))
        assert aimed is not None, kind.name
        assert isinstance(aimed.fault, Pause) == kind.name.startswith("pause-")
        assert isinstance(aimed.fault, Kill) == kind.name.startswith("kill-")


@given(VIEWS, SEEDS)
def test_fall_behind_prefers_followers_that_have_not_installed_a_snapshot(
    view: View, seed: int
) -> None:
    (fall_behind,) = [kind for kind in ALL_KINDS if kind.name == "fall-behind"]
    done = frozenset(view.nodes[:3])
    view = replace(view, without_snapshot=frozenset(view.nodes) - done)
    aimed = fall_behind.aim(view, Random(seed))
    lacking = [node for node in view.running if node not in done]
    if aimed is None:
        assert set(view.running) <= {view.leader}
        assert not lacking
        return
    (node,) = aimed.target
    assert node in lacking or not lacking
    if node == view.leader:
        assert lacking == [node]


@given(VIEWS, SEEDS)
def test_only_a_voting_follower_is_replaced(view: View, seed: int) -> None:
    (kind,) = [kind for kind in ALL_KINDS if kind.name == "replace-member"]
    view = replace(view, voters=view.nodes[1:])
    aimed = kind.aim(view, Random(seed))
    if aimed is not None:
        assert isinstance(aimed.fault, Replace)
        assert aimed.fault.node in set(view.running) & set(view.voters) - {view.leader}


@given(SEEDS)
def test_a_replacement_prefers_a_node_without_another_fault(seed: int) -> None:
    (kind,) = [kind for kind in ALL_KINDS if kind.name == "replace-member"]
    view = replace(view_of(5, set(), 0), under_fault=frozenset({"n2"}))
    for without_snapshot, chosen in (({"n1", "n4", "n5"}, "n3"), ({"n3", "n4", "n5"}, "n2")):
        aimed = kind.aim(replace(view, without_snapshot=frozenset(without_snapshot)), Random(seed))
        assert aimed is not None
        assert aimed.target == (chosen,)


@given(VIEWS, SEEDS)
def test_no_node_is_removed_before_it_has_installed_a_snapshot(view: View, seed: int) -> None:
    view = replace(view, without_snapshot=frozenset(view.nodes[::2]))
    for kind in ALL_KINDS:
        if kind.name not in {"replace-member", "remove-leader"}:
            continue
        aimed = kind.aim(view, Random(seed))
        assert aimed is None or not set(aimed.target) & view.without_snapshot
        assert kind.aim(replace(view, without_snapshot=frozenset(view.nodes)), Random(seed)) is None
