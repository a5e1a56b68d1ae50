"""The membership of the fake node, which follows the real rules but does not run Raft."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from msgspec.structs import replace

from huffleraft.errors import MemberRefused, MemberUnreachable, NoSuchMember, TransferRefused
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.service.members import check_change, check_successor
from huffleraft.node.service.results import ApiOutcome
from huffleraft.node.wire import Join, Member, MemberChange, Members, MembersChanged

if TYPE_CHECKING:
    from tests.huffleraft.node.http.single_node import SingleNodeStore


T = TypeVar("T")


class SingleNodeMembers:
    """Adds any node in `reachable` one step at a time, unless the store has an `error` to raise."""

    def __init__(self, store: SingleNodeStore) -> None:
        self._store = store
        self._removed: set[str] = set()
        self.members = {store.node_id: Member(store.node_id, "127.0.0.1:1", "voter")}
        self.reachable: dict[str, str] = {}
        """The ids of the nodes that respond, by address."""
        self.steps = 1
        """How many more join requests a learner needs before it has caught up."""
        self.forced: list[bool] = []
        """The `force` argument of each change."""
        self.index = 1
        self.leader: str | None = store.node_id
        self.level = 1

    def roster(self) -> Members:
        members = tuple(self.members[name] for name in sorted(self.members))
        joint = any(one.standing == "leaving" for one in members)
        return Members("c", self.leader, self.index, joint, members, self.level)

    async def join(self, address: str) -> None:
        """Take one step in adding a node. Only tests call this, to prepare a cluster."""
        await self.change_members(MemberChange(add=(Join(address),)))

    def _add(self, newcomer: Join) -> tuple[Member, bool]:
        """Return the member, and whether it has the role that was requested."""
        address, node_id, learner = newcomer.address, newcomer.id, newcomer.learner
        if address not in self.reachable:
            raise MemberUnreachable(address, "nobody listens")
        found_id = self.reachable[address]
        if node_id not in (None, found_id) or found_id in self._removed:
            raise MemberRefused(
                f"{found_id} at {address} cannot be let in; start it under another id"
            )
        known = self.members.get(found_id)
        if known is None:
            self._change(Member(found_id, address, "learner"))
        elif known.standing == "learner" and not learner:
            self.steps -= 1
            if self.steps <= 0:
                self._change(Member(found_id, address, "voter"))
        member = self.members[found_id]
        return member, learner or member.standing == "voter"

    def _remove(self, node_id: str) -> None:
        if node_id in self.members:
            del self.members[node_id]
            self._removed.add(node_id)
            self.index += 1
        elif node_id not in self._removed:
            raise NoSuchMember(node_id)

    async def change_members(
        self,
        change: MemberChange,
        *,
        timeout: float | None = None,
    ) -> ApiOutcome[MembersChanged]:
        check_change(change)
        self._begin(timeout)
        self.forced.append(change.force)
        if change.upgrade:
            self.level = NEWEST
        joined = [self._add(one) for one in change.add]
        done = all(has_role for _, has_role in joined)
        for node_id in change.promote:
            if node_id not in self.members:
                raise NoSuchMember(node_id)
            if done:
                self._change(replace(self.members[node_id], standing="voter"))
        for node_id in change.remove if done else ():
            self._remove(node_id)
        promoted = [self.members[node_id] for node_id in change.promote]
        members = (*(member for member, _ in joined), *promoted)
        changed = MembersChanged(
            members=members,
            removed=change.remove if done else (),
            level=NEWEST if change.upgrade else None,
            index=self.index,
            retry_after_ms=None if done else 50,
        )
        return self._outcome(changed)

    async def transfer_leadership(
        self,
        to: str | None = None,
        *,
        timeout: float | None = None,
    ) -> ApiOutcome[str]:
        check_successor(to)
        self._begin(timeout)
        voters = [one for one, member in self.members.items() if member.standing == "voter"]
        others = [voter for voter in voters if voter != self.leader]
        if to not in (None, *voters) or not others:
            raise TransferRefused(f"{to} is no voter; name one")
        self.leader = leader = to or others[0]
        return self._outcome(leader)

    def _begin(self, timeout: float | None) -> None:
        self._store.timeouts.append(timeout)
        if self._store.error is not None:
            raise self._store.error

    def _change(self, member: Member) -> None:
        self.members[member.id] = member
        self.index += 1

    def _outcome(self, result: T) -> ApiOutcome[T]:
        return ApiOutcome(result, self.index, self._store.term)
