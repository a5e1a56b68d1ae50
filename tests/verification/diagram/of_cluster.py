"""Builds a sequence diagram from the records of a `RecordingCluster`."""

from __future__ import annotations

from collections.abc import Iterator

from huffleraft.core import Halt, Leader, NodeId, ReadReady, Reply
from huffleraft.notation import render_effect, render_log, render_message
from huffleraft.notation.diagram import Diagram, Kind, Note, Row, changes_of
from huffleraft.scripts.recording import Record, RecordingCluster

_KINDS = {
    "deliver": Kind.ARRIVES,
    "repeat": Kind.ARRIVES,
    "drop": Kind.LOST,
    "expire": Kind.TIMER,
    "campaign": Kind.TIMER,
    "flush": Kind.DURABLE,
    "save": Kind.DURABLE,
    "snapshot": Kind.DURABLE,
    "crash": Kind.CRASH,
    "fail": Kind.CRASH,
    "restart": Kind.RESTART,
    "elect": Kind.TOGETHER,
    "stabilize": Kind.TOGETHER,
}
"""The kind of row for a command's first word. Any other command is a client's request."""

_SAID = {
    "campaign": "hears nobody, and campaigns",
    "flush": "writes are durable",
    "save": "its machine is durable",
    "stabilize": "all that can pass between them passes",
}


def diagram_of(cluster: RecordingCluster, title: str = "") -> Diagram:
    """Return a diagram of everything that has happened in *cluster*."""
    records = [cluster.start, *cluster.records]
    return Diagram(
        title,
        tuple(cluster.nodes),
        tuple(_row(records, place) for place in range(len(cluster.records))),
        start=tuple(_notes_of_start(cluster.start)),
        leaders=_leaders(cluster.start),
    )


def _row(records: list[Record], place: int) -> Row:
    before, after = records[place : place + 2]
    word, *words = after.command.split()
    # A `stabilize` without arguments applies to all running servers.
    node, *rest = words or [one for one, server in after.servers.items() if server] or after.servers
    kind, said, packet = _KINDS.get(word, Kind.ASKED), _SAID.get(word), after.packet
    at: tuple[NodeId, ...] = (node,)
    if packet is not None:
        said, at = render_message(packet.message).split("  ", 1)[1], (packet.to,)
    elif word == "elect":
        said, at = f"{node} is elected", (node, *rest) if rest else tuple(after.servers)
    elif word == "stabilize":
        at = (node, *rest)
    elif word == "expire":
        said = f"{rest[0]} timer"
    return Row(
        kind,
        said or " ".join([word, *rest]).removesuffix(" 1"),
        at,
        source=packet.source if packet else None,
        left=_left(records, packet.number) if packet else None,
        notes=tuple(_notes(before, after)),
        leaders=_leaders(after),
        down=frozenset(one for one, server in after.servers.items() if server is None),
    )


def _left(records: list[Record], packet: int) -> int | None:
    """Return the diagram row in which *packet* was sent, or None if it predates the diagram."""
    record = next(place for place, one in enumerate(records) if one.packets >= packet)
    return record - 1 if record else None


def _leaders(record: Record) -> frozenset[NodeId]:
    return frozenset(
        node for node, one in record.servers.items() if one and isinstance(one.role, Leader)
    )


def _notes_of_start(start: Record) -> Iterator[Note]:
    for node, server in start.servers.items():
        if server is not None:
            yield Note(node, f"t{server.current_term} log {render_log(server.log)}")


def _notes(before: Record, after: Record) -> Iterator[Note]:
    """Yield notes on each node's changes, and on its replies to clients."""
    for node, server in after.servers.items():
        if server is not None and server is not before.servers[node]:
            yield from (Note(node, text) for text in changes_of(before.servers[node], server))
    for node, effects in after.effects:
        for effect in effects:
            if isinstance(effect, Reply | ReadReady | Halt):
                yield Note(node, render_effect(effect).removeprefix("reply "))
