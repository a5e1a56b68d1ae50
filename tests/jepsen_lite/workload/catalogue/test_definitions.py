"""Each checker agrees with a slow, literal definition on random small histories."""

import itertools
from collections import Counter
from functools import partial
from random import Random

import pytest

from jepsen_lite.checkers.registry import check_without_agreement
from jepsen_lite.outcome.verdict import Verdict
from tests.jepsen_lite.workload.catalogue.histories import (
    Op,
    history_of,
    overlapping,
    random_outcome,
    run_checker,
)

pytestmark = pytest.mark.long


def having(operations, f):
    return [op for op in operations if op.f == f]


def subsets(things):
    return (s for size in range(len(things) + 1) for s in itertools.combinations(things, size))


def linearizable(operations, state, step):
    """Try every order. `step` returns the possible next states. Indefinite operations may wait."""
    if all(op.indefinite for op in operations):
        return True
    return any(
        linearizable([other for other in operations if other is not op], after, step)
        for op in operations
        if not any(other.precedes(op) for other in operations)
        for after in step(state, op)
    )


def set_history(rng):
    operations, added = [], []
    for number in range(rng.randint(2, 7)):
        if rng.random() < 0.5:
            added.append(number)
            operations.append(Op("add", number, type=random_outcome(rng)))
        else:
            result = [element for element in added if rng.random() < 0.8]
            result += [rng.randint(0, 7)] if rng.random() < 0.1 else []
            operations.append(Op("read", result=result, type=random_outcome(rng)))
    return overlapping(rng, operations)


def ok_reads(operations):
    return [op for op in having(operations, "read") if op.ok]


def was_added(element, read, operations):
    return any(add.value == element and add.start < read.end for add in having(operations, "add"))


def is_final(read, operations):
    """Return whether the unmarked last *read* follows the adds, or has nothing left to wait for."""
    adds = having(operations, "add")
    return all((add.end if add.ok else add.start) < read.start for add in adds) or all(
        add.value in read.result for add in adds if add.type != "fail"
    )


def set_is_valid(operations):
    for read in sorted(ok_reads(operations), key=lambda read: read.end)[-1:]:
        due = {add.value for add in having(operations, "add") if add.ok and add.precedes(read)}
        is_complete = due <= set(read.result) or not is_final(read, operations)
        return is_complete and all(was_added(e, read, operations) for e in read.result)
    return True


def eventual_set_is_valid(operations):
    reads = sorted(ok_reads(operations), key=lambda read: read.start)
    for read in reads:
        if len(set(read.result)) < len(read.result):
            return False
        if not all(was_added(element, read, operations) for element in read.result):
            return False
    return not (reads and is_final(reads[-1], operations)) or all(
        set(op.result if op.f == "read" else [op.value]) <= set(reads[-1].result)
        for op in operations
        if op.ok and op.precedes(reads[-1])
    )


def each_element_is_linearizable(operations):
    def is_linearizable(element):
        def step(times, op):
            return [1] if op.f == "add" else [times] * (op.result.count(element) == times)

        adds = [op for op in operations if op.value == element and op.type != "fail"]
        return linearizable(adds + ok_reads(operations), 0, step)

    return all(map(is_linearizable, range(8)))


def counter_history(rng):
    amounts = rng.choice([(1, 2, 5), (-3, -1, 0, 2, 4)])
    operations, total = [], 0
    for _ in range(rng.randint(2, 7)):
        if rng.random() < 0.6:
            operations.append(Op("add", rng.choice(amounts), type=random_outcome(rng)))
            total += operations[-1].value * operations[-1].ok
        else:
            result = total + rng.choice([0, 0, 0, -2, -1, 1, 2])
            operations.append(Op("read", result=result, type=random_outcome(rng)))
    return overlapping(rng, operations)


def possible_counts(read, operations):
    adds = [op for op in having(operations, "add") if op.type != "fail" and op.start < read.end]
    return {
        sum(add.value for add in chosen)
        for chosen in subsets(adds)
        if all(add in chosen for add in adds if add.precedes(read))
    }


def counter_is_valid(operations):
    return all(
        min(counts := possible_counts(read, operations)) <= read.result <= max(counts)
        for read in ok_reads(operations)
    )


def converging(generate):
    """Return a generator of histories that end with a final read at each of up to three nodes."""

    def history(rng):
        operations = generate(rng)
        reads = having(operations, "read")
        for node, read in enumerate(reads[-rng.randint(1, 3) :]):
            read.extra = {"final": True, "node": node}
        return operations

    return history


def final_reads(operations):
    return [read for read in ok_reads(operations) if read.extra]


