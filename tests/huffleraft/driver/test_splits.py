"""The splits that no table of leaderships shows are still found in the entries. O6"""

from dataclasses import replace

from huffleraft.core import ORIGIN, Configuration, Entry, EntryId, Log, Vote
from huffleraft.driver import DiskImage, Driver
from huffleraft.driver.gate import Gate
from huffleraft.driver.history import LEADERSHIPS_MAX, History
from huffleraft.driver.identity import Mismatch
from huffleraft.node.runtime.peers.introductions import introduce, passport_of
from tests.huffleraft.driver.replica.scenes import led_by, working

FIRST = Entry(1, 1, Configuration.of({"a": "", "b": ""}))


def member(name, *later):
    """Return the gate of a member that has committed these (term, payload), and has no tokens."""
    entries = [Entry(term=term, index=at, payload=one) for at, (term, one) in enumerate(later, 2)]
    log = Log(ORIGIN, (FIRST, *entries))
    driver = Driver(DiskImage(name, 1, Vote(log.last_id.term), None, log), 0.0)
    options = {"storage": ord(name), "nonce": ord(name), "report_seconds": 1.0}
    return Gate(driver, **options, now=lambda: 0.0, history=History(log.last_index))


def finds_split(ours, theirs):
    refused = ours.check("b", theirs)
    return refused is not None and refused.cause is Mismatch.SPLIT


def test_two_leaders_of_one_term_without_tokens_differ_in_their_commands():
    ours = member("a", (2, None), (2, b"paid"))
    for command in b"paid", b"other":
        theirs = member("b", (2, None), (2, command)).passport_for("a")
        assert finds_split(ours, theirs) == (command != b"paid")


def test_a_leader_that_was_resumed_from_its_memory_meets_entries_that_it_never_created():
    cluster = led_by(working(), "a")
    ours, theirs = cluster.up["a"]._gate, cluster.up["b"]._gate.passport_for("a")
    last = ours.server.log.last_id
    for more in 0, 1:
        entry = EntryId(last.term, last.index + more)
        assert finds_split(ours, replace(theirs, last=entry, applied=entry)) == bool(more)


def test_an_entry_that_is_older_than_the_table_is_compared_with_the_log():
    elections = [(term, None) for term in range(5, 5 + LEADERSHIPS_MAX)]
    ours = member("a", (2, None), (3, None), *elections)
    for term in 2, 3, 4:
        theirs = member("b", (2, None), (term, None)).passport_for("a")
        assert finds_split(ours, theirs) == (term != 3)


def test_a_response_shows_where_a_term_without_a_token_began():
    ours = member("a", (2, None), (2, b"paid"), (3, None))
    went_back = member("b", (2, None), (3, None), (3, None), (3, b"other"))
    usual = went_back.passport_for("a")
    response = passport_of(introduce(went_back, "a", ours.passport_for("b")))

    assert finds_split(ours, response)
    assert not finds_split(ours, usual)
