"""Validates membership change requests, and turns them into configurations for the core.

A request, such as "add this node and remove those two", is forwarded unchanged (see
`change_requests`). The leader then computes the new configuration by applying the request to its
own current configuration. Another node's configuration could be out of date, and building on it
would undo more recent changes.

If the change has already been made, the result equals the current configuration, and the core
confirms it immediately. A client that got no response can therefore safely retry.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from huffleraft.core import (
    Configuration,
    ConfigurationRequested,
    Leader,
    NodeId,
    Ref,
    Server,
)
from huffleraft.driver.promotion import learners_behind
from huffleraft.errors import (
    FrameInvalid,
    HuffleraftError,
    MemberRefused,
    MemberRemoved,
    NoSuchMember,
    QuorumAtRisk,
)
from huffleraft.node.codec.fields import MEMBERS_MAX
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.requests.change_requests import (
    Admit,
    ChangeRequest,
    decode_change,
    encode_standings,
)
from huffleraft.node.runtime.requests.pending import change_pending


@dataclass(frozen=True, slots=True)
class _Members:
    """The voters and learners of a configuration that is being built, with their addresses."""

    voters: dict[NodeId, str]
    learners: dict[NodeId, str]

    @classmethod
    def of(cls, configuration: Configuration) -> _Members:
        at = dict(configuration.addresses)
        voters = {node: at.get(node, "") for node in configuration.voters}
        return cls(voters, {node: at.get(node, "") for node in configuration.learners})

    @property
    def all(self) -> dict[NodeId, str]:
        """The address of every voter and learner, by node id."""
        return {**self.voters, **self.learners}

    def put(self, node: NodeId, address: str, *, votes: bool) -> None:
        """Add or update *node*, as a voter if *votes* is true and as a learner otherwise."""
        self.drop(node)
        (self.voters if votes else self.learners)[node] = address

    def drop(self, node: NodeId) -> None:
        """Remove *node* from the voters and the learners, if it is present."""
        self.voters.pop(node, None)
        self.learners.pop(node, None)

    def to_event(self, ref: Ref, *, force: bool = False, level: int = 1) -> ConfigurationRequested:
        voters, learners = sorted(self.voters.items()), sorted(self.learners.items())
        return ConfigurationRequested(ref, tuple(voters), tuple(learners), force, level)


def upgrade_event(ref: Ref, configuration: Configuration, level: int) -> ConfigurationRequested:
    """Return the event that changes nothing in *configuration* but its cluster version."""
    return _Members.of(configuration).to_event(ref, level=level)


def not_raised(why: str) -> MemberRefused:
    """Build the error that rejects an upgrade."""
    return MemberRefused(f"the cluster version was not raised, because {why}")


class MemberChanges:
    """Converts membership change requests into events for the core, and builds the responses."""

    def __init__(self, context: Context) -> None:
        self._context = context

    def _has_left(self, node: NodeId) -> bool:
        """Return whether the state machine has applied the removal of *node*."""
        return node in self._context.machine.removed_members

    def event_for(
        self, ref: Ref, payload: bytes, absent: Sequence[NodeId] = ()
    ) -> ConfigurationRequested | HuffleraftError:
        """Return the core's event for the change in *payload*, or the error that rejects it.

        The change must not depend on the *absent* peers, unless it is forced.
        """
        server = self._context.server
        members = _Members.of(server.configuration)
        # This node is not the leader, so the core will reject the change and name the leader.
        if not isinstance(server.role, Leader):
            return members.to_event(ref)
        try:
            change = decode_change(payload)
        except FrameInvalid as damage:
            return MemberRefused(damage.why)
        if (
            server.configuration.is_joint
            or self._context.machine.last_applied < server.membership.index
        ):
            # The previous change has not been applied yet, so this request cannot be validated. If
            # that change removes a node, the node is now neither a member nor recorded as a removed
            # member.
            return change_pending(self._context.settings)
        if (machine := self._context.batching) and (why := machine.obstacle_to(change.level)):
            return not_raised(why)
        error = self._validate(change, members)
        if error is not None:
            return error
        _apply(change, members, learners_behind(server))
        if not members.voters:
            return _no_voters_left(change)
        if not (change.force or self._keeps_a_quorum(server, members, absent)):
            return self.risk(payload)
        return members.to_event(ref, force=change.force, level=change.level)

    def _keeps_a_quorum(self, server: Server, members: _Members, absent: Sequence[NodeId]) -> bool:
        """Return whether the connected nodes, less the *absent*, are an old and a new quorum.

        The check is skipped if the voters do not change. The core has a similar check, but it is
        based on missing responses, so it detects a crash only after a timeout. A closed connection
        or a failed transfer reveals it sooner.
        """
        wanted = Configuration.of(members.voters, members.learners)
        first = server.configuration.entering(wanted)
        if first.voters == server.configuration.voters:
            return True
        connected = {node for node in first.electors if self._context.network.reaches(node)}
        return first.is_quorum({server.id, *connected.difference(absent)})

    def encode_roles(self, payload: bytes) -> bytes:
        """Encode the role, voter or learner, of each node that *payload* adds or promotes.

        A concurrent request may have begun to promote such a node. That counts only once it is
        committed and complete.
        """
        server = self._context.server
        committed = server.log.configuration_at(server.commit_index, server.snapshot)
        roles = {}
        for node in decode_change(payload).raised:
            if node in (*committed.voters, *committed.learners):
                votes = node in (committed.old_voters or committed.voters)
                roles[node] = "voter" if votes else "learner"
        return encode_standings(roles)

    def risk(self, payload: bytes) -> HuffleraftError:
        """Build the error that rejects the change in *payload* because it risks the quorum."""
        nodes = _join_ids(decode_change(payload).named)
        return QuorumAtRisk(
            f"after this change to {nodes}, the responding members would not form a quorum and "
            "nothing could be committed; first start or remove the members that are down, or force "
            "the change"
        )

    # Validation. Each method returns the error that rejects the change, or None.

    def _validate(self, change: ChangeRequest, members: _Members) -> HuffleraftError | None:
        for node, times in Counter(change.named).items():
            if times > 1:
                return MemberRefused(f"{node} is named twice in one change; name it once")
        errors = (
            *(self._validate_admit(one, members, change.admit) for one in change.admit),
            *(self._validate_promote(one.node_id, members) for one in change.promote),
            *(self._validate_remove(node, members) for node in change.remove),
        )
        for error in errors:
            if error is not None:
                return error
        joining = [one for one in change.admit if one.node_id not in members.all]
        if len(members.all) + len(joining) > MEMBERS_MAX and joining:
            return MemberRefused(f"there are {len(members.all)} members already; remove some first")
        return None

    def _validate_admit(
        self, admit: Admit, members: _Members, beside: tuple[Admit, ...]
    ) -> HuffleraftError | None:
        node, address = admit.node_id, admit.address
        if self._has_left(node):
            return MemberRemoved(node)
        if node in members.voters and admit.empty:
            return MemberRefused(
                f"{node} is already a voter but its log is empty, so its disk is gone; remove it "
                f"(`huffleraft cluster remove {node}`) and add it again under a new id"
            )
        elsewhere = {one.node_id: one.address for one in beside}
        # Only a new node is checked against the members' addresses. An existing member may use the
        # recorded address of another member, because both members may have moved.
        if node not in members.all:
            elsewhere = {**members.all, **elsewhere}
        for other, taken in elsewhere.items():
            if taken == address and other != node:
                return MemberRefused(
                    f"{address} is the address of {other}; remove {other} first, or give {node} "
                    "a different address"
                )
        return None

    def _validate_promote(self, node: NodeId, members: _Members) -> HuffleraftError | None:
        if node in members.all:
            return None
        return MemberRemoved(node) if self._has_left(node) else NoSuchMember(node)

    def _validate_remove(self, node: NodeId, members: _Members) -> HuffleraftError | None:
        return None if node in members.all or self._has_left(node) else NoSuchMember(node)


def _apply(change: ChangeRequest, members: _Members, behind: set[NodeId]) -> None:
    """Update *members* with the part of *change* that can be made in a single step.

    A node must catch up before it becomes a voter if it is not a member yet, its log is empty, or
    it is *behind*. If any node in *change* must catch up, this step only adds the joining nodes as
    learners. Otherwise, it makes the whole change. The voters therefore always change in one step.
    """
    whole = not any(_must_catch_up(one, members, behind) for one in change.admit)
    whole = whole and not any(
        (one.empty and one.node_id in members.learners) or one.node_id in behind
        for one in change.promote
    )
    for one in change.admit:
        votes = one.node_id in members.voters or (whole and not one.learner)
        members.put(one.node_id, one.address, votes=votes)
    if not whole:
        return
    for raised in change.promote:
        members.put(raised.node_id, members.all[raised.node_id], votes=True)
    for node in change.remove:
        members.drop(node)


def _must_catch_up(admit: Admit, members: _Members, behind: set[NodeId]) -> bool:
    """Return whether the node in *admit* must catch up as a learner before it becomes a voter."""
    if admit.learner or admit.node_id in members.voters:
        return False
    return admit.empty or admit.node_id not in members.learners or admit.node_id in behind


def _no_voters_left(change: ChangeRequest) -> HuffleraftError:
    votes = "is the only voter" if len(change.remove) == 1 else "are the only voters"
    return MemberRefused(
        f"{_join_ids(change.remove)} {votes}, and a cluster needs one; add a voter first"
    )


def _join_ids(nodes: Sequence[NodeId]) -> str:
    return nodes[0] if len(nodes) == 1 else f"{', '.join(nodes[:-1])} and {nodes[-1]}"
