"""Assembles the traces of whole clusters, and refuses those that cannot be judged.

The specification starts from a new cluster, and allows a message only after it was sent. It would
therefore reject a correct cluster if a part of its trace were missing.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec

from huffleraft.errors import SpecificationWrong
from huffleraft.spec.refinement_logs import Json
from huffleraft.spec.traces.steps import Step, merge, read_trace, reporting_bad_fields

_ONE_CLUSTER = "give the traces of one cluster, or a separate directory for each cluster"
_FROM_THE_START = "start a new cluster with new trace files, and use --trace at every start"


def read_clusters(places: Sequence[Path]) -> dict[str, list[Step]]:
    """Return the trace of each cluster in *places*, by name.

    If a place has messages from a node that it lacks, all the places are parts of one cluster.
    Raise SpecificationWrong if a trace cannot be read, or is incomplete.
    """
    traces = {str(place): read_trace(place) for place in places}
    whole = " + ".join(traces)
    with reporting_bad_fields(whole):
        if any(map(_absent_senders, traces.values())):
            traces = {whole: merge(traces.values())}
    for name, steps in traces.items():
        with reporting_bad_fields(name):
            if gap := next(_node_gaps(steps), None) or next(_message_gaps(steps), None):
                raise SpecificationWrong(name, gap)
    return traces


def _absent_senders(steps: Sequence[Step]) -> set[str]:
    events = (step["event"] for step in steps)
    senders = {event["message"]["source"] for event in events if event["type"] == "Received"}
    return senders - {step["node"] for step in steps}


def _node_gaps(steps: Sequence[Step]) -> Iterator[str]:
    """Yield each sign that *steps* are not all the steps of their nodes, from one new cluster."""
    latest: dict[str, Step] = {}
    first_entries: list[Json] = []
    for step in steps:
        node, boot, number = step["node"], step["boot"], step["step"]
        before, latest[node] = latest.get(node), step
        if before is None:
            first_entries += step["event"].get("entries", ())[:1]
            if number or max(_progress(step)) > 1 or step["server"]["snapshot"]:
                yield f"the trace of {node} begins after its first start; {_FROM_THE_START}"
            elif first_entries and first_entries[0] != first_entries[-1]:
                yield f"{node} has other initial members than the rest; {_ONE_CLUSTER}"
        elif (boot, number) <= (before["boot"], before["step"]):
            yield f"{node} has step {number} of boot {boot} twice or out of order; {_ONE_CLUSTER}"
        elif number and (boot, number) != (before["boot"], before["step"] + 1):
            yield f"{node} lacks the lines before step {number} of boot {boot}; give the whole file"
        elif boot > before["boot"] + 1 and _progress(step) > _progress(before):
            yield f"{node} ran without a trace before boot {boot}; {_FROM_THE_START}"


def _progress(step: Step) -> tuple[int, int]:
    """Return the node's term and the length of its log."""
    return step["server"]["vote"]["current_term"], step["server"]["log"]["last"]["index"]


def _message_gaps(steps: Sequence[Step]) -> Iterator[str]:
    """Yield each sign that *steps* lack the step in which a message was sent.

    A message that its sender never sent, although its trace goes on, is left for TLC to reject.
    """
    if absent := ", ".join(sorted(_absent_senders(steps))):
        yield f"it has messages from {absent}, but no trace; give the traces of all nodes together"
    sent: set[bytes] = set()
    unsent: set[bytes] = set()
    awaited: set[str] = set()  # senders with no step since an unsent message of theirs arrived
    for step in steps:
        if step["step"]:
            awaited.discard(step["node"])
        elif step["boot"] > 1 and step["node"] in awaited:
            break
        if step["event"]["type"] == "Received":
            message = step["event"]["message"]
            if (key := _key(message)) not in sent:
                unsent.add(key)
                awaited.add(message["source"])
        sent.update(_key(effect["message"]) for effect in step["effects"] if "message" in effect)
    if sent & unsent:
        yield "a message arrives before it is sent; record one cluster, on one machine"
    for node in sorted(awaited):
        yield (
            f"the trace of {node} lacks messages that others received from it; stop all nodes, "
            "and then copy the whole files of one run"
        )


def _key(message: Json) -> bytes:
    """Identify a message. A node may stream a newer snapshot than the one that its trace names."""
    return msgspec.json.encode({**message, "snapshot": None})
