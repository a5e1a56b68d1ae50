"""A replica finds the evidence of a loss, and stores it before it halts. O6"""

from contextlib import suppress
from dataclasses import replace
from itertools import combinations_with_replacement, product
from pathlib import Path

import pytest

from huffleraft import core
from huffleraft.core import Entry, EntryId, HaltCause, Log
from huffleraft.driver import DecodeError, Replica, Timing, decode_journal, encode_image
from huffleraft.driver.loss import Loss, check_leader, conflict
from huffleraft.driver.replica.packets import decode_packet, encode_packet
from tests.huffleraft.driver.members import change_to
from tests.huffleraft.driver.replica.scenes import commands_in, led_by, split, working
from tests.huffleraft.driver.replica.test_crossed_states import cross
from tests.huffleraft.driver.replica.test_identities import LOST

# Finding the evidence.


def with_an_older_copy():
    """Return a cluster whose member c is stopped, and has lost a write that it acknowledged."""
    cluster = led_by(working(), "a")
    older = cluster.journals["c"]
    cluster.up["a"].propose(b"paid", cluster.now)
    for name in "abca":
        cluster.serve(name)
    cluster.stop("c")
    cluster.journals["right"], cluster.journals["c"] = cluster.journals["c"], older
    return cluster


def test_a_deposed_leader_remembers_an_acknowledgement():
    cluster = led_by(with_an_older_copy(), "b")
    split(cluster, "ac")
    cluster.start("c")
    cluster.run(0.5)
    assert cluster.causes == {"c": LOST}


def test_a_follower_remembers_what_its_leader_has_stored():
    cluster = led_by(working(), "a")
    older = cluster.journals["a"]
    assert cluster.commits("a")
    cluster.run(1.5)
    cluster.journals["a"] = older
    cluster.start("a")
    cluster.run(0.5)
    assert cluster.causes == {"a": LOST}


def test_a_lower_boot_number_is_refused():
    cluster = led_by(working(), "a")
    older = cluster.journals["c"]
    for _ in range(2):
        cluster.start("c")
        cluster.run(0.2)
    cluster.journals["c"] = older
    cluster.start("c")
    cluster.run(1)
    assert "boot 3 was already seen" in cluster.up["a"].refused_peers["c"]


@pytest.mark.long
@pytest.mark.parametrize("compacts, elections", list(product([False, True], [0, 2])))
def test_a_witness_that_was_only_cut_off_keeps_the_last_copy(compacts, elections):
    cluster = led_by(working(), "a")
    older = dict(cluster.journals)
    assert cluster.commits("a", b"paid")
    split(cluster, "c")
    for name in "ab":
        cluster.journals[name] = older[name]
        cluster.start(name)
    cluster.run(3)
    for name in "ab"[:elections]:
        led_by(cluster, name)
    assert cluster.commits(*cluster.leaders())
    if compacts:
        cluster.compact()
    split(cluster, "")
    cluster.run(3)
    assert cluster.causes == {"c": HaltCause.CONTRADICTION}
    assert commands_in(cluster.journals["c"]) == [b"first", b"paid"]


@pytest.mark.long
@pytest.mark.parametrize("seed, writes", list(product(range(2), (0, 1, 2, 5))))
def test_older_copies_that_use_the_term_of_a_witness_again_are_noticed(seed, writes):
    cluster = working()
    older = dict(cluster.journals)
    for names, commands in ("abc", [b"paid"] * 2), ("ab", [b"other"] * writes):
        cluster.stop(*cluster.up)
        cluster.rng.seed(seed)
        for name in names:
            cluster.journals[name] = older[name]
            cluster.start(name)
        cluster.run(1.5)
        assert all(cluster.commits(*cluster.leaders(), command) for command in commands)
    last = decode_journal(cluster.journals["c"]).log.last_id
    assert last.term == cluster.up["a"].server.current_term
    if writes == 5:  # a later leader sends only the entries that follow those of c
        led_by(led_by(cluster, "a"), "b")
    cluster.start("c", last_applied=last.index)
    cluster.run(2)
    assert set(cluster.causes.values()) == {HaltCause.CONTRADICTION}
    assert commands_in(cluster.journals["c"]) == [b"first", b"paid", b"paid"]


def test_two_entries_conflict_exactly_if_no_log_has_both():
    logs = list(combinations_with_replacement((1, 2, 3), 3))
    entries = [EntryId(*pair) for pair in product((1, 2, 3), repeat=2)]
    for pair in product(entries, repeat=2):
        fits = any(all(log[entry.index - 1] == entry.term for entry in pair) for log in logs)
        assert conflict(*pair) != fits


def test_a_leader_is_checked_against_entries_that_were_compacted():
    cluster = led_by(working(), "a")
    cluster.compact()
    server = cluster.up["c"].server
    base, term = server.log.base, server.current_term + 1
    for offset, is_later in product((-1, 0, 1), (False, True)):
        shown = EntryId(base.term + is_later, base.index + offset)
        snapshot = core.Snapshot(shown.index, shown.term, server.configuration)
        for request in (
            core.AppendEntriesRequest("b", term, shown, (), 0, 0),
            core.InstallSnapshotRequest("b", term, snapshot, 0),
        ):
            assert bool(check_leader(server, request)) == (is_later and offset <= 0)
            assert check_leader(server, replace(request, term=1)) is None


def test_a_term_that_is_used_twice_is_evidence():
    cluster = led_by(working(), "a")
    server = cluster.up["c"].server
    prev = server.log.last_id
    assert cluster.commits("a", b"paid")
    for source, command in product("ab", (b"paid", b"other")):
        entry = replace(cluster.up["c"].server.log[prev.index + 1], payload=command)
        request = core.AppendEntriesRequest(source, prev.term, prev, (entry,), 0, 0)
        loss = check_leader(cluster.up["c"].server, request)
        assert (loss is None) == ((source, command) == ("a", b"paid"))


