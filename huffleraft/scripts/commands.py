"""The primitive commands of the script language, with one function for each.

A function reads and checks all of its arguments before it changes the cluster. So a command that
raises `ScriptError` has had no effect.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import TypeAlias

from huffleraft.core import (
    ClientRequested,
    Leader,
    LogIndex,
    NodeId,
    Persisted,
    ReadRequested,
    Ref,
    Server,
    SnapshotTaken,
    StorageFailed,
    Timer,
    TransferRequested,
)
from huffleraft.core.invariants.fast import refs_of_event
from huffleraft.notation import render_server
from huffleraft.scripts.arguments import (
    MAX_COUNT,
    MAX_SIZE,
    Arguments,
    ScriptError,
    is_server_name,
    quote,
)
from huffleraft.scripts.initial_logs import set_log
from huffleraft.scripts.injected import parse_event
from huffleraft.scripts.packets import Packet, find_packet, on_link
from huffleraft.scripts.recording import RecordingCluster, crash_suffix

DELAY = 200
"""The milliseconds by which `delay` holds a message back."""

Output: TypeAlias = list[str] | None
"""The lines that a command prints. None stands for the effects of the steps that it caused."""


def require_running(cluster: RecordingCluster, node: NodeId) -> NodeId:
    """Return *node*, or raise `ScriptError` if it is down."""
    if cluster.nodes[node].server is None:
        raise ScriptError(f"{node} is down; start it with 'restart {node}'")
    return node


# Timers.


def _campaign(cluster: RecordingCluster, arguments: Arguments) -> Output:
    node = require_running(cluster, arguments.server())
    if arguments.accept("at", "once"):
        arguments.end()
        if len(cluster.nodes) == 1:
            raise ScriptError("'at once' needs a second server, which sends the TimeoutNow")
        cluster.campaign_at_once(node)
    elif arguments.accept("promised"):
        arguments.end()
        cluster.campaign_with_pre_votes(node)
    else:
        crash_after = arguments.crash_after()
        arguments.end()
        cluster.campaign(node, crash_after=crash_after)
    return None


def _expire(cluster: RecordingCluster, arguments: Arguments) -> Output:
    crash_after = arguments.crash_after()
    node = require_running(cluster, arguments.server())
    name, names = arguments.word("the timer"), [timer.value for timer in Timer]
    if name not in names:
        raise ScriptError(f"there is no timer {quote(name)}; the timers are {', '.join(names)}")
    arguments.end()
    cluster.expire(node, Timer(name), crash_after=crash_after)
    return None


def _wait(cluster: RecordingCluster, arguments: Arguments) -> Output:
    milliseconds = arguments.number("the number of milliseconds")
    arguments.end()
    cluster.now += milliseconds
    due = sorted((end, node, timer.value) for (node, timer), (_, end) in cluster.timers.items())
    return [f"{node:3} {timer} timer is due" for end, node, timer in due if end <= cluster.now]


# Clients.


def _propose(cluster: RecordingCluster, arguments: Arguments) -> Output:
    crash_after = arguments.crash_after()
    node = require_running(cluster, arguments.server())
    count = arguments.number("the count", 1, MAX_COUNT) if arguments else 1
    size = arguments.number("the size", 0, MAX_SIZE) if arguments.accept("size") else None
    arguments.end()
    refs = [cluster.new_ref() for _ in range(count)]
    event = ClientRequested(tuple((ref, _command(ref, size)) for ref in refs))
    suffix = "" if size is None else f" size {size}"
    with cluster.record_as(f"propose {node} {count}{suffix}{crash_suffix(crash_after)}"):
        cluster.event(node, event, crash_after=crash_after)
    return None


def _command(ref: Ref, size: int | None) -> bytes:
    """Return the request's number, cut to *size* or padded with bytes that are not UTF-8."""
    number = b"%d" % ref
    return number if size is None else (number + b"\xfb\xff\x00" * size)[:size]


def _read(cluster: RecordingCluster, arguments: Arguments) -> Output:
    crash_after = arguments.crash_after()
    lease = arguments.accept_last("by", "lease")
    node = require_running(cluster, arguments.server())
    count = arguments.number("the count", 1, MAX_COUNT) if arguments else 1
    arguments.end()
    refs = tuple(cluster.new_ref() for _ in range(count))
    cluster.event(node, ReadRequested(refs, lease=lease), crash_after=crash_after)
    return None


