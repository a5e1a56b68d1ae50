"""The checks that account for unknown outcomes agree with brute force on small histories."""

import itertools
from random import Random

import pytest

from jepsen_lite.history import MalformedHistory
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.workload.catalogue import Bank
from tests.jepsen_lite.workload.catalogue.histories import (
    Op,
    final,
    in_sequence,
    overlapping,
    run_checker,
)
from tests.jepsen_lite.workload.catalogue.test_definitions import having, ok_reads, subsets


def any_outcome(rng):
    return rng.choices(["ok", "fail", "info", None], [8, 2, 7, 1])[0]


def ending_with(finals, rng, operations):
    for number, read in enumerate(finals):
        read.start, read.end = 100 + number, 100.5 + number
    return [*overlapping(rng, operations), *finals]


def takes_effect(op, rng):
    return rng.random() < {"ok": 0.9, "fail": 0.1}.get(op.type, 0.5)


def counter_history(rng):
    amounts, operations = rng.choice([(0, 1, 2, 5), (10, 11, 13, 17)]), []
    for _ in range(rng.randint(3, 9)):
        if rng.random() < 0.5:
            operations.append(Op("add", rng.choice(amounts), type=any_outcome(rng)))
        else:
            seen = [add.value for add in having(operations, "add") if takes_effect(add, rng)]
            operations.append(Op("read", result=sum(seen)))
    return overlapping(rng, operations) if rng.random() < 0.7 else in_sequence(*operations)


def counter_is_valid(operations):
    """Choose the adds of each read. One that was seen or acknowledged stays once it completes."""
    adds = [add for add in having(operations, "add") if add.type != "fail"]
    reads = ok_reads(operations)

    def choices(read):
        for chosen in subsets([add for add in adds if add.start < read.end]):
            has_all = all(add in chosen for add in adds if add.precedes(read))
            if has_all and sum(add.value for add in chosen) == read.result:
                yield read, chosen

    return any(
        all(
            add in later
            for (first, earlier), (second, later) in itertools.permutations(choice, 2)
            for add in earlier
            if first.precedes(second) and add.type and add.end < second.start
        )
        for choice in itertools.product(*map(choices, reads))
    )


def balances_after(transfers):
    balances = dict.fromkeys("0123", 50)
    for transfer in transfers:
        balances[transfer.value["from"]] -= transfer.value["amount"]
        balances[transfer.value["to"]] += transfer.value["amount"]
    return balances


def bank_history(*pairs):
    def history(rng):
        transfers = []
        for _ in range(rng.randint(1, 7)):
            source, destination = rng.sample(rng.choice(pairs), 2)
            order = {"from": source, "to": destination, "amount": rng.randint(1, 4)}
            transfers.append(Op("transfer", order, type=any_outcome(rng)))
        read = final("n1", balances_after(one for one in transfers if takes_effect(one, rng)))
        return ending_with([read], rng, transfers)

    return history


def bank_is_valid(operations):
    *transfers, read = operations
    acknowledged = [one for one in transfers if one.ok]
    unknown = [one for one in transfers if one.indefinite]
    return any(balances_after([*acknowledged, *some]) == read.result for some in subsets(unknown))


def queue_history(rng):
    operations = [Op("enqueue", value, type=any_outcome(rng)) for value in (1, 2)]
    for value in rng.choices((1, 2), k=rng.randint(1, 3)):
        operations.append(Op("receive", result=value, type=any_outcome(rng)))
        if operations[-1].ok and rng.random() < 0.7:
            operations.append(Op("acknowledge", value, type=any_outcome(rng)))
    drains = [final("n1", [value], "drain") for value in (1, 2) if rng.random() < 0.6]
    return in_sequence(*operations, *drains, final("n1", [], "drain"))


def queue_is_valid(operations):
    """Apply the operations in order. An indefinite acknowledge can be deferred to the end."""

    def is_legal(applied):
        held = set()
        for op in operations:
            if op.f == "enqueue" and (op.ok or op in applied):
                held.add(op.value)
            elif op.ok and op.f == "acknowledge":
                held.discard(op.value)
            elif op.ok and not held.issuperset(op.result if op.f == "drain" else [op.result]):
                return False
            elif op.f == "drain":
                held.difference_update(op.result)
        return held <= {op.value for op in having(applied, "acknowledge")}

    return any(map(is_legal, subsets([op for op in operations if op.indefinite])))


def txn(*steps, outcome="ok", at=None, error=None, **more):
    requested = [[f, key, None if f == "r" else value] for f, key, value in steps]
    extra = {"final": True, "node": at, **more} if at else {}
    return Op("txn", requested, [list(step) for step in steps], outcome, error, extra)


def register_history(rng):
    operations, values = [], [None]
    for value in range(1, rng.randint(2, 6)):
        reads = [("r", 0, rng.choice(values))] * (rng.random() < 0.6)
        operations.append(txn(*reads, ("w", 0, value), outcome=rng.choice(["ok", "ok", "info"])))
        values.append(value)
    return ending_with([txn(("r", 0, rng.choice(values)), at="n1")], rng, operations)


def register_is_durable(operations):
    """Some order of the writes ends with the final value. Only a commit orders a dirty read."""
    *writers, read = operations
    acknowledged = [one for one in writers if one.ok]
    for some in subsets([one for one in writers if not one.ok]):
        for order in itertools.permutations([*acknowledged, *some]):
            if (order[-1].result[-1][2] if order else None) == read.result[0][2] and not any(
                first.ok and second.ok and first.result[0] == ["r", 0, second.result[-1][2]]
                for first, second in itertools.combinations(order, 2)
            ):
                return True
    return False


