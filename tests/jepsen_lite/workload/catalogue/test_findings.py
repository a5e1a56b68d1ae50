"""Each kind of planted anomaly gets its finding, and a history without evidence is unknown."""

import pytest

from jepsen_lite.checkers.counter import SUMS_WORK_MAX
from jepsen_lite.history import MalformedHistory
from jepsen_lite.outcome.verdict import CannotCheck, Verdict
from tests.jepsen_lite.workload.catalogue.histories import Op, final, in_sequence, run_checker


def add(value, outcome="ok"):
    return Op("add", value, type=outcome)


def read(result):
    return Op("read", result=result)


def enqueue(value, outcome="ok"):
    return Op("enqueue", value, type=outcome)


def dequeue(result, outcome="ok"):
    return Op("dequeue", result=result, type=outcome)


def drain(node, result, outcome="ok"):
    return final(node, result, "drain", outcome)


def lock(f, owner, outcome="ok", error=None):
    return Op(f, {"owner": owner}, type=outcome, error=error)


STRICT = {"strict": True}
TWO_ACCOUNTS = {"total": 10, "accounts": 2}

# The model, its options, the operations, and each finding as its kind, the positions of its
# operations, and its sentence.
ANOMALIES = [
    (
        "set", {}, [add(1), add(2), add(3), final("n1", [3]), final("n2", [])],
        ("lost", [0, 3, 4], "2 acknowledged writes were lost."),
        ("stale", [2, 3, 4],
         "1 write was still missing at some nodes at the end, but not at others."),
    ),
    (
        "set", STRICT, [add(1, "fail"), add(2), read([1, 2, 2])],
        ("unexpected", [0, 2], "Reads returned 1 element that had not been added."),
        ("duplicated", [2], "1 element appeared more than once in one read."),
    ),
    (
        "set-full", {}, [add(1, "info"), read([1]), read([])],
        ("lost", [0, 1, 2], "1 unacknowledged write was read and later lost."),
    ),
    (
        "set-full", {"linearizable": True}, [add(1), read([]), read([1])],
        ("stale", [0, 2, 1], "1 write was missing from a later read."),
    ),
    (
        "set-full", {"linearizable": True}, [add(1), read([]), final("n1", None, outcome="info")],
        ("stale", [0, 1], "1 write was missing from a later read."),
    ),
    (
        "bank", {}, [read([5, 5]), read([5, 6]), read([11, -1])],
        ("wrong-total", [0, 1], "1 of 3 reads returned a total other than 10."),
        ("negative-balance", [2], "1 of 3 reads returned a negative balance."),
    ),
    (
        "bank", {"total": 9}, [read([5, 5])],
        ("wrong-total", [0], "1 of 1 read returned a total other than 9."),
    ),
    (
        "bank", TWO_ACCOUNTS, [read({"0": 10}), read({"0": 5, "1": 5, "2": 0})],
        ("missing-account", [0], "1 of 2 reads lacked the balance of an account."),
        ("unexpected", [1], "1 of 2 reads returned an account that does not exist."),
    ),
    (
        "bank", {}, [read({"0": 10}), read({"0": None, "9": 10})],
        ("missing-account", [1], "1 of 2 reads lacked the balance of an account."),
        ("unexpected", [0, 1], "1 of 2 reads returned an account that does not exist."),
    ),
    (
        "counter", {}, [add(2), add(3), final("n1", 2), final("n2", 0)],
        ("lost", [0, 1, 2], "Acknowledged adds were lost: the counter ended 3 too low."),
    ),
    (
        "counter", {}, [add(2), final("n1", 2), final("n2", 0)],
        ("stale", [0, 2], "1 read missed adds that had been acknowledged."),
    ),
    (
        "counter", {}, [*(add(1) for _ in range(9)), read(9), read(8), read(9)],
        ("stale", [9, 10], "1 read missed adds that had been acknowledged."),
    ),
    (
        "counter", {}, [add(1, "fail"), read(1)],
        ("wrong-count", [1], "1 read returned a count that the adds cannot explain."),
    ),
    (
        "pn-counter", {}, [add(-2), add(5, "info"), final("n1", 3), final("n2", 1)],
        ("wrong-count", [0, 3], "1 read returned a count that the adds cannot explain."),
    ),
    (
        "unique-ids", {}, [Op("generate", result=n) for n in (7, 8, 7, 7)],
        ("duplicated", [0, 2], "1 ID was returned more than once."),
    ),
    (
        "queue", {},
        [enqueue(1), enqueue(2), enqueue(3, "fail"), dequeue(2), dequeue(3), drain("n1", [2]),
         drain("n1", [])],
        ("lost", [0, 6], "1 acknowledged value was lost."),
        ("unexpected", [2, 4], "The queue delivered 1 value that had not been enqueued."),
        ("duplicated", [1, 3, 5], "1 value was dequeued more than once."),
    ),
    (
        "queue", {}, [enqueue(1), enqueue(2), enqueue(3), dequeue(None, "info"), drain("n1", [])],
        ("lost", [0, 4], "At least 2 acknowledged values were lost."),
    ),
    (
        "queue", {},
        [enqueue(1), enqueue(2), Op("drain", type="info", extra={"interim": 1}), drain("n1", [])],
        ("lost", [0, 3], "At least 1 acknowledged value was lost."),
    ),
    (
        "queue", {}, [enqueue(1), drain("n1", []), drain("standby", None, "fail")],
        ("lost", [0, 1], "1 acknowledged value was lost."),
    ),
    (
        "queue", {}, [enqueue(1), Op("dequeue", type="fail", error="exhausted")],
        ("lost", [0, 1], "1 acknowledged value was lost."),
    ),
    (
        "lock", {},
        [lock("acquire", "a"), lock("acquire", "b"), lock("release", "a", "fail", "not-held")],
        ("two-owners", [0, 2, 1], "The lock was granted 1 time while another owner held it."),
        ("lost", [0, 2], "1 owner lost the lock without releasing it."),
    ),
    (
        "lock", {}, [lock("acquire", "a"), lock("acquire", "b", "info"), lock("release", "b")],
        ("two-owners", [0, 1, 2], "The lock was granted 1 time while another owner held it."),
    ),
    (
        "lock", {},
        [lock("acquire", "a"), lock("acquire", "b"), lock("release", "b"), lock("acquire", "c")],
        ("two-owners", [0, 1], "The lock was granted 2 times while another owner held it."),
    ),
    (
        "lock", {}, [lock("acquire", "a", "fail"), lock("release", "a")],
        ("unexpected", [0, 1], "1 owner released the lock without holding it."),
    ),
]  # fmt: skip


