"""The checker of Kafka-style logs: a brute-force definition, planted anomalies and files."""

import sys
from collections import Counter
from copy import deepcopy
from itertools import count, product
from random import Random

import pytest

from jepsen_lite.checkers import check_history, load_history
from jepsen_lite.checkers.kafka.check import ANOMALIES
from jepsen_lite.history import MalformedHistory
from jepsen_lite.outcome.verdict import Verdict
from tests.jepsen_lite.workload.catalogue.histories import (
    Op,
    history_of,
    in_sequence,
    random_outcome,
    run_checker,
)

LIST = "list_committed_offsets"


def send(message, offset, outcome="ok", key="k", client=None):
    extra = {} if client is None else {"client": client}
    return Op("send", {"key": key, "msg": message}, offset, outcome, extra=extra)


def poll(start, *pairs, key="k", **extra):
    return Op("poll", {key: start}, {key: list(map(list, pairs))}, extra=extra)


def commit(offset, outcome="ok", key="k", **extra):
    return Op("commit_offsets", {key: offset}, type=outcome, extra=extra)


def listed(offset, key="k", **extra):
    return Op(LIST, [key], {} if offset is None else {key: offset}, extra=extra)


def at_the_end(node="n0"):
    return {"final": True, "node": node}


def check(operations):
    """Check *operations*. Those with the same "client" get one process."""
    history, lines = history_of(operations, "kafka")
    for operation in history.operations:
        if client := operation.invoke.extra.get("client"):
            object.__setattr__(operation.invoke, "process", client)
    return check_history(history, "kafka"), lines


# --- the definition ---------------------------------------------------------------------------


def is_valid(ops):
    """Return whether some log explains *ops*, which are on one key. Try every log."""
    sends = [op for op in ops if op.f == "send"]
    polls = [op for op in ops if op.f == "poll" and op.ok]
    mentioned = {at for op in polls for at, _ in op.result["k"]}
    choices = [
        [op.result] if op.ok else [None, *mentioned] if op.indefinite else [None] for op in sends
    ]
    for offsets in product(*choices):
        placed = [(at, op) for at, op in zip(offsets, sends, strict=True) if at is not None]
        log = dict(sorted(placed, key=lambda pair: pair[0]))
        if len(log) == len(placed) and explains(log, ops):
            return True
    return False


def explains(log, ops):
    acknowledged = [op for op in ops if op.f == "send" and op.ok]
    for one, other in product(acknowledged, repeat=2):
        is_same_client = one.extra and one.extra == other.extra
        if is_same_client and one.precedes(other) and one.result > other.result:
            return False
    commits = [op for op in ops if op.f == "commit_offsets" and op.type != "fail"]
    for op in filter(lambda op: op.ok, ops):
        if op.f == "poll":
            rest = [[at, sent.value["msg"]] for at, sent in log.items() if at >= op.value["k"]]
            got = op.result["k"]
            if got != rest[: len(got)] or any(op.precedes(log[at]) for at, _ in got):
                return False
        elif op.f == LIST and op.result:
            for at in (at for at in log if at < op.result["k"]):
                if not any(one.value["k"] >= at and not op.precedes(one) for one in commits):
                    return False
    return True


