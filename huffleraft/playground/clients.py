"""The clients' side of a run: their requests, and the reply to each."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Literal

from huffleraft.core import (
    ClientRequested,
    Committed,
    ConfigurationRequested,
    Entry,
    HandedOver,
    NodeId,
    ReadReady,
    ReadRequested,
    Ref,
    Rejected,
    Reply,
    TransferRequested,
)
from huffleraft.notation import render_id
from huffleraft.playground import words
from huffleraft.playground.action import Action
from huffleraft.playground.cluster import WatchedCluster
from huffleraft.playground.steps import Step


@dataclass(frozen=True, slots=True)
class Request:
    """One request of a client.

    For a write, ``entry`` is the entry that the leader appended. For a read, it is the latest write
    that any client knew to be done when the read began, which the read must therefore see.
    """

    ref: Ref
    server: NodeId
    kind: Literal["write", "read", "configure", "transfer"]
    label: str
    entry: Entry | None = None
    state: Literal["pending", "ok", "refused", "unknown"] = "pending"
    text: str = "waiting for a reply"
    stale: bool = False


@dataclass(slots=True)
class Clients:
    """All requests by ref, those that the last command finished, and the latest known write."""

    requests: dict[Ref, Request] = field(default_factory=dict)
    finished: tuple[Request, ...] = ()
    latest: Entry | None = None

    def copy(self) -> Clients:
        """Return an independent copy."""
        return replace(self, requests=dict(self.requests))

    def update(self, action: Action, cluster: WatchedCluster) -> None:
        """Record the requests that *action* has made, answered or lost."""
        finished = []
        for step in action.steps:
            self.requests.update((request.ref, request) for request in self._made(step))
            for effect in step.effects:
                if isinstance(effect, Reply | ReadReady) and effect.ref in cluster.replies:
                    finished.append(self._answered(effect, cluster))
                    self.requests[effect.ref] = finished[-1]
        self.finished = tuple(finished)
        gone = {*action.starts, *(set(cluster.nodes) - set(cluster.running))}
        for ref, request in self.requests.items() if gone else ():
            if request.state == "pending" and request.server in gone:
                text = f"outcome unknown, because {request.server} stopped before it replied"
                self.requests[ref] = replace(request, state="unknown", text=text)

    def _made(self, step: Step) -> Iterator[Request]:
        match step.event:
            case ClientRequested(requests):
                appended = step.added
                for ref, command in requests:
                    is_next = bool(appended) and appended[0].payload == command
                    label = words.request(Entry(0, 0, command))
                    entry = appended.pop(0) if is_next else None
                    yield Request(ref, step.node, "write", label, entry)
            case ReadRequested(refs):
                yield from (Request(ref, step.node, "read", "read x", self.latest) for ref in refs)
            case ConfigurationRequested(ref=ref, voters=voters, learners=learners):
                wanted = [*(node for node, _ in voters), *(f"+{node}" for node, _ in learners)]
                yield Request(ref, step.node, "configure", f"members {{{' '.join(wanted)}}}")
            case TransferRequested(ref, to):
                yield Request(ref, step.node, "transfer", f"transfer to {to or 'any voter'}")
            case _:
                pass

    def _answered(self, effect: Reply | ReadReady, cluster: WatchedCluster) -> Request:
        request = self.requests[effect.ref]
        if isinstance(effect, ReadReady):
            return self._served(request, cluster)
        match effect.outcome:
            case Committed(index, term):
                self._saw(request.entry)
                return replace(request, state="ok", text=f"committed as entry {index}:{term}")
            case HandedOver(to):
                return replace(request, state="ok", text=f"handed over to {to}")
            case Rejected() as rejected:
                text = f"refused, because {words.reason(rejected)}"
                return replace(request, state="refused", text=text)
            case _:
                where = ""
                if request.entry is not None:
                    where = f": entry {render_id(request.entry.id)} may still be committed"
                return replace(request, state="unknown", text=f"outcome unknown{where}")

    def _served(self, request: Request, cluster: WatchedCluster) -> Request:
        count = cluster.read_at[request.ref]
        machine = cluster.applied[request.server][:count]
        if len(machine) < count:  # the server has crashed since, within the same command
            machine = [entry for entry, _ in cluster.history.committed[:count]]
        stale = request.entry is not None and request.entry not in machine
        self._saw(next((e for e in reversed(machine) if isinstance(e.payload, bytes)), None))
        return replace(request, state="ok", text=f"returned {words.value(machine)}", stale=stale)

    def _saw(self, entry: Entry | None) -> None:
        if entry is not None and (self.latest is None or entry.index > self.latest.index):
            self.latest = entry