def _configure(cluster: RecordingCluster, arguments: Arguments) -> Output:
    crash_after = arguments.crash_after()
    node = require_running(cluster, arguments.server())
    voters = [] if arguments.accept("nobody") else arguments.server_list("the list of voters")
    learners = arguments.server_list("the list of learners") if arguments.accept("learners") else []
    force = arguments.accept("by", "force")
    arguments.end()
    cluster.configure(node, voters, learners, force=force, crash_after=crash_after)
    return None


def _transfer(cluster: RecordingCluster, arguments: Arguments) -> Output:
    crash_after = arguments.crash_after()
    node = require_running(cluster, arguments.server())
    # The target need not exist, so that a script can show how the core refuses it.
    to = arguments.word("the target") if arguments else None
    if to is not None and not is_server_name(to):
        raise arguments.error(f"{quote(to)} is not the name of a server")
    arguments.end()
    cluster.event(node, TransferRequested(cluster.new_ref(), to), crash_after=crash_after)
    return None


def _inject(cluster: RecordingCluster, arguments: Arguments) -> Output:
    node = require_running(cluster, arguments.server())
    text = " ".join([arguments.word("the event"), *arguments.rest()])
    event = parse_event(text)
    server = cluster[node]
    if isinstance(event, Persisted) and event.write > cluster.nodes[node].durable:
        raise ScriptError(f"write {event.write} of {node} is not durable; use 'flush {node}'")
    if isinstance(event, SnapshotTaken):
        _require_applied(server, event.index)
    refs = list(refs_of_event(event))
    if taken := [ref for ref in refs if ref in cluster.refs or refs.count(ref) > 1]:
        raise ScriptError(f"another request has the ref {taken[0]}; give each request its own")
    with cluster.record_as(f"inject {node} {text}"):
        cluster.cause(node, event)
    return None


# The network.


def _deliver(cluster: RecordingCluster, arguments: Arguments) -> Output:
    crash_after = arguments.crash_after()
    move_last = arguments.accept_last("keep")
    keep = move_last or arguments.accept_last("copy")
    link = arguments.link()
    packet = _find(cluster.network, link, arguments.rest(), "is in flight")
    if link not in cluster.cuts:
        cluster.deliver(packet, keep=keep, crash_after=crash_after)
    elif not keep:
        cluster.lose(packet)
    if move_last:
        cluster.network.remove(packet)
        cluster.network.append(packet)
    return None


def _drop(cluster: RecordingCluster, arguments: Arguments) -> Output:
    lost = list(cluster.network)
    if arguments:
        link = arguments.link()
        words = arguments.rest()
        lost = [_find(lost, link, words, "is in flight")] if words else on_link(lost, *link)
    for packet in lost:
        cluster.lose(packet)
    return None


def _delay(cluster: RecordingCluster, arguments: Arguments) -> Output:
    packet = _find(cluster.network, arguments.link(), arguments.rest(), "is in flight")
    until = max(cluster.now, packet.delayed_until) + DELAY
    cluster.network[cluster.network.index(packet)] = replace(packet, delayed_until=until)
    return []


def _repeat(cluster: RecordingCluster, arguments: Arguments) -> Output:
    link = arguments.link()
    packet = _find(cluster.gone, link, arguments.rest(), "was delivered or dropped")
    if link not in cluster.cuts:
        cluster.repeat(packet)
    return None


def _find(
    packets: list[Packet], link: tuple[NodeId, NodeId], words: list[str], state: str
) -> Packet:
    packet = find_packet(on_link(packets, *link), words)
    if packet is None:
        which = f" that matches {quote(' '.join(words))}" if words else ""
        raise ScriptError(f"no message{which} {state} from {link[0]} to {link[1]}")
    return packet


def _append(cluster: RecordingCluster, arguments: Arguments) -> Output:
    node, to = arguments.link()
    server = cluster[require_running(cluster, node)]
    if not isinstance(server.role, Leader):
        raise ScriptError(f"{node} is not a leader")
    after = arguments.number("the index", server.log.base.index, server.log.last_index)
    count = arguments.number("the count") if arguments else 1
    arguments.end()
    cluster.append(node, to, after, count)
    return None


def _cut(cluster: RecordingCluster, arguments: Arguments) -> Output:
    if "|" not in arguments:
        link = arguments.link()
        arguments.end()
        cluster.cuts.add(link)
        return []
    sides: dict[NodeId, int] = {}
    side = 0
    while True:
        node = arguments.server()
        if node in sides:
            raise ScriptError(f"{node} is named twice")
        sides[node] = side
        if not arguments:
            break
        side += arguments.accept("|")
    cluster.cuts.update((a, b) for a in sides for b in sides if sides[a] != sides[b])
    return []


