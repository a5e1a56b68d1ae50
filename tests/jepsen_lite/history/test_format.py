"""The meaning of the history format. Each of its rules has a case with the expected verdict."""

from __future__ import annotations

import pickle
from dataclasses import replace
from typing import Final

import pytest

from jepsen_lite.checkers.linearizability.linearizable import search_history
from jepsen_lite.history import Event, EventType, History, Operation
from jepsen_lite.history.models import REGISTER
from jepsen_lite.outcome.verdict import Verdict
from tests.jepsen_lite.history.lines import (
    Line,
    did,
    encode_lines,
    fail,
    info,
    invoke,
    ok,
    parse_history,
    verdict,
)

TRUE, FALSE = Verdict.TRUE, Verdict.FALSE

VALUES: Final[dict[str, tuple[str, Verdict, tuple[Line, ...]]]] = {
    "a register starts null": ("register", TRUE, did(0, "read", None)),
    "a register starts without a value": ("register", FALSE, did(0, "read", 0)),
    "a read sees the integer that was written": (
        "register",
        TRUE,
        (*did(0, "write", 1), *did(0, "read", 1)),
    ),
    "a string is a value": ("register", TRUE, (*did(0, "write", "a"), *did(0, "read", "a"))),
    "the empty string is a value, and not null": (
        "register",
        FALSE,
        (*did(0, "write", ""), *did(0, "read", None)),
    ),
    "zero is a value, and not null": (
        "register",
        FALSE,
        (*did(0, "write", 0), *did(0, "read", None)),
    ),
    "an integer and a string with the same digits differ": (
        "register",
        FALSE,
        (*did(0, "write", 1), *did(0, "read", "1")),
    ),
    "an integer may be far beyond 64 bits": (
        "register",
        TRUE,
        (*did(0, "write", 10**300), *did(0, "read", 10**300)),
    ),
    "integers beyond a float's precision differ": (
        "register",
        FALSE,
        (*did(0, "write", 2**60), *did(0, "read", 2**60 + 1)),
    ),
    "an integer equals the same number as a float": (
        "register",
        FALSE,
        (*did(0.0, "write", 1.0), *did(0, "write", 2), *did(0, "read", 1)),
    ),
    "a float is exact up to 2**53": (
        "register",
        TRUE,
        (*did(0, "write", 2**53), *did(0, "read", 2.0**53)),
    ),
    "a cas replaces what it expects": (
        "cas-register",
        TRUE,
        (*did(0, "write", 1), *did(0, "cas", [1, 2]), *did(0, "read", 2)),
    ),
    "a cas that expects another value cannot succeed": (
        "cas-register",
        FALSE,
        (*did(0, "write", 1), *did(0, "cas", [3, 2])),
    ),
    "a cas that expects null creates the value": (
        "cas-register",
        TRUE,
        (*did(0, "cas", [None, 2]), *did(0, "read", 2)),
    ),
    "a cas that expects null cannot replace a value": (
        "cas-register",
        FALSE,
        (*did(0, "write", 1), *did(0, "cas", [None, 2])),
    ),
    "a cas may set the value that it expects": (
        "cas-register",
        TRUE,
        (*did(0, "write", 1), *did(0, "cas", [1, 1]), *did(0, "read", 1)),
    ),
    "a cas to the value that it expects has still seen it": (
        "cas-register",
        FALSE,
        (*did(0, "write", 2), *did(0, "cas", [1, 1])),
    ),
    "a delete sets null": (
        "kv",
        TRUE,
        (*did(0, "write", 1, key="x"), *did(0, "delete", key="x"), *did(0, "read", None, key="x")),
    ),
    "a delete of a missing key succeeds": (
        "kv",
        TRUE,
        (*did(0, "delete", key="x"), *did(0, "delete", key="x"), *did(0, "read", None, key="x")),
    ),
    "a deleted value cannot be read": (
        "kv",
        FALSE,
        (*did(0, "write", 1, key="x"), *did(0, "delete", key="x"), *did(0, "read", 1, key="x")),
    ),
    "keys are independent": (
        "kv",
        FALSE,
        (*did(0, "write", 1, key="x"), *did(0, "read", 1, key="y")),
    ),
    "an integer key and a string key with the same digits differ": (
        "kv",
        FALSE,
        (*did(0, "write", 1, key=7), *did(0, "read", 1, key="7")),
    ),
    "each key starts null": (
        "kv",
        TRUE,
        (*did(0, "write", 1, key="x"), *did(0, "read", None, key="y")),
    ),
}

