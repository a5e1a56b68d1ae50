"""Turns the state of a run into a frame: plain data that holds all that the page shows."""

from __future__ import annotations

from collections import Counter
from typing import Any, TypeAlias

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    Candidate,
    Configuration,
    Entry,
    Follower,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    Leader,
    Message,
    NodeId,
    PreCandidate,
    PreVoteRequest,
    PreVoteResponse,
    ReadIndexRequest,
    ReadIndexResponse,
    Reminder,
    RequestVoteRequest,
    RequestVoteResponse,
    TimeoutNow,
    Timer,
)
from huffleraft.notation import render_effect, render_event, render_message
from huffleraft.playground import clock, words
from huffleraft.playground.lamps import LAMPS
from huffleraft.playground.moves import moves
from huffleraft.playground.narration.commands import sentence
from huffleraft.playground.run import Run
from huffleraft.playground.steps import entries_of, holds
from huffleraft.scripts.node import Node

Json: TypeAlias = dict[str, Any]

SHOWN_REQUESTS = 20
"""A frame lists only the latest requests, so that it stays small in a long run."""

_ROLES = {
    Follower: "follower",
    PreCandidate: "pre-candidate",
    Candidate: "candidate",
    Leader: "leader",
}
_KINDS: dict[type[Message], tuple[str, bool]] = {
    PreVoteRequest: ("pre-vote", False),
    PreVoteResponse: ("pre-vote", True),
    RequestVoteRequest: ("vote", False),
    RequestVoteResponse: ("vote", True),
    AppendEntriesRequest: ("append", False),
    AppendEntriesResponse: ("append", True),
    InstallSnapshotRequest: ("snapshot", False),
    InstallSnapshotResponse: ("snapshot", True),
    TimeoutNow: ("timeout-now", False),
    ReadIndexRequest: ("read", False),
    ReadIndexResponse: ("read", True),
    Reminder: ("append", False),
}


def frame(run: Run) -> Json:
    """Return the frame for the last command of *run*."""
    action, cluster, violations = run.action, run.cluster, run.safety.violations
    shown = ("ref", "server", "kind", "label", "state", "text")
    requests = list(run.clients.requests.values())[-SHOWN_REQUESTS:]
    timers = cluster.timers
    return {
        "command": action.command,
        "setup": run.setup,
        "caption": run.caption,
        "sentence": sentence(action, cluster, run.clients),
        "time": cluster.now,
        "actor": action.actor,
        "delivered": action.delivered.number if action.delivered else None,
        "dropped": [packet.number for packet in action.dropped],
        "calls": [
            {
                "server": node,
                "event": render_event(event, node) if event else "start",
                "effects": list(map(render_effect, effects)),
            }
            for node, event, effects in cluster.calls
        ],
        "servers": [_server(run, node, timers) for node in cluster.nodes],
        "messages": _messages(run),
        "cuts": [list(link) for link in sorted(cluster.cuts)],
        "requests": [{name: getattr(request, name) for name in shown} for request in requests],
        "invariants": [
            {
                "id": lamp.id,
                "name": lamp.name,
                "about": lamp.about,
                "holds": lamp.id not in violations,
                "detail": violations.get(lamp.id),
            }
            for lamp in LAMPS
        ],
        "damage": list(run.safety.damage.values()),
        "has_made_up_message": run.has_made_up_message,
        "bug_acted": run.bug_acted,
        "lost_committed": bool(run.safety.lost),
        "moves": [move._asdict() for move in moves(run)],
    }


