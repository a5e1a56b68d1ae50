"""A valid history is accepted, and each rule catches a history that breaks only that rule."""

from __future__ import annotations

from msgspec.structs import replace

from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.transactions import Add, Compare, Done, End, Get, Put, Transaction
from jepsen_lite.history import EventType
from jepsen_lite.targets.huffleraft.shared_keys import Changes, Leases, Order
from tests.jepsen_lite.targets.huffleraft.shared_keys.stories import (
    Exchange,
    Log,
    operations_of,
    transaction,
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


def acquire(value: bytes) -> Transaction:
    return Transaction((Compare(LOCK, of="created"),), (Put(LOCK, value, ttl=3),), (Get(LOCK),))


def held(value: bytes, index: int, lease: int) -> KeyValue:
    return KeyValue(LOCK, value, 1, index, index, lease)


def acquired(
    begin: float, value: bytes, index: int, lease: int, token: int | None = None
) -> Exchange:
    made = KeyValue(LOCK, None, 1, index, token or index, lease)
    return transaction(begin, acquire(value), index, Done(1, (made,), lease))


def guarded(value: bytes, token: int) -> Transaction:
    return Transaction((Compare(LOCK, of="created", to=token),), (Put(GUARDED, value),))


LOG: Log = {
    5: (KeyValue(ONE, b"a", 1, 5, 5), KeyValue(TWO, b"a", 1, 5, 5), SUMMED),
    6: (SWAPPED,),
    8: (KeyValue(TWO, b"w", 2, 8, 5),),
    10: (held(b"l", 10, LEASE),),
    11: (KeyValue(GUARDED, b"g", 1, 11, 11),),
    14: (KeyValue(LOCK, None),),
    15: (held(b"m", 15, NEXT_LEASE),),
}

PAIRED = transaction(0.0, PAIR, 5, Done(1), Done(1), Done(1, (SUMMED,)))
REFUSED = transaction(0.6, SWAP_AGAIN, 7, Done(1, (SWAPPED,)), succeeded=False)
WRITTEN = Exchange(begin=0.8, end=0.9, f="write", key=TWO, value="w", index=8)
READ = Exchange(begin=1.0, end=1.1, f="read", key=TWO, saw="w", index=8)
RENEWED = Exchange(
    begin=3.0, end=3.1, f="renew", key=LOCK, value=LEASE, response={"seconds": 3.0}, index=11
)
GOOD = (
    PAIRED,
    transaction(0.3, SWAP, 6, Done(1)),
    REFUSED,
    WRITTEN,
    READ,
    acquired(1.2, b"l", 10, LEASE),
    transaction(1.4, guarded(b"g", 10), 11, Done(1)),
    transaction(1.6, guarded(b"h", 9), 12, succeeded=False),
    RENEWED,
    acquired(7.0, b"m", 15, NEXT_LEASE),
)


def faults(
    scenario: tuple[Exchange, ...], log: Log = LOG, *watches: Exchange
) -> dict[str, list[str]]:
    """Return each check's findings in *scenario*, after a final watch has received all of *log*."""
    operations = operations_of([*scenario, *watches, watched(9.0, 0, 20, log, final=True)])
    changes = Changes(operations)
    order = Order(operations, changes)
    leases = Leases(operations, changes, order)
    found = {
        "watches": [*changes.faults, *order.unreported],
        "transactions": order.faults,
        "leases": leases.faults,
    }
    return {name: messages for name, messages in found.items() if messages}


def without(log: Log, *indexes: int) -> Log:
    return {index: keys for index, keys in log.items() if index not in indexes}


def test_a_valid_history_is_accepted() -> None:
    assert faults(GOOD) == {}
    assert faults(GOOD, LOG, watched(0.2, 0, 5, LOG), watched(2.0, 5, 11, LOG)) == {}


# Watches.


def test_a_missed_repeated_or_incomplete_change_is_found() -> None:
    part = {**LOG, 5: LOG[5][:1]}
    again = replace(watched(2.0, 4, 11, LOG), value=5)
    for watch, expected in (
        (watched(2.0, 0, 11, without(LOG, 6)), "but missed the changes at 6"),
        (again, "received index 5 after 5"),
        (watched(2.0, 0, 11, part), "saw the entry at index 5 change"),
    ):
        found = faults(GOOD, LOG, watch)
        assert list(found) == ["watches"], found
        assert expected in found["watches"][0]


def test_a_node_that_lost_history_which_others_have_is_found() -> None:
    gone = Exchange(
        begin=4.0,
        end=4.1,
        f="watch",
        value=5,
        type=EventType.FAIL,
        error="history-gone",
        response={"first": 12},
    )

    found = faults(GOOD, LOG, gone)

    assert list(found) == ["watches"]
    assert "history-gone for the changes before index 12" in found["watches"][0]


def test_a_change_that_no_watch_reported_is_found_from_its_response() -> None:
    found = faults(GOOD, {**LOG, 5: (LOG[5][0], LOG[5][1])})

    assert list(found) == ["watches"]
    assert f"changed {SUM} at index 5, but no watch reported it" in found["watches"][0]


# Transactions.


def assert_only_transactions_fail(scenario: tuple[Exchange, ...], log: Log, expected: str) -> None:
    found = faults(scenario, log)
    assert list(found) == ["transactions"], found
    assert expected in " ".join(found["transactions"])


def test_a_transaction_that_ignored_its_conditions_is_found() -> None:
    executed = transaction(0.6, SWAP_AGAIN, 7, Done(1))
    log = dict(sorted({**LOG, 7: (KeyValue(ONE, b"c", 3, 7, 5),)}.items()))

    assert_only_transactions_fail((*GOOD[:2], executed, *GOOD[3:]), log, "did not hold at index 7")


def test_a_lost_write_an_applied_refusal_and_a_repeated_write_are_found() -> None:
    assert_only_transactions_fail((*GOOD[:4], *GOOD[5:]), without(LOG, 8), "but it was lost")
    refused = replace(WRITTEN, type=EventType.FAIL)
    assert_only_transactions_fail(
        (*GOOD[:3], refused, *GOOD[4:]), LOG, "failed but took effect at index 8"
    )
    twice = dict(sorted({**LOG, 9: (KeyValue(TWO, b"w", 3, 9, 5),)}.items()))
    assert_only_transactions_fail(GOOD, twice, "took effect twice, at 8 and 9")


def test_a_change_that_no_request_explains_is_found() -> None:
    assert_only_transactions_fail(
        GOOD, {**LOG, 18: (KeyValue(ONE, b"x", 3, 18, 5),)}, "no request explains"
    )


def test_an_order_that_contradicts_real_time_is_found() -> None:
    stale = replace(READ, saw="a")
    assert_only_transactions_fail(
        (*GOOD[:4], stale, *GOOD[5:]), LOG, "not hold that value at index 8 or later"
    )
    early = replace(REFUSED, begin=1.15, end=1.17)
    assert_only_transactions_fail(
        (*GOOD[:2], *GOOD[3:], early), LOG, "took effect at index 7, but was invoked after"
    )


def test_a_response_with_the_wrong_state_is_found() -> None:
    wrong = transaction(
        0.6, SWAP_AGAIN, 7, Done(1, (KeyValue(ONE, b"a", 1, 5, 5),)), succeeded=False
    )

    assert_only_transactions_fail((*GOOD[:2], wrong, *GOOD[3:]), LOG, "at index 7; expected (")


def test_a_transaction_with_an_unknown_outcome_must_be_atomic() -> None:
    unknown = replace(PAIRED, type=EventType.INFO, response=None, index=None)
    scenario = (unknown, *GOOD[1:])
    assert faults(scenario) == {}

    found = faults(scenario, {**LOG, 5: LOG[5][1:]})

    assert found


# Leases and locks.


def assert_leases_fail(scenario: tuple[Exchange, ...], log: Log, expected: str) -> None:
    found = faults(scenario, log)
    assert expected in " ".join(found["leases"]), found


def test_a_lease_that_expired_early_is_found() -> None:
    early = replace(GOOD[-1], begin=5.8, end=5.9)

    assert_leases_fail(
        (*GOOD[:-1], early), LOG, f"lease {LEASE} of {LOCK} expired at index 14, at least 0.100 s"
    )


def test_a_lock_with_two_holders_is_found() -> None:
    assert_leases_fail(GOOD, without(LOG, 14), "acquired at index 15 while still held since 10")


def test_a_fencing_token_that_does_not_increase_is_found() -> None:
    low = acquired(7.0, b"m", 15, NEXT_LEASE, token=10)

    assert_leases_fail((*GOOD[:-1], low), LOG, "did not increase: it was 10 at index 10 and 10 at")


def test_a_write_with_a_stale_fencing_token_is_found() -> None:
    late = transaction(7.2, guarded(b"late", 10), 16, Done(1))
    log = {**LOG, 16: (KeyValue(GUARDED, b"late", 2, 16, 11),)}

    assert_leases_fail((*GOOD, late), log, f"stale fencing token 10; by then {LOCK} had token 15")


def test_a_write_under_an_expired_lease_is_found() -> None:
    request = Transaction(then=(Put(GUARDED, b"dead", lease=LEASE),))
    log = {**LOG, 16: (KeyValue(GUARDED, b"dead", 2, 16, 11, LEASE),)}

    assert_leases_fail(
        (*GOOD, transaction(7.2, request, 16, Done(1))), log, "which had ended at index 14"
    )


def test_a_released_lock_can_be_acquired_again_at_once() -> None:
    request = Transaction((Compare(LOCK, of="created", to=10),), (Put(GUARDED, b"e"), End(LEASE)))
    release = transaction(3.2, request, 14, Done(1), Done(1))
    log = {**LOG, 14: (KeyValue(GUARDED, b"e", 2, 14, 11), KeyValue(LOCK, None))}

    assert faults((*GOOD[:-1], release, replace(GOOD[-1], begin=3.4, end=3.5)), log) == {}
