"""Tells apart members that were not started as one cluster.

Raft assumes that all initial members have the same first entry. If their member lists differ, their
majorities need not overlap, and two leaders can commit. They have no cluster identity yet, so each
has an *origin*, a hash of the initial members' ids and of the initial state.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from typing import Final

from huffleraft.core import NodeId, Server
from huffleraft.driver.disk import DiskImage
from huffleraft.driver.replica.values import encode

_ADVICE: Final = (
    "Give every initial member the same members, and the same initial state and index if there are "
    "any. Omit the members on a node that joins a running cluster. If a node that was started "
    "wrongly has ever been part of that cluster, replace it with one that has a new id. Otherwise "
    "move its journal and its other files aside, because they may have acknowledged writes. "
    "Restart the other nodes as they are"
)


@dataclass(frozen=True, slots=True)
class Origin:
    """How a cluster was started. A joining member learns this from its leader."""

    number: int = 0
    """The result of `hash_origin`, or 0 if it is unknown."""
    imported: bytes = b""
    """The SHA-256 of the initial state, of which *number* covers only the CRC-32s."""

    def contradicts(self, other: Origin) -> bool:
        """Whether the origins differ in a value that both have."""
        pairs = (self.number, other.number), (self.imported, other.imported)
        return any(ours and theirs and ours != theirs for ours, theirs in pairs)


def hash_origin(voters: tuple[NodeId, ...], state: bytes = b"") -> int:
    """Return the origin's number for a cluster that starts with these *voters* and this *state*.

    Addresses are left out, because they do not affect which members form a majority.
    """
    digest = hashlib.sha256(encode(tuple[str, ...], voters) + state)
    return int.from_bytes(digest.digest()[:7]) + 1


def find_origin(disk: DiskImage) -> Origin:
    """Return the origin of the member that has this *disk*.

    If none is stored, it is known only while the first configuration is the only one. Members of
    an earlier release may have joined with another first entry, and must not be refused for it.
    """
    if disk.origin or disk.snapshot is not None:
        return Origin(disk.origin, disk.imported)
    configurations = [one for index, one in disk.log.configurations_since(1, None) if index]
    return Origin(hash_origin(configurations[0].voters) if len(configurations) == 1 else 0)


def check_origin(
    server: Server, ours: Origin, peer: NodeId, theirs: Origin, *, leads: bool
) -> str | None:
    """Return why *server* and *peer* cannot be in one cluster, or None if they can.

    *leads* means that the peer acts as this server's leader. That test needs no origin.
    """
    if ours.contradicts(theirs):
        return (
            f"nodes {peer!r} and {server.id!r} were started with different initial members, "
            f"or with different initial states; the voters on {server.id!r} are "
            f"{list(server.configuration.voters)}. {_ADVICE}"
        )
    if leads and _has_always_been_alone(server):
        return (
            f"node {server.id!r} was started as the only initial member of a new cluster, "
            f"but node {peer!r} counts it as a member of another cluster. {_ADVICE}"
        )
    return None


def has_something_to_lose(server: Server) -> bool:
    """Whether the server has been part of a working cluster, or has accepted commands alone."""
    log = server.log
    if not _has_always_been_alone(server):
        return log.last_id.term > 1
    return any(isinstance(log[index].payload, bytes) for index in range(1, log.last_index + 1))


def _has_always_been_alone(server: Server) -> bool:
    alone = (server.id,)
    if server.configuration.members != alone or server.snapshot is not None:
        return False
    return all(one.members == alone for _, one in server.log.configurations_since(1, None))
