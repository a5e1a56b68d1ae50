"""The full result of each kind of check matches the recorded one in `reports.txt`.

Other tests check the verdicts. These check the explanations and the details. `pytest --rewrite`
records the results again. Read the differences before you commit them.
"""

import json
from functools import partial
from pathlib import Path

from jepsen_lite.checkers import check_history, check_model
from jepsen_lite.checkers.availability import check_availability, with_availability
from jepsen_lite.history import MalformedHistory
from jepsen_lite.outcome.verdict import CannotCheck
from tests.jepsen_lite.checkers.test_any_model import history, queue
from tests.jepsen_lite.checkers.transactions.notation import check
from tests.jepsen_lite.checkers.transactions.test_anomalies import PLANTED, check_values
from tests.jepsen_lite.checkers.transactions.test_version_order import CROSSED, after_two_writes
from tests.jepsen_lite.history.lines import did, invoke, ok
from tests.jepsen_lite.workload.catalogue.histories import (
    Op,
    final,
    history_of,
    in_sequence,
    run_checker,
)
from tests.jepsen_lite.workload.catalogue.test_findings import (
    ANOMALIES,
    add,
    dequeue,
    enqueue,
    lock,
    read,
)

FILE = Path(__file__).with_name("reports.txt")


def write(value, outcome="ok"):
    return Op("write", value, type=outcome)


def cas(old, new, outcome="ok"):
    return Op("cas", [old, new], type=outcome, error="mismatch" if outcome == "fail" else None)


def keyed(key, *operations):
    return [Op(op.f, [key, op.value], op.result and [key, op.result], op.type) for op in operations]


# The model, its options, and operations that run one after another.
SEQUENCES = [
    *(case[:3] for case in ANOMALIES),
    ("set", {}, [add(1), add(2), read([1, 2])]),
    ("set", {}, [add(1), read([1]), add(2)]),
    ("set", {}, [read([7]), add(7), read([7, 8])]),
    ("set-full", {}, [add(1), read([]), read([1])]),
    ("set", {}, [*keyed("a", add(1), read([1])), *keyed("b", add(1), add(2), read([2]))]),
    ("counter", {}, [*keyed("a", add(1), read(1)), *keyed("b", add(1))]),
    ("counter", {}, [*(add(1) for _ in range(8)), add(2, "info"), read(7)]),
    ("g-counter", {}, [add(2), read(5), final("n1", 2)]),
    ("g-counter", {}, [add(2), read(2)]),
    ("g-counter", {}, [add(2), read(0), read(2)]),
    ("g-counter", {}, [add(2), read(2), add(1)]),
    ("bank", {}, [read([5, 5]), Op("transfer", {"from": 0, "to": 1}), read([4, 6])]),
    ("bank", {}, [read([5, 5]), read([5, 6]), read([5, 8])]),
    ("unique-ids", {}, [Op("generate", result=1), Op("generate", result=2)]),
    ("echo", {}, [Op("echo", "a"), Op("echo", "b", type=None)]),
    ("echo", {}, [Op("echo", "a", "b"), Op("echo", "c", type="fail", error="busy")]),
    ("queue", {}, [enqueue(1), enqueue(2), dequeue(1), dequeue(None, "info")]),
    ("queue", {}, [enqueue(1), enqueue(2), dequeue(1)]),
    ("total-queue", {}, [enqueue(1), dequeue(1), dequeue(1)]),
    ("total-queue", {}, [enqueue(1), dequeue(1), enqueue(1), dequeue(None)]),
    ("unordered-queue", {}, [dequeue(1), enqueue(1)]),
    ("unordered-queue", {}, [enqueue(1), dequeue(1)]),
    ("lock", {}, [lock("acquire", "a"), lock("release", "a"), lock("acquire", "b")]),
    ("lock", {}, [lock("acquire", "a"), lock("release", "a"), lock("release", "a")]),
    ("echo", {}, [Op("echo", [1, 2], "x")]),
    ("total-queue", {}, [dequeue(None), enqueue(1)]),
    ("register", {"ignore_null_reads": True}, [write(1, None), write(2), read(None), read(2)]),
    ("mutex", {}, [Op("acquire"), Op("release"), Op("acquire")]),
    ("mutex", {}, [Op("acquire"), Op("acquire", type="info"), Op("acquire")]),
    ("multi-register", {}, [Op("txn", [["r", "x", None]], [["r", "x", 0]])]),
    (
        "multi-register",
        {"initial": {"x": 0}},
        [Op("txn", [["r", "x", 0], ["w", "x", 1], ["r", "x", 1]])],
    ),
    ("multi-register", {}, [Op("txn", [["x"]])]),
    ("register", {}, [write(1)]),
    ("register", {}, [write(1), write(2, "info"), read(1)]),
    ("register", {}, [write(1), write(2), read(1), read(2)]),
    ("register", {}, [write(1), write(2), final("n1", 1)]),
    ("register", {}, [write(1, "fail"), read(1)]),
    ("register", {"initial": 0}, [read(0), write(1), read(0)]),
    ("register", {"ignore_null_reads": True}, [write(1), read(None), read(2)]),
    ("register", {"mutants": 3}, [write(1), read(1), write(2), read(2)]),
    ("register", {"budget": 1}, [write(1), read(1), write(2), read(2), write(3), read(3)]),
    ("register", {"size": 1}, [write(1)]),
    ("cas-register", {}, [write(1), cas(1, 2, "fail")]),
    ("cas-register", {}, [write(1), cas(1, 2), cas(1, 3)]),
    ("cas-register", {}, [*keyed("a", write(1), read(1)), *keyed("b", write(1), read(2))]),
]

