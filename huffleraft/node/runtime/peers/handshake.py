"""The handshake, in which two nodes identify themselves and check that they are compatible.

The caller, which is the node that dialed, sends a `Hello`. The callee validates it and responds
with a `Welcome` or a `Refusal`, which the caller validates in turn. Nothing else is sent until both
sides have accepted. This module compares names and versions, and the gate compares identities.

The format of these frames does not depend on the protocol version, and new fields may only be
appended. Any two releases can therefore at least report to each other why they are incompatible.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

import msgspec

from huffleraft.errors import FrameInvalid, HandshakeRefused, MemberRemoved
from huffleraft.errors.cluster import WrongNode
from huffleraft.naming import ADDRESS_BYTES_MAX
from huffleraft.node.codec.fields import UNREADABLE, Number
from huffleraft.node.codec.leaderships import LeadershipFields
from huffleraft.node.codec.levels import NEWEST, OLDEST, PREVIOUS
from huffleraft.node.runtime.peers.frames import MAGIC, framed

if TYPE_CHECKING:  # so that code which only parses a hello need not import the core
    from huffleraft.core.types import NodeId
    from huffleraft.node.tls.credentials import Credentials

VERSIONS: Final = tuple(range(PREVIOUS, NEWEST + 1))
"""The supported versions of the peer protocol, in ascending order.

Protocol versions and cluster versions (`huffleraft.node.codec.levels`) use the same numbers. A node
that speaks protocol version N understands all the data that a cluster writes at cluster version N.
"""

HELLO_BYTES_MAX: Final = 4_096
"""The size limit for handshake frames. It stops an unknown caller from exhausting our memory."""

INQUIRY_BOOT: Final = 0
"""The boot number that marks a handshake as an inquiry. No messages follow such a handshake.

At its first start, an initial member makes an inquiry to check whether the other members already
know its id. Members also make inquiries to identify a node that wants to join.
"""

_NodeId: TypeAlias = Annotated[str, msgspec.Meta(pattern=r"\A[A-Za-z0-9_.-]{1,64}\Z")]
_ClusterId: TypeAlias = Annotated[str, msgspec.Meta(min_length=1, max_length=128)]
_Boot: TypeAlias = Annotated[int, msgspec.Meta(ge=0, le=2**31)]
_Version: TypeAlias = Annotated[int, msgspec.Meta(ge=1, le=2**16)]
_Address: TypeAlias = Annotated[str, msgspec.Meta(max_length=ADDRESS_BYTES_MAX)]
_Versions: TypeAlias = Annotated[tuple[_Version, ...], msgspec.Meta(min_length=1, max_length=64)]
_EntryId: TypeAlias = tuple[Number, Number]


class Introduction(msgspec.Struct, array_like=True, tag="introduction", frozen=True):
    """The fields of a `driver.identity.Passport`, except for the boot number.

    It is part of the handshake, and is sent again as a frame when it changes.
    Each entry is given as its term, which is 0 if unknown, and its index.
    """

    cluster: tuple[Number, Number, bool] | None
    storage: Number
    nonce: Number
    receiver_storage: Number = 0
    promise: Annotated[float, msgspec.Meta(ge=0)] = 0.0
    last: _EntryId = (0, 0)
    """The last entry of the sender's log."""
    applied: _EntryId = (0, 0)
    """A committed entry that is durable on the sender's storage."""
    reminder: _EntryId = (0, 0)
    """A committed entry that the receiver has stored, on `reminded_storage`."""
    reminded_storage: Number = 0
    receiver: _NodeId | None = None
    """The node for which this is meant. Another one may be at that node's address by now."""
    checksum: Number = 0
    leaderships: LeadershipFields = ()


