"""Reads the JSON lines that a host in any language writes, as the records of a `Recorder`.

docs/learn/host-lines.md describes them. They have the version of `huffleraft compare`'s protocol,
and every later release must still read each version.
"""

from __future__ import annotations

import json
import math
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final, TypeAlias

from huffleraft import core
from huffleraft.compare import protocol
from huffleraft.compare.protocol import Request, Start, Step
from huffleraft.compare.report import compare_step
from huffleraft.conformance import records
from huffleraft.conformance.records import PortRecord, Record, RecordingError, RefusedStart
from huffleraft.driver import DiskImage
from huffleraft.scripts.json_forms import FormError, Json, Schema, form_of
from huffleraft.shipped import page_path

LINE_MAX: Final = 256 << 20
"""The most bytes in a line. A start has the whole log."""


@dataclass(frozen=True, slots=True)
class Synced:
    """The writes up to this one are durable."""

    write: core.WriteNumber


@dataclass(frozen=True, slots=True)
class Sent:
    """The message is about to leave."""

    message: core.Message


@dataclass(frozen=True, slots=True)
class CarriedOut:
    """The effect is about to be carried out, on a state machine that has this state."""

    effect: core.Effect
    state: str


Line: TypeAlias = Start | Step | Synced | Sent | CarriedOut | records.LeaderDisconnected


def schema() -> Schema:
    """Return the schema of `huffleraft compare`'s protocol, with a host's lines added."""
    whole = protocol.schema()
    definitions = whole["$defs"]
    effects = definitions["Answer"]["properties"]["effects"]
    shared = {"time": {"type": "number"}, "now": {"type": ["number", "null"]}, "effects": effects}
    line = form_of(Line).schema(definitions)
    definitions["HostLine"] = line | {"properties": shared, "required": ["type", "time"]}
    whole["anyOf"] = [*whole.pop("oneOf"), {"$ref": "#/$defs/HostLine"}]
    return whole


def read_lines(path: Path, node: core.NodeId, start: int) -> Iterator[tuple[int, Record]]:
    """Yield each line of this *start* of *node* with its offset, or raise RecordingError."""
    offset, number, began = 0, 0, 0.0
    try:
        with path.open("rb") as file:
            for number, text in enumerate(iter(partial(file.readline, LINE_MAX), b""), 1):
                if (data := _parse(text)) is None:
                    return
                time = _seconds(data, "time")
                began = time if number == 1 else began
                line = form_of(Line).decode(data)
                _require_place(line, number, node)
                yield offset, _record(line, data, time - began, start)
                offset += len(text)
    except OSError as error:
        raise RecordingError(f"cannot read {path}: {error.strerror}") from None
    except (ValueError, TypeError, OverflowError, RecursionError) as error:
        field = f"{error.path.lstrip('.') or 'it'} " if isinstance(error, FormError) else ""
        page = page_path("learn/host-lines.md")
        raise RecordingError(f"{path}, line {number}: {field}{error}; see {page}") from None


def _parse(text: bytes) -> dict[str, Json] | None:
    """Return the object in *text*, or None if a kill has cut this last line."""
    is_whole = text.endswith(b"\n")
    if not is_whole and len(text) == LINE_MAX:
        raise ValueError(f"it is longer than {LINE_MAX >> 20} MiB")
    try:
        data = json.loads(text)
    except ValueError:
        if not is_whole:
            return None
        data = None
    if not isinstance(data, dict):
        raise FormError(text[:60].decode(errors="replace"), "one JSON object")
    return data


def _seconds(data: dict[str, Json], name: str) -> float:
    value = data.get(name)
    if type(value) not in (int, float) or not math.isfinite(data[name]):
        raise FormError(value, "a number of seconds", name)
    return float(data[name])


def _require_place(line: Line, number: int, node: core.NodeId) -> None:
    if isinstance(line, Start) != (number == 1):
        raise ValueError(
            "a Start must be the first line of a file, and each start needs a new file"
        )
    if isinstance(line, Start) and line.version != protocol.VERSION:
        raise FormError(line.version, f"{protocol.VERSION} for this release", "version")
    if isinstance(line, Request) and line.server != node:
        raise FormError(line.server, f"{json.dumps(node)}, as in the file's name", "server")


def _record(line: Line, data: dict[str, Json], time: float, start: int) -> Record:
    now = _seconds(data, "now") if data.get("now") else None
    body = _body(line, now, start)
    records.encode_record(Record(time, body))  # This refuses a number that is out of range.
    if isinstance(line, Request):
        return PortRecord(time, body, partial(compare_step, line, data.get("effects") or []))
    return Record(time, body)


def _body(line: Line, now: float | None, start: int) -> records.Body:
    match line:
        case Start():
            # Nothing shows whether the previous file grew after this start.
            disk = _disk(line)
            return records.Started(start, sys.maxsize, disk, line.limits, line.last_applied, now)
        case Step(_, event):
            return records.Stepped(event, now, records.Origin.HOST)
        case Synced(0):
            raise FormError(0, "the number of a Persist", "write")
        case Synced(write):
            return records.Synced(write)
        case Sent(message):
            digest = records.digest_message(message)
            return records.Sent(type(message).__name__, digest, is_packet=False)
        case CarriedOut(effect, state):
            digest = records.digest(state.encode()) if state else b""
            return records.CarriedOut(records.summarize(effect) or (), digest, is_entry=False)
        case _:
            return line


def _disk(line: Start) -> DiskImage:
    try:
        log = core.Log(line.base, line.entries)
        disk = DiskImage(line.server, line.boot, line.vote, line.snapshot, log)
        disk.recover(line.limits, line.last_applied)
    except ValueError as error:
        raise RefusedStart(str(error), line.boot) from None
    return disk
