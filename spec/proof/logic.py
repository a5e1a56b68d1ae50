"""The operations that the protocol is written with.

The protocol is evaluated in two ways: on Python values (`concrete`) and on terms of the solver
(`symbolic`). It therefore never branches on a value. It uses comparisons, ``+``, ``&`` and ``|``,
which work on both kinds of value, and the methods of `Logic` and `Entry`. The proof refuses any
other text with a `HiddenBranchError`.
"""

from __future__ import annotations

import linecache
from collections.abc import Callable
from typing import Annotated, Any, Protocol, TypeAlias, get_type_hints

# The sorts. Each is a Python value in one evaluation and a term of the solver in the other.

Bool: TypeAlias = Annotated[Any, "Bool"]
Server: TypeAlias = Annotated[Any, "Server"]
Servers: TypeAlias = Annotated[Any, "Servers"]

# These sorts are integers.

Term: TypeAlias = Annotated[Any, "Term"]
Role: TypeAlias = Annotated[Any, "Role"]
Write: TypeAlias = Annotated[Any, "Write"]
Commit: TypeAlias = Annotated[Any, "Commit"]
Read: TypeAlias = Annotated[Any, "Read"]
Round: TypeAlias = Annotated[Any, "Round"]
Time: TypeAlias = Annotated[Any, "Time"]

Statement: TypeAlias = Callable[..., Bool]
"""A claim about a state. It is meant for all values of its other parameters."""


class HiddenBranchError(Exception):
    """A line lets Python decide something, so the solver would see only one of the cases."""

    def __init__(self, path: str, line: int, problem: str) -> None:
        super().__init__(
            f"{path}:{line}: {problem}; use ==, &, | and the methods of Logic instead\n"
            f"    {linecache.getline(path, line).strip()}"
        )


class Entry(Protocol):
    """A log entry, which also represents the log that ends with it.

    Each entry points to the entry before it, so the entries form a tree. The root is the initial
    configuration, which is entry 1 of term 1. A log is the path from the root to its last entry.
    """

    @property
    def term(self) -> Term:
        """The term in which the entry was appended."""

    @property
    def index(self) -> Any:
        """The position of the entry in the log."""

    @property
    def parent(self) -> Entry:
        """The entry before this one. The root is its own parent."""

    @property
    def configuration(self) -> Entry:
        """The last configuration entry in this log, which may be this entry."""

    @property
    def voters(self) -> Servers:
        """The voters of a configuration entry, or the new voters if it is joint."""

    @property
    def old_voters(self) -> Servers:
        """The old voters of a joint configuration entry. In any other, the same as `voters`."""

    def contains(self, entry: Entry) -> Bool:
        """Whether *entry* is in this log. If it is, so are all entries before it."""


class Table(Protocol):
    """A variable that has one value for each key."""

    def __getitem__(self, key: Any, /) -> Any: ...

    def __setitem__(self, key: Any, value: Any, /) -> None: ...


class Logic(Protocol):
    """The operations that differ between the two evaluations."""

    @property
    def root(self) -> Entry:
        """The initial configuration."""

    @property
    def nobody(self) -> Server:
        """A value that is not a server."""

    @property
    def no_servers(self) -> Servers:
        """The initial value of a variable that holds a set of servers."""

    def table(self, name: str, keys: tuple[Any, ...], sort: Any, initially: Any) -> Table:
        """Create a variable that maps *keys* to values of the given *sort*."""

    def counter(self, name: str) -> Any:
        """Create an integer variable that starts at 0."""

    def given(self, meaning: str, condition: Bool) -> None:
        """State what a parameter means, or what a disk does. A check by a server is a `rule`."""

    def rule(self, name: str, condition: Bool) -> None:
        """State a rule of Raft. The action can happen only if the *condition* holds."""

    def negate(self, condition: Bool) -> Bool:
        """Whether the *condition* is false."""

    def implies(self, premise: Bool, conclusion: Bool) -> Bool:
        """Whether the *premise* is false or the *conclusion* is true."""

    def choose(self, condition: Bool, then: Any, otherwise: Any) -> Any:
        """Return *then* if the *condition* holds, or else *otherwise*."""

    def is_majority(self, servers: Servers, voters: Servers) -> Bool:
        """Whether *servers* include more than half of *voters*."""

    def every_server(self, servers: Servers, holds: Callable[[Server], Bool]) -> Bool:
        """Whether the condition holds for each of the *servers*."""

    def every_write(self, first: Write, last: Write, holds: Callable[[Write], Bool]) -> Bool:
        """Whether the condition holds for each write from *first* to *last*, inclusive."""

    def every_term(self, first: Term, last: Term, holds: Callable[[Term], Bool]) -> Bool:
        """Whether the condition holds for each term from *first* to *last*, inclusive."""


def parameters(function: Callable[..., Any]) -> dict[str, Any]:
    """Return the sort of each parameter of an action or a statement, except the state."""
    sorts = get_type_hints(function, include_extras=True)
    return {name: sort for name, sort in sorts.items() if name not in ("s", "return")}
