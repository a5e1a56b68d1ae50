"""The error for a malformed history gives the line number, and says what was expected."""

from __future__ import annotations

from typing import Any, Final

import pytest

from jepsen_lite.history import Event, EventType, History, MalformedHistory
from jepsen_lite.history.decoding import DIGITS_MAX
from jepsen_lite.history.models import REGISTER
from jepsen_lite.history.records import NESTING_MAX, RECORD_MAX
from tests.jepsen_lite.history.lines import (
    Line,
    did,
    encode_lines,
    fail,
    info,
    invoke,
    line,
    ok,
    parse_history,
    refusal,
    refusal_of_text,
)

A_WRITE: Final = did(0, "write", 1)

INVALID_FIELDS: Final[dict[str, tuple[str, Line, str]]] = {
    "a cas of a register": (
        "register",
        invoke(0, "cas", [1, 2]),
        'the register model has no operation "cas"; it supports read, write',
    ),
    "a delete of a register": (
        "register",
        invoke(0, "delete"),
        'the register model has no operation "delete"; it supports read, write',
    ),
    "a delete of a cas-register": (
        "cas-register",
        invoke(0, "delete"),
        'the cas-register model has no operation "delete"; it supports cas, read, write',
    ),
    "an operation that no model has": (
        "kv",
        invoke(0, "append", 1, key="x"),
        'the kv model has no operation "append"; it supports cas, delete, read, write',
    ),
    "a key of a register": (
        "register",
        invoke(0, "write", 1, key="x"),
        "the register model does not allow the field 'key'",
    ),
    "a key of a cas-register": (
        "cas-register",
        invoke(0, "write", 1, key="x"),
        "the cas-register model does not allow the field 'key'",
    ),
    "an operation without a key": (
        "kv",
        invoke(0, "write", 1),
        "the kv model requires the field 'key'",
    ),
    "a null key": ("kv", invoke(0, "read", key=None), "the kv model requires the field 'key'"),
    "a boolean key": (
        "kv",
        invoke(0, "read", key=True),
        "key must be a string or an integer, not true",
    ),
    "a float as key": (
        "kv",
        invoke(0, "read", key=1.5),
        "key must be a string or an integer, not 1.5",
    ),
    "a list as key": ("kv", invoke(0, "read", key=["x"]), "key must be a string or an integer"),
    "a write of null": (
        "register",
        invoke(0, "write", None),
        "a write's value must be an integer or a string, not null",
    ),
    "a write of a boolean": (
        "register",
        invoke(0, "write", True),
        "a write's value must be an integer or a string, not true",
    ),
    "a write of a float": (
        "register",
        invoke(0, "write", 1.5),
        "a write's value must be an integer or a string, not 1.5",
    ),
    "a write of a list": ("register", invoke(0, "write", [1]), "not [1]"),
    "a write of an object": ("register", invoke(0, "write", {"a": 1}), 'not {"a": 1}'),
    "a delete with a value": (
        "kv",
        invoke(0, "delete", 1, key="x"),
        "the value of this delete must be null, not 1",
    ),
    "a cas without a pair": (
        "cas-register",
        invoke(0, "cas", 1),
        "the value of a cas must be [old, new], not 1",
    ),
    "a cas of null": (
        "cas-register",
        invoke(0, "cas", None),
        "the value of a cas must be [old, new], not null",
    ),
    "a cas with one value": ("cas-register", invoke(0, "cas", [1]), "[old, new], not [1]"),
    "a cas with three values": ("cas-register", invoke(0, "cas", [1, 2, 3]), "not [1, 2, 3]"),
    "a cas that sets null": (
        "cas-register",
        invoke(0, "cas", [1, None]),
        "a cas's new value must be an integer or a string, not null",
    ),
    "a cas that sets a boolean": ("cas-register", invoke(0, "cas", [1, False]), "not false"),
    "a cas that expects a boolean": (
        "cas-register",
        invoke(0, "cas", [True, 1]),
        "a cas's old value must be an integer, a string or null, not true",
    ),
    "a cas that expects a float": ("cas-register", invoke(0, "cas", [0.5, 1]), "not 0.5"),
    "a cas that expects a list": ("cas-register", invoke(0, "cas", [[1], 2]), "not [1]"),
    "an f that is not a string": (
        "register",
        invoke(0, "read") | {"f": 1},
        "f must be a string, not 1",
    ),
    "an unknown type": (
        "register",
        line("done", 0, "read"),
        'type must be invoke, ok, fail or info, not "done"',
    ),
    "a type that is not a string": (
        "register",
        invoke(0, "read") | {"type": ["ok"]},
        'type must be invoke, ok, fail or info, not ["ok"]',
    ),
    "a boolean process": (
        "register",
        invoke(True, "read"),
        "process must be an integer or a string, not true",
    ),
    "a null process": ("register", invoke(None, "read"), "process must be an integer or a string"),
    "a float as process": ("register", invoke(0.5, "read"), "not 0.5"),
}

