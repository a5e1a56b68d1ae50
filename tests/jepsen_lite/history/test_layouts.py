"""Every encoding and layout gives the same history, and a truncated file is always noticed."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any, Final

import pytest

from jepsen_lite.checkers.linearizability.linearizable import search_history
from jepsen_lite.history.records import RECORD_MAX
from jepsen_lite.outcome.verdict import Verdict
from tests.jepsen_lite.history.lines import (
    Line,
    did,
    encode_lines,
    invoke,
    ok,
    parse_history,
    refusal_of_text,
)

VALID: Final = (*did(0, "write", "café"), *did("p", "read", "café"), *did(0, "cas", ["café", 2]))
STALE: Final = (*VALID, *did(1, "read", "café"))


def plain(lines: tuple[Line, ...]) -> str:
    return "".join(json.dumps(one, ensure_ascii=False) + "\n" for one in lines)


def edn(item: Any) -> str:
    """Format *item* as Jepsen does, with keywords for field names, types and operations."""
    match item:
        case dict():
            keyword_fields = {"type", "f", "process"}
            parts = (
                f":{name} "
                + (f":{value}" if name in keyword_fields and type(value) is str else edn(value))
                for name, value in item.items()
            )
            return "{" + ", ".join(parts) + "}"
        case list():
            return "[" + " ".join(map(edn, item)) + "]"
        case None:
            return "nil"
        case _:
            return json.dumps(item, ensure_ascii=False)


LAYOUTS: Final[dict[str, Callable[[tuple[Line, ...]], bytes]]] = {
    "one record per line": lambda lines: plain(lines).encode(),
    "without the last newline": lambda lines: plain(lines).rstrip().encode(),
    "blank lines": lambda lines: ("\n" + plain(lines).replace("\n", "\n \t\n") + "\n").encode(),
    "CRLF": lambda lines: plain(lines).replace("\n", "\r\n").encode(),
    "lone CR": lambda lines: plain(lines).replace("\n", "\r").encode(),
    "a byte-order mark": lambda lines: plain(lines).encode("utf-8-sig"),
    "UTF-16": lambda lines: plain(lines).encode("utf-16"),
    "UTF-16, big-endian": lambda lines: ("\ufeff" + plain(lines)).encode("utf-16-be"),
    "UTF-16 without a mark": lambda lines: plain(lines).encode("utf-16-le"),
    "UTF-16, big-endian, without a mark": lambda lines: plain(lines).encode("utf-16-be"),
    "UTF-32": lambda lines: plain(lines).encode("utf-32"),
    "one list on one line": lambda lines: json.dumps(lines).encode(),
    "one list over many lines": lambda lines: json.dumps(lines, indent=2).encode() + b"\n",
    "objects over many lines": lambda lines: "\n".join(
        json.dumps(one, indent="\t") for one in lines
    ).encode(),
    "EDN, one record per line": lambda lines: "".join(edn(one) + "\n" for one in lines).encode(),
    "EDN, one vector": lambda lines: f"; a run\n{edn(list(lines))}\n".encode(),
    "EDN, one list": lambda lines: f"({edn(list(lines))[1:-1]})".encode(),
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_every_layout_gets_the_same_verdict(layout: str) -> None:
    for lines, expected in ((VALID, Verdict.TRUE), (STALE, Verdict.FALSE)):
        history = parse_history(LAYOUTS[layout](lines), "cas-register")

        assert [one.value for one in history.events] == [
            tuple(one["value"]) if type(one["value"]) is list else one["value"] for one in lines
        ]
        assert search_history(history).valid is expected
        assert not history.warnings


def test_events_on_one_line_are_numbered_as_if_each_had_its_own() -> None:
    lines = (*VALID, ok(7, "read", 1))

    assert refusal_of_text(json.dumps(lines).encode(), "cas-register").startswith(
        "line 7: 'ok' has no"
    )


def test_edn_that_a_history_does_not_need_is_skipped() -> None:
    text = b"""
    {:type :info, :f :kill, :process :nemesis, :value {"n1" #{:killed}, [1 2] 0.5M}} ; a comment
    {:type :invoke, :f :write, :value +7N, :process 0, :time #inst "2026-12-20"}
    {:type :fail, :process 0, :error #error {:cause "a \\"b\\" {", :via [{:at [java.Ex "}" -1]}]}}
    {:type :invoke, :f :read, :process 0} {:type :ok, :value nil, :process 0}"""

    history = parse_history(text, "register")

    assert [one.value for one in history.events] == [7, 7, None, None]
    assert search_history(history).valid is Verdict.TRUE


@pytest.mark.parametrize("text", [b"{:a 1 :a 2}", b"{:a}", b"{:a (1]}", b"{:a #_ 1}", b"{:a 1"])
def test_invalid_edn_is_refused(text: bytes) -> None:
    assert refusal_of_text(text + b"\n").startswith("line 1: expected one EDN map: ")


@pytest.mark.long
@pytest.mark.parametrize("indent", [None, 1])
def test_a_history_of_any_length_may_be_one_list(indent: int | None) -> None:
    """The list is longer than the reader's buffer, and so are some of its records."""
    values = [*range(3000), "x" * 600_000, "é" * 300_000, -1]
    lines = [line for value in values for line in did(0, "write", value)]

    history = parse_history(json.dumps(lines, indent=indent).encode(), "register")

    assert [one.invoke.value for one in history.operations] == values
    assert all(one.completion is not None for one in history.operations)


@pytest.mark.long
def test_a_last_line_that_is_truncated_anywhere_is_skipped_with_a_warning() -> None:
    """The last line is an impossible read, so it must be either checked or reported as skipped."""
    whole = encode_lines((*VALID, invoke(1, "read")))
    last = encode_lines((ok(1, "read", 3, at=-1.5e-7, note='a "\u00e9\\', more=[True, None, {}]),))

    for end in range(1, len(last) - 1):
        history = parse_history(whole + last[:end], "cas-register")
        result = search_history(history)

        assert history.torn == 8
        assert result.warnings == ("line 8 is truncated and was skipped",)
        assert result.valid is Verdict.TRUE
        assert result.message.endswith(" Line 8 is truncated and was skipped.")
    for text in (last[:-1], last):
        assert search_history(parse_history(whole + text, "cas-register")).valid is Verdict.FALSE


DAMAGED: Final[dict[str, tuple[bytes, str]]] = {
    "a list": (json.dumps(VALID).encode()[:-1], "the list of records has no closing bracket"),
    "a record in a list": (json.dumps(VALID).encode()[:-9], "expected one JSON object: "),
    "an object over many lines": (
        json.dumps(VALID[0], indent=1).encode()[:-9],
        "expected one JSON",
    ),
    "a last line that is not a record": (
        plain(VALID).encode() + b"done",
        "expected one JSON object: ",
    ),
    "a last line that is wrong": (plain(VALID).encode() + b'{"a":,"b":"long enough"}', "expected"),
    "a truncated line that is followed by more": (
        plain(VALID).encode() + b'{"proc' + plain(VALID).encode(),
        "expected one JSON object: ",
    ),
    "two lists": (json.dumps(VALID).encode() * 2, "unexpected text after the list of records"),
    "no end at all": (b"\0" * (RECORD_MAX * 2), "expected one JSON object: "),
}


@pytest.mark.long
@pytest.mark.parametrize("case", DAMAGED)
def test_any_other_truncated_or_concatenated_file_is_refused(case: str) -> None:
    text, reason = DAMAGED[case]

    assert reason in refusal_of_text(text, "cas-register")