OUTCOMES: Final[dict[str, tuple[str, Verdict, tuple[Line, ...]]]] = {
    "the order of lines is the order of time, whatever `time` says": (
        "register",
        FALSE,
        (
            *(invoke(0, "write", 1, time=5), ok(0, "write", 1, time=6)),
            *(invoke(0, "read", time=1), ok(0, "read", None, time=2)),
        ),
    ),
    "two operations that overlap may take either order": (
        "register",
        TRUE,
        (invoke(0, "write", 1), invoke(1, "read"), ok(1, "read", None), ok(0, "write", 1)),
    ),
    "a write that failed had no effect": (
        "register",
        FALSE,
        (invoke(0, "write", 1), fail(0, "write", 1), *did(1, "read", 1)),
    ),
    "a write that failed had no effect, whatever its error": (
        "register",
        FALSE,
        (invoke(0, "write", 1), fail(0, "write", 1, error="mismatch"), *did(1, "read", 1)),
    ),
    "an error may be anything": (
        "register",
        FALSE,
        (invoke(0, "write", 1), fail(0, "write", 1, error=["http", 503]), *did(1, "read", 1)),
    ),
    "a delete that failed had no effect": (
        "kv",
        FALSE,
        (
            *did(0, "write", 1, key="x"),
            *(invoke(0, "delete", key="x"), fail(0, "delete", key="x", error="no-leader")),
            *did(0, "read", None, key="x"),
        ),
    ),
    "a read that failed saw nothing": (
        "register",
        TRUE,
        (*did(0, "write", 1), invoke(0, "read"), fail(0, "read", error="no-leader")),
    ),
    "a process continues after a failure": (
        "register",
        TRUE,
        (invoke(0, "write", 1), fail(0, "write", 1), *did(0, "write", 2), *did(0, "read", 2)),
    ),
    "a write of unknown outcome may have happened": (
        "register",
        TRUE,
        (invoke(0, "write", 1), info(0, "write", 1, error="timeout"), *did(1, "read", 1)),
    ),
    "a write of unknown outcome may happen at any later time": (
        "register",
        TRUE,
        (
            *(invoke(0, "write", 1), info(0, "write", 1)),
            *did(1, "write", 2),
            *did(1, "read", 2),
            *did(1, "read", 1),
        ),
    ),
    "a write of unknown outcome may never happen": (
        "register",
        TRUE,
        (invoke(0, "write", 1), info(0, "write", 1), *did(1, "read", None)),
    ),
    "a write of unknown outcome happens once at most": (
        "register",
        FALSE,
        (
            *(invoke(0, "write", 1), info(0, "write", 1)),
            *did(1, "read", 1),
            *did(1, "write", 2),
            *did(1, "read", 1),
        ),
    ),
    "a write of unknown outcome does not happen before it was invoked": (
        "register",
        FALSE,
        (*did(1, "read", 1), invoke(0, "write", 1), info(0, "write", 1)),
    ),
    "an operation that never completes has an unknown outcome": (
        "register",
        TRUE,
        (invoke(0, "write", 1), *did(1, "read", None), *did(1, "read", 1)),
    ),
    "a cas of unknown outcome may have happened": (
        "cas-register",
        TRUE,
        (invoke(0, "cas", [None, 1]), info(0, "cas", [None, 1]), *did(1, "read", 1)),
    ),
    "a cas of unknown outcome happens only if the old value matches": (
        "cas-register",
        FALSE,
        (invoke(0, "cas", [7, 1]), info(0, "cas", [7, 1]), *did(1, "read", 1)),
    ),
    "a cas of unknown outcome saw nothing, whatever its error": (
        "cas-register",
        TRUE,
        (*did(1, "write", 1), invoke(0, "cas", [1, 2]), info(0, "cas", [1, 2], error="mismatch")),
    ),
    "a read of unknown outcome saw nothing": (
        "register",
        TRUE,
        (*did(1, "write", 1), invoke(0, "read"), info(0, "read")),
    ),
}


def _failed_cas(now: int | None, expected: int | None, **fields: object) -> tuple[Line, ...]:
    """Return the lines of a cas that failed while the value was definitely *now*."""
    before = () if now is None else did(1, "write", now)
    value = [expected, 9]
    return (*before, invoke(0, "cas", value), fail(0, "cas", value, **fields))


MISMATCHES: Final[dict[str, tuple[Verdict, tuple[Line, ...]]]] = {
    "a cas that failed saw nothing": (TRUE, _failed_cas(1, 1)),
    "a cas that failed by any other error saw nothing": (TRUE, _failed_cas(1, 1, error="busy")),
    "only the exact string means a mismatch": (TRUE, _failed_cas(1, 1, error=["mismatch"])),
    "observed is ignored after another error": (TRUE, _failed_cas(1, 1, error="busy", observed=5)),
    "an invalid observed is ignored after another error": (
        TRUE,
        _failed_cas(1, 1, error="busy", observed=[True]),
    ),
    "a mismatch saw a value other than old": (TRUE, _failed_cas(1, 2, error="mismatch")),
    "a mismatch is impossible if the old value matches": (
        FALSE,
        _failed_cas(1, 1, error="mismatch"),
    ),
    "a mismatch that expected null saw a value": (TRUE, _failed_cas(1, None, error="mismatch")),
    "a mismatch that expected null cannot have seen null": (
        FALSE,
        _failed_cas(None, None, error="mismatch"),
    ),
    "a mismatch saw exactly what it observed": (
        TRUE,
        _failed_cas(1, 2, error="mismatch", observed=1),
    ),
    "a mismatch cannot have observed another value": (
        FALSE,
        _failed_cas(1, 2, error="mismatch", observed=3),
    ),
    "null can be observed": (
        TRUE,
        _failed_cas(None, 2, error="mismatch", observed=None),
    ),
    "null cannot be observed if there is a value": (
        FALSE,
        _failed_cas(1, 2, error="mismatch", observed=None),
    ),
    "a mismatch that observed the very value it expected contradicts itself": (
        FALSE,
        _failed_cas(1, 1, error="mismatch", observed=1),
    ),
    "a mismatch leaves the value as it is": (
        FALSE,
        (*_failed_cas(1, 2, error="mismatch"), *did(0, "read", 9)),
    ),
}