def eventual_counter_is_valid(operations):
    def sums(read):
        adds = [op for op in having(operations, "add") if op.type != "fail" and op.start < read.end]
        return [sum(add.value for add in chosen) for chosen in subsets(adds)]

    return all(
        read.result in possible_counts(read, operations) for read in final_reads(operations)
    ) and all(min(sums(read)) <= read.result <= max(sums(read)) for read in ok_reads(operations))


def g_set_is_valid(operations):
    return all(
        was_added(element, read, operations)
        for read in ok_reads(operations)
        for element in read.result
    ) and all(
        set(op.result if op.f == "read" else [op.value]) <= set(read.result)
        for read in final_reads(operations)
        for op in operations
        if op.ok and op.precedes(read)
    )


def bank_history(rng):
    def read():
        first = rng.randint(-1, 10)
        return {"0": first, "1": 10 - first + (rng.random() < 0.15)}

    reads = [Op("read", result=read(), type=random_outcome(rng)) for _ in range(4)]
    return overlapping(rng, reads)


def bank_is_valid(operations):
    reads = [read.result.values() for read in ok_reads(operations)]
    return len({sum(read) for read in reads}) <= 1 and all(min(read) >= 0 for read in reads)


def ids_history(rng):
    ids = [0, 1, "1", 1.0, True, [1], [1, 2], {"a": 1}]
    operations = [Op("generate", None, rng.choice(ids), random_outcome(rng)) for _ in range(4)]
    return overlapping(rng, operations)


def ids_are_valid(operations):
    ids = [repr(op.result) for op in operations if op.ok]
    return all(a != b for a, b in itertools.combinations(ids, 2))


def queue_history(rng):
    operations, waiting = [], []
    for number in range(rng.randint(2, 6)):
        if rng.random() < 0.5:
            waiting.append(number)
            operations.append(Op("enqueue", number, type=random_outcome(rng)))
        else:
            value = waiting.pop() if waiting and rng.random() < 0.8 else rng.randint(0, 3)
            operations.append(Op("dequeue", result=value, type=random_outcome(rng)))
    drain = Op("drain", result=[v for v in waiting if rng.random() < 0.8], start=100, end=101)
    return [*overlapping(rng, operations), drain]


def repeating_queue_history(rng):
    """Return a history that enqueues the same two values several times."""
    operations = queue_history(rng)
    for op in operations:
        if op.f == "drain":
            op.result = [value % 2 for value in op.result]
        elif op.f == "enqueue":
            op.value %= 2
        else:
            op.result %= 2
    return operations


def deliveries(operations):
    for op in operations:
        if op.ok and op.f != "enqueue":
            yield from ((value, op) for value in (op.result if op.f == "drain" else [op.result]))


def matchings(operations, enqueues):
    """Yield the enqueues that are left over, for each way to explain every delivery by one."""
    delivered = list(deliveries(operations))
    for sources in itertools.permutations(enqueues, len(delivered)):
        pairs = zip(sources, delivered, strict=True)
        if all(e.value == value and e.start < op.end for e, (value, op) in pairs):
            yield [enqueue for enqueue in enqueues if enqueue not in sources]


def unordered_queue_is_valid(operations):
    return any(True for _ in matchings(operations, having(operations, "enqueue")))


def total_queue_is_valid(operations):
    enqueues = having(operations, "enqueue")
    delivered = list(deliveries(operations))
    return Counter(e.value for e in enqueues if e.ok) <= Counter(v for v, _ in delivered) and all(
        any(e.value == value and e.start < op.end for e in enqueues) for value, op in delivered
    )


def queue_is_valid(operations):
    enqueues = [op for op in having(operations, "enqueue") if op.type != "fail"]
    hidden = sum(op.indefinite for op in having(operations, "dequeue"))
    return any(
        not having(operations, "drain") or sum(enqueue.ok for enqueue in left) <= hidden
        for left in matchings(operations, enqueues)
    )


def lock_history(rng):
    operations = []
    for number in range(rng.randint(1, 3)):
        time = 2 * number + rng.uniform(0, 3)
        for f in ["acquire"] + ["release"] * rng.choice([0, 1, 1, 1, 1, 2, 3]):
            outcome = rng.choices(["ok", "fail", "info"], [6, 1, 2])[0]
            error = rng.choice(["not-held", "refused"]) if outcome == "fail" else None
            end = time + rng.expovariate(2)
            operations.append(Op(f, {"owner": str(number)}, None, outcome, error, {}, time, end))
            time = end + rng.expovariate(2)
    return operations


