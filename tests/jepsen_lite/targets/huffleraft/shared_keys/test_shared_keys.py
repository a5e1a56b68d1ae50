"""A good history is accepted, and each rule finds the one thing that breaks it."""

from __future__ import annotations

from msgspec.structs import replace

from huffleraft.kv.changes import KeyValue
from huffleraft.kv.transactions import Add, Compare, Done, End, Get, Put, Transaction
from jepsen_lite.history import EventType
from jepsen_lite.targets.huffleraft.shared_keys import Changes, Leases, Order
from tests.jepsen_lite.targets.huffleraft.shared_keys.stories import (
    Asked,
    Log,
    operations_of,
    ran,
    watched,
)

ONE, TWO, SUM = "shared/1", "shared/2", "shared/sum"
LOCK, GUARDED = "shared/lock/1", "shared/guarded/1"
LEASE, NEXT_LEASE = 77, 78

PAIR = Transaction(then=(Put(ONE, b"a"), Put(TWO, b"a"), Add(SUM, 3)))
SUMMED = KeyValue(SUM, b"3", 1, 5, 5)
SWAP = Transaction((Compare(ONE, to=b"a"),), (Put(ONE, b"b"),), (Get(ONE),))
SWAP_AGAIN = Transaction((Compare(ONE, to=b"a"),), (Put(ONE, b"c"),), (Get(ONE),))
SWAPPED = KeyValue(ONE, b"b", 2, 6, 5)


def take(value: bytes) -> Transaction:
    return Transaction((Compare(LOCK, of="created"),), (Put(LOCK, value, ttl=3),), (Get(LOCK),))


def held(value: bytes, index: int, lease: int) -> KeyValue:
    return KeyValue(LOCK, value, 1, index, index, lease)


def took(begin: float, value: bytes, index: int, lease: int, number: int | None = None) -> Asked:
    made = KeyValue(LOCK, None, 1, index, number or index, lease)
    return ran(begin, take(value), index, Done(1, (made,), lease))


def guarded(value: bytes, number: int) -> Transaction:
    return Transaction((Compare(LOCK, of="created", to=number),), (Put(GUARDED, value),))


LOG: Log = {
    5: (KeyValue(ONE, b"a", 1, 5, 5), KeyValue(TWO, b"a", 1, 5, 5), SUMMED),
    6: (SWAPPED,),
    8: (KeyValue(TWO, b"w", 2, 8, 5),),
    10: (held(b"l", 10, LEASE),),
    11: (KeyValue(GUARDED, b"g", 1, 11, 11),),
    14: (KeyValue(LOCK, None),),
    15: (held(b"m", 15, NEXT_LEASE),),
}

PAIRED = ran(0.0, PAIR, 5, Done(1), Done(1), Done(1, (SUMMED,)))
REFUSED = ran(0.6, SWAP_AGAIN, 7, Done(1, (SWAPPED,)), succeeded=False)
WRITTEN = Asked(begin=0.8, end=0.9, f="write", key=TWO, value="w", index=8)
READ = Asked(begin=1.0, end=1.1, f="read", key=TWO, saw="w", index=8)
RENEWED = Asked(
    begin=3.0, end=3.1, f="renew", key=LOCK, value=LEASE, told={"seconds": 3.0}, index=11
)
GOOD = (
    PAIRED,
    ran(0.3, SWAP, 6, Done(1)),
    REFUSED,
    WRITTEN,
    READ,
    took(1.2, b"l", 10, LEASE),
    ran(1.4, guarded(b"g", 10), 11, Done(1)),
    ran(1.6, guarded(b"h", 9), 12, succeeded=False),
    RENEWED,
    took(7.0, b"m", 15, NEXT_LEASE),
)


def faults(story: tuple[Asked, ...], log: Log = LOG, *watches: Asked) -> dict[str, list[str]]:
    """What each check finds in *story*, where somebody was told all of *log* in the end."""
    operations = operations_of([*story, *watches, watched(9.0, 0, 20, log, final=True)])
    changes = Changes(operations)
    order = Order(operations, changes)
    leases = Leases(operations, changes, order)
    found = {
        "watches": [*changes.faults, *order.unreported],
        "transactions": order.faults,
        "leases": leases.faults,
    }
    return {name: told for name, told in found.items() if told}


def without(log: Log, *indexes: int) -> Log:
    return {index: keys for index, keys in log.items() if index not in indexes}


def test_a_good_history_is_accepted() -> None:
    assert faults(GOOD) == {}
    assert faults(GOOD, LOG, watched(0.2, 0, 5, LOG), watched(2.0, 5, 11, LOG)) == {}


# Watches.


def test_a_change_that_was_missed_comes_twice_or_is_cut_is_found() -> None:
    part = {**LOG, 5: LOG[5][:1]}
    again = replace(watched(2.0, 4, 11, LOG), value=5)
    for watch, words in (
        (watched(2.0, 0, 11, without(LOG, 6)), "but missed the changes at 6"),
        (again, "received index 5 after 5"),
        (watched(2.0, 0, 11, part), "saw the entry at index 5 change"),
    ):
        found = faults(GOOD, LOG, watch)
        assert list(found) == ["watches"], found
        assert words in found["watches"][0]