@pytest.mark.parametrize("case", ANOMALIES, ids=lambda case: f"{case[0]}-{case[3][0]}")
def test_a_planted_anomaly_is_reported_with_its_proof_and_the_worst_comes_first(case):
    model, options, operations, *expected = case
    result = run_checker(model, in_sequence(*operations), **options)
    assert result.valid is Verdict.FALSE
    found = [(f.kind, [line // 2 for line in f.operations], f.message) for f in result.findings]
    assert found == expected


@pytest.mark.parametrize(
    "model, options, operations",
    [
        ("set", {}, [add(1), add(2, "fail"), read([1, 2, 2])]),
        ("set", {}, [add(1), add(2, "info"), final("n1", [1, 2]), final("n2", [2, 1])]),
        ("set", {}, [add(1), final("n1", []), final("n1", [1])]),
        ("set-full", {}, [add(1), read([]), read([1])]),
        ("bank", {"negative_balances": True}, [read([11, -1])]),
        ("bank", {}, [read({"0": 9}), Op("transfer", {"from": 0, "to": 1}), read({"1": 9})]),
        ("g-counter", {}, [add(2), read(0), final("n1", 2)]),
        ("g-counter", {}, [add(10**30, "info"), add(1, "info"), add(0), final("n1", 10**30)]),
        ("queue", {}, [enqueue(1), enqueue(2), dequeue(None, "info"), drain("n1", [2])]),
        ("total-queue", {}, [enqueue(1), dequeue(1), dequeue(1)]),
        ("total-queue", {}, [enqueue(1), Op("drain", result=[1], type="info")]),
        ("lock", {}, [lock("acquire", "a"), lock("release", "a", "info"), lock("acquire", "b")]),
    ],
)
def test_a_history_that_its_model_allows_is_valid(model, options, operations):
    assert run_checker(model, in_sequence(*operations), **options).valid is Verdict.TRUE


@pytest.mark.parametrize(
    "model, operations",
    [
        ("set", [add(1)]),
        ("set", [add(1, "info"), read([1])]),
        ("set", [add(1), read([1]), add(2)]),
        ("set", [add(1), read([1]), final("n1", None, outcome="fail")]),
        ("set-full", [add(1, "info"), read([])]),
        ("set-full", [add(1), read([1]), final("n1", None, outcome="info")]),
        ("bank", [Op("transfer", {})]),
        ("bank", [Op("transfer", {}, type="fail"), read([5, 5])]),
        ("counter", []),
        ("g-counter", [add(1, "fail"), final("n1", 0)]),
        ("counter", [add(1), Op("read", type="info")]),
        ("pn-counter", [add(1), read(1), final("n1", None, outcome="info")]),
        ("unique-ids", [Op("generate", type="info")]),
        ("queue", [enqueue(1), enqueue(2), dequeue(1)]),
        ("queue", [enqueue(1), enqueue(2), drain("n1", [1]), drain("n2", [])]),
        ("queue", [enqueue(1), enqueue(2), Op("drain", type="info"), Op("drain", result=[])]),
        ("queue", [enqueue(1), dequeue(None, "info"), drain("n1", [])]),
        ("total-queue", []),
        ("unordered-queue", [enqueue(1)]),
        ("lock", [lock("acquire", "a"), lock("acquire", "b", "fail")]),
    ],
)
def test_a_history_without_evidence_is_unknown(model, operations):
    assert run_checker(model, in_sequence(*operations)).valid is Verdict.UNKNOWN


@pytest.mark.parametrize(
    "model, operation, reason",
    [
        ("set", read(3), "line 2: a read must return a list of elements, not 3"),
        ("bank", read({"0": "ten"}), "line 2: a read must return a map from accounts to integers"),
        ("counter", read([1]), r"line 2: a read must return an integer, not \[1\]"),
        ("counter", add(True), "line 1: the value of an add must be an integer, not true"),
        ("unique-ids", Op("generate"), "line 2: a generate must return an ID, not null"),
        ("queue", Op("drain", result=4), "line 2: a drain must return a list of values, not 4"),
        ("lock", Op("acquire"), "use the model mutex"),
        ("lock", lock("release", "a"), "must send one acquire and then its releases"),
    ],
)
def test_a_value_of_the_wrong_shape_is_rejected_with_its_line(model, operation, reason):
    with pytest.raises(MalformedHistory, match=reason):
        run_checker(model, in_sequence(operation))


@pytest.mark.parametrize("kept", [[1], {"a": 1}, 1.5, True, None])
@pytest.mark.parametrize("model", ["set", "set-full", "g-set"])
def test_the_elements_of_a_set_may_be_any_json(model, kept):
    assert run_checker(model, in_sequence(add(kept), read([kept]))).valid is Verdict.TRUE
    assert run_checker(model, in_sequence(add(kept), read([kept, 2.5]))).valid is Verdict.FALSE


def test_a_final_count_must_be_a_possible_sum_up_to_the_limit_of_the_work():
    adds = add(0), add(2, "info"), add(SUMS_WORK_MAX // 2 - 2, "info")
    assert run_checker("g-counter", in_sequence(*adds, final("n1", 1))).valid is Verdict.FALSE


def test_a_finding_lists_every_write_that_it_counts():
    result = run_checker("set", in_sequence(add(1), add(2), add(3), read([2])))
    assert result.findings[0].instances == (1, 5)


def test_a_total_that_is_not_an_integer_is_rejected():
    with pytest.raises(CannotCheck, match="the option 'total' cannot be"):
        run_checker("bank", in_sequence(read([1])), total="many")


@pytest.mark.parametrize("value", [0, 7])
def test_only_a_read_of_0_gets_the_hint_about_missing_keys(value):
    register = run_checker("register", in_sequence(Op("read", result=value)))
    transaction = Op("txn", [["r", 1, None]], [["r", 1, value]])
    [found] = run_checker("rw-register", in_sequence(transaction)).findings

    assert ("absent, not as 0" in register.message) == (value == 0)
    assert ("null, not 0" in found.explanation[-1]) == (value == 0)


@pytest.mark.parametrize("last, is_doubted", [(read([]), True), (final("n1", []), False)])
def test_a_loss_without_marked_final_reads_may_be_a_history_that_was_cut_off(last, is_doubted):
    [lost] = run_checker("set", in_sequence(add(1), last)).findings

    assert ("was cut off" in lost.explanation[-1]) == is_doubted


def test_the_proof_of_a_loss_prefers_a_value_that_was_never_delivered():
    drain = final("n1", None, f="dequeue")
    history = in_sequence(enqueue(1), enqueue(2), Op("receive", result=1), drain)

    [lost] = run_checker("queue", history).findings

    assert "added 2" in lost.explanation[0]
