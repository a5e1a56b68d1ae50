"""Turns a change that names some members into the whole lists that the core asks for. §4.1"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from huffleraft.core import Configuration, ConfigurationRequested, NodeId, Ref
from huffleraft.driver.disk import check_text


@dataclass(frozen=True, slots=True)
class MemberChange:
    """The arguments of `Replica.change_members`. Raises TypeError or ValueError for wrong ones."""

    add: Mapping[NodeId, str]
    promote: Collection[NodeId]
    demote: Collection[NodeId]
    remove: Collection[NodeId]
    force: bool

    def __post_init__(self) -> None:
        if not isinstance(self.add, Mapping):
            raise TypeError(f"add must map ids to addresses, but got {self.add!r}")
        for nodes in (self.promote, self.demote, self.remove):
            if isinstance(nodes, str) or not isinstance(nodes, Collection):
                raise TypeError(f"promote, demote and remove take lists of ids, but got {nodes!r}")
        check_text(*self.add, *self.add.values(), *self.promote, *self.demote, *self.remove)
        for node in self.remove:
            if node in self.add or node in self.promote or node in self.demote:
                raise ValueError(f"{node!r} cannot both stay and be removed")
        if both := set(self.promote) & set(self.demote):
            raise ValueError(f"{min(both)!r} cannot be both promoted and demoted")

    def request(self, current: Configuration, ref: Ref) -> ConfigurationRequested:
        """Return the event that makes this change to *current*, and leaves other members alone."""
        members = {*current.voters, *current.learners, *self.add}
        removed = current.identities.removed(members) if current.identities else ()
        is_known = members.issuperset((*self.promote, *self.demote))
        if not (is_known and members.union(removed).issuperset(self.remove)):
            return ConfigurationRequested(ref, (), ())  # which the leader rejects as invalid
        members.difference_update(self.remove)
        voting = {*current.voters, *self.promote}.difference(self.demote)
        addresses = dict(current.addresses) | dict(self.add)
        voters, learners = (
            tuple((node, addresses[node]) for node in sorted(nodes))
            for nodes in (members & voting, members - voting)
        )
        return ConfigurationRequested(ref, voters, learners, self.force)
