"""What a module of the specification knows of a server besides its node, put into one of the code.

`Vectors.tla` tells it with each transition: promises of votes, a round and who answered it,
loyalty, a lease; and whether a read may be served, which the code does then and only then.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from huffleraft.core import Effect, Follower, Leader, PreCandidate, ReadReady, Server
from huffleraft.core.state import Lease, Progress, ReadRound, Reads
from huffleraft.spec.refinement_logs import Json

READER = 7
"""The request that waits for a round."""


def prepared(server: Server, besides: Mapping[str, Json]) -> Server:
    """*server* that knows what stands in *besides*, too."""
    role = server.role
    if isinstance(role, Follower) and besides.get("promised"):
        return replace(server, role=PreCandidate(frozenset(besides["promised"])))
    if "round" not in besides:
        return server
    server = replace(server, limits=replace(server.limits, lease=True))
    if isinstance(role, Follower):
        return replace(server, role=replace(role, sticky=besides["sticky"]))
    if isinstance(role, Leader) and besides["round"]["number"]:
        return replace(server, role=_with_round(server, role, besides))
    return server


def _with_round(server: Server, role: Leader, besides: Mapping[str, Json]) -> Leader:
    number, answered = besides["round"]["number"], besides["round"]["answered"]
    held = server.configuration.is_quorum(set(answered))
    waiting = ReadRound(number, besides["round"]["read_index"], (READER,))
    reads = Reads(number, None if held else waiting, confirmed=(waiting,) if held else ())
    return replace(
        role,
        reads=Reads(number) if besides["may_serve"] else reads,
        lease=Lease(number, held) if besides["leased"] else None,
        progress=tuple(
            (peer, replace(one, read_round=number if peer in answered else 0))
            for peer, one in role.progress
        ),
    )


def contradictions(
    before: Mapping[str, Json],
    after: Mapping[str, Json],
    server: Server,
    effects: Sequence[Effect],
) -> Iterator[str]:
    """Where *server*, after a step with *effects*, does not know what stands in *after*."""
    role = server.role
    if isinstance(role, PreCandidate) and not role.votes_granted <= set(after["promised"]):
        yield f"promises: the specification has {after['promised']}, the code {role}"
    if "round" not in after:
        return
    if isinstance(role, Follower) and role.sticky != after["sticky"]:
        yield f"stickiness: the specification has {after['sticky']}, the code {role.sticky}"
    if isinstance(role, Leader):
        yield from _of_round(before, after, server, role)
    served = any(isinstance(one, ReadReady) for one in effects)
    if served != (after["may_serve"] and not before["may_serve"]):
        yield f"a read is{'' if served else ' not'} served: {before} {after}"


def _of_round(
    before: Mapping[str, Json], after: Mapping[str, Json], server: Server, role: Leader
) -> Iterator[str]:
    number = after["round"]["number"]
    answered = {peer for peer, one in role.progress if number and _has_answered(one, number)}
    known = (role.reads.begun, answered | ({server.id} if number else set()))
    if known != (number, set(after["round"]["answered"])):
        yield f"round: the specification has {after['round']}, the code {known}"
    held = role.lease is not None and role.lease.held
    # A lease outlives the next round's beginning in the code; the specification has one timer.
    renews = before["round"]["number"] < number and before["holds_lease"]
    if held != (after["holds_lease"] or renews):
        yield f"lease: the specification has {after['holds_lease']}, the code {role.lease}"
    for waiting in (role.reads.open, *role.reads.confirmed):
        if waiting and waiting.read_index != after["round"]["read_index"]:
            yield f"read index: the specification has {after['round']}, the code {waiting}"


def _has_answered(progress: Progress, number: int) -> bool:
    return progress.read_round >= number
