"""The sentence that explains a violation: which client saw what, and why that is impossible."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, TypeAlias

import pytest

from jepsen_lite.checkers import LinearizableResult
from jepsen_lite.checkers.linearizability.calls import calls_by_key
from jepsen_lite.checkers.linearizability.linearizable import search_history
from jepsen_lite.checkers.linearizability.sentence import explain_violation
from jepsen_lite.checkers.linearizability.shrink import Core
from jepsen_lite.outcome.verdict import Verdict
from tests.jepsen_lite.history.lines import Line, encode_lines, invoke, line, parse_history

MS: Final = 1_000_000

TimedLines: TypeAlias = tuple[tuple[int, Line], tuple[int, Line]]
"""An operation's two lines, each with its time in milliseconds."""


def op(
    begin: int, end: int, process: int, f: str, value: object = None, *,
    by: tuple[str, int] = ("n1", 2), kind: str = "ok", **fields: object,
) -> TimedLines:  # fmt: skip
    """Return an operation on `x` from *begin* to *end* ms. *by* is the serving node and term."""
    node, term = by
    argument = None if f == "read" else value
    completion = line(kind, process, f, value, key="x", time=end * MS, served_by=node, term=term)
    return (
        (begin, invoke(process, f, argument, key="x", time=begin * MS)),
        (end, completion | fields),
    )


def check_operations(*operations: TimedLines) -> LinearizableResult:
    """Return the result of the linearizability check on *operations*."""
    moments = sorted((moment for one in operations for moment in one), key=lambda one: one[0])
    lines = tuple(record for _, record in moments)
    return search_history(parse_history(encode_lines(lines), "kv"))


FIRST: Final = op(0, 10, 0, "write", 1)
NEW_LEADER: Final = ("n2", 3)

SCENARIOS: Final[dict[str, tuple[Sequence[TimedLines], str]]] = {
    "a stale read": (
        (FIRST, op(20, 30, 0, "write", 2, by=NEW_LEADER), op(2030, 2040, 1, "read", 1)),
        (
            "process 1 read 1 from n1 in term 2, although process 0's write of 2 had been "
            "acknowledged by n2 in term 3, 2.0 s before that read began"
        ),
    ),
    "a read that is older than an earlier read": (
        (
            op(0, 500, 0, "write", 1),
            op(30, 40, 1, "read", 1, by=NEW_LEADER),
            op(50, 60, 2, "read", None),
        ),
        (
            "process 2 read null from n1 in term 2, although process 1 had read 1 from n2 in term "
            "3, 10.0 ms before that read began"
        ),
    ),
    "a lost write": (
        (FIRST, op(20, 30, 1, "read", None, by=NEW_LEADER)),
        (
            "process 1 read null from n2 in term 3, although process 0's write of 1 had been "
            "acknowledged by n1 in term 2, 10.0 ms before that read began"
        ),
    ),
    "a dirty read of a refused write": (
        (
            FIRST,
            op(20, 30, 2, "write", 5, kind="fail", error="no-leader"),
            op(40, 50, 1, "read", 5, by=NEW_LEADER),
        ),
        (
            "process 1 read 5 from n2 in term 3, although process 2's write of 5 was rejected by "
            'n1 in term 2 ("no-leader"), 10.0 ms before that read began'
        ),
    ),
    "a dirty read of a cas that reported a mismatch": (
        (
            FIRST,
            op(20, 30, 2, "cas", [9, 5], kind="fail", error="mismatch", observed=1),
            op(40, 50, 1, "read", 5),
        ),
        (
            "process 1 read 5 from n1 in term 2, although process 2's cas from 9 to 5 was rejected "
            'by n1 in term 2 ("mismatch"), 10.0 ms before that read began'
        ),
    ),
    "a read of a value that was never written": (
        (FIRST, op(20, 30, 1, "read", 7)),
        "process 1 read 7 from n1 in term 2, a value that was never written",
    ),
    "a read before its write": (
        (op(0, 10, 1, "read", 7), op(20, 30, 0, "write", 7)),
        "process 1 read 7 from n1 in term 2, before any write of that value was invoked",
    ),
    "two cas from one value, one after the other": (
        (FIRST, op(20, 30, 1, "cas", [1, 2]), op(45, 60, 2, "cas", [1, 3], by=NEW_LEADER)),
        (
            "process 2 replaced 1 with 3 on n2 in term 3, although process 1's cas from 1 to 2 had "
            "been acknowledged by n1 in term 2, 15.0 ms before that cas began"
        ),
    ),
    "two cas from one value, at the same time": (
        (FIRST, op(20, 30, 1, "cas", [1, 2]), op(25, 40, 2, "cas", [1, 3], by=NEW_LEADER)),
        (
            "process 2 replaced 1 with 3 on n2 in term 3, and process 1 replaced 1 with 2 on n1 in "
            "term 2, but only one of the two can have succeeded"
        ),
    ),
    "a read that only several operations together forbid": (
        (
            FIRST,
            op(5, 100, 3, "write", 2),
            op(20, 30, 2, "cas", [1, 3], kind="fail", error="mismatch"),
            op(40, 50, 1, "read", 1),
        ),
        "process 1 read 1 from n1 in term 2, but the listed operations have no valid order",
    ),
    "a delete that was undone": (
        (FIRST, op(20, 30, 1, "delete", by=NEW_LEADER), op(530, 540, 2, "read", 1)),
        (
            "process 2 read 1 from n1 in term 2, although process 1's delete had been acknowledged "
            "by n2 in term 3, 500.0 ms before that read began"
        ),
    ),
    "a mismatch that observed a deleted value": (
        (
            FIRST,
            op(20, 30, 1, "delete", by=NEW_LEADER),
            op(40, 50, 2, "cas", [None, 3], kind="fail", error="mismatch", observed=1),
        ),
        (
            "process 2's cas found 1 instead of null on n1 in term 2, although process 1's delete "
            "had been acknowledged by n2 in term 3, 10.0 ms before that cas began"
        ),
    ),
    "a mismatch that missed the current value": (
        (FIRST, op(40, 50, 2, "cas", [1, 3], kind="fail", error="mismatch")),
        (
            "process 2's cas did not find 1 on n1 in term 2, although process 0's write of 1 had "
            "been acknowledged by n1 in term 2, 30.0 ms before that cas began"
        ),
    ),
}