OPENING, WEAKEST = {"opening_balance": 50}, {"consistency": "read-uncommitted"}

# The model, its options, a generator, the definition, and the share of violations to find.
CASES = {
    "counter": ("counter", {}, counter_history, counter_is_valid, 0.9),
    "bank-chain": ("bank", OPENING, bank_history("01", "12", "23"), bank_is_valid, 1),
    "bank-cycle": ("bank", OPENING, bank_history("01", "12", "20", "23"), bank_is_valid, 0.9),
    "two-step-queue": ("queue", {}, queue_history, queue_is_valid, 1),
    "registers": ("rw-register", WEAKEST, register_history, register_is_durable, 1),
}


def compare(case, count):
    """Return the number of violations, and of those that the checker found."""
    model, options, generate, is_valid, _ = CASES[case]
    violations = found = 0
    for seed in range(count):
        operations = generate(Random(seed))
        is_rejected = run_checker(model, operations, **options).valid is Verdict.FALSE
        is_wrong = not is_valid(operations)
        assert is_wrong or not is_rejected, f"seed {seed} is rejected wrongly"
        violations, found = violations + is_wrong, found + is_rejected
    return violations, found


@pytest.mark.parametrize("count", [100, pytest.param(1000, marks=pytest.mark.long)])
@pytest.mark.parametrize("case", CASES)
def test_a_check_finds_the_violations_that_brute_force_finds_and_no_others(case, count):
    violations, found = compare(case, count)
    assert count / 10 < violations < count * 0.9
    assert found >= CASES[case][-1] * violations


def kinds(model, *operations, **options):
    return [one.kind for one in run_checker(model, in_sequence(*operations), **options).findings]


def test_a_counter_must_not_fall_within_its_bounds():
    history = Op("add", 5, type="info"), Op("read", result=5), Op("add", 5), Op("read", result=5)
    assert kinds("counter", *history) == ["went-backwards"]
    assert kinds("counter", *history, bounds_only=True) == []


def test_an_unknown_add_explains_only_one_rise():
    adds = [Op("add", amount, type="info") for amount in (10, 13, 17)]
    assert kinds("counter", *adds, Op("read", result=10), Op("read", result=23)) == []
    assert kinds("counter", *adds, Op("read", result=10), Op("read", result=20)) == ["wrong-count"]


def test_a_bank_whose_reads_never_changed_does_not_pass_without_an_opening_balance():
    transfer = Op("transfer", {"from": 0, "to": 1, "amount": 1})
    history = in_sequence(Op("read", result=[5, 5]), transfer, final("n1", [5, 5]))
    assert run_checker("bank", history).valid is Verdict.UNKNOWN


def test_a_bank_with_too_many_unknown_transfers_states_what_they_hide():
    orders = [{"from": 0, "to": 1, "amount": 2**power} for power in range(40)]
    unknown = [Op("transfer", order, type="info") for order in orders]
    history = in_sequence(*unknown, Op("transfer", orders[0]), final("n1", [1, 99]))
    result = run_checker("bank", history, **OPENING)
    assert result.valid is Verdict.TRUE
    assert "1 of 1 acknowledged transfer" in result.details["incomplete"][0]


def test_a_transfer_without_an_amount_is_malformed():
    with pytest.raises(MalformedHistory, match='an integer "amount"'):
        kinds("bank", Op("transfer", {"from": 0, "to": 1}), final("n1", [50, 50]), **OPENING)


def test_one_account_is_used_and_then_rests():
    bank, rng = Bank(), Random(0)
    orders = [bank.request(rng).value for _ in range(2000)]
    for some, accounts in (orders[:250], 8), (orders[1200:], 7):
        assert len({order[side] for order in some if order for side in ("from", "to")}) == accounts


def test_a_bank_with_its_own_setup_keeps_the_small_total():
    class Uneven(Bank):
        async def setup(self, call):
            await call("open_accounts", dict.fromkeys(range(8), 0) | {0: 80})

    assert Uneven.options == {"total": 80, "accounts": 8}
    assert type("Renamed", (Bank,), {}).options == Bank.options


@pytest.mark.parametrize(
    "other_node, verdict, words",
    [
        (txn(("r", 0, [1]), at="n2"), "false", "1 acknowledged write was lost"),
        (txn(("r", 0, None), at="n2", outcome="fail", error="Refused"), "false", "was lost"),
        (txn(("r", 0, None), at="n2", outcome="fail", refusal=True), "false", "was lost"),
        (
            txn(("r", 0, None), at="n2", outcome="fail", error="RefusedStream", refusal=False),
            "unknown",
            "not every node could be read",
        ),
        (txn(("r", 0, None), at="n2", outcome="info"), "unknown", "not every node could be read"),
        (txn(("r", 0, [1, 2]), at="n2"), "unknown", "ended in different states"),
    ],
)
def test_an_append_is_lost_only_if_no_node_can_have_it(other_node, verdict, words):
    appends = txn(("append", 0, 1)), txn(("append", 0, 2))
    history = in_sequence(*appends, txn(("r", 0, [1]), at="n1"), other_node)
    result = run_checker("list-append", history, consistency="serializable")
    assert result.valid is Verdict(verdict)
    assert words in result.message


def test_a_history_in_which_no_read_saw_a_write_gets_no_plain_pass():
    load = txn(("w", 0, 1)), txn(("r", 0, None))
    assert (
        "No read returned a write"
        in run_checker("rw-register", in_sequence(*load), **WEAKEST).message
    )
    run = in_sequence(*load, txn(("r", 1, None), at="n1"))
    assert run_checker("rw-register", run, **WEAKEST).valid is Verdict.UNKNOWN