def _heal(cluster: RecordingCluster, arguments: Arguments) -> Output:
    links = {arguments.link()} if arguments else set(cluster.cuts)
    arguments.end()
    cluster.cuts -= links
    return []


# Disks and crashes.


def _slow(cluster: RecordingCluster, arguments: Arguments) -> Output:
    cluster.slow.update([arguments.server(), *arguments.servers()])
    return []


def _fast(cluster: RecordingCluster, arguments: Arguments) -> Output:
    cluster.slow.difference_update([arguments.server(), *arguments.servers()])
    return None


def _flush(cluster: RecordingCluster, arguments: Arguments) -> Output:
    node = require_running(cluster, arguments.server())
    writes = arguments.number("the number of writes") if arguments else None
    arguments.end()
    cluster.flush(node, writes)
    return None


def _fail(cluster: RecordingCluster, arguments: Arguments) -> Output:
    crash_after = arguments.crash_after()
    node = require_running(cluster, arguments.server())
    reason = " ".join(arguments.rest()) or "the disk failed"
    cluster.event(node, StorageFailed(reason), crash_after=crash_after)
    return None


def _snapshot(cluster: RecordingCluster, arguments: Arguments) -> Output:
    node = require_running(cluster, arguments.server())
    index = arguments.number("the index") if arguments else None
    arguments.end()
    _require_applied(cluster[node], index or 0)
    cluster.take_snapshot(node, index)
    return None


def _require_applied(server: Server, index: LogIndex) -> None:
    if index > (last := server.last_applied):
        raise ScriptError(f"{server.id} has applied entries only up to index {last}, not {index}")


def _save(cluster: RecordingCluster, arguments: Arguments) -> Output:
    node = require_running(cluster, arguments.server())
    arguments.end()
    cluster.save_machine(node)
    return None


def _crash(cluster: RecordingCluster, arguments: Arguments) -> Output:
    node = require_running(cluster, arguments.server())
    survive = arguments.number("the number of writes") if arguments else 0
    arguments.end()
    cluster.crash(node, survive)
    return []


def _restart(cluster: RecordingCluster, arguments: Arguments) -> Output:
    node = arguments.server()
    arguments.end()
    if node in cluster.running:
        raise ScriptError(f"{node} is already running")
    cluster.restart(node)
    return []


def _show(cluster: RecordingCluster, arguments: Arguments) -> Output:
    nodes = arguments.servers() or cluster.running
    return [render_server(cluster[require_running(cluster, node)]) for node in nodes]


PRIMITIVES: dict[str, tuple[Callable[[RecordingCluster, Arguments], Output], str]] = {
    "log": (set_log, "log n1 1:1 [INDEX:TERM ...] [term TERM]"),
    "campaign": (_campaign, "campaign n1 [at once | promised]"),
    "expire": (_expire, "expire n1 TIMER"),
    "wait": (_wait, "wait MILLISECONDS"),
    "propose": (_propose, "propose n1 [COUNT [size BYTES]]"),
    "read": (_read, "read n1 [COUNT] [by lease]"),
    "configure": (_configure, "configure n1 n1,n2 [learners n3,n4] [by force]"),
    "transfer": (_transfer, "transfer n1 [n2]"),
    "inject": (_inject, "inject n1 EVENT"),
    "deliver": (_deliver, "deliver n1 -> n2 [MESSAGE] [keep | copy]"),
    "drop": (_drop, "drop [n1 -> n2 [MESSAGE]]"),
    "delay": (_delay, "delay n1 -> n2 [MESSAGE]"),
    "repeat": (_repeat, "repeat n1 -> n2 [MESSAGE]"),
    "append": (_append, "append n1 -> n2 INDEX [COUNT]"),
    "cut": (_cut, "cut n1 -> n2, or cut n1 n2 | n3"),
    "heal": (_heal, "heal [n1 -> n2]"),
    "slow": (_slow, "slow n1 [n2 ...]"),
    "fast": (_fast, "fast n1 [n2 ...]"),
    "flush": (_flush, "flush n1 [COUNT]"),
    "fail": (_fail, "fail n1 [REASON]"),
    "snapshot": (_snapshot, "snapshot n1 [INDEX]"),
    "save": (_save, "save n1"),
    "crash": (_crash, "crash n1 [COUNT]"),
    "restart": (_restart, "restart n1"),
    "show": (_show, "show [n1 ...]"),
}
"""The function and the syntax of each primitive command."""
