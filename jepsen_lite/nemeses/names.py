"""Translate between nodes and names such as `leader` or `app.2`, which hold in any run."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from difflib import get_close_matches
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS, Link

_LEADERSHIP: Final = frozenset({"leader", "follower"})


def unknown(what: str, word: str, known: Collection[str]) -> ValueError:
    """Return the error for a *word* that is not among the *known* ones."""
    close = get_close_matches(word, known, 1, cutoff=0.7)
    hint = f"did you mean {close[0]}?" if close else f"choose from {', '.join(known)}"
    return ValueError(f"unknown {what} {word[:40]!a}; {hint}")


class Names:
    """The names of the nodes in *roles*, which maps each one to its role or to "".

    *has_leader* says whether the target can name a leader. A wrong name raises `ValueError`.
    """

    def __init__(self, roles: Mapping[str, str], *, has_leader: bool) -> None:
        self.roles = roles
        self.has_leader = has_leader and _LEADERSHIP.isdisjoint(roles.values())
        self._by_last_lead = list(roles)
        self._has_seen_leader = False
        self.size_max = 0
        """If the members change, the most nodes that a schedule may name.

        A replayed change may be early or late, so a missing follower stands for the last one.
        """

    def set_members(self, nodes: Iterable[str]) -> None:
        """Note that the cluster now consists of *nodes*, after a membership change."""
        self.roles = {node: self.roles.get(node, "") for node in nodes}
        known = dict.fromkeys((*self._by_last_lead, *self.roles))
        self._by_last_lead = [node for node in known if node in self.roles]

    def follow(self, leader: str | None) -> None:
        """Note the current *leader*. If it is unknown, the last one keeps that name."""
        if leader is not None:
            self._by_last_lead.sort(key=lambda node: node != leader)
            self._has_seen_leader = True

    def lacks_leader_for(self, text: str) -> bool:
        """Return whether *text* names nodes relative to a leader, but none has been seen yet."""
        is_needed = self.has_leader and any(word in text for word in _LEADERSHIP)
        return is_needed and not self._has_seen_leader

    def nodes(self, text: str) -> tuple[str, ...]:
        """Return the nodes that the names in *text* stand for."""
        known = self._table()
        for name in text.split(","):
            if name.partition(".")[0] in _LEADERSHIP and not (self.has_leader or name in known):
                raise ValueError(f"the name {name!a} needs a target that defines leader()")
            if name not in known:
                raise unknown("node", name, known)
        return tuple(dict.fromkeys(node for name in text.split(",") for node in known[name]))

    def links(self, text: str) -> tuple[Link, ...]:
        """Return the links that *text* stands for, such as `leader<>all,n1>clients`."""
        links: list[Link] = []
        for part in text.split(","):
            ends = part.replace("<>", ">").split(">")
            if len(ends) != 2:
                raise ValueError(f"{part[:40]!a} is not a link; write one like n1>n2 or n1<>all")
            sources, targets = ((end,) if end == CLIENTS else self.nodes(end) for end in ends)
            forward = [Link(one, other) for one in sources for other in targets if one != other]
            links += forward + [Link(one.target, one.source) for one in forward if "<>" in part]
        return tuple(dict.fromkeys(links))

    def of_node(self, node: str) -> str:
        """Return the most general name of *node*."""
        if node == CLIENTS:
            return node
        names = [name for name, nodes in self._table().items() if nodes == (node,)]
        could_lead = self._has_seen_leader and self.roles[node] == self.roles[self._by_last_lead[0]]
        is_relative = self.has_leader and not could_lead
        return next(one for one in names if not is_relative or one.split(".")[0] not in _LEADERSHIP)

    def of_nodes(self, nodes: Collection[str]) -> str:
        """Return a text that `nodes` turns into *nodes*."""
        return "all" if len(nodes) == len(self.roles) > 1 else ",".join(map(self.of_node, nodes))

    def of_links(self, links: Collection[Link], first: Iterable[str] = ()) -> str:
        """Return a short text that `links` turns into *links*. It starts with the nodes *first*."""
        ends = [self.of_node(one) for one in dict.fromkeys((*first, *self.roles, CLIENTS))]
        candidates = [f"{end}<>all" for end in ends]
        candidates.insert(0 if len(self.roles) > 2 else len(candidates), "all<>all")
        candidates += [one for end in ends for one in (f"{end}>all", f"all>{end}")]
        pairs = [(self.of_node(link.source), self.of_node(link.target)) for link in links]
        candidates += [arrow.join(pair) for arrow in ("<>", ">") for pair in pairs]
        left, parts = set(links), []
        for text in candidates:
            if left and (covered := set(self.links(text))) and covered <= left:
                parts.append(text)
                left -= covered
        return ",".join(parts)

    def _table(self) -> dict[str, tuple[str, ...]]:
        """Return the nodes of each name, with the most general names first."""
        table: dict[str, tuple[str, ...]] = {}
        if self.has_leader:
            leader, *others = self._by_last_lead
            others.sort(key=lambda node: self.roles[node] != self.roles[leader])
            table["leader"] = (leader,)
            table |= {f"follower.{number}": (node,) for number, node in enumerate(others, 1)}
            table |= {"follower": (others[0],)} if others else {}
            for number in range(len(self.roles), self.size_max):
                table[f"follower.{number}"] = (self._by_last_lead[-1],)
        for role in filter(None, dict.fromkeys(self.roles.values())):
            table[role] = tuple(node for node, own in self.roles.items() if own == role)
            table |= {f"{role}.{number}": (node,) for number, node in enumerate(table[role], 1)}
        return table | {node: (node,) for node in self.roles} | {"all": tuple(self.roles)}
