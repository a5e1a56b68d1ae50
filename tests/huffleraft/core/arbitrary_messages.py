"""Hypothesis strategies for messages that have the right types but arbitrary contents.

Most values are plausible, because a server rejects implausible ones at once. An entry may have any
payload at any index and term, but never a configuration: a follower trusts its leader to send
configurations in a valid order (§4.1). `test_every_message` covers configuration entries.
"""

from __future__ import annotations

from hypothesis import strategies as st

from huffleraft.core import (
    ORIGIN,
    AppendEntriesRequest,
    AppendEntriesResponse,
    Configuration,
    Entry,
    EntryId,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    Message,
    PreVoteRequest,
    PreVoteResponse,
    ReadIndexRequest,
    ReadIndexResponse,
    Reminder,
    RequestVoteRequest,
    RequestVoteResponse,
    Snapshot,
    TimeoutNow,
)

_near = st.integers(0, 6)
_far = st.sampled_from([-(1 << 63), -1, 1 << 62, (1 << 62) + 1, (1 << 63) - 1, 1 << 63, 1 << 64])
numbers = st.one_of(*[_near] * 9, _far)
nodes = st.sampled_from(["n1", "n2", "n2", "n3", "n3", "n4", "stranger", ""])
_named = st.lists(nodes, max_size=4).map(tuple)
configurations = st.builds(Configuration, _named, st.just(()), _named, _named)
_held = st.sampled_from([ORIGIN, EntryId(1, 1), EntryId(1, 2), EntryId(2, 3), EntryId(3, 4)])
ids = st.one_of(_held, _held, _held, st.builds(EntryId, numbers, numbers))
payloads = st.one_of(st.none(), st.binary(max_size=2))
scattered = st.lists(st.builds(Entry, numbers, numbers, payloads), max_size=4).map(tuple)


@st.composite
def in_order(draw: st.DrawFn) -> AppendEntriesRequest:
    """Generate an AppendEntries request whose entries have consecutive indexes.

    The request's term, prevLogIndex and prevLogTerm are arbitrary.
    """
    term, prev = draw(numbers), draw(ids)
    lowest = max(prev.term, 1)
    terms = sorted(draw(st.lists(st.integers(lowest, max(term, lowest)), max_size=4)))
    entries = tuple(Entry(one, prev.index + at, draw(payloads)) for at, one in enumerate(terms, 1))
    return AppendEntriesRequest(draw(nodes), term, prev, entries, draw(numbers), draw(numbers))


_snapshots = st.builds(Snapshot, numbers, numbers, configurations)
messages: st.SearchStrategy[Message] = st.one_of(
    st.builds(PreVoteRequest, nodes, numbers, ids),
    st.builds(PreVoteResponse, nodes, numbers, st.booleans()),
    st.builds(RequestVoteRequest, nodes, numbers, ids, st.booleans()),
    st.builds(RequestVoteResponse, nodes, numbers, st.booleans()),
    st.builds(AppendEntriesRequest, nodes, numbers, ids, scattered, numbers, numbers),
    in_order(),
    st.builds(
        AppendEntriesResponse,
        *(nodes, numbers, ids, st.booleans(), numbers, st.one_of(st.none(), ids), numbers),
    ),
    st.builds(InstallSnapshotRequest, nodes, numbers, _snapshots, numbers),
    st.builds(InstallSnapshotResponse, nodes, numbers, numbers, numbers),
    st.builds(TimeoutNow, nodes, numbers),
    st.builds(ReadIndexRequest, nodes, numbers, numbers, numbers),
    st.builds(ReadIndexResponse, nodes, numbers, numbers, numbers, numbers),
    st.builds(Reminder, nodes, numbers, st.builds(EntryId, numbers, numbers)),
)
