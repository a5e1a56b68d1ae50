"""Evaluates the protocol on Python values. This module does not need the solver.

A server is a string, and a set of servers is a frozenset. An action whose conditions hold changes
the state. Any other action raises `RefusedError` and changes nothing.

    s = initial_state({"a"})
    protocol.campaign(s, "a")
    protocol.send_vote(s, "a", s.issued["a"])  # raises RefusedError: send only a durable vote
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Hashable, Iterable
from typing import Any

from spec.proof.logic import Entry
from spec.proof.state import State


class RefusedError(Exception):
    """The protocol does not allow an action. *rule* names the first condition that is false."""

    def __init__(self, rule: str) -> None:
        super().__init__(rule)
        self.rule = rule


class TreeEntry:
    """An entry in the tree of logs (see `logic.Entry`). Equal logs are the same object."""

    __slots__ = (
        "_children",
        "_path",
        "configuration",
        "index",
        "old_voters",
        "parent",
        "payload",
        "term",
        "voters",
    )

    def __init__(
        self,
        parent: TreeEntry | None,
        term: int,
        payload: Hashable,
        voters: frozenset[str] | None,
        old_voters: frozenset[str] | None,
    ) -> None:
        self.parent: TreeEntry = parent or self
        self.term = term
        self.payload = payload
        self.voters = voters
        self.old_voters = old_voters or voters
        self.configuration: TreeEntry = self if voters is not None else self.parent.configuration
        self._children: dict[Hashable, TreeEntry] = {}
        # A first child extends its parent's list, so that a log without branches is stored once.
        self._path: list[TreeEntry] = []
        if parent is not None:
            self._path = parent._path[: parent.index] if parent._children else parent._path  # noqa: SLF001
        self._path.append(self)
        self.index: int = len(self._path)

    def child(
        self,
        term: int,
        payload: Hashable = None,
        voters: Iterable[str] | None = None,
        old_voters: Iterable[str] = (),
    ) -> TreeEntry:
        """Return the entry that follows this one with the given contents.

        The entry is a configuration if it has *voters*, and is joint if it also has *old_voters*.
        The *payload* only distinguishes entries from each other.
        """
        new = None if voters is None else frozenset(voters)
        key = (term, payload, new, frozenset(old_voters) or new)
        if key not in self._children:
            self._children[key] = TreeEntry(self, *key)
        return self._children[key]

    def contains(self, entry: Entry) -> bool:
        """Whether *entry* is in this log."""
        return bool(entry.index <= self.index and self._path[entry.index - 1] is entry)

    def at(self, index: int) -> TreeEntry:
        """Return the entry of this log at *index*. Index 0, the empty log, gives the root."""
        if not 0 <= index <= self.index:
            raise IndexError(f"the log ends at index {self.index}, so it has no index {index}")
        return self._path[max(index, 1) - 1]

    def __repr__(self) -> str:
        return f"<entry {self.index} of term {self.term}>"


class Table(dict[Any, Any]):
    """A variable that stores only the values that were assigned."""

    __slots__ = ("initially",)

    def __init__(self, initially: Any, assigned: Any = ()) -> None:
        super().__init__(assigned)
        self.initially = initially

    def __missing__(self, key: Any) -> Any:
        return self.initially


class Concrete:
    """The operations of `logic.Logic` on Python values. The rule *without* is not enforced."""

    nobody = None
    no_servers: frozenset[str] = frozenset()

    def __init__(self, voters: Iterable[str], without: str | None = None) -> None:
        self.root = TreeEntry(None, 1, None, frozenset(voters), None)
        self.without = without

    def table(self, name: str, keys: tuple[Any, ...], sort: Any, initially: Any) -> Table:
        return Table(initially)

    def counter(self, name: str) -> int:
        return 0

    def given(self, meaning: str, condition: bool) -> None:
        if not condition:
            raise RefusedError(meaning)

    def rule(self, name: str, condition: bool) -> None:
        if not condition and name != self.without:
            raise RefusedError(name)

    def negate(self, condition: bool) -> bool:
        return not condition

    def implies(self, premise: bool, conclusion: bool) -> bool:
        return not premise or conclusion

    def choose(self, condition: bool, then: Any, otherwise: Any) -> Any:
        return then if condition else otherwise

    def is_majority(self, servers: Iterable[str], voters: frozenset[str]) -> bool:
        return 2 * len(voters.intersection(servers)) > len(voters)

    def every_server(self, servers: Iterable[str], holds: Callable[[str], bool]) -> bool:
        return all(map(holds, servers))

    def every_write(self, first: int, last: int, holds: Callable[[int], bool]) -> bool:
        return all(map(holds, range(first, last + 1)))

    every_term = every_write


def initial_state(voters: Iterable[str], without: str | None = None) -> State:
    """Return the state of a new cluster with the given *voters*, and any number of other servers.

    *without* names a rule to leave out.
    """
    return State(Concrete(voters, without))


def copy_state(s: State) -> State:
    """Return a state that can change independently of *s*. The two share their entries."""
    duplicate = copy.copy(s)
    for name, value in vars(s).items():
        if isinstance(value, Table):
            setattr(duplicate, name, Table(value.initially, value))
    return duplicate