def correct_history(rng, length):
    """Return the history of a correct log with sparse offsets, and short and stale results."""
    log, commits, ops, offset = [], [], [], rng.randrange(3)
    for number in range(length):
        kind, outcome = rng.choices("spcl", [4, 4, 1, 1])[0], random_outcome(rng)
        happens = outcome == "ok" or (outcome != "fail" and rng.random() < 0.5)
        is_serial = kind == "s" and outcome == "ok" and rng.random() < 0.5
        if kind == "s":
            op = send(number, offset, outcome, client="c" if is_serial else None)
            if happens:
                log.append((offset, number))
                offset += rng.randint(1, 2)
        elif kind == "p":
            start = rng.randint(0, offset // 2 + 1)
            op = poll(start, *[one for one in log if one[0] >= start][: rng.randrange(5)])
        elif kind == "c" and log:
            op = commit(rng.choice(log)[0], outcome)
            commits += [op.value["k"]] * happens
        else:
            op = listed(rng.choice([None, 0, *commits, *(at + 1 for at in commits)]))
        slack = 0.4 if is_serial else 2.5
        op.start, op.end = number - rng.uniform(0, slack), number + rng.uniform(0, slack)
        ops.append(op)
    return ops


def damage(rng, ops):
    op = rng.choice(ops)
    if op.f == "send" and rng.random() < 0.3:
        op.type = "fail"
    elif op.f == "send":
        op.result = rng.randrange(8)
    elif op.f == LIST:
        op.result = {"k": rng.randrange(8)}
    elif op.f == "commit_offsets":
        op.type = "fail"
    elif (pairs := op.result["k"]) and rng.random() < 0.7:
        pairs.pop(rng.randrange(len(pairs) - 1 or 1))
    else:
        pairs.insert(rng.randint(0, len(pairs)), [rng.randrange(8), rng.randrange(8)])


@pytest.mark.long
@pytest.mark.parametrize("histories", [400, pytest.param(2500, marks=pytest.mark.long)])
def test_the_checker_agrees_with_the_definition(histories):
    seen = Counter()
    for seed in range(histories):
        rng = Random(seed)
        ops = correct_history(rng, rng.randint(3, 9))
        assert check(ops)[0].valid is not Verdict.FALSE, seed
        for _ in range(rng.randint(1, 2)):
            damage(rng, ops)
        result, lines = check(ops)

        assert (result.valid is not Verdict.FALSE) == is_valid(ops), seed
        seen.update([result.valid, *(found.kind for found in result.findings)])
        for found in result.findings:
            assert not is_valid(proof_in_context(ops, [lines[at] for at in found.operations])), seed
    assert seen.keys() == {*Verdict, *ANOMALIES} - {"lost-commit"}


@pytest.mark.parametrize(
    "keep, is_correct",
    [(max, True), (lambda _, new: new, True), (min, False), (lambda old, _: old, False)],
    ids=["highest", "latest", "lowest", "first"],
)
def test_a_node_may_keep_only_the_highest_commit_or_the_latest(keep, is_correct):
    kinds = set()
    for seed in range(100):
        rng, kept, late = Random(seed), {}, []
        ops = [send(at, at) for at in range(6)]
        ops.append(poll(0, *((at, at) for at in range(6))))
        for _ in range(rng.randint(1, 6)):
            client, at, outcome = rng.choice("ab"), rng.randrange(6), random_outcome(rng)
            node = "n0" if seed % 2 else client  # The nodes may share their commits, or not.
            ops.append(commit(at, outcome, client=client))
            if outcome == "ok":
                kept[node] = keep(kept.get(node, at), at)
            elif outcome != "fail" and rng.random() < 0.5:
                late.append((node, at))
        for node, at in late:
            kept[node] = keep(kept.get(node, at), at)
        ops += [listed(kept.get(node), **at_the_end(node)) for node in ("n0", "a", "b")]
        kinds |= {found.kind for found in check(in_sequence(*ops))[0].findings}
    assert kinds == (set() if is_correct else {"lost-commit"})


def proof_in_context(ops, proof):
    """Keep only the results of *proof*. Any other send or commit may have happened, or not."""
    others = [deepcopy(op) for op in ops if op not in proof and op.f in {"send", "commit_offsets"}]
    for op in others:
        op.type = "fail" if op.type == "fail" else "info"
    return proof + others


# --- examples ---------------------------------------------------------------------------------

A, B = (0, "a"), (5, "b")


def sent():
    return [send("a", 0), send("b", 5)]


@pytest.mark.parametrize(
    "kind, ops, sentence",
    [
        ("inconsistent-offsets", [send("c", 5)], 'got offset 5 for message "c"'),
        ("duplicated", [poll(5, B, (6, "b"))], "It was sent only once."),
        ("unexpected", [poll(5, B, (6, 0))], "a poll must leave it out"),
        ("failed-send", [send("c", None, "fail"), poll(6, (6, "c"))], "had no effect"),
        ("lost", [poll(0, B)], "It returned offset 5, but not offset 0."),
        ("skipped", [poll(0, A), poll(0, B)], "read from offset 0 on"),
        ("lost", [poll(0, A, **at_the_end()), poll(1, **at_the_end())], "No final poll"),
        ("lost", [poll(0, A, B), poll(0, **at_the_end())], "returned nothing"),
        ("nonmonotonic-send", [send("c", 9, client="c"), send("d", 7, client="c")], "same client"),
        ("nonmonotonic-poll", [poll(0, B, A)], "returned offset 5, and then offset 0"),
        ("nonmonotonic-poll", [poll(0, A, A)], "returned offset 0, and then offset 0"),
        ("nonmonotonic-poll", [poll(1, A, B)], "from 1 on, but returned offset 0"),
        ("uncommitted-offset", [commit(0), listed(6)], "never processes offset 5"),
        ("lost-commit", [commit(5), listed(None, **at_the_end())], "left out the key"),
        ("lost-commit", [commit(5), listed(0, **at_the_end())], "returned 0"),
    ],
)  # fmt: skip
def test_each_anomaly_is_explained(kind, ops, sentence):
    result, lines = check(in_sequence(*sent(), *ops))
    [found] = result.findings

    assert (result.valid, found.kind) == (Verdict.FALSE, kind)
    assert sentence in " ".join(found.explanation)
    assert lines[found.operations[-1]] is ops[-1]


@pytest.mark.parametrize(
    "verdict, ops",
    [
        (Verdict.TRUE, [poll(0, A)]),
        (Verdict.TRUE, [poll(0, A), send("c", 3, client="c"), send("a", 0, key="other")]),
        (Verdict.TRUE, [poll(0, A), Op("poll", {"k": 0, "x": 0}, {"k": None}), listed(0, "x")]),
        (Verdict.TRUE, [poll(0, A, B, **at_the_end()), poll(0, **at_the_end("n1"))]),
        (Verdict.TRUE, [poll(0, **at_the_end()), poll(0, A, B, **at_the_end())]),
        (Verdict.TRUE, [poll(0, A), commit(5), commit(0), listed(0, **at_the_end())]),
        (Verdict.TRUE, [poll(0, A), commit(5, "info"), listed(None, **at_the_end())]),
        (
            Verdict.TRUE,
            [poll(0, A), commit(5), listed(5, **at_the_end()), listed(None, **at_the_end("n1"))],
        ),
        (Verdict.TRUE, [poll(0, A), commit(5, "info"), listed(6)]),
        (Verdict.TRUE, [poll(0, A), commit(5), Op(LIST, ["k"], type="info", extra=at_the_end())]),
        (Verdict.UNKNOWN, [poll(0, A), poll(6, **at_the_end())]),
        (Verdict.UNKNOWN, [poll(0, A, B, **at_the_end()), poll(6, **at_the_end()), send("c", 6)]),
        (Verdict.UNKNOWN, []),
        (Verdict.UNKNOWN, [poll(0)]),
        (Verdict.UNKNOWN, [poll(0, A, **at_the_end())]),
        (
            Verdict.UNKNOWN,
            [
                poll(0, A),
                poll(0, **at_the_end()),
                Op("poll", {"k": 0}, type="info", extra=at_the_end("n1")),
            ],
        ),
    ],
)
def test_allowed_histories_pass_and_those_without_evidence_are_unknown(verdict, ops):
    assert check(in_sequence(*sent(), *ops))[0].valid is verdict


def test_a_history_without_an_acknowledged_send_is_not_a_pass():
    ops = in_sequence(send("a", None, "info"), poll(0, A))

    assert run_checker("kafka", ops).valid is run_checker("kafka", []).valid is Verdict.UNKNOWN


@pytest.mark.parametrize(
    "op, message",
    [
        (send("c", "7"), "must return an offset"),
        (send("a", 7), "messages must be unique"),
        (Op("send", 3), "the value of send must be"),
        (Op("poll", {"k": "0"}), "a map from keys to offsets"),
        (Op("poll", {"k": 0}, {"k": [1, 2]}), "lists of"),
        (Op(LIST, ["k"], [1]), "a map from keys to offsets"),
    ],
)
def test_a_value_of_the_wrong_shape_is_rejected(op, message):
    with pytest.raises(MalformedHistory, match=message):
        run_checker("kafka", in_sequence(*sent(), op))


@pytest.mark.long
@pytest.mark.parametrize("is_broken", [False, True])
def test_the_work_grows_linearly_on_one_key(is_broken):
    def steps(size):
        ops = []
        for at in range(size):
            ops += send(at, at), poll(0 if is_broken else at, (at, at)), commit(at), listed(at)
        history, _ = history_of(in_sequence(*ops), "kafka")
        lines, previous = count(), sys.gettrace()

        def trace(*_):
            next(lines)
            return trace

        sys.settrace(trace)
        try:
            check_history(history, "kafka")
        finally:
            sys.settrace(previous)
        return next(lines)

    assert steps(400) < 4.4 * steps(100)


# --- Maelstrom's files ------------------------------------------------------------------------

ASSIGN = (":assign", '["9"]', '["9"]', "")
REWIND = (*ASSIGN[:3], ", :seek-to-beginning? true")
SENDS = [(":send", f'[[:send "9" {n}]]', f'[[:send "9" [{n} {n}]]]', "") for n in (1, 2, 3)]


def polled(*offsets):
    pairs = " ".join(f"[{n} {n}]" for n in offsets)
    return (":poll", "[[:poll]]", f'[[:poll {{"9" [{pairs}]}}]]', "")


@pytest.mark.parametrize(
    "steps, kinds",
    [
        ([ASSIGN, polled(1), polled(), polled(2, 3), ASSIGN, polled(2)], []),
        ([ASSIGN, polled(1), polled(3)], ["lost"]),
        ([ASSIGN, polled(1, 2), polled(2, 3)], ["nonmonotonic-poll"]),
        ([REWIND, polled(1, 2), polled(3)], []),
        ([REWIND, polled(1, 2), polled()], ["lost"]),
    ],
)
def test_a_history_that_maelstrom_recorded(tmp_path, steps, kinds):
    lines = [
        f"{{:type {kind}, :process 0, :f {f}, :value {value}{extra}}}"
        for f, argument, result, extra in [*SENDS, *steps]
        for kind, value in ((":invoke", argument), (":ok", result))
    ]
    lines += [f"{{:type {kind}, :process 1, :f :crash}}" for kind in (":invoke", ":info")]
    (tmp_path / "history.edn").write_text("\n".join(lines))
    result = check_history(load_history(tmp_path / "history.edn", "kafka"), "kafka")

    assert [found.kind for found in result.findings] == kinds
    assert result.valid is (Verdict.FALSE if kinds else Verdict.TRUE)