IGNORED: Final[dict[str, tuple[Line, ...]]] = {
    "unknown fields": (
        invoke(0, "write", 1, node="n1", attempts=3, nested={"value": [2]}),
        ok(0, "write", 1, observed=4, index=17),
        *did(0, "read", 1, term=None),
    ),
    "lines of the nemesis, whatever they hold": (
        {"process": "nemesis"},
        {"process": "nemesis", "type": "strike", "f": "kill", "value": ["n1"], "time": "noon"},
        *did(0, "write", 1),
        {"process": "nemesis", "type": "ok", "f": "write", "value": 2, "time": -1},
        *did(0, "read", 1),
    ),
    "fields of any type that the verdict does not need": (
        invoke(0, "write", 1, time="noon", error="none"),
        ok(0, "write", 1, time=1.5, error="", took=float("nan"), more=float("-inf")),
        *(invoke(0, "read", 7, time=1 << 63), ok(0, "read", 1, time=None)),
        *(invoke(0, "read"), fail(0, "read", 7, time=True)),
    ),
    "missing times, and fields that a completion need not repeat": (
        {"process": 0, "type": "invoke", "f": "write", "value": 1},
        {"process": 0, "type": "ok"},
        {"process": 0, "type": "invoke", "f": "write", "value": 2},
        {"process": 0, "type": "fail", "value": None},
        {"process": 0, "type": "invoke", "f": "read"},
        {"process": 0, "type": "ok", "value": 1},
    ),
    "a null error, and a null key where there are no keys": (
        invoke(0, "write", 1, error=None, key=None),
        ok(0, "write", 1, error=None),
        *did(0, "read", 1),
    ),
}


@pytest.mark.parametrize("case", VALUES)
def test_each_value_means_what_the_format_says(case: str) -> None:
    model, expected, lines = VALUES[case]

    assert verdict(model, *lines) is expected


@pytest.mark.parametrize("case", OUTCOMES)
def test_each_outcome_means_what_the_format_says(case: str) -> None:
    model, expected, lines = OUTCOMES[case]

    assert verdict(model, *lines) is expected


@pytest.mark.parametrize("case", MISMATCHES)
def test_each_mismatch_means_what_the_format_says(case: str) -> None:
    expected, lines = MISMATCHES[case]
    keyed = [one | {"key": "x"} for one in lines]

    assert verdict("cas-register", *lines) is expected
    assert verdict("kv", *keyed) is expected


@pytest.mark.parametrize("case", IGNORED)
def test_data_that_the_format_does_not_define_is_ignored(case: str) -> None:
    lines = IGNORED[case]

    assert verdict("register", *lines) is TRUE
    assert verdict("register", *lines, *did(0, "read", 2)) is FALSE


def test_a_process_with_an_unknown_outcome_is_replaced_by_a_new_one() -> None:
    lines = invoke(0, "write", 1), info(0, "write", 1), *did(1, "read", 1)

    assert verdict("register", *lines) is TRUE


def test_an_integer_and_a_string_name_different_processes() -> None:
    lines = invoke(1, "write", 1), invoke("1", "read"), ok("1", "read", None), ok(1, "write", 1)

    assert verdict("register", *lines) is TRUE


def test_time_that_goes_backwards_only_causes_a_warning() -> None:
    lines = (
        *(invoke(0, "write", 1, time=10), ok(0, "write", 1, time=5)),
        *(invoke(0, "read", time=6), ok(0, "read", 1, time=3)),
    )

    result = search_history(parse_history(encode_lines(lines), "register"))

    assert result.valid is TRUE
    (warning,) = result.warnings
    assert warning.startswith("time goes backwards at line 2 and 1 more; line order is used")


def test_there_is_no_warning_if_time_does_not_go_backwards() -> None:
    assert not parse_history(encode_lines(did(0, "write", 1)), "register").warnings


def test_events_and_operations_are_compared_copied_and_pickled_by_value():
    event = Event(process=0, type=EventType.INVOKE, f="write", value=1, time=0)
    (operation,) = History.of([event], REGISTER).operations

    assert operation == Operation(event, 1) == pickle.loads(pickle.dumps(operation))
    assert replace(operation, invoke=replace(event, value=2)) != operation
    with pytest.raises(TypeError):  # They were never hashable, because `extra` is a mapping.
        hash(operation)