class Hello(msgspec.Struct, array_like=True, tag="hello", frozen=True):
    """The caller's handshake frame: its protocol versions, its identity and its address.

    The callee needs the address if its own configuration does not list the caller. For example, a
    joining node that is catching up has only old configurations, which may not include the current
    leader.
    """

    versions: _Versions
    cluster_id: _ClusterId
    node_id: _NodeId
    boot: _Boot
    address: _Address = ""
    leases: bool = True
    """Whether the caller may use leader leases. This cannot change until the caller restarts."""
    introduction: Introduction | None = None


class Welcome(msgspec.Struct, array_like=True, tag="welcome", frozen=True):
    """The callee's acceptance of a `Hello`: the agreed protocol version and the callee's identity.

    - `known_boot`: the highest boot number that the callee has seen from the caller, or 0 if none.
    - `empty`: the callee's log has never held an entry.
    - `learner`: the callee wants to replicate the log without voting.
    - `has_old_calls`: see `Inbox.has_old_calls`.
    """

    version: _Version
    cluster_id: _ClusterId
    node_id: _NodeId
    boot: _Boot
    known_boot: _Boot
    empty: bool = False
    learner: bool = False
    introduction: Introduction | None = None
    has_old_calls: bool = False


class Refusal(msgspec.Struct, array_like=True, tag="refusal", frozen=True):
    """The callee's rejection of a `Hello`, with a one-sentence reason.

    `removed` means that the caller has been removed from the cluster, which is permanent. The
    callee introduces itself if the reason concerns who the caller is.
    """

    why: Annotated[str, msgspec.Meta(max_length=1_024)]
    removed: bool = False
    node_id: Annotated[str, msgspec.Meta(max_length=64)] = ""
    introduction: Introduction | None = None
    other_cluster: bool = False
    """Whether the caller has a different cluster id."""


class OtherClusterRefused(HandshakeRefused):
    """The callee has a different cluster id."""


Believes: TypeAlias = Callable[[Refusal], bool]
"""Returns whether a refusal may come from the caller's own cluster."""


@dataclass(frozen=True, slots=True)
class Member:
    """The identity that this node presents to its peers."""

    cluster_id: str
    node_id: NodeId
    boot: int
    address: str = ""
    """The address at which peers can reach this node, or an empty string if there is none."""
    learner: bool = False
    """Whether this node wants to remain a learner."""
    credentials: Credentials | None = None
    """This node's TLS credentials. If None, peer connections are not encrypted."""
    leases: bool = True
    """Whether this node may use a leader lease when it is the leader."""
    storage: int = 0
    """The identity of this node's storage."""

    def hello(self, introduction: Introduction | None = None) -> Hello:
        """Build the handshake frame that this node sends when it dials a peer."""
        return Hello(
            VERSIONS,
            self.cluster_id,
            self.node_id,
            self.boot,
            self.address,
            self.leases,
            introduction,
        )


def answer(
    me: Member,
    hello: Hello,
    *,
    introduction: Introduction | None = None,
    known_boot: int = 0,
    empty: bool = False,
    has_old_calls: bool = False,
    level: int = OLDEST,
    has_left: Callable[[NodeId], bool] = lambda _: False,
) -> Welcome | Refusal:
    """Validate a caller's *hello*, and return the response to send.

    *empty* is true if our own log is empty. *level* is the cluster version. *has_left* returns
    whether a node id has been removed from the cluster.

    A removed caller is refused, because its id is never reused. Any other caller need not be in our
    configuration, because our configuration may be out of date.
    """
    common = set(hello.versions) & set(VERSIONS)
    if not common:
        return Refusal(
            f"{me.node_id} speaks peer protocol {_listed(VERSIONS)} and "
            f"{hello.node_id} speaks {_listed(hello.versions)}: stop all nodes, and start them "
            "with the same release"
        )
    why = _reason_to_refuse(me, hello.cluster_id, hello.node_id)
    if why is not None:
        return Refusal(why, node_id=me.node_id, other_cluster=hello.cluster_id != me.cluster_id)
    if has_left(hello.node_id):
        why = f"{hello.node_id} was removed from this cluster"
        return Refusal(why, removed=True, node_id=me.node_id, introduction=introduction)
    if max(common) < level:
        return Refusal(_too_old(hello.node_id, level))
    return Welcome(
        max(common),
        me.cluster_id,
        me.node_id,
        me.boot,
        known_boot,
        empty,
        me.learner,
        introduction,
        has_old_calls,
    )


