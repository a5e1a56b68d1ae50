"""Membership change requests, and their encoding for forwarding to the leader in one frame.

A request lists the changes to make, not the resulting configuration. The module `member_changes`
explains why.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated

import msgspec

from huffleraft.core.types import NodeId
from huffleraft.errors import FrameInvalid
from huffleraft.node.codec.fields import LEVEL_MAX, MEMBERS_MAX, UNREADABLE, Address, Id


class Admit(msgspec.Struct, array_like=True, frozen=True):
    """A request to add a node as a learner or, if it is a learner already, to make it a voter.

    - ``learner``: the node should remain a learner.
    - ``empty``: the node's log was empty when the node was contacted.
    """

    node_id: Id
    address: Address
    learner: bool
    empty: bool


class Promote(msgspec.Struct, array_like=True, frozen=True):
    """A request to promote a learner to voter.

    ``empty`` says whether the learner's log is empty. The node that receives the client's request
    fills in this field by asking the learner. If that node does not know the learner, it sets
    ``empty`` to true.
    """

    node_id: Id
    empty: bool


class ChangeRequest(msgspec.Struct, array_like=True, frozen=True):
    """One membership change: the nodes to add, to promote and to remove.

    If ``force`` is true, the change is made even if it puts the quorum at risk. ``level`` is a
    cluster version that all members support (see `huffleraft.node.codec.levels`). If ``level`` is
    higher than the current cluster version, the change upgrades the cluster.
    """

    admit: Annotated[tuple[Admit, ...], msgspec.Meta(max_length=MEMBERS_MAX)] = ()
    promote: Annotated[tuple[Promote, ...], msgspec.Meta(max_length=MEMBERS_MAX)] = ()
    remove: Annotated[tuple[Id, ...], msgspec.Meta(max_length=MEMBERS_MAX)] = ()
    force: bool = False
    level: Annotated[int, msgspec.Meta(ge=1, le=LEVEL_MAX)] = 1

    @property
    def raised(self) -> tuple[NodeId, ...]:
        """The ids of the nodes to add or promote."""
        admitted = (one.node_id for one in self.admit)
        return (*admitted, *(one.node_id for one in self.promote))

    @property
    def named(self) -> tuple[NodeId, ...]:
        """The ids of all the nodes to add, promote or remove."""
        return (*self.raised, *self.remove)


_encode = msgspec.msgpack.Encoder().encode
_decoder: msgspec.msgpack.Decoder[ChangeRequest] = msgspec.msgpack.Decoder(ChangeRequest)
_standings: msgspec.msgpack.Decoder[dict[str, str]] = msgspec.msgpack.Decoder(dict[str, str])


def encode_change(change: ChangeRequest) -> bytes:
    """Encode *change* as the payload of a request."""
    return _encode(change)


def decode_change(payload: bytes) -> ChangeRequest:
    """Decode a membership change request. Raise FrameInvalid if *payload* is malformed."""
    try:
        return _decoder.decode(payload)
    except UNREADABLE as error:
        raise FrameInvalid(f"invalid membership change request: {error}") from error


def encode_standings(standings: Mapping[NodeId, str]) -> bytes:
    """Encode the members' roles as the payload of the response to a membership change."""
    return _encode(standings)


def decode_standings(payload: bytes) -> dict[NodeId, str]:
    """Decode a membership change response into a dict from node id to "voter" or "learner".

    Raises FrameInvalid if *payload* is malformed.
    """
    try:
        return _standings.decode(payload)
    except UNREADABLE as error:
        raise FrameInvalid(f"invalid response to a membership change: {error}") from error