def _server(run: Run, node: NodeId, timers: dict[tuple[NodeId, Timer], tuple[int, int]]) -> Json:
    cluster = run.cluster
    one = cluster.nodes[node]
    server, disk = one.server, one.disk
    state, role = server or disk, server.role if server else Follower()
    log, snapshot = state.log, state.snapshot
    configuration = (
        server.configuration if server else log.configuration_at(log.last_index, snapshot)
    )
    machine = cluster.applied[node] if server else one.rows
    saved = max(len(one.rows), snapshot.last_included_index if snapshot else 0)
    commit = server.commit_index if server else saved
    return {
        "id": node,
        "up": server is not None,
        "halted": cluster.halted.get(node),
        "role": _ROLES[type(role)],
        "member": _member(configuration, node),
        "term": state.vote.current_term,
        "voted_for": state.vote.voted_for,
        "leader": server.leader if server else None,
        "votes": sorted(role.votes_granted) if isinstance(role, PreCandidate | Candidate) else [],
        "commit": commit,
        "applied": server.last_applied if server else len(one.rows),
        "value": words.value(machine),
        "snapshot": snapshot and {"index": snapshot.id.index, "term": snapshot.id.term},
        "config": {
            "voters": configuration.voters,
            "old_voters": configuration.old_voters,
            "learners": configuration.learners,
        },
        "slow_disk": node in run.scenario.slow,
        "log": [
            _entry(entry, durable=holds(disk.log, entry), committed=entry.index <= commit)
            for entry in entries_of(log)
        ],
        "disk": {"term": disk.vote.current_term, "voted_for": disk.vote.voted_for},
        "progress": [
            {"peer": peer, "match": progress.match_index, "next": progress.next_index}
            for peer, progress in (role.progress if isinstance(role, Leader) else ())
        ],
        "timers": [
            {"name": timer.value, "remaining": max(0, end - cluster.now), "total": end - start}
            for timer in Timer
            if (node, timer) in timers
            for start, end in [timers[node, timer]]
        ],
        "writes": _writes(one),
    }


def _member(configuration: Configuration, node: NodeId) -> str:
    if configuration.has_vote(node):
        return "voter"
    return "learner" if node in configuration.learners else "none"


def _entry(entry: Entry, *, durable: bool, committed: bool) -> Json:
    kind = "noop" if entry.payload is None else "config"
    return {
        "index": entry.index,
        "term": entry.term,
        "kind": "command" if isinstance(entry.payload, bytes) else kind,
        "label": words.label(entry),
        "durable": durable,
        "committed": committed,
    }


def _writes(node: Node) -> list[Json]:
    """List the writes in flight. Equal messages that wait for one write are listed once."""
    waiting: dict[int | None, Counter[tuple[NodeId, str]]] = {}
    for send in node.held:
        waiting.setdefault(send.after, Counter())[send.to, words.noun(send.message)] += 1
    return [
        {
            "number": write.write,
            "text": words.write(write),
            "waiting": [
                {"to": to, "text": text if count == 1 else f"{text} ({count} times)"}
                for (to, text), count in waiting.get(write.write, Counter()).items()
            ],
        }
        for write in node.unfinished
    ]


def _messages(run: Run) -> list[Json]:
    found, places = [], Counter[tuple[NodeId, NodeId]]()
    for packet in run.cluster.network:
        message = packet.message
        kind, reply = _KINDS[type(message)]
        empty = isinstance(message, AppendEntriesRequest) and not message.entries
        places[packet.source, packet.to] += 1
        found.append(
            {
                "id": packet.number,
                "from": packet.source,
                "to": packet.to,
                "kind": "heartbeat" if empty else kind,
                "reply": reply,
                "ok": _is_positive(message),
                "term": message.term,
                "text": render_message(message, packet.to),
                "about": words.about(message, packet.to),
                "place": places[packet.source, packet.to],
                "sent": packet.sent,
                "due": clock.arrival(packet),
            }
        )
    return found


def _is_positive(message: Message) -> bool | None:
    """Whether a response grants or accepts. None for a request."""
    match message:
        case PreVoteResponse() | RequestVoteResponse():
            return message.vote_granted
        case AppendEntriesResponse():
            return message.success
        case InstallSnapshotResponse():
            return message.match > 0
        case ReadIndexResponse():
            return True
        case _:
            return None
