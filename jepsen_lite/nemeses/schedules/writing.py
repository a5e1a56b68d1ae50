"""Turn the journal of a run into a schedule."""

from __future__ import annotations

import shlex
from bisect import bisect
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import accumulate
from statistics import fmean
from typing import Final

from msgspec.structs import replace

from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.nemeses import faults
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.schedules.names import Names
from jepsen_lite.nemeses.schedules.trials import line_of
from jepsen_lite.support.values import printable

GAP_SECONDS: Final = 0.04
"""A fault that starts sooner than this after another one did not wait for a recovery."""


def schedule_of(
    records: Iterable[FaultRecord],
    names: Names,
    command: str,
    members: Mapping[int, tuple[str, ...]] | None = None,
) -> str:
    """Return the text that repeats the finished faults *records*. *command* replays it.

    *members* maps the ID of a fault to the nodes that the cluster had when it began.
    """
    return with_head(_lines(records, names, members or {}), command)


def with_head(lines: Iterable[str], command: str) -> str:
    """Return the text of a schedule that consists of *lines*. *command* replays it."""
    head = (
        "# The faults of one run. Edit a copy of this FILE, and replay it with:",
        f"#   {printable(command)}",
        "",
    )
    return "\n".join((*head, *lines, ""))


def _lines(
    records: Iterable[FaultRecord], names: Names, members: Mapping[int, tuple[str, ...]]
) -> Iterator[str]:
    last: FaultRecord | None = None  # the fault that ends last, so far
    origin = 0.0
    kept = sorted(
        (one for one in records if one.did_bite or not isinstance(one.fault, faults.LinkFault)),
        key=lambda one: one.id,
    )
    for original, record in zip(kept, _without_elections(kept), strict=True):
        if nodes := members.get(record.id):
            names.set_members((*nodes, *_nodes_of(record)))
        names.follow(record.leader)
        begin, text = _rounded(record.begin_ns), " ".join(_words(record, names))
        if last is not None and last.is_on(record.begin_ns):
            text = f"  at {begin - origin:.2f} {text}"
        else:
            origin = begin
            may_wait = not record.bit.only_reads  # A recovery would let writes in.
            if last and may_wait and (gap := begin - _rounded(last.end_ns)) >= GAP_SECONDS:
                yield f"wait {gap:.2f}" if last.bit.kept_down else f"recover {gap:.2f}\n"
        yield f"{text:<62}  # {printable(record.kind)}, at {_rounded(original.begin_ns):.1f} s"
        last = max(last or record, record, key=lambda one: one.end_ns or 0)


def _without_elections(records: Sequence[FaultRecord]) -> Iterator[FaultRecord]:
    """Yield *records* with the times of a clock that stops during each wait for an election."""
    waits = [(one.begin_ns, one.bit.election_ns) for one in records if one.bit.election_ns]
    waited = [0, *accumulate(length for _, length in waits)]

    def shifted(time_ns: int) -> int:
        if not (begun := bisect(waits, (time_ns, 0))):
            return time_ns
        begin, length = waits[begun - 1]
        return time_ns - waited[begun - 1] - min(length, time_ns - begin)

    for one in records:
        yield replace(one, begin_ns=shifted(one.begin_ns), end_ns=shifted(one.end_ns or 0))


def _nodes_of(record: FaultRecord) -> list[str]:
    """Return the nodes that a fault names. One of them may have left just before it began."""
    nodes = [*record.target, *record.nodes, *(end for link in record.links for end in link)]
    if isinstance(record.fault, faults.Disturb | faults.Loss):
        nodes += (end for link in record.fault.links for end in (link.source, link.target))
    if isinstance(record.fault, faults.Transfer) and record.fault.to:
        nodes.append(record.fault.to)
    return [node for node in nodes if node != CLIENTS]


def _rounded(time_ns: int | None) -> float:
    return round((time_ns or 0) / 1e9, 2)


def _words(record: FaultRecord, names: Names) -> Iterator[str]:
    match record.fault:
        case faults.Replace(node):
            yield f"replace-member {names.of_node(node)}"
        case faults.AtMessage(aim=aim):
            yield line_of(aim)
        case faults.Join():
            yield "join"
        case faults.RemoveLeader():
            yield "remove-leader"
        case faults.Transfer(_, successor):
            yield "transfer-leader" + (f" to={names.of_node(successor)}" if successor else "")
        case _:
            yield from _lasting(record, names)


def _lasting(record: FaultRecord, names: Names) -> Iterator[str]:
    if isinstance(record.fault, faults.LinkFault):
        yield from _on_links(record.fault, record.target, names)
    else:
        yield from _on_nodes(record, names)
    yield f"for={_rounded(record.end_ns) - _rounded(record.begin_ns):.2f}"
    if record.bit.only_reads:
        yield "requests=reads"
    if record.bit.election_ns is not None:
        yield "after=election"
    elif record.bit.failover:
        yield "until=failover"
    elif record.kind == "late-return" and record.bit.served is not False:
        yield "until=writes"
    if kept := [node for node in record.bit.kept_down or () if node in record.nodes]:
        yield f"keep={names.of_nodes(kept)}"


def _on_links(fault: faults.LinkFault, target: tuple[str, ...], names: Names) -> Iterator[str]:
    match fault:
        case faults.Cut(links, resets):
            yield f"cut {names.of_links(links, target)}"
            if resets:
                yield f"reset={names.of_links(resets, target)}"
        case faults.Delay(seconds):
            yield f"slow {names.of_links(dict(seconds))} by={fmean(dict(seconds).values()):.3g}"
        case faults.Loss(links, probability):
            yield f"loss {names.of_links(links)} share={probability:g}"
        case faults.Disturb(links, how):
            yield "lost-response" if how.resets else "late-request"
            yield f"{names.of_links(links)} every={how.every} by={how.seconds:g}"


def _on_nodes(record: FaultRecord, names: Names) -> Iterator[str]:
    match record.fault:
        case faults.Terminate(nodes, grace):
            yield f"graceful-restart {names.of_nodes(nodes)} grace={grace:g}"
        case faults.Kill(nodes):
            yield f"kill {names.of_nodes(nodes)}"
        case faults.Pause(nodes):
            yield f"pause {names.of_nodes(nodes)}"
        case faults.PowerLoss(nodes, seed, syncs):
            yield f"power-loss {names.of_nodes(nodes)} seed={seed}"
            yield from () if syncs is None else (f"syncs={syncs}",)
        case faults.ClockJump(offsets):
            yield f"clock-jump {','.join(names.of_node(node) for node, _ in offsets)}"
            yield f"by={','.join(str(offset) for _, offset in offsets)}"
        case faults.DiskTrouble(node, trouble):
            yield f"{trouble.value} {names.of_node(node)}"
        case faults.BitFlip(node, seed):
            yield f"bit-flip {names.of_node(node)} seed={seed}"
        case faults.BreakDisk(node):
            yield f"break-disk {names.of_node(node)}"
        case faults.Custom(name, node):
            yield f"custom {names.of_node(node)} name={shlex.quote(name)}"
        case other:
            yield f"# cannot be replayed: {other}"
