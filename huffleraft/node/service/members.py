"""Membership changes and leadership transfer on one node.

Decisions 8, 10 and 12 in docs/decisions explain the design.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final

import anyio

from huffleraft.core import Configuration, Leader, LogIndex, NodeId, Server
from huffleraft.errors import (
    BadRequest,
    ConfigurationInvalid,
    Halted,
    MemberRefused,
    MemberRemoved,
    MemberUnreachable,
    NotLeader,
    OutcomeUnknown,
    ReadTimedOut,
    TransferPending,
)
from huffleraft.naming import check_advertised, check_node_id
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.codec.levels import NEWEST, OLDEST
from huffleraft.node.runtime.peers.handshake import Welcome
from huffleraft.node.runtime.requests.change_requests import (
    Admit,
    ChangeRequest,
    Promote,
    decode_standings,
    encode_standings,
)
from huffleraft.node.runtime.requests.pending import Answer, no_leader
from huffleraft.node.service.parts import OpenedNode
from huffleraft.node.service.results import ApiOutcome
from huffleraft.node.service.retries import PAUSE, Retries
from huffleraft.node.wire import Join, Member, MemberChange, Members, MembersChanged, Standing

_NEXT_STEP_MS: Final = round(1000 * PAUSE)
"""How long a caller in this process should wait before the next step of a membership change."""


class MemberOperations:
    """Adds, promotes and removes members, upgrades the cluster, and transfers leadership.

    *forward*, *retry* and the *timeout* of each operation work as in `KeyOperations`, and the
    errors listed there can be raised here too. The operations may also raise ChangePending,
    MemberRefused, MemberRemoved and QuorumAtRisk, which all mean that the request definitely had no
    effect.
    """

    def __init__(self, opened: OpenedNode, *, forward: bool, retry: bool) -> None:
        self._opened = opened
        self._node = opened.node
        self._forward = forward
        self._retries = Retries(opened.node, opened.settings, retry=retry)

    async def change_members(
        self,
        change: MemberChange,
        *,
        timeout: float | None = None,
    ) -> ApiOutcome[MembersChanged]:
        """Take the next step of the membership change *change*.

        The new nodes are first added as learners. Once every node that is to become a voter has
        joined and caught up, one joint configuration (§4.3) changes all the voters at once. Repeat
        the call until the result has no `retry_after_ms`.

        This node first connects to each new node, which must belong to this cluster, and raises
        MemberUnreachable if one does not respond. If a new node is already a member, its address is
        updated. An upgrade succeeds only if every member responds and supports the new version.

        Removing a member a second time is not an error. Raises NoSuchMember if the node was never a
        member, and QuorumAtRisk if too few of the remaining voters are responding to form a quorum.
        `force` skips that check, and the transfer of leadership that precedes a leader's removal.
        """
        check_change(change)
        seconds = self._retries.seconds(timeout)
        deadline = anyio.current_time() + seconds
        self._node.api.require_own_loop()
        self._node.require_open()
        removes_leader = self._node.server.leader in change.remove
        try:
            return await self._retries.attempt(
                partial(self._step, change), seconds, repeatable=True
            )
        except TransferPending:
            if not removes_leader or (left := deadline - anyio.current_time()) <= 0:
                raise
        # The leader hands over before it is removed. One request must still be enough for that.
        patient = MemberOperations(self._opened, forward=True, retry=True)
        return await patient.change_members(change, timeout=left)

    async def _step(self, change: MemberChange, seconds: float) -> ApiOutcome[MembersChanged]:
        deadline = anyio.current_time() + seconds
        request = await self._build_request(change, deadline)
        try:
            answer = await self._submit(request, deadline)
        except (OutcomeUnknown, Halted):
            if (own := await self._answer_from_own_removal(request, deadline)) is None:
                raise
            answer = own
        except MemberRefused:
            # An empty node may have joined on its own since we asked it. It has not lost its disk.
            was_empty = any(one.empty for one in request.admit)
            if not was_empty or await self._build_request(change, deadline) == request:
                raise
            return await self._step(change, deadline - anyio.current_time())
        changed = decode_change(request, answer, self._node.server.configuration)
        if change.upgrade and isinstance(self._opened.machine, ClassMachine):
            await self._await_end_of_old_calls(deadline)
        return ApiOutcome(changed, answer.index, answer.term)

    async def _submit(self, request: ChangeRequest, deadline: float) -> Answer:
        """Confirm that the leader still leads, and send *request* to it.

        A leader that is cut off may have been replaced, and then does not know the newest members.
        It may refuse a valid change, or report that a node which has been removed is a member.
        """
        api, now = self._node.api, anyio.current_time
        try:
            await api.read(b"", deadline - now(), forward=self._forward, of_leader=True)
        except ReadTimedOut:
            raise no_leader(self._opened.settings) from None
        return await api.change_members(request, deadline - now(), forward=self._forward)

    async def _answer_from_own_removal(
        self, request: ChangeRequest, deadline: float
    ) -> Answer | None:
        """Return the response to *request*, if this node halts because it has taken effect.

        The leader may close its connection to a removed node before it has responded.
        """
        node = self._node
        if node.server.id not in request.remove or request.level > node.level:
            return None

        def is_in_log() -> bool:
            return set(request.remove).isdisjoint(node.server.configuration.members)

        while node.closed is None and is_in_log() and anyio.current_time() < deadline:  # noqa: ASYNC110
            await anyio.sleep(PAUSE)
        if not (
            isinstance(node.failure, MemberRemoved) and (is_in_log() or len(request.named) == 1)
        ):
            return None
        server = node.server
        roles = {member: _find_standing(server, member) for member in server.configuration.members}
        return Answer(encode_standings(roles), server.membership.index, server.current_term)

    async def transfer_leadership(
        self,
        to: NodeId | None = None,
        *,
        timeout: float | None = None,
    ) -> ApiOutcome[NodeId]:
        """Transfer leadership to the voter *to*, or to the most suitable voter if *to* is None.

        The outcome has the new leader's id and term. Nothing happens if *to* is already the leader.
        Raises TransferRefused or TransferPending if the request definitely had no effect, and
        TransferUndecided if the transfer may still happen.
        """
        check_successor(to)

        async def step(left: float) -> ApiOutcome[NodeId]:
            answer = await self._node.api.transfer_leadership(to, left, forward=self._forward)
            return ApiOutcome(answer.payload.decode(), answer.index, answer.term)

        return await self._retries.attempt(step, self._retries.seconds(timeout))

    async def _build_request(self, change: MemberChange, deadline: float) -> ChangeRequest:
        """Contact the nodes that *change* depends on, and build the request for the leader.

        Raises MemberUnreachable if one of these nodes has not responded by *deadline*.
        """
        if change.add or change.promote or change.upgrade:
            self._require_leader()
        if change.upgrade:
            await self._require_upgraded(deadline)
        return ChangeRequest(
            tuple([await self._build_admit(one, change, deadline) for one in change.add]),
            tuple([await self._build_promote(node, deadline) for node in change.promote]),
            change.remove,
            change.force,
            NEWEST if change.upgrade else OLDEST,
        )

    async def _build_admit(self, newcomer: Join, change: MemberChange, deadline: float) -> Admit:
        """Contact a joining node, and build the request that adds it.

        The node becomes a voter, except in two cases:

        - *newcomer* asks for a learner.
        - The node was started as a learner, and *change* removes no member.
        """
        welcome = await self._identify(newcomer.address, newcomer.id, deadline)
        learner = newcomer.learner or (welcome.learner and not change.remove)
        return Admit(welcome.node_id, newcomer.address, learner, welcome.empty)

    async def _build_promote(self, node: NodeId, deadline: float) -> Promote:
        """Build the request that promotes *node*.

        This node first contacts the learner, because that is the only way to find out whether the
        learner has lost its disk.
        """
        configuration = self._node.server.configuration
        address = configuration.address_of(node)
        # If *node* is not a learner in this node's configuration, let the leader decide what to do.
        if address is None or node not in configuration.learners:
            return Promote(node, empty=node not in configuration.voters)
        return Promote(node, (await self._identify(address, node, deadline)).empty)

    async def _require_upgraded(self, deadline: float) -> None:
        """Contact every other member, and raise MemberRefused if one does not support the upgrade.

        This check cannot prevent someone from installing an older release on a member later. If
        that happens, the other members refuse to connect to the downgraded member, and their error
        message names it.
        """
        for member in build_roster(self._opened).members:
            if member.id != self._node.server.id:
                welcome = await self._identify(member.address, member.id, deadline)
                if welcome.version < NEWEST:
                    raise MemberRefused(
                        f"{member.id} runs an older release, which does not support cluster "
                        f"version {NEWEST}; install this release on all members first"
                    )

    async def _await_end_of_old_calls(self, deadline: float) -> None:
        """Wait until no member would run an older call after a crash, so that commands may change.

        Raises OutcomeUnknown if that takes too long, because the upgrade must then be repeated.
        """
        for member in build_roster(self._opened).members:
            while await self._may_have_old_calls(member, deadline):
                if anyio.current_time() + PAUSE >= deadline:
                    raise OutcomeUnknown(
                        f"the cluster version was raised, but {member.id} has not stored its state "
                        "since; repeat the upgrade until it succeeds, before you edit a command"
                    )
                await anyio.sleep(PAUSE)

    async def _may_have_old_calls(self, member: Member, deadline: float) -> bool:
        if member.id == self._node.server.id:
            return self._node.has_old_calls
        try:
            return (await self._identify(member.address, member.id, deadline)).has_old_calls
        except MemberUnreachable:
            return True

    def _require_leader(self) -> None:
        """Raise NotLeader or NoLeader if this node is not the leader and forwarding is off.

        This is checked early, so that a node does not contact other nodes for a request that it is
        going to redirect anyway.
        """
        server = self._node.server
        if self._forward or isinstance(server.role, Leader):
            return
        raise _not_leader(server) or no_leader(self._opened.settings)

    async def _identify(self, address: str, node_id: NodeId | None, deadline: float) -> Welcome:
        """Connect to the node at *address*, check its id, and return its handshake message."""
        try:
            with anyio.fail_after(deadline - anyio.current_time()):
                welcome = await self._opened.identify_newcomer(address)
        except TimeoutError:
            raise MemberUnreachable(
                address, "it did not respond before the request timed out"
            ) from None
        if node_id is not None and node_id != welcome.node_id:
            raise MemberRefused(
                f"the node at {address} is {welcome.node_id}, not {node_id}; correct the id or the "
                "address"
            )
        return welcome


def check_change(change: MemberChange) -> None:
    """Raise BadRequest if *change* is empty, or has a malformed id or address.

    Every change passes here. Only the leader can tell whether it suits the present members; see
    `huffleraft.node.runtime.requests.member_changes`.
    """
    if not (change.add or change.promote or change.remove or change.upgrade):
        raise BadRequest("it requests no change; name a node to add, promote or remove")
    for newcomer in change.add:
        _check(check_advertised, newcomer.address)
    expected = [one.id for one in change.add if one.id is not None]
    for node_id in (*expected, *change.promote, *change.remove):
        _check(check_node_id, node_id)


def check_successor(to: NodeId | None) -> None:
    """Raise BadRequest if the target of a leadership transfer is a malformed id."""
    if to is not None:
        _check(check_node_id, to)


def _check(check: Callable[[str], object], text: str) -> None:
    try:
        check(text)
    except ConfigurationInvalid as error:
        raise BadRequest(error.why) from None


def _not_leader(server: Server) -> NotLeader | None:
    if server.leader is None:
        return None
    return NotLeader(server.leader, server.configuration.address_of(server.leader))


def decode_change(
    request: ChangeRequest, answer: Answer, configuration: Configuration
) -> MembersChanged:
    """Decode the leader's *answer* to *request*, taking the addresses from *configuration*.

    Raises OutcomeUnknown if a concurrent change has removed a node that *request* adds or promotes.
    The outcome is unknown because the rest of the request may have been applied.
    """
    standings = decode_standings(answer.payload)
    for node in request.raised:
        if node not in standings:
            raise OutcomeUnknown(f"{node} was just removed by a concurrent membership change")
    at = {**dict(configuration.addresses), **{one.node_id: one.address for one in request.admit}}
    lasting_learners = {one.node_id for one in request.admit if one.learner}
    members = tuple(
        Member(node, at.get(node, ""), _standing(standings[node])) for node in request.raised
    )
    done = all(one.standing == "voter" or one.id in lasting_learners for one in members)
    return MembersChanged(
        members=members,
        removed=request.remove if done else (),
        level=request.level if request.level > OLDEST else None,
        index=answer.index,
        retry_after_ms=None if done else _NEXT_STEP_MS,
    )


def _standing(name: str) -> Standing:
    return "voter" if name == "voter" else "learner"


def build_roster(opened: OpenedNode) -> Members:
    """Return the members in this node's current configuration."""
    server, configuration = opened.server, opened.server.configuration
    members = tuple(
        Member(node, configuration.address_of(node) or "", _find_standing(server, node))
        for node in configuration.members
    )
    index, joint = _changed_at(server), configuration.is_joint
    return Members(opened.cluster_id, server.leader, index, joint, members, configuration.level)


def _changed_at(server: Server) -> LogIndex:
    """Return the index of the configuration, ignoring entries that only record identities."""
    index = server.membership.index
    included = server.snapshot.last_included_index if server.snapshot else 0
    if server.configuration.identities and index > included:
        for at, earlier in reversed(server.log.configurations_since(included, server.snapshot)):
            if earlier != server.configuration:
                break
            index = at
    return index


def _find_standing(server: Server, node: NodeId) -> Standing:
    if node in server.configuration.voters:
        return "voter"
    return "learner" if node in server.configuration.learners else "leaving"
