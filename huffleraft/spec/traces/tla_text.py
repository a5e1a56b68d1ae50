"""Encodes traces for TLC as tuples of names and numbers, which TLC loads quickly.

A value that occurs often is stored once in a table, and is then referred to by its index.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from huffleraft.spec.refinement import NIL
from huffleraft.spec.refinement_logs import Json

_NAME = re.compile(r"[\w.:-]+")

NO_CONFIGURATION = 0


class Lists:
    """Tables of messages, configurations, server states and logs. Trace lines index into them."""

    def __init__(self) -> None:
        self.messages: dict[str, int] = {}
        self.configurations: dict[str, int] = {}
        self.looks: dict[str, int] = {}
        self.logs: dict[str, int] = {}
        self.members: set[str] = set()
        """The members of all the configurations. Some may never take a step."""

    def text(self) -> str:
        """Encode the tables as fields of the trace's TLA+ record."""
        named = {
            "configurations": self.configurations,
            "messages": self.messages,
            "looks": self.looks,
            "logs": self.logs,
        }
        return ",\n".join(f"{name} |-> {lines(table)}" for name, table in named.items())

    def message(self, message: Json, to: str) -> int:
        """Return the table index of *message* with recipient *to*. Add the message if it is new."""
        kind = message["type"]
        header = [text(kind), text(message["source"]), text(to), number(message["term"])]
        header.append(number(message.get("read_round", 0)))
        match kind:
            case "PreVoteRequest" | "RequestVoteRequest":
                transfer = message.get("leadership_transfer", False)
                fields = [entry_id(message["last_log_id"]), boolean(transfer)]
            case "PreVoteResponse" | "RequestVoteResponse":
                fields = [boolean(message["vote_granted"])]
            case "AppendEntriesRequest":
                entries = self.entries(message["entries"])
                prev, commit = message["prev_log_id"], message["leader_commit"]
                fields = [entry_id(prev), entries, number(commit)]
            case "AppendEntriesResponse":
                fields = [boolean(message["success"]), number(message["match"])]
            case "InstallSnapshotRequest":
                last = message["snapshot"]
                place = self.configuration(last["configuration"])
                term = number(last["last_included_term"])
                fields = [number(last["last_included_index"]), f"<<{term},{place}>>"]
            case "InstallSnapshotResponse":
                fields = [number(message["match"])]
            case "ReadIndexRequest":
                fields = [number(message["boot"]), number(message["number"])]
            case "ReadIndexResponse":
                named = [number(message["boot"]), number(message["number"])]
                fields = [*named, number(message["read_index"])]
            case "Reminder":
                fields = [number(message["acknowledged"]["index"])]
            case _:
                fields = []
        return place_of(self.messages, sequence([*header, *fields]))

    def entries(self, entries: Iterable[Json]) -> str:
        """Encode *entries*, each as its term and the table index of its configuration."""
        return sequence(
            f"<<{number(entry['term'])},{self.payload(entry['payload'])}>>" for entry in entries
        )

    def payload(self, payload: Json) -> int:
        """Return the table index of an entry's configuration, or NO_CONFIGURATION."""
        carries = payload is not None and "voters" in payload
        return self.configuration(payload) if carries else NO_CONFIGURATION

    def configuration(self, record: Json) -> int:
        """Return the table index of a configuration, or NO_CONFIGURATION if it has no members."""
        groups = [record[key] for key in ("old_voters", "voters", "learners")]
        self.members.update(*groups)
        parts = [names(group) for group in groups]
        if parts == ["{}"] * 3:
            return NO_CONFIGURATION
        return place_of(self.configurations, sequence(parts))


def place_of(table: dict[str, int], value: str) -> int:
    """Return the one-based index of *value* in *table*, appending it if it is new."""
    return table.setdefault(value, len(table) + 1)


def lines(parts: Iterable[str]) -> str:
    """Encode a TLA+ sequence with one element per line, because TLC reads long lines slowly."""
    return "<<" + ",\n".join(parts) + ">>"


def sequence(parts: Iterable[str]) -> str:
    """Encode a TLA+ sequence on one line."""
    return "<<" + ",".join(parts) + ">>"


def names(values: Iterable[str]) -> str:
    """Encode a TLA+ set of names."""
    return "{" + ",".join(map(text, values)) + "}"


def text(name: str) -> str:
    """Encode *name* as a TLA+ string. Raise TypeError if it is not a valid name."""
    if not _NAME.fullmatch(name):
        raise TypeError(f"{name!r} is not a valid name")
    return f'"{name}"'


def number(value: int) -> str:
    """Encode an integer. Raise TypeError for any other value."""
    if type(value) is not int:
        raise TypeError(f"{value!r} is not an integer")
    return str(value)


def boolean(value: bool) -> str:
    """Encode a boolean."""
    return "TRUE" if value else "FALSE"


def vote(record: Json) -> str:
    """Encode a term and the vote cast in that term, separated by a comma."""
    return f"{number(record['current_term'])},{text(record['voted_for'] or NIL)}"


def entry_id(record: Json) -> str:
    """Encode an entry's id as a tuple of its term and its index."""
    return f"<<{number(record['term'])},{number(record['index'])}>>"