COMPLETIONS: Final[dict[str, tuple[str, tuple[Line, ...], str]]] = {
    "a second invoke while the first is in flight": (
        "register",
        (invoke(0, "write", 1), invoke(0, "write", 2)),
        "line 2: process 0 invokes an operation, but the one it invoked on line 1",
    ),
    "a completion without invoke": (
        "register",
        (*A_WRITE, ok(1, "write", 2)),
        "line 3: 'ok' has no invocation: process 1 has no operation in flight",
    ),
    "a second completion": (
        "register",
        (*A_WRITE, fail(0, "write", 1)),
        "line 3: 'fail' has no invocation: process 0 has no operation in flight",
    ),
    "a completion of a process whose name only looks the same": (
        "register",
        (invoke(1, "write", 1), ok("1", "write", 1)),
        "line 2: 'ok' has no invocation: process \"1\" has no operation in flight",
    ),
    "a completion of another f": (
        "register",
        (invoke(0, "write", 1), ok(0, "read", 1)),
        "line 2: the completion is for read, but line 1 invoked write with value 1",
    ),
    "a completion of another key": (
        "kv",
        (invoke(0, "write", 1, key="x"), ok(0, "write", 1, key="y")),
        'line 2: the completion is for write of key "y", but line 1 invoked write of key "x"',
    ),
    "an ok with another value": (
        "register",
        (invoke(0, "write", 1), ok(0, "write", 2)),
        "line 2: the completion is for value 2, but line 1 invoked write with value 1",
    ),
    "an info with another value": (
        "register",
        (invoke(0, "write", 1), info(0, "write", "1")),
        'line 2: the completion is for value "1", but line 1 invoked write with value 1',
    ),
    "a cas that completes with another pair": (
        "cas-register",
        (invoke(0, "cas", [1, 2]), fail(0, "cas", [1, 3], error="mismatch")),
        "line 2: the completion is for value [1, 3], but line 1 invoked cas with value [1, 2]",
    ),
    "a read that saw a boolean": (
        "register",
        (invoke(0, "read"), ok(0, "read", False)),
        "line 2: a read must return an integer, a string or null, not false",
    ),
    "a read that saw a list": (
        "register",
        (invoke(0, "read"), ok(0, "read", [1])),
        "line 2: a read must return an integer, a string or null, not [1]",
    ),
    "a mismatch that observed a boolean": (
        "cas-register",
        (invoke(0, "cas", [1, 2]), fail(0, "cas", [1, 2], error="mismatch", observed=True)),
        "line 2: observed must be an integer, a string or null, not true",
    ),
    "an invoke of a process after an unknown outcome": (
        "register",
        (invoke(0, "write", 1), info(0, "write", 1), invoke(0, "read")),
        "line 3: process 0 cannot be reused, because its operation on line 1",
    ),
    "a completion of a process after an unknown outcome": (
        "register",
        (invoke(0, "write", 1), info(0, "write", 1), ok(0, "write", 1)),
        "line 3: process 0 cannot be reused, because its operation on line 1",
    ),
    "an invoke of a process after a read with an unknown outcome": (
        "register",
        (invoke(0, "read"), info(0, "read"), invoke(0, "read")),
        "line 3: process 0 cannot be reused, because its operation on line 1",
    ),
    "a line number that includes the nemesis's lines": (
        "register",
        ({"process": "nemesis"}, *A_WRITE, {"process": "nemesis"}, ok(0, "write", 1)),
        "line 5: 'ok' has no invocation",
    ),
}

_WRITE = b'{"process":0,"type":"invoke","f":"write","time":0,"value":1'