# Storing it.


def reminded(is_writing=False):
    """Return a cluster whose member c has just seen the evidence, and c's write in flight."""
    cluster = with_an_older_copy()
    cluster.start("c")
    write = cluster.up["c"].next_write() if is_writing else None
    cluster.now += 0.2
    change_to(cluster.up["a"], {"a": "a", "b": "b", "c": "c"}, cluster.now, learners={"d": "d"})
    cluster.serve("a")
    return cluster, write


@pytest.mark.parametrize("is_writing", [False, True])
def test_nothing_is_sent_or_served_until_the_mark_is_durable(is_writing):
    cluster, earlier = reminded(is_writing)
    replica, now = cluster.up["c"], cluster.now
    ref = replica.read(now)
    replica.stop(now)
    if earlier:
        assert replica.next_write() is None
        replica.written(earlier, now)
    write = replica.next_write()
    assert [*replica.results(), *replica.outgoing()] == []

    replica.written(write, now)

    reply, halt = replica.results()
    assert reply == core.Reply(ref, core.Rejected(core.Reason.HALTED, None))
    assert halt.cause is decode_journal(write.data).mark.cause is LOST
    assert replica.next_write() is None


def forge(cluster, source, body):
    """Give c a packet with the real passport of *source*, and the message that *body* returns."""
    replica = led_by(cluster, source).up[source]
    replica.read(cluster.now)
    packet = decode_packet(dict(replica.outgoing())["c"])
    packet.body = body(source, packet.body.term + 1)
    with suppress(DecodeError):
        cluster.up["c"].receive(encode_packet(packet), cluster.now)
    cluster.serve("c")
    return decode_journal(cluster.journals["c"])


def test_a_reminder_is_stored_although_the_passport_shows_no_loss():
    cluster = working(is_checked=False)
    disk = forge(cluster, "a", lambda source, term: core.Reminder(source, term, EntryId(term, 99)))
    assert cluster.causes["c"] is disk.mark.cause is LOST


def test_a_conflict_in_a_message_is_stored_although_the_passport_shows_none():
    def conflicting(source, term):
        return core.AppendEntriesRequest(source, term, EntryId(term, 2), (), 0, 0)

    cluster = working(is_checked=False)
    cluster.compact()
    assert forge(cluster, "a", conflicting).dispute
    assert (cluster.halts, list(cluster.up["c"].refused_peers)) == ({}, ["a"])
    disk = forge(cluster, "b", conflicting)
    assert cluster.causes["c"] is disk.mark.cause is HaltCause.CONTRADICTION


def test_a_member_that_cannot_store_its_mark_halts_and_reports_that():
    cluster, _ = reminded()
    replica = cluster.up["c"]
    assert replica.next_write()
    replica.write_failed("disk full", cluster.now)
    (halt,) = replica.results()
    assert halt.cause is LOST
    assert halt.reason.endswith("could not be marked: disk full")


@pytest.mark.parametrize("has_files", [False, True])
def test_a_marked_journal_of_format_4_halts_at_once_and_stays_readable(has_files):
    journal = Path(__file__).with_name("witness.journal").read_bytes()
    assert encode_image(decode_journal(journal)) == journal
    replica = Replica("c", journal, 0.0, snapshot_files=has_files)
    assert [replica.next_write(), *replica.snapshot_tasks(), *replica.outgoing()] == [None]
    assert list(replica.results())[-1].cause is HaltCause.CONTRADICTION
    assert commands_in(journal) == [b"first", b"paid"]


def test_a_mark_lapses_beside_the_right_log():
    cluster, _ = reminded()
    cluster.run(0.1)
    mark = decode_journal(cluster.journals["c"]).mark
    assert mark
    right = decode_journal(cluster.journals["right"])
    cluster.journals["c"] = encode_image(replace(right, mark=mark))
    cluster.start("c")
    cluster.run(1)
    assert cluster.states["c"] == [b"first", b"paid"]
    assert decode_journal(cluster.journals["c"]).mark is None


def test_the_mark_of_a_witness_applies_while_the_log_may_have_its_entry():
    mark = Loss("", held=EntryId(2, 2))
    for terms in combinations_with_replacement((1, 2, 3), 3):
        entries = [Entry(term=term, index=at, payload=b"") for at, term in enumerate(terms, 1)]
        assert mark.applies_to(1, Log(entries=entries)) == (terms[1] == 2)
    assert mark.applies_to(1, Log(EntryId(3, 9)))
    assert not mark.applies_to(1, Log())


def test_the_report_of_a_witness_advises_to_keep_its_storage():
    cluster = cross(("older", "older", "current"), "abc", compacts=True)
    assert "keep its storage" in cluster.halts["c"]
    assert "keep its storage" in cluster.up[cluster.leaders()[0]].refused_peers["c"]


def test_a_journal_that_is_older_than_the_state_machine_is_refused_with_a_remedy():
    journal = working().journals["c"]
    disk = decode_journal(journal)
    Replica("c", journal, 0.0, cluster=disk.cluster, last_applied=disk.log.last_index)
    with pytest.raises(ValueError, match=r"older than the state machine.*latest folder"):
        Replica("c", journal, 0.0, cluster=disk.cluster, last_applied=disk.log.last_index + 1)


def test_a_long_promise_of_an_earlier_start_is_visible():
    cluster = working(lease=True)
    cluster.start("c", lease=True, timing=Timing(election_min=600, election_max=700))
    cluster.run(0.1)
    cluster.start("c", lease=True)
    assert cluster.up["c"].promised_until == cluster.now + 600
