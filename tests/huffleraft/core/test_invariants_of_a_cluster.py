"""Shows that the checks of cluster-wide invariants can fail, by corrupting a correct cluster."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

import pytest

from huffleraft.core import (
    NOBODY,
    AppendEntriesResponse,
    ClientRequested,
    Configuration,
    Entry,
    InstallSnapshotResponse,
    Leader,
    Log,
    Message,
    NodeId,
    RequestVoteRequest,
    RequestVoteResponse,
    Server,
    Snapshot,
    Timer,
    Vote,
)
from huffleraft.core.invariants import Cluster, History, Image, InvariantViolation, check_cluster
from huffleraft.scripts.cluster import CoreCluster
from tests.huffleraft.core.building import at

Servers = dict[NodeId, Server]
Disks = dict[NodeId, Image]
Corruption = Callable[[Servers, Disks], tuple[Message, ...]]

LAST = 3
"""The index of the only command, which every server has and knows to be committed."""


def correct_cluster() -> tuple[Servers, Disks, History]:
    """Return three servers, led by n1 in term 2, with their disks and their history."""
    cluster = CoreCluster(3)
    for node in cluster.running:
        cluster.expire(node, Timer.STICKINESS)
    cluster.campaign("n1")
    cluster.stabilize()
    cluster.event("n1", ClientRequested(((1, b"x"),)))
    cluster.stabilize()
    cluster.check()
    servers = {node: cluster[node] for node in cluster.running}
    assert {one.commit_index for one in servers.values()} == {LAST}
    assert isinstance(servers["n1"].role, Leader)
    disks = {node: one.disk for node, one in cluster.nodes.items()}
    return servers, disks, cluster.history


def with_last(log: Log, last: Entry) -> Log:
    """Return a copy of *log* in which the final entry is replaced by the given one."""
    return Log(log.base, (*log.between(1, LAST - 1), last))


def two_lead(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    servers["n2"] = replace(servers["n2"], role=servers["n1"].role)
    return ()


def voted_twice(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    disks["n2"] = replace(disks["n2"], vote=Vote(2, "n3"))
    return ()


def asks_before_it_voted(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    return (RequestVoteRequest("n3", 3, at("3:2")),)


def promised_and_not_written(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    disks["n2"] = replace(disks["n2"], vote=Vote(2))
    return (RequestVoteResponse("n2", 2, True),)


def elected_without_durable_votes(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    servers["n1"] = replace(servers["n1"], commit_index=1)
    for node in ("n2", "n3"):
        disks[node] = replace(disks[node], vote=Vote(1))
    return ()


def another_command(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    log = with_last(servers["n2"].log, Entry(2, LAST, b"y"))
    servers["n2"] = replace(servers["n2"], log=log)
    return ()


def another_entry_committed(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    log = with_last(servers["n2"].log, Entry(3, LAST, b"y"))
    servers["n2"] = replace(servers["n2"], log=log)
    return ()


def forgetful(server: Server) -> Server:
    """Return *server* without its last log entry."""
    return replace(server, log=server.log.truncated(LAST), commit_index=LAST - 1)


def leads_without_it(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    servers["n3"] = replace(forgetful(servers["n3"]), vote=Vote(3, "n3"), role=servers["n1"].role)
    return ()


def shorter(disk: Image) -> Image:
    """Return *disk* without its last log entry."""
    return replace(disk, log=disk.log.truncated(LAST))


def lost_by_most_disks(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    for node in ("n2", "n3"):
        disks[node] = shorter(disks[node])
    return ()


def could_win_without_it(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    for node in ("n2", "n3"):
        servers[node] = forgetful(servers[node])
    return ()


def believed_of_a_peer(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    disks["n2"] = shorter(disks["n2"])
    return ()


def claimed_on_the_way(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    return (AppendEntriesResponse("n2", 2, at("3:2"), True, LAST + 1, None),)


def installed_on_the_way(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    return (InstallSnapshotResponse("n2", 2, LAST + 1),)


def snapshot_of_uncommitted_entries(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    snapshot = Snapshot(LAST + 1, 2, servers["n2"].configuration)
    servers["n2"] = replace(servers["n2"], snapshot=snapshot)
    return ()


def with_two_pending_changes(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    leader = servers["n1"]
    changes = [
        Entry(2, LAST + 1, leader.configuration.entering(Configuration.of({"n1": "n1:1"}))),
        Entry(2, LAST + 2, Configuration.of({"n1": "n1:1"})),
    ]
    servers["n1"] = replace(leader, log=leader.log.append(tuple(changes)))
    return ()


def with_another_configuration(servers: Servers, disks: Disks) -> tuple[Message, ...]:
    disks["n2"] = replace(disks["n2"], snapshot=Snapshot(LAST, 2, NOBODY))
    return ()


CORRUPTIONS: list[tuple[str, Corruption]] = [
    ("ElectionSafety", two_lead),
    ("VoteOnce", voted_twice),
    ("VoteTruth", asks_before_it_voted),
    ("VoteTruth", promised_and_not_written),
    ("OfficeDurable", elected_without_durable_votes),
    ("LogMatching", another_command),
    ("StateMachineSafety", another_entry_committed),
    ("LeaderCompleteness", leads_without_it),
    ("CommitDurable", lost_by_most_disks),
    ("ElectableComplete", could_win_without_it),
    ("MatchTruth", believed_of_a_peer),
    ("AckTruth", claimed_on_the_way),
    ("AckTruth", installed_on_the_way),
    ("SnapshotPrefix", snapshot_of_uncommitted_entries),
    ("SnapshotPrefix", with_another_configuration),
    ("OneUncommittedConfig", with_two_pending_changes),
]


@pytest.mark.long
@pytest.mark.parametrize("name,corrupt", CORRUPTIONS, ids=[name for name, _ in CORRUPTIONS])
def test_a_corrupted_cluster_violates_the_expected_invariant(
    name: str, corrupt: Corruption
) -> None:
    servers, disks, history = correct_cluster()
    check_cluster(Cluster(servers, disks), history)

    messages = corrupt(servers, disks)

    with pytest.raises(InvariantViolation) as caught:
        check_cluster(Cluster(servers, disks, messages), history)
    assert caught.value.name == name


def test_a_server_whose_term_is_behind_its_disk_is_a_violation() -> None:
    cluster = CoreCluster(3)
    cluster.nodes["n2"].server = replace(cluster["n2"], vote=Vote(0))

    with pytest.raises(InvariantViolation, match="DiskWillAgree"):
        cluster.check()


def test_no_violation_is_reported_if_the_only_server_that_knew_of_a_commit_crashes() -> None:
    cluster = CoreCluster(3)
    cluster.expire("n2", Timer.STICKINESS)
    cluster.campaign("n1")
    cluster.stabilize()
    cluster.configure("n1", ["n1", "n3"])
    joint = cluster["n1"].membership.index
    while cluster["n1"].membership.index == joint:  # until it leaves the joint configuration
        for node in cluster.running:
            cluster.flush(node)
        cluster.deliver(cluster.network[0])

    cluster.crash("n1", survive=1)
    cluster.restart("n1")

    cluster.check()
