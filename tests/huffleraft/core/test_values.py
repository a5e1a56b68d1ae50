"""Servers and logs are immutable values that can be compared, hashed and pickled."""

from __future__ import annotations

import dataclasses
import pickle
from typing import Any

import pytest

from huffleraft.core import (
    AppendEntriesResponse,
    Configuration,
    Entry,
    Follower,
    InstallSnapshotResponse,
    Limits,
    Log,
    Message,
    Persisted,
    Received,
    step,
)
from huffleraft.core.queue import Queue
from huffleraft.core.types import replace
from tests.huffleraft.core.building import at, entries, leader
from tests.huffleraft.scripts.helpers import after


def test_equal_servers_hash_alike_and_survive_pickling() -> None:
    one, other = leader("1:1", "2:1", term=1), leader("1:1", "2:1", term=1)

    assert one == other
    assert hash(one) == hash(other)
    assert pickle.loads(pickle.dumps(one)) == one


@pytest.mark.parametrize(
    "repeated",
    [AppendEntriesResponse("n2", 2, at("2:2"), True, 2, None), InstallSnapshotResponse("n2", 2, 2)],
)
def test_any_message_that_leaves_an_equal_server_is_ignored(repeated: Message) -> None:
    elected = after("cluster n1 n2 n3; elect n1").cluster["n1"]
    could_commit = replace(elected, commit_index=1, last_applied=1)

    assert step(could_commit, Received(repeated)) == (could_commit, ())
    assert step(could_commit, Persisted(0))[0].commit_index == 2


def test_the_custom_replace_function_matches_dataclasses_replace() -> None:
    server = leader("1:1", "2:1", term=1)

    ours = replace(server, role=Follower("n2"), commit_index=1)

    assert ours == dataclasses.replace(server, role=Follower("n2"), commit_index=1)
    assert server == leader("1:1", "2:1", term=1)
    assert hash(ours) == hash(pickle.loads(pickle.dumps(ours)))


def test_appending_to_a_log_does_not_affect_other_logs_with_the_same_prefix() -> None:
    log = Log(entries=entries("1:1", "2:1"))

    one, other = log.append(entries("3:1")), log.append(entries("3:2"))

    assert (one.term_at(3), other.term_at(3), log.last_index) == (1, 2, 2)
    assert one.truncated(3) == log == other.truncated(3)


def test_logs_with_the_same_last_entry_are_equal_only_if_all_entries_are() -> None:
    one, other = (
        Log(entries=entries("1:1", "2:1", "3:2")),
        Log(entries=entries("1:1", "2:2", "3:2")),
    )

    assert one != other, "an explorer would merge states just where Log Matching is broken"
    assert hash(one) == hash(other), "the hash is O(1), over what Log Matching says is enough"
    assert one != one.truncated(3)


def test_a_pickled_log_does_not_include_truncated_entries() -> None:
    log = Log(entries=entries("1:1", "2:1", "3:2"))

    again = pickle.loads(pickle.dumps(log.truncated(3)))

    assert (again, len(again)) == (log.truncated(3), 2)
    assert again.append(entries("3:1")).term_at(3) == 1
    assert len(pickle.dumps(log.truncated(2))) < len(pickle.dumps(log))


def test_appending_twice_to_the_same_log_copies_its_entries_only_the_second_time() -> None:
    log = Log(entries=entries("1:1", "2:1"))

    tip = log.append(entries("3:1"))
    branch = log.append(entries("3:2"))

    assert tip._entries is log._entries
    assert branch._entries is not log._entries


def test_two_logs_agree_up_to_their_first_difference_that_is_not_compacted() -> None:
    one = Log(entries=entries("1:1", "2:1", "3:1", "4:1"))
    ids = ("1:1", "2:1", "3:2", "4:2")
    for base, expected in ((1, 2), (2, 2), (3, 3), (4, 4)):
        other = Log(at(ids[base - 1]), entries(*ids[base:]))

        assert one.common_last_index(other) == other.common_last_index(one) == expected


def test_a_log_rejects_an_entry_of_term_0() -> None:
    with pytest.raises(ValueError, match="entry 1:0 does not follow 0:0"):
        Log(entries=[Entry(0, 1, None)])


def test_inconsistent_limits_are_rejected() -> None:
    with pytest.raises(ValueError, match="at least 1"):
        Limits(appends_in_flight=0)
    with pytest.raises(ValueError, match="command_bytes"):
        Limits(command_bytes=True)
    with pytest.raises(ValueError, match="the largest command never fits"):
        Limits(uncommitted_bytes=5, command_bytes=6)
    with pytest.raises(ValueError, match="catching up uses larger batches"):
        Limits(entries_per_append=9, catch_up_entries=8)


def test_a_configuration_needs_a_voter_and_no_member_can_have_two_roles() -> None:
    with pytest.raises(ValueError, match="at least one voter"):
        Configuration.of({}, {"n1": "n1:1"})
    with pytest.raises(ValueError, match="n1 cannot be both a voter and a learner"):
        Configuration.of({"n1": "n1:1"}, {"n1": "n1:1", "n2": "n2:1"})


def test_a_log_is_indexed_by_log_index_and_is_not_equal_to_a_tuple() -> None:
    log = Log(at("2:1"), entries("3:1", "4:1"))

    assert log != entries("3:1", "4:1")
    assert [log[3], log[4]] == [*entries("3:1", "4:1")]
    for outside in (2, 5):
        with pytest.raises(IndexError, match=f"index {outside} is outside 3..4"):
            log[outside]


def test_a_queue_behaves_like_a_tuple() -> None:
    queue: Any = Queue((1, 2)) + tuple(range(3, 5))

    assert (queue, (1, 2, 3, 4)) == ((1, 2, 3, 4), queue)
    assert hash(queue) == hash((1, 2, 3, 4))
    assert repr(queue) == "(1, 2, 3, 4)"
    assert queue != [1, 2, 3, 4]
    assert queue != Queue((1, 2, 3, 5))
    assert (queue[0], queue[-1], queue[1:3], [*queue[2:]]) == (1, 4, (2, 3), [3, 4])
    assert (len(queue), bool(queue[4:]), queue[9:]) == (4, False, ())
    assert pickle.loads(pickle.dumps(queue[1:])) == (2, 3, 4)
    with pytest.raises(IndexError):
        queue[2:][2]


def test_appending_to_a_queue_does_not_affect_other_queues_with_the_same_prefix() -> None:
    queue: Any = Queue(range(4))[1:]
    four, five = (4,), (5,)

    one, other = queue + four, queue + five

    assert (queue, one, other) == ((1, 2, 3), (1, 2, 3, 4), (1, 2, 3, 5))
    assert (one[3:] + five, one) == ((4, 5), (1, 2, 3, 4))