LISTS = [
    ("a+1, a=711", "read-uncommitted"),
    ("a+1, a=", "snapshot-isolation"),
    ("a+1 b+2, a+2 b+1, a+3, a=12 b=12, a=3", "read-uncommitted"),
    ("a+1 b+2, a+2 b+1 a+3, a+4 a+5 a+6 a+7 a+8 a+9, a=123456789 b=12", "read-uncommitted"),
    ("a+1 a+3 b+2, a+2 b+1, a=1 b=12", "read-uncommitted"),
]

REGISTERS = [
    ("serializable", "a:1, a=2 b=3"),
    ("serializable", "fail a:1, b:1 b:2, a=1 b=1"),
    ("serializable", "a=1 a:1, a:2 a=1"),
    ("serializable", "a:1, a=1 a:2, a=1 a:3"),
    ("serializable", "info a:1 b:1, a= b=1"),
    ("serializable", "info a:1 b:1, a:2 b:2, a=1 b=2"),
    ("serializable", ", ".join(CROSSED)),
    ("snapshot-isolation", "a= b:1 c:1, b= a:1 c:2"),
    ("consistent-view", "a:1 b:1, a:2 b:2, a=1 b=2"),
    ("consistent-view", "a:1, b:1, a=1 b=, a= b=1"),
    ("read-uncommitted", "a:1 b=2 b:3, b:2 a=1 a:4"),
    ("read-committed", "a:1, a=1"),
    ("strict-serializable", "p0 a:1, p0 a:2, p0 a=1"),
    ("strict-serializable", "a:1, a:2, a=1"),
    ("snapshot", "a:1"),
]


def available(share):
    requests = [Op("generate", result=1), Op("generate", result=2), Op("generate", type="info")]
    in_sequence(*requests)
    operations = history_of(requests, "unique-ids")[0].operations
    return with_availability(run_checker("unique-ids", requests), operations, share)


def keyed_registers():
    transactions = [Op("txn", ["k", [step]]) for step in (["w", "x", 1], ["r", "x", 1])]
    return run_checker("rw-register", in_sequence(*transactions), consistency="read-committed")


def cases():
    for model, options, operations in SEQUENCES:
        yield (
            model,
            lambda m=model, o=options, ops=operations: run_checker(m, in_sequence(*ops), **o),
        )
    for _, text, level, _ in [*PLANTED, ("", "a+1 b+1, a+2, a= b=1, a+3 c+1, c+2", "pl-2+", "")]:
        yield text, partial(check, *text.split(","), consistency=level)
    for text, level in LISTS:
        yield text, partial(check, *text.split(","), consistency=level)
    yield "keyed", keyed_registers
    yield "unread", partial(check, "a+1", "a+2", "a=", consistency="snapshot-isolation")
    for level, text in REGISTERS:
        yield text, partial(check, *text.split(","), model="rw-register", consistency=level)
    yield "1, 2, 1", partial(check_history, after_two_writes(1, 2, 1), "rw-register")
    yield "a wrong step", partial(check_values, [["w", 1, 1]])
    pushes = [one(at, "push", at) for one in (invoke, ok) for at in range(3)]
    impossible = history(*pushes, *did(9, "pop", 9))
    yield "own model", partial(check_model, impossible, queue, ())
    yield "own model", partial(check_model, impossible, queue, (), budget=3)
    yield "own model", partial(check_model, impossible, queue, None)
    yield "availability", partial(available, 1)
    yield "availability", partial(available, 0.5)
    yield "availability", partial(check_availability, (), 1)


def report(run):
    try:
        result = run()
    except (CannotCheck, MalformedHistory) as error:
        yield f"{type(error).__name__}: {error}"
        return
    yield f"{result.name} is {result.valid.value}: {result.message}"
    yield json.dumps(result.details)
    for finding in result.findings:
        yield f"{finding.kind} at {finding.operations} of {finding.instances}: {finding.message}"
        yield from (f"  {line}" for line in (*finding.explanation, *finding.cycle))


def test_every_report_is_as_recorded(request):
    text = "".join("\n".join((f"# {name}", *report(run), "\n")) for name, run in cases())
    if request.config.getoption("--rewrite"):
        FILE.write_text(text, "utf-8")

    assert text.splitlines() == FILE.read_text("utf-8").splitlines()
