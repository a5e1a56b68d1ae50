"""Compares the follower's handling of appends with a model of Figure 3.1, for all small cases.

In the model, a log is a list of terms. The model shares no code with the core.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations_with_replacement, product
from typing import NamedTuple

import pytest

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    Entry,
    EntryId,
    Limits,
    Received,
    ResetTimer,
    Server,
    Snapshot,
    Timer,
    Vote,
    recover,
    step,
)
from tests.huffleraft.core.building import THREE, entries, persisted, sent

pytestmark = pytest.mark.long

TERM = 3
"""The follower's term, and the highest in any log."""


class Request(NamedTuple):
    term: int
    prev_index: int
    prev_term: int
    entries: list[int]
    leader_commit: int


class Outcome(NamedTuple):
    success: bool
    term: int
    log: list[int]
    commit: int
    resets_timer: bool


def figure_3_1(log: list[int], commit: int, request: Request) -> Outcome:
    """Return the result of an AppendEntries request according to the dissertation's Figure 3.1."""
    if request.term < TERM:
        return Outcome(False, TERM, log, commit, resets_timer=False)
    if [0, *log][request.prev_index :][:1] != [request.prev_term]:
        return Outcome(False, request.term, log, commit, resets_timer=True)
    log = list(log)
    for index, term in enumerate(request.entries, request.prev_index + 1):
        if index <= len(log) and log[index - 1] != term:
            del log[index - 1 :]
        if index > len(log):
            log.append(term)
    if request.leader_commit > commit:
        last_new = request.prev_index + len(request.entries)
        # The figure would let a delayed request lower the index, although it must never decrease.
        commit = max(commit, min(request.leader_commit, last_new))
    return Outcome(True, request.term, log, commit, resets_timer=True)


def all_logs(longest: int) -> list[list[int]]:
    """Return all logs of up to *longest* entries. Each starts with a configuration in term 1."""
    return [
        [1, *rest]
        for length in range(longest)
        for rest in combinations_with_replacement(range(1, TERM + 1), length)
    ]


def common_length(one: list[int], other: list[int]) -> int | None:
    """Return the length of two logs' common prefix, or None if they violate Log Matching."""
    same = [ours == theirs for ours, theirs in zip(one, other, strict=False)]
    return sum(same) if same == sorted(same, reverse=True) else None


def all_requests(log: list[int], terms: tuple[int, ...]) -> Iterator[Request]:
    """Generate every AppendEntries request that a leader with this *log* can send."""
    indexes = range(len(log) + 1)
    for term, (prev, last) in product(terms, combinations_with_replacement(indexes, 2)):
        if term >= log[-1]:
            for commit in indexes:
                yield Request(term, prev, [0, *log][prev], log[prev:last], commit)


def as_entries(terms: list[int], after: int) -> tuple[Entry, ...]:
    return entries(*(f"{index}:{term}" for index, term in enumerate(terms, after + 1)))


def make_follower(log: list[int], commit: int, base: int) -> Server:
    """Return a follower whose log is compacted into a snapshot up to the index *base*."""
    last = EntryId([0, *log][base], base)
    snapshot = Snapshot(base, last.term, THREE) if base else None
    rest = as_entries(log[base:], base)
    return recover("n1", 1, Limits(), Vote(TERM), snapshot, last, rest, commit)[0]


def run_core(server: Server, log: list[int], request: Request) -> Outcome:
    """Deliver *request* to a real follower, and return the result in the model's format.

    Also check that the follower's disk write matches its new log.
    """
    prev = EntryId(request.prev_term, request.prev_index)
    batch = as_entries(request.entries, prev.index)
    message = AppendEntriesRequest("n2", request.term, prev, batch, request.leader_commit, 0)
    new, effects = step(server, Received(message))
    (response,) = sent(effects, "n2")
    assert isinstance(response, AppendEntriesResponse)
    assert response.match == (prev.index + len(batch) if response.success else 0)
    assert response.term == new.current_term
    if (write := persisted(effects)) is not None:
        kept = log if write.truncate_from is None else log[: write.truncate_from - 1]
        log = [*kept, *(entry.term for entry in write.entries)]
    base = server.log.base.index
    assert tuple(new.log.between(base + 1, new.log.last_index)) == as_entries(log[base:], base)
    resets_timer = ResetTimer(Timer.ELECTION) in effects
    return Outcome(response.success, response.term, log, new.commit_index, resets_timer)


def compare_all(longest: int, terms: tuple[int, ...], *, snapshots: bool) -> None:
    outcomes = set()
    for log, leader_log in product(all_logs(longest), repeat=2):
        common = common_length(log, leader_log)
        if common is None:
            continue
        for commit in range(common + 1):  # the leader holds all that is committed
            for base in range(commit + 1 if snapshots else 1):
                server = make_follower(log, commit, base)
                for request in all_requests(leader_log, terms):
                    expected = figure_3_1(log, commit, request)
                    assert run_core(server, log, request) == expected, (log, commit, base, request)
                    outcomes.add((expected.success, len(expected.log) < len(log)))
    assert outcomes == {(False, False), (True, False), (True, True)}


def test_append_entries_matches_the_model_for_all_logs_of_up_to_three_entries() -> None:
    compare_all(3, (TERM,), snapshots=False)


def test_append_entries_matches_the_model_for_stale_or_newer_terms_and_compacted_logs() -> None:
    compare_all(3, (TERM - 1, TERM, TERM + 1), snapshots=True)


def test_append_entries_matches_the_model_for_all_logs_of_up_to_four_entries() -> None:
    compare_all(4, (TERM,), snapshots=False)
