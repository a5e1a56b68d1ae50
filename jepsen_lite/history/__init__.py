"""Read and write histories: ordered records of the operations that clients invoked and completed.

    with HistoryWriter(folder / "history.jsonl") as history:
        history.append(Event(process=0, type=EventType.INVOKE, f="write", key="x", value=1, time=0))
        history.append(Event(process=0, type=EventType.OK, f="write", key="x", value=1, time=9))
    read_history(folder / "history.jsonl", KV).operations

docs/jepsen-lite/checking-histories.md describes the format: the fields, the meaning of each
outcome, and the accepted file layouts. This package always writes one JSON object per line.

Suggested reading order: `event` (one line), `operation` (an invocation and its completion),
`grammar`, `plain` and `registers` (validation), `keyed` (independent keys), `decoding`, `edn`,
`logs` and `records` (parsing), `reader`, `writer`, `export`.
"""

from jepsen_lite.history.event import MISMATCH, NEMESIS, Event, EventType, Process
from jepsen_lite.history.malformed import MalformedHistory
from jepsen_lite.history.operation import Operation
from jepsen_lite.history.reader import History, read_history
from jepsen_lite.history.writer import HistoryWriter

__all__ = [
    "MISMATCH",
    "NEMESIS",
    "Event",
    "EventType",
    "History",
    "HistoryWriter",
    "MalformedHistory",
    "Operation",
    "Process",
    "read_history",
]