def validate_answer(
    me: Member,
    callee: NodeId | None,
    response: Welcome | Refusal,
    level: int = OLDEST,
    believes: Believes | None = None,
) -> Welcome:
    """Validate the *response* to our hello. *callee* is the expected node id, or None.

    Raises HandshakeRefused if either side rejects the other, and MemberRemoved if the callee
    reports that this node has been removed, unless *believes* rejects that report.
    """
    if isinstance(response, Refusal):
        if response.removed and (believes is None or believes(response)):
            raise MemberRemoved(me.node_id)
        refused = f"{callee or 'the other node'} refused the connection: {response.why}"
        if response.other_cluster:
            raise OtherClusterRefused(f"{refused}; two clusters cannot merge, so keep them apart")
        if callee is not None and response.node_id not in ("", callee):
            raise WrongNode(refused)
        raise HandshakeRefused(refused)
    if response.version not in VERSIONS:
        raise HandshakeRefused(
            f"{response.node_id} chose version {response.version} of the peer protocol, "
            f"which {me.node_id} did not offer (it speaks {_listed(VERSIONS)}): "
            "run the same release on both"
        )
    why = _reason_to_refuse(me, response.cluster_id, response.node_id)
    if why is None and callee is not None and response.node_id != callee:
        raise WrongNode(
            f"{response.node_id} responded at the address of {callee}: "
            "give each node its own address, and configure it identically on every node"
        )
    if why is not None:
        raise HandshakeRefused(why)
    if response.version < level:
        raise HandshakeRefused(_too_old(response.node_id, level))
    return response


def _too_old(node_id: NodeId, level: int) -> str:
    return (
        f"the cluster version is {level}, but {node_id} runs a release that does not support it; "
        f"upgrade {node_id} to a newer release"
    )


def _reason_to_refuse(me: Member, cluster_id: str, node_id: NodeId) -> str | None:
    """Check a peer's cluster id and node id. Return a reason to refuse it, if any."""
    if cluster_id != me.cluster_id:
        return f"{node_id} belongs to cluster {cluster_id} and {me.node_id} to {me.cluster_id}"
    if node_id == me.node_id:
        return (
            f"{node_id} is this node's own id: either two nodes share the id, or a peer's address "
            "points back to this node; each data directory needs its own node id"
        )
    return None


def _listed(versions: Collection[int]) -> str:
    return ", ".join(str(version) for version in sorted(versions))


# Encoding and decoding.

_encoder = msgspec.msgpack.Encoder()
_hello_decoder = msgspec.msgpack.Decoder(Hello)
_answer_decoder = msgspec.msgpack.Decoder(Welcome | Refusal)


def opening(first: Hello | Welcome | Refusal) -> bytes:
    """Encode the start of a connection: `MAGIC`, followed by the handshake frame *first*."""
    return MAGIC + framed(_encoder.encode(first))


def decode_hello(body: bytes) -> Hello:
    """Decode the caller's handshake frame. Raise FrameInvalid if it is malformed."""
    try:
        return _hello_decoder.decode(body)
    except UNREADABLE as error:
        raise FrameInvalid(f"the first frame is not a valid hello: {error}") from error


def decode_answer(body: bytes) -> Welcome | Refusal:
    """Decode the callee's handshake frame. Raise FrameInvalid if it is malformed."""
    try:
        decoded: Welcome | Refusal = _answer_decoder.decode(body)
    except UNREADABLE as error:
        raise FrameInvalid(f"the answer to the hello cannot be read: {error}") from error
    return decoded
