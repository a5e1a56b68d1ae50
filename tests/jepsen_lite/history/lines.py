"""Helpers that build the lines of a history file as dicts, and read and check them."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, TypeAlias

from jepsen_lite.checkers.linearizability.linearizable import search_history
from jepsen_lite.history import History, MalformedHistory, read_history
from jepsen_lite.history.models import MODELS
from jepsen_lite.outcome.verdict import Verdict

Line: TypeAlias = dict[str, Any]


def line(kind: str, process: object, f: str, value: object = None, **fields: object) -> Line:
    """Return one line. It has a key only if *fields* include one."""
    return {"process": process, "type": kind, "f": f, "value": value, "time": 0, **fields}


def invoke(process: object, f: str, value: object = None, **fields: object) -> Line:
    """Return the line that starts an operation."""
    return line("invoke", process, f, value, **fields)


def ok(process: object, f: str, value: object = None, **fields: object) -> Line:
    """Return the line that says that an operation took effect."""
    return line("ok", process, f, value, **fields)


def fail(process: object, f: str, value: object = None, **fields: object) -> Line:
    """Return the line that says that an operation had no effect."""
    return line("fail", process, f, value, **fields)


def info(process: object, f: str, value: object = None, **fields: object) -> Line:
    """Return the line that says that the outcome of an operation is unknown."""
    return line("info", process, f, value, **fields)


def did(process: object, f: str, value: object = None, **fields: object) -> tuple[Line, Line]:
    """Return both lines of a successful operation. If it is a read, *value* is its result."""
    argument = None if f == "read" else value
    return invoke(process, f, argument, **fields), ok(process, f, value, **fields)


def encode_lines(lines: tuple[Mapping[str, object], ...]) -> bytes:
    """Return the contents of a history file with *lines*."""
    return b"".join(json.dumps(one).encode() + b"\n" for one in lines)


def parse_history(text: bytes, model: str) -> History:
    """Write *text* to a file, and read it as a history of *model*."""
    with TemporaryDirectory() as folder:
        path = Path(folder) / "history.jsonl"
        path.write_bytes(text)
        return read_history(path, MODELS[model])


def verdict(model: str, *lines: Line) -> Verdict:
    """Return the verdict of the linearizability check on *lines*."""
    return search_history(parse_history(encode_lines(lines), model)).valid


def refusal(model: str, *lines: Line) -> str:
    """Return the error message for *lines*. Fail the test if they are accepted."""
    return refusal_of_text(encode_lines(lines), model)


def refusal_of_text(text: bytes, model: str = "register") -> str:
    """Return the error message for a file that contains *text*. Fail the test if it is accepted."""
    try:
        history = parse_history(text, model)
    except MalformedHistory as malformed:
        return str(malformed)
    raise AssertionError(f"this was accepted as a history: {history.operations}")
