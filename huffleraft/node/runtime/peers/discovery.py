"""Probes other nodes, to learn whether they know this node's id and to find members that moved."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Mapping
from functools import partial

import anyio

from huffleraft.core.types import NodeId
from huffleraft.driver.gate import Gate
from huffleraft.errors import (
    FounderDiskGone,
    HandshakeRefused,
    MemberRemoved,
    MemberUnreachable,
)
from huffleraft.node.runtime.peers.dialling import identify
from huffleraft.node.runtime.peers.handshake import INQUIRY_BOOT, Believes, Member, Welcome
from huffleraft.node.runtime.peers.introductions import accept_removal, passport_of

_log = logging.getLogger("huffleraft.links")


async def ask_whether_known(me: Member, others: Mapping[NodeId, str], timeout: float) -> None:
    """Check that none of the *others* has seen our node id. Wait at most *timeout* seconds.

    A node that has lost its disk has forgotten its votes and the entries that it acknowledged. If
    it restarted under the same id, a term could have two leaders and writes could be lost. So an
    initial member with an empty data directory first asks the others whether they know its id. The
    check is best effort: it detects nothing if no other node responds.

    Raises FounderDiskGone if a node knows the id, and MemberRemoved if the id has been removed.
    """

    def refused(address: str, refusal: HandshakeRefused) -> None:
        text = "could not check whether the node at %s already knows %s: %s"
        _log.warning(text, address, me.node_id, refusal)

    callees = {address: peer for peer, address in others.items()}
    answers = await _identify_all(me, callees, timeout, refused)
    known = max((there.known_boot for there in answers.values()), default=INQUIRY_BOOT)
    recorded = (one.introduction.receiver_storage for one in answers.values() if one.introduction)
    if known > INQUIRY_BOOT or any(recorded):
        raise FounderDiskGone(me.node_id, max(known, 1))


async def find_members(
    me: Member, places: Collection[str], timeout: float, complain: Callable[[str], None], gate: Gate
) -> dict[NodeId, str]:
    """Probe the addresses in *places*, and return the address of each cluster member found.

    If all members change their addresses at once, they cannot reach each other, so they have no
    quorum to update the configuration. Each node therefore searches for the members that it cannot
    reach. It looks at the addresses of all the other members, because restarted containers often
    swap addresses. It also looks at any extra addresses that it was given. When the node later
    dials a member that it found, that member must still pass the usual handshake.

    Each probe times out after *timeout* seconds. Nodes to which *gate* objects are left out. If two
    others claim the same id, the one with the higher boot number (restart count) wins. Raises
    MemberRemoved if *me* has been removed from the cluster.
    """

    def refused(address: str, refusal: HandshakeRefused) -> None:
        complain(f"no member was found at {address}: {refusal.why}")

    believes = partial(accept_removal, gate)
    answers = await _identify_all(me, dict.fromkeys(places), timeout, refused, believes)
    by_boot = sorted(answers.items(), key=lambda one: (one[1].boot, one[0]))
    return {
        there.node_id: address
        for address, there in by_boot
        if not gate.objection(there.node_id, passport_of(there))
    }


async def find_processes(
    me: Member, peer: NodeId, places: Collection[str], timeout: float
) -> list[Welcome]:
    """Return the response of each process that runs as *peer* at one of the addresses *places*."""
    callees = dict.fromkeys(places, peer)
    answers = await _identify_all(me, callees, timeout, lambda *_: None, lambda _: False)
    return list(answers.values())


async def _identify_all(
    me: Member,
    callees: Mapping[str, NodeId | None],
    timeout: float,
    refused: Callable[[str, HandshakeRefused], None],
    believes: Believes | None = None,
) -> dict[str, Welcome]:
    """Ask all *callees* concurrently to identify themselves. Return the responses by address.

    *callees* maps each address to the node expected there, or to None. Raises MemberRemoved if a
    node reports that *me* has been removed.
    """
    answers: dict[str, Welcome] = {}
    removed: list[MemberRemoved] = []

    async def ask(address: str, callee: NodeId | None) -> None:
        try:
            answers[address] = await identify(
                me, address, timeout, callee=callee, believes=believes
            )
        except MemberRemoved as removal:
            removed.append(removal)
        except MemberUnreachable:
            return
        except HandshakeRefused as refusal:
            refused(address, refusal)

    async with anyio.create_task_group() as asking:
        # The addresses may come from a set, whose order would keep a simulation from repeating.
        for address, callee in sorted(callees.items()):
            asking.start_soon(ask, address, callee)
    if removed:
        raise removed[0]
    return answers