INVALID_JSON: Final[dict[str, tuple[bytes, str]]] = {
    "not JSON": (b"invoke write 1\n", "expected one JSON object: Expecting value (character 1)"),
    "half a line that is not the last": (b'{"process":0,\n', "expected one JSON object: "),
    "an empty object": (b"{}\n", "the field 'process' is missing"),
    "a list": (b"[]\n", "expected one JSON object, not []"),
    "a number": (b"7\n", "expected one JSON object, not 7"),
    "null": (b"null\n", "expected one JSON object, not null"),
    "a character of a Windows code page": (
        _WRITE + b',"x":"caf\xe9"}\n',
        "the byte 0xE9 is not valid UTF-8; save the file as UTF-8",
    ),
    "a duplicate field": (
        _WRITE + b',"value":2}\n',
        'expected one JSON object: the field "value" appears twice',
    ),
    "a write of NaN": (
        _WRITE[:-1] + b"NaN}\n",
        'a write\'s value must be an integer or a string, not ["NaN"]',
    ),
    "an integer with too many digits": (
        _WRITE + b',"x":' + b"9" * (DIGITS_MAX + 1) + b"}\n",
        f"expected one JSON object: an integer has more than {DIGITS_MAX} digits",
    ),
    "lists nested beyond the limit": (
        _WRITE + b',"x":' + b"[" * NESTING_MAX + b"]" * NESTING_MAX + b"}\n",
        f"the record is nested more than {NESTING_MAX} levels deep",
    ),
    "lists nested deeply enough to overflow the stack": (
        b"[" * 200_000 + b"\n",
        f"the record is nested more than {NESTING_MAX} levels deep",
    ),
    "objects nested deeply enough to overflow the stack": (
        b'{"a":' * 200_000 + b"\n",
        f"the record is nested more than {NESTING_MAX} levels deep",
    ),
    "a record longer than the limit": (
        _WRITE + b',"x":"' + b"x" * (RECORD_MAX + (1 << 20)) + b'"}\n',
        f"expected one JSON object of at most {RECORD_MAX} characters: Unterminated string",
    ),
}


@pytest.mark.parametrize("case", INVALID_FIELDS)
def test_a_line_that_does_not_fit_the_model_is_reported_with_what_was_expected(case: str) -> None:
    model, wrong, reason = INVALID_FIELDS[case]
    before = [one | ({"key": "x"} if model == "kv" else {}) for one in A_WRITE]

    message = refusal(model, *before, wrong)

    assert message.startswith("line 3: ")
    assert reason in message
    assert "\n" not in message


@pytest.mark.parametrize("case", COMPLETIONS)
def test_a_line_that_contradicts_earlier_lines_is_reported(case: str) -> None:
    model, lines, reason = COMPLETIONS[case]

    assert refusal(model, *lines).startswith(reason)


@pytest.mark.long
@pytest.mark.parametrize("case", INVALID_JSON)
def test_a_line_that_is_not_one_valid_json_object_is_reported(case: str) -> None:
    text, reason = INVALID_JSON[case]

    message = refusal_of_text(encode_lines(A_WRITE) + text + encode_lines(A_WRITE))

    assert message.startswith(f"line 3: {reason}")
    assert len(message) < 200


@pytest.mark.parametrize("name", ["process", "type", "f", "value"])
def test_a_missing_field_is_reported(name: str) -> None:
    wrong: dict[str, Any] = invoke(0, "write", 1)
    del wrong[name]

    assert refusal("register", wrong) == f"line 1: the field '{name}' is missing"


@pytest.mark.long
def test_a_record_just_within_the_limits_is_accepted() -> None:
    nested = b"[" * (NESTING_MAX - 1) + b"]" * (NESTING_MAX - 1)
    many = b"[" + b",".join([b"[]"] * 100) + b"]"
    digits = b"9" * DIGITS_MAX
    text = _WRITE + b',"x":' + nested + b',"y":' + many + b',"z":' + digits + b"}\n"

    assert len(parse_history(text.rjust(RECORD_MAX), "register").operations) == 1


def test_a_successful_read_must_have_a_value() -> None:
    """A read can return null, so a missing value must not be treated as null."""
    without_value = {"process": 0, "type": "ok", "f": "read", "seen": 7}

    assert (
        refusal("register", invoke(0, "read"), without_value)
        == "line 2: the field 'value' is missing"
    )


def test_a_truncated_last_line_does_not_hide_an_earlier_error() -> None:
    assert refusal_of_text(b"half a line\n" + b"torn").startswith(
        "line 1: expected one JSON object"
    )


def test_events_in_memory_are_validated_like_a_file() -> None:
    event = Event(process=0, type=EventType.INVOKE, f="write", value=True, time=0)

    with pytest.raises(
        MalformedHistory, match=r"^line 1: a write's value must be an integer or a string"
    ):
        History.of([event], REGISTER)