@pytest.mark.parametrize("case", SCENARIOS)
def test_a_violation_is_explained_in_one_sentence(case: str) -> None:
    operations, sentence = SCENARIOS[case]

    result = check_operations(*operations)

    assert result.valid is Verdict.FALSE
    assert result.violation is not None
    assert result.violation.sentence == f'key "x": {sentence}'
    assert result.violation.confirmed
    assert result.message == f"Not linearizable: {result.violation.sentence}."


def test_the_sentence_omits_nodes_and_terms_that_were_not_recorded() -> None:
    lines = [record for one in (FIRST, op(20, 30, 1, "read", None)) for _, record in one]
    bare = [
        {name: value for name, value in record.items() if name not in {"served_by", "term", "key"}}
        for record in lines
    ]

    result = search_history(parse_history(encode_lines(tuple(bare)), "register"))

    assert result.message == (
        "Not linearizable: process 1 read null, although process 0's write of 1 had been "
        "acknowledged, 10.0 ms before that read began."
    )


def test_the_sentence_omits_the_duration_if_time_went_backwards() -> None:
    (_, began), (_, ended) = op(0, 10, 0, "write", 1)
    late = {"time": 99 * MS}

    result = check_operations(((0, began), (10, ended | late)), op(20, 30, 1, "read", None))

    assert "acknowledged by n1 in term 2 before that read began" in result.message


def test_a_rejected_write_whose_value_was_read_is_added_to_the_proof() -> None:
    refused = op(20, 30, 2, "write", 5, kind="fail", error="no-leader")

    seen = check_operations(FIRST, refused, op(40, 50, 1, "read", 5)).violation
    unseen = check_operations(FIRST, refused, op(40, 50, 1, "read", 7)).violation

    assert seen is not None
    assert seen.refused is not None
    assert (seen.refused.process, seen.refused.invoked_at) == (2, 3)
    assert seen.to_json()["refused"] is not None
    assert unseen is not None
    assert unseen.refused is None


def test_a_rejected_write_is_not_blamed_for_a_value_that_another_process_wrote() -> None:
    refused = op(0, 10, 2, "write", 1, kind="fail", error="no-leader")

    result = check_operations(
        refused,
        *(op(20, 30, 0, "write", 1), op(40, 50, 0, "write", 2), op(60, 70, 1, "read", 1)),
    )

    assert result.violation is not None
    assert result.violation.refused is None
    assert "write of 2 had been acknowledged" in result.message


def test_a_rejected_write_is_not_blamed_for_a_read_of_another_key() -> None:
    lines = [
        record | {"key": key}
        for key, one in (
            ("y", op(0, 10, 2, "write", 5, kind="fail", error="no-leader")),
            ("x", op(20, 30, 1, "read", 5)),
        )
        for _, record in one
    ]

    result = search_history(parse_history(encode_lines(tuple(lines)), "kv"))

    assert "read 5 from n1 in term 2, a value that was never written" in result.message


def test_the_sentence_names_the_earlier_operation_that_conflicts_with_the_read() -> None:
    lines = [
        record
        for one in (
            FIRST,
            *(op(20, 30, 0, "write", 2), op(40, 50, 1, "read", 1), op(60, 70, 2, "read", 1)),
        )
        for _, record in one
    ]
    calls = calls_by_key(parse_history(encode_lines(tuple(lines)), "kv").operations)["x"]
    core = Core(dict(enumerate(call for call, _ in calls)), culprit=3, confirmed=None)

    sentence = explain_violation(calls, core, ())

    assert (
        "process 2 read 1 from n1 in term 2, although process 0's write of 2 had been" in sentence
    )
