"""The lines that a port reads and writes. docs/learn/compare-protocol.md describes them."""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from itertools import zip_longest
from typing import Final, TypeAlias

from huffleraft.core import (
    Effect,
    Entry,
    EntryId,
    Event,
    Halt,
    Limits,
    LogIndex,
    NodeId,
    Snapshot,
    Vote,
)
from huffleraft.scripts.injected import brief_json
from huffleraft.scripts.json_forms import FormError, Json, Schema, form_of

VERSION: Final = 1
"""Raise this when the schema changes, which a test notices."""


@dataclass(frozen=True, slots=True)
class Start:
    """Call `recover` with these arguments, and replace any earlier server of this name."""

    version: int
    server: NodeId
    boot: int
    limits: Limits
    vote: Vote
    snapshot: Snapshot | None
    base: EntryId
    entries: tuple[Entry, ...]
    last_applied: LogIndex


@dataclass(frozen=True, slots=True)
class Step:
    """Call `step` with this server and this event, and keep the server that it returns."""

    server: NodeId
    event: Event


@dataclass(frozen=True, slots=True)
class Answer:
    """The effects of a `Start` or a `Step`, in order."""

    effects: tuple[Effect, ...]


Request: TypeAlias = Start | Step

_EFFECTS: Final = tuple[Effect, ...]


def schema() -> Schema:
    """Return the JSON Schema of a line in either direction."""
    definitions: Schema = {}
    definitions["Request"] = form_of(Request).schema(definitions)
    answer = form_of(Answer).schema(definitions)
    definitions["Answer"]["additionalProperties"] = False
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": f"The protocol of `huffleraft compare`, version {VERSION}",
        "oneOf": [{"$ref": "#/$defs/Request"}, answer],
        "$defs": dict(sorted(definitions.items())),
    }


def request_line(request: Request) -> bytes:
    """Return *request* as a line, without its newline."""
    return json.dumps(form_of(Request).encode(request), ensure_ascii=False).encode()


def parse_answer(line: bytes) -> list[Json] | None:
    """Return the effects in *line*, still as JSON, or None if the line is not an answer."""
    try:
        answer = json.loads(line)
    except (ValueError, RecursionError):
        return None
    if not isinstance(answer, dict) or answer.keys() - {"effects"}:
        return None
    effects = answer.get("effects")
    return effects or [] if isinstance(effects, list | None) else None


def first_difference(ours: tuple[Effect, ...], theirs: list[Json]) -> str | None:
    """Return a sentence on the first field in which the port's effects differ from *ours*."""
    if not (ours or theirs):
        return None
    form = form_of(_EFFECTS)
    try:
        decoded = form.decode(theirs)
    except FormError as error:
        return f"effects{error.path} of the port {error}"
    # `==` on the effects would overlook some fields, such as a configuration's identities.
    expected, found = (form.encode(map(_without_prose, one)) for one in (ours, decoded))
    return _difference(expected, found, "effects")


def _without_prose(effect: Effect) -> Effect:
    return replace(effect, reason="") if isinstance(effect, Halt) else effect


def _difference(ours: Json, theirs: Json, path: str) -> str | None:
    if ours == theirs:
        return None
    if isinstance(ours, list) and isinstance(theirs, list):
        pairs = enumerate(zip_longest(ours, theirs))
        parts = [(one, other, f"{path}[{at}]") for at, (one, other) in pairs]
    elif isinstance(ours, dict) and isinstance(theirs, dict):
        parts = [(one, theirs.get(name), f"{path}.{name}") for name, one in ours.items()]
    else:
        return f"{path} is {_shown(ours)} in the core, and {_shown(theirs)} in the port"
    return next(filter(None, (_difference(*part) for part in parts)))


def _shown(data: Json) -> str:
    return "absent" if data is None else f"{brief_json(data):.200}"