def test_a_node_that_forgot_what_others_know_is_found() -> None:
    gone = Asked(
        begin=4.0,
        end=4.1,
        f="watch",
        value=5,
        type=EventType.FAIL,
        error="history-gone",
        told={"first": 12},
    )

    found = faults(GOOD, LOG, gone)

    assert list(found) == ["watches"]
    assert "history-gone for the changes before index 12" in found["watches"][0]


def test_a_change_that_no_watch_was_told_is_found_by_its_own_answer() -> None:
    found = faults(GOOD, {**LOG, 5: (LOG[5][0], LOG[5][1])})

    assert list(found) == ["watches"]
    assert f"changed {SUM} at index 5, but no watch reported it" in found["watches"][0]


# Transactions.


def only_transactions(story: tuple[Asked, ...], log: Log, words: str) -> None:
    found = faults(story, log)
    assert list(found) == ["transactions"], found
    assert words in " ".join(found["transactions"])


def test_a_transaction_that_did_what_its_conditions_forbade_is_found() -> None:
    did = ran(0.6, SWAP_AGAIN, 7, Done(1))
    log = dict(sorted({**LOG, 7: (KeyValue(ONE, b"c", 3, 7, 5),)}.items()))

    only_transactions((*GOOD[:2], did, *GOOD[3:]), log, "did not hold at index 7")


def test_a_write_that_was_lost_refused_or_done_twice_is_found() -> None:
    only_transactions((*GOOD[:4], *GOOD[5:]), without(LOG, 8), "but it was lost")
    refused = replace(WRITTEN, type=EventType.FAIL)
    only_transactions((*GOOD[:3], refused, *GOOD[4:]), LOG, "failed but took effect at index 8")
    twice = dict(sorted({**LOG, 9: (KeyValue(TWO, b"w", 3, 9, 5),)}.items()))
    only_transactions(GOOD, twice, "took effect twice, at 8 and 9")


def test_a_change_that_nobody_asked_for_is_found() -> None:
    only_transactions(GOOD, {**LOG, 18: (KeyValue(ONE, b"x", 3, 18, 5),)}, "no request explains")


def test_what_was_answered_before_another_asked_comes_first() -> None:
    stale = replace(READ, saw="a")
    only_transactions((*GOOD[:4], stale, *GOOD[5:]), LOG, "not hold that value at index 8 or later")
    early = replace(REFUSED, begin=1.15, end=1.17)
    only_transactions(
        (*GOOD[:2], *GOOD[3:], early), LOG, "took effect at index 7, but was invoked after"
    )


def test_an_answer_that_tells_another_state_is_found() -> None:
    wrong = ran(0.6, SWAP_AGAIN, 7, Done(1, (KeyValue(ONE, b"a", 1, 5, 5),)), succeeded=False)

    only_transactions((*GOOD[:2], wrong, *GOOD[3:]), LOG, "at index 7; expected (")


def test_of_an_unknown_outcome_all_or_nothing_took_effect() -> None:
    unknown = replace(PAIRED, type=EventType.INFO, told=None, index=None)
    story = (unknown, *GOOD[1:])
    assert faults(story) == {}

    found = faults(story, {**LOG, 5: LOG[5][1:]})

    assert found


# Leases and locks.


def only_leases(story: tuple[Asked, ...], log: Log, words: str) -> None:
    found = faults(story, log)
    assert words in " ".join(found["leases"]), found


def test_a_lease_that_ended_before_its_time_is_found() -> None:
    early = replace(GOOD[-1], begin=5.8, end=5.9)

    only_leases(
        (*GOOD[:-1], early), LOG, f"lease {LEASE} of {LOCK} expired at index 14, at least 0.100 s"
    )


def test_a_lock_that_two_hold_is_found() -> None:
    only_leases(GOOD, without(LOG, 14), "acquired at index 15 while still held since 10")


def test_a_later_holder_without_a_higher_number_is_found() -> None:
    low = took(7.0, b"m", 15, NEXT_LEASE, number=10)

    only_leases((*GOOD[:-1], low), LOG, "did not increase: it was 10 at index 10 and 10 at")


def test_a_write_under_a_lock_that_went_on_is_found() -> None:
    late = ran(7.2, guarded(b"late", 10), 16, Done(1))
    log = {**LOG, 16: (KeyValue(GUARDED, b"late", 2, 16, 11),)}

    only_leases((*GOOD, late), log, f"stale fencing token 10; by then {LOCK} had token 15")


def test_a_write_under_a_lease_that_is_over_is_found() -> None:
    asked = Transaction(then=(Put(GUARDED, b"dead", lease=LEASE),))
    log = {**LOG, 16: (KeyValue(GUARDED, b"dead", 2, 16, 11, LEASE),)}

    only_leases((*GOOD, ran(7.2, asked, 16, Done(1))), log, "which had ended at index 14")


def test_who_gives_a_lock_back_may_be_followed_at_once() -> None:
    asked = Transaction((Compare(LOCK, of="created", to=10),), (Put(GUARDED, b"e"), End(LEASE)))
    back = ran(3.2, asked, 14, Done(1), Done(1))
    log = {**LOG, 14: (KeyValue(GUARDED, b"e", 2, 14, 11), KeyValue(LOCK, None))}

    assert faults((*GOOD[:-1], back, replace(GOOD[-1], begin=3.4, end=3.5)), log) == {}
