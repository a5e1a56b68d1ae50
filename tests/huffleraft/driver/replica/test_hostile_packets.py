"""Well-formed packets with arbitrary contents never make a replica raise or spoil its journal."""

from contextlib import suppress

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from huffleraft import core
from huffleraft.core.identities import ClusterIdentity
from huffleraft.driver import DecodeError, Replica
from huffleraft.driver.identity import Passport
from huffleraft.driver.replica.origins import Origin
from huffleraft.driver.replica.packets import (
    ChunkReceived,
    Greeting,
    Packet,
    Sender,
    SnapshotChunk,
    encode_packet,
)
from tests.huffleraft.driver.test_obligations import THREE

# Small numbers are the likeliest to fit the replica's state, and so to get past its first checks.
numbers = st.sampled_from([*[0, 1, 2, 2, 3, 3, 4, 5] * 3, 1 << 48, 1 << 62, (1 << 63) - 1])
nodes = st.sampled_from(["n2", "n2", "n3", "n1", "stranger", ""])
members = st.dictionaries(nodes, st.sampled_from(["", "a"]), min_size=1).map(core.Configuration.of)
configurations = st.one_of(
    members,
    st.builds(core.Configuration.entering, members, members),
    st.just(core.Configuration(())),
)
ids, flags = st.builds(core.EntryId, numbers, numbers), st.booleans()
installs = st.builds(
    core.InstallSnapshotRequest,
    nodes,
    numbers,
    st.builds(core.Snapshot, numbers, numbers, configurations),
    numbers,
)


@st.composite
def appends(draw):
    term, previous = draw(numbers), draw(ids)
    payloads = draw(st.lists(st.none() | st.just(b"x") | configurations, max_size=3))
    indexes = range(previous.index + 1, 1 << 63)
    entries = tuple(core.Entry(term, *pair) for pair in zip(indexes, payloads, strict=False))
    return core.AppendEntriesRequest(draw(nodes), term, previous, entries, draw(numbers))


bodies = st.one_of(
    appends(),
    st.builds(SnapshotChunk, installs, numbers, numbers, st.binary(max_size=2)),
    st.builds(SnapshotChunk, installs, st.just(1), st.just(0), st.just(b"s")),
    st.builds(ChunkReceived, nodes, numbers, numbers, numbers, numbers),
    st.builds(core.AppendEntriesResponse, nodes, numbers, ids, flags, numbers, st.none() | ids),
    st.builds(core.InstallSnapshotResponse, nodes, numbers, numbers, numbers),
    st.builds(core.PreVoteRequest, nodes, numbers, ids),
    st.builds(core.RequestVoteRequest, nodes, numbers, ids, flags),
    st.builds(core.PreVoteResponse, nodes, numbers, flags),
    st.builds(core.RequestVoteResponse, nodes, numbers, flags),
    st.builds(Greeting, nodes, numbers, flags, flags, numbers),
    st.builds(core.Reminder, nodes, numbers, ids),
    st.builds(core.TimeoutNow, nodes, numbers),
    st.builds(core.ReadIndexRequest, nodes, numbers, numbers, numbers),
    st.builds(core.ReadIndexResponse, nodes, numbers, numbers, numbers, numbers),
)
actions = st.sampled_from(["write", "write", "wait", "read", "propose", "snapshot", "nothing"])
SENDER = Sender(Passport(None, 7, 8, 0, 0.0, 1, core.ORIGIN), Origin(), is_ready=True)
clusters = st.none() | st.builds(ClusterIdentity, numbers, numbers, flags)
passports = st.builds(
    Passport,
    clusters,
    numbers,
    numbers,
    st.integers(0, 1),
    st.floats(),
    numbers,
    st.none() | ids,
    ids,
    ids,
)
senders = st.just(SENDER) | st.builds(Sender, passports, st.just(Origin()), flags)

ELECTION = [
    *((Greeting(node, 0, False, needs_format_3=False), "nothing") for node in ("n2", "n3")),
    (core.ReadIndexResponse("n2", 0, 0, 0, 0), "wait"),
    (core.PreVoteResponse("n2", 1, vote_granted=True), "write"),
    (core.RequestVoteResponse("n2", 2, vote_granted=True), "write"),
    (core.AppendEntriesResponse("n2", 2, core.EntryId(1, 1), True, 2, None), "snapshot"),
    (core.AppendEntriesResponse("n3", 2, core.EntryId(1, 1), False, 0, None), "write"),
]
"""Makes n1 the leader of term 2, with a snapshot that it is sending to n3."""


def run(script, sender=SENDER):
    limits = core.Limits(trailing_entries=0)
    replica = Replica("n1", b"", 0, members=THREE, limits=limits, uniform=min)
    journal, now, refs = b"", 0, set()
    for body, action in script:
        with suppress(DecodeError):
            replica.receive(encode_packet(Packet("", "n1", "there", body, sender)), now)
        if action == "wait":
            replica.tick(now := now + 0.6)
        elif action in {"read", "propose"}:
            refs.add(replica.read(now) if action == "read" else replica.propose(b"p", now))
        while action == "write" and (write := replica.next_write()):
            journal = write.data if write.replaces else journal + write.data
            replica.written(write, now)
        for result in replica.results():
            if isinstance(result, core.Reply | core.ReadReady):
                refs.remove(result.ref)
            elif isinstance(result, core.Halt):
                assert not refs, "a request was never answered"
                return replica, journal
        if action == "snapshot":
            replica.take_snapshot(b"abc", now, index=replica.applied)
    return replica, journal


@pytest.mark.long
@settings(suppress_health_check=[HealthCheck.too_slow])
@given(st.sampled_from([[], ELECTION]), st.lists(st.tuples(bodies, actions), max_size=12), senders)
def test_only_decode_error_escapes_from_receive(prelude, script, sender):
    _, journal = run(prelude + script, sender)
    Replica("n1", journal, 0)


def test_the_prelude_reaches_a_leader_that_is_sending_a_snapshot():
    assert run(ELECTION)[0].server.streams == ("n3",)


def test_a_read_is_answered_when_a_new_leader_contradicts_the_log():
    def append(source, term, commit):
        entries = (core.Entry(term, 2, None),)
        return core.AppendEntriesRequest(source, term, core.EntryId(1, 1), entries, commit)

    heartbeat = core.AppendEntriesRequest("n2", 3, core.EntryId(1, 1), (), 0)
    run([(append("n2", 2, 2), "write"), (heartbeat, "read"), (append("n3", 3, 0), "write")])


def test_a_snapshot_that_is_too_large_for_memory_is_refused_at_its_first_chunk():
    request = core.InstallSnapshotRequest(
        "n2", 1, core.Snapshot(5, 1, core.Configuration.of(THREE))
    )
    packet = encode_packet(Packet("", "n1", "b", SnapshotChunk(request, 1 << 31, 0, b"x"), SENDER))
    with pytest.raises(DecodeError, match="1 GiB"):
        Replica("n1", b"", 0).receive(packet, 0)
