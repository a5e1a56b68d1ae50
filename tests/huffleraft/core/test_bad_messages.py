"""Malformed messages are ignored, and no message makes the core raise or violate an invariant.

A prefix in a test's name cites the rule that it checks: `test_3_3_` is section 3.3 of the Raft
dissertation. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from huffleraft.core import (
    AppendEntriesRequest,
    Entry,
    EntryId,
    Event,
    Halt,
    InstallSnapshotRequest,
    Message,
    Persisted,
    PreVoteRequest,
    Received,
    RequestVoteRequest,
    RequestVoteResponse,
    Server,
    Snapshot,
    TimeoutNow,
    Timer,
    TimerExpired,
)
from huffleraft.core.possible import MAX_JUMP, MAX_TERM_OR_INDEX
from tests.huffleraft.core.arbitrary_messages import messages
from tests.huffleraft.core.building import (
    THREE,
    append,
    at,
    candidate,
    follower,
    leader,
    receive,
    take,
)
from tests.huffleraft.core.test_every_message import campaigning, followers, leaders

SERVERS = (*followers(), *campaigning(), *leaders())
"""Servers in every role, with and without a snapshot, a joint change, a transfer and reads."""

HUGE = 1 << 63


@pytest.mark.long
@settings(max_examples=10 * settings().max_examples)
@given(st.sampled_from(SERVERS), st.lists(messages, min_size=1, max_size=3))
def test_random_messages_never_raise_or_violate_an_invariant(
    server: Server, incoming: list[Message]
) -> None:
    later: list[Event] = [Persisted(server.disk.issued), *(TimerExpired(one) for one in Timer)]
    for event in (*map(Received, incoming), *later):
        server, effects = take(server, event)
        if effects and isinstance(effects[-1], Halt):
            return


def appended(*new: Entry, prev: str = "1:1", term: int = 2) -> AppendEntriesRequest:
    return AppendEntriesRequest("n2", term, at(prev), new, 0)


@pytest.mark.parametrize(
    "message",
    [
        TimeoutNow("n2", HUGE),
        TimeoutNow("n1", 9),
        append("1:1", "2:2", term=9, source="n1"),
        append("0:1", term=9),
        append("-1:1", term=9),
        append("1:9", term=2),
        append(f"{HUGE}:1", term=9),
        appended(Entry(1, 3, b"a gap")),
        appended(Entry(1, 1, b"not after the one before")),
        appended(Entry(1, 3, b"in"), Entry(1, 2, b"disorder")),
        appended(Entry(2, 2, b"falling"), Entry(1, 3, b"terms")),
        appended(Entry(0, 2, b"a term before all")),
        appended(Entry(3, 2, b"a term to come")),
        PreVoteRequest("n2", 9, EntryId(1, 0)),
        PreVoteRequest("n2", 9, EntryId(0, 1)),
        RequestVoteRequest("n2", 9, EntryId(10, 1)),
        RequestVoteRequest("n2", 9, EntryId(9, HUGE)),
        InstallSnapshotRequest("n2", 9, Snapshot(0, 0, THREE)),
        InstallSnapshotRequest("n2", 9, Snapshot(HUGE, 2, THREE)),
        InstallSnapshotRequest("n2", 9, Snapshot(5, 10, THREE)),
    ],
    ids=str,
)
def test_a_malformed_message_is_ignored_in_every_role(message: Message) -> None:
    for server in (follower("1:1", term=2), candidate("1:1", term=1), leader("1:1", term=1)):
        assert receive(server, message) == (server, ())


def test_the_largest_allowed_jump_in_the_term_is_accepted() -> None:
    server, _ = receive(follower("1:1", term=2), append("1:1", term=MAX_JUMP))

    assert server.current_term == MAX_JUMP


def test_3_3_a_message_with_an_implausibly_large_term_or_index_is_ignored() -> None:
    server = follower("1:1", term=2)

    for number in (MAX_TERM_OR_INDEX, MAX_TERM_OR_INDEX - 1, MAX_JUMP + 9):
        late = RequestVoteResponse("?", number, vote_granted=False)
        install = InstallSnapshotRequest("n2", 2, Snapshot(number, 2, THREE))
        assert receive(server, late) == receive(server, install) == (server, ())


def test_3_5_entries_with_a_gap_or_a_decreasing_term_are_ignored() -> None:
    server = follower("1:1", term=2)

    for new in ((Entry(1, 2, None), Entry(1, 4, None)), (Entry(2, 2, None), Entry(1, 3, None))):
        assert receive(server, appended(*new)) == (server, ())


def test_3_5_an_append_that_violates_log_matching_is_ignored() -> None:
    server = follower("1:1", "2:1", "3:2", "4:2", term=2)
    another_entry, another_past = appended(Entry(1, 2, b"?")), append("1:1", "2:2", "3:2", term=2)

    assert receive(server, another_entry) == (server, ())
    assert receive(server, another_past) == (server, ())


def test_an_append_that_overlaps_the_snapshot_is_checked_against_the_remaining_log() -> None:
    server, _ = receive(
        follower("1:1", term=2), InstallSnapshotRequest("n2", 2, Snapshot(3, 1, THREE))
    )
    server, _ = receive(server, append("3:1", "4:2", "5:2", term=2))

    same, effects = receive(server, append("1:1", "2:1", "3:1", "4:2", "5:2", term=2))

    assert (same.log, same.leader) == (server.log, "n2")
    assert effects
    other = append("1:1", "2:1", "3:1", term=2)
    other = AppendEntriesRequest(
        "n2", 2, other.prev_log_id, (*other.entries, Entry(2, 4, b"no")), 0
    )
    assert receive(server, other) == (server, ())
