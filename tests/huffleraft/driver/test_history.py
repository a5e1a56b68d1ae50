"""A history rules out exactly the positions that its log can never have. O6"""

from itertools import combinations_with_replacement, count, groupby, product

from huffleraft import core
from huffleraft.core import Configuration, Entry, EntryId, Log, Snapshot, Vote
from huffleraft.driver import DiskImage, Driver
from huffleraft.driver.history import (
    LEADERSHIPS_MAX,
    NO_HISTORY,
    History,
    Leadership,
    Position,
    Presence,
)
from huffleraft.driver.history_keeper import HistoryKeeper

MEMBERS = Configuration.of({"a": "", "b": ""})
LOGS = list(combinations_with_replacement((1, 2, 3), 4))
"""The terms of the entries of every short log."""


def table_of(terms):
    runs = groupby(enumerate(terms, 1), lambda entry: entry[1])
    return tuple(Leadership(term, next(run)[0], 10 * term) for term, run in runs)


def test_a_position_is_absent_exactly_if_no_continuation_of_the_committed_entries_has_it():
    for terms, committed, term, index in product(LOGS, range(5), (1, 2, 3), (1, 2, 3, 4)):
        futures = [log for log in LOGS if log[:committed] == terms[:committed]]
        if not any(log[index - 1] == term for log in futures):
            expected = Presence.ABSENT
        else:
            expected = Presence.PRESENT if index <= committed else Presence.UNKNOWN
        table, position = table_of(terms), Position(term, 10 * term, index)

        assert History(committed, table).judge(position) is expected, (terms, committed, position)
        shortened = History(committed, table[1:]).judge(position)
        assert shortened in (expected, Presence.UNKNOWN)


def test_another_token_is_absent_even_if_neither_entry_is_committed():
    history = History(1, table_of((1, 2, 2)))
    assert history.judge(Position(2, 21, 9)) is Presence.ABSENT
    assert history.judge(Position(2, 0, 9)) is Presence.UNKNOWN


def test_an_unknown_token_equals_every_token():
    assert History(3, (Leadership(2, 1),)).judge(Position(2, 21, 3)) is Presence.PRESENT


def test_only_a_committed_entry_in_the_table_has_a_position():
    history = History(6, (Leadership(2, 2, 20), Leadership(0, 4), Leadership(5, 6, 50)))
    assert [history.position_at(index) for index in (1, 3, 4, 6, 7)] == [
        *(None, Position(2, 20, 3), None, Position(5, 50, 6), None)
    ]


class Follower:
    """The server ``a``, which gets requests that come with a table."""

    def __init__(self, terms=(1,), stored=NO_HISTORY):
        log = Log(entries=[Entry(term, index, MEMBERS) for index, term in enumerate(terms, 1)])
        self.driver = Driver(DiskImage("a", 1, Vote(terms[-1]), None, log), 0.0)
        self.keeper = HistoryKeeper(self.driver.server, stored, count(1).__next__)

    def receive(self, request, table):
        self.keeper.offer(request, table)
        self.driver.handle(core.Received(request), 0.0)
        self.keeper.follow(self.driver.server, lambda: 0.0)
        return self.keeper.leaderships

    def append(self, terms, after, committed=0):
        entries = tuple(Entry(term, index, None) for index, term in enumerate(terms, 1))[after:]
        previous = EntryId(terms[after - 1], after)
        request = core.AppendEntriesRequest("b", terms[-1], previous, entries, committed)
        return self.receive(request, table_of(terms))


def install(term, index):
    return core.InstallSnapshotRequest("b", term, Snapshot(index, term, MEMBERS))


def test_the_rows_of_truncated_entries_are_replaced():
    follower = Follower()
    assert follower.append((1, 2, 2, 4), after=1) == table_of((1, 2, 2, 4))
    assert follower.append((1, 2, 3, 3, 5), after=2) == table_of((1, 2, 3, 3, 5))


def test_a_snapshot_brings_the_rows_of_its_entries_but_no_later_ones():
    follower = Follower()
    follower.append((1, 2, 2, 3), after=1, committed=2)
    table = table_of((1, 2, 2, 2, 4, 5, 5, 6))
    follower.keeper.offer(install(5, 7), table)
    assert follower.receive(install(5, 7), table[-1:]) == table[:-1]


def test_a_snapshot_without_a_table_leaves_a_gap_that_accuses_nobody():
    follower = Follower()
    follower.append((1, 2, 2), after=1, committed=2)
    follower.receive(install(5, 7), ())
    history = follower.keeper.history
    for term, index in product((2, 3, 5), (3, 6)):
        assert history.judge(Position(term, 10 * term, index)) is Presence.UNKNOWN
    for position in (Position(3, 30, 2), Position(2, 21, 4), Position(6, 60, 5)):
        assert history.judge(position) is Presence.ABSENT


def test_the_table_keeps_the_latest_leaderships():
    terms = tuple(range(1, LEADERSHIPS_MAX + 10))
    assert Follower().append(terms, after=1) == table_of(terms)[-LEADERSHIPS_MAX:]


def test_a_log_without_a_stored_table_gets_one_without_tokens():
    assert Follower((1, 3, 3)).keeper.leaderships == (Leadership(1, 1), Leadership(3, 2))


def test_a_history_that_the_previous_release_left_behind_counts_only_as_far_as_it_is_committed():
    snapshot = Snapshot(9, 4, MEMBERS)
    driver = Driver(DiskImage("a", 1, Vote(4), snapshot, Log(snapshot.id)), 0.0)
    keeper = HistoryKeeper(driver.server, History(2, table_of((1, 2, 2, 3))), lambda: 7)
    assert keeper.leaderships == (*table_of((1, 2)), Leadership(0, 3), Leadership(4, 9))


def test_an_only_voter_shows_its_token_only_once_a_crash_cannot_undo_its_election():
    driver = Driver(DiskImage.new("a", {"a": ""}).next_boot(), 0.0)
    keeper = HistoryKeeper(driver.server, NO_HISTORY, lambda: 7)
    driver.tick(0.0)
    assert not keeper.follow(driver.server, lambda: 0.0)
    assert keeper.leaderships[-1] == Leadership(2, 2, 7)
    driver.written(driver.next_batch())
    driver.tick(0.0)
    assert keeper.follow(driver.server, lambda: 0.0)
    assert keeper.shown == keeper.leaderships