def lock_is_linearizable(operations):
    def step(holder, op):
        owner = op.value["owner"]
        if op.f == "acquire":
            return [owner] * (holder is None)
        if op.type == "fail":
            return [holder] * (holder != owner)
        return [None] * (holder == owner)

    relevant = [
        o for o in operations if o.type != "fail" or (o.f, o.error) == ("release", "not-held")
    ]
    return linearizable(relevant, None, step)


# A valid history passes only if it has the evidence that these functions require.


def succeeded(operations, f):
    return [op for op in having(operations, f) if op.ok]


def set_has_evidence(operations):
    added = {add.value for add in succeeded(operations, "add")}
    last = sorted(ok_reads(operations), key=lambda read: read.end)[-1:]
    return added and any(added <= set(read.result) and is_final(read, operations) for read in last)


def full_set_has_evidence(operations, *, may_lag=True):
    last = sorted(ok_reads(operations), key=lambda read: read.start)[-1:]
    return any(read.result and (not may_lag or is_final(read, operations)) for read in last)


def g_set_has_evidence(operations):
    return any(read.result for read in final_reads(operations))


def counter_has_evidence(operations):
    adds, reads = having(operations, "add"), ok_reads(operations)
    if not having(operations, "read"):
        return succeeded(operations, "add")  # Jepsen needs no reads.
    if len(adds) <= 1:
        return reads
    return any(read.result or any(add.ok and add.precedes(read) for add in adds) for read in reads)


def eventual_counter_has_evidence(operations):
    adds = succeeded(operations, "add")
    return adds and any(
        read.result or any(add.precedes(read) for add in adds) for read in final_reads(operations)
    )


def something_was_delivered(operations):
    return list(deliveries(operations))


def lock_has_evidence(operations):
    return len({op.value["owner"] for op in operations if op.ok}) >= 2


STRICTEST = {"linearizable": True, "strict": True}

# The model, its options, a generator, and the definitions of validity and of enough evidence.
CASES = {
    "set": ("set", {}, set_history, set_is_valid, set_has_evidence),
    "set-full": ("set-full", {}, set_history, eventual_set_is_valid, full_set_has_evidence),
    "linearizable-set": (
        "set-full", STRICTEST, set_history, each_element_is_linearizable,
        partial(full_set_has_evidence, may_lag=False),
    ),
    "g-set": ("g-set", {}, converging(set_history), g_set_is_valid, g_set_has_evidence),
    "counter":
        ("counter", {"bounds_only": True}, counter_history, counter_is_valid, counter_has_evidence),
    "eventual-counter": (
        "eventual-counter", {}, converging(counter_history), eventual_counter_is_valid,
        eventual_counter_has_evidence,
    ),
    "bank": ("bank", {}, bank_history, bank_is_valid, ok_reads),
    "unique-ids":
        ("unique-ids", {}, ids_history, ids_are_valid, lambda ops: sum(op.ok for op in ops) >= 2),
    "queue": ("queue", {}, queue_history, queue_is_valid, something_was_delivered),
    "total-queue":
        ("total-queue", {}, repeating_queue_history, total_queue_is_valid, something_was_delivered),
    "unordered-queue": (
        "unordered-queue", {}, repeating_queue_history, unordered_queue_is_valid,
        something_was_delivered,
    ),
    "lock": ("lock", {}, lock_history, lock_is_linearizable, lock_has_evidence),
}  # fmt: skip


def compare(case, seeds):
    model, options, generate, is_valid, has_evidence = CASES[case]
    verdicts = Counter()
    for seed in seeds:
        repeat = f"repeat with: python -c 'from {__name__} import *; compare(\"{case}\", [{seed}])'"
        operations = generate(Random(seed))
        history, lines = history_of(operations, model)
        result = check_without_agreement(history, model, **options)
        verdicts[result.valid] += 1
        expected = Verdict.TRUE if has_evidence(operations) else Verdict.UNKNOWN
        assert result.valid is (expected if is_valid(operations) else Verdict.FALSE), repeat
        assert bool(result.findings) == (result.valid is Verdict.FALSE), repeat
        for finding in result.findings:
            proof = [lines[line] for line in finding.operations]
            assert not is_valid(proof), repeat
            assert run_checker(model, proof, **options).valid is Verdict.FALSE, repeat
    return verdicts


@pytest.mark.parametrize("count", [500])
@pytest.mark.parametrize("case", CASES)
def test_a_checker_agrees_with_its_definition_and_each_finding_is_a_proof(case, count):
    verdicts = compare(case, range(count))
    assert min(verdicts[Verdict.TRUE], verdicts[Verdict.FALSE]) >= count // 20
    assert verdicts[Verdict.UNKNOWN] or count < 500
