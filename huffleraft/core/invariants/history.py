"""A `Cluster` is a picture of one moment; a `History` remembers what earlier moments decided."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import cast

from huffleraft.core.invariants.writes import Image
from huffleraft.core.log import Entry, Log
from huffleraft.core.messages import Message
from huffleraft.core.state import Leader, Server
from huffleraft.core.types import EntryId, NodeId, Term


@dataclass(frozen=True, slots=True)
class Cluster:
    """All that exists at one moment.

    - ``servers``: those that run.  A crashed one is absent; its disk is not.
    - ``disks``: what is durable on each node.
    - ``messages``: what may still arrive, as far as it has left its sender.
    """

    servers: Mapping[NodeId, Server]
    disks: Mapping[NodeId, Image]
    messages: tuple[Message, ...] = ()

    def leaders(self) -> Iterator[tuple[Server, Leader]]:
        """The servers that lead, each in its own term, with their role."""
        for server in self.servers.values():
            if isinstance(server.role, Leader):
                yield server, server.role


@dataclass(slots=True)
class History:
    """What the cluster has ever decided; `check_cluster` adds to it.

    Who looks only now and then calls `learn` before a server crashes: it may be alone in knowing
    that an entry is committed.

    - ``leaders``: who led each term.
    - ``votes``: whom each node's disk has ever named in each term.
    - ``entries``: each entry ever seen, by id, with the id before it.
    - ``logs``: each server's log as it was last compared with ``entries``, which has all of it.
    - ``committed``: entry i at place i - 1, with the term in which it was first known committed.
    """

    leaders: dict[Term, NodeId] = field(default_factory=dict)
    votes: dict[tuple[NodeId, Term], NodeId] = field(default_factory=dict)
    entries: dict[EntryId, tuple[Entry, EntryId]] = field(default_factory=dict)
    logs: dict[NodeId, Log] = field(default_factory=dict)
    committed: list[tuple[Entry, Term]] = field(default_factory=list)

    def __post_init__(self) -> None:
        # The first release had no ``logs``: its fourth argument was ``committed``.
        fourth: object = self.logs
        if not isinstance(fourth, Mapping):
            self.logs, self.committed = {}, cast("list[tuple[Entry, Term]]", fourth)

    def learn(self, server: Server) -> None:
        """Remember what *server* knows to be committed."""
        newly = server.log.between(len(self.committed) + 1, server.commit_index)
        self.committed.extend((entry, server.current_term) for entry in newly)
