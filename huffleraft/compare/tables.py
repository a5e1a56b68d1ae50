"""The form of the tables in `rule_cases` and `policy_cases`, and the commands that they share.

In most cases only n1 acts, and the messages of its peers are injected, which saves their steps.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import Final, TypeAlias

from huffleraft import core
from huffleraft.core import EntryId, NodeId
from huffleraft.scripts.injected import inject_command

Table: TypeAlias = list[str | list[str]]
"""The rows of a script. A row has commands, separated by semicolons, or lists alternatives."""

BEAT: Final = "expire n1 heartbeat"
CHECK: Final = "expire n1 check-quorum"


def cases(table: Table) -> Iterator[list[str]]:
    """Yield the commands of each combination of the alternatives in *table*."""
    for rows in product(*([row] if isinstance(row, str) else row for row in table)):
        yield [command.strip() for row in rows for command in row.split(";") if command.strip()]


def given(*events: core.Event | core.Message) -> str:
    """Return the commands that give n1 these events and messages."""
    wrapped = (core.Received(one) if isinstance(one, core.Message) else one for one in events)
    return "; ".join(inject_command("n1", event) for event in wrapped)


def lead(voters: str = "n2", term: int = 2) -> str:
    """Return the commands by which n1 wins *term* with the votes of *voters*."""
    votes = (core.RequestVoteResponse(peer, term, vote_granted=True) for peer in voters.split())
    return f"campaign n1 at once; {given(*votes)}"


def ack(peers: str, match: int = 99, read_round: int = 0, term: int = 2) -> str:
    """Return the commands by which *peers* acknowledge *match*, or by default the whole log."""
    fields = term, core.ORIGIN, True, match, None, read_round
    return given(*(core.AppendEntriesResponse(peer, *fields) for peer in peers.split()))


def reject(peer: NodeId, prev: int, last: int, term: int = 2) -> str:
    """Return the command by which *peer* rejects what follows *prev*, as its log ends at *last*."""
    ids = EntryId(term, prev), EntryId(term, last)
    return given(core.AppendEntriesResponse(peer, term, ids[0], False, 0, ids[1]))


def append(prev: int, prev_term: int, *terms: int, commit: int = 0, term: int = 3) -> str:
    """Return the command by which n2, which leads *term*, sends entries of these *terms*."""
    entries = tuple(core.Entry(one, index, b"x") for index, one in enumerate(terms, prev + 1))
    return given(core.AppendEntriesRequest("n2", term, EntryId(prev_term, prev), entries, commit))
