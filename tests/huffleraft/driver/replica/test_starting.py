"""How replicas start: member lists that differ, existing data, and the first leader."""

import io
from hashlib import sha256
from zlib import crc32

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from huffleraft import core
from huffleraft.driver import (
    ApplyCommand,
    Replica,
    RestoreSnapshot,
    RestoreState,
    decode_journal,
    journal_from_state,
    replay_journal,
)
from huffleraft.driver.replica.origins import find_origin
from huffleraft.driver.replica.packets import Greeting
from huffleraft.snapshot_files import SnapshotFiles
from tests.huffleraft.driver.replica.earlier_release import EarlierRelease
from tests.huffleraft.driver.replica.scenes import Scene, addresses, working

# Member lists that differ.


@settings(max_examples=60)
@given(st.lists(st.sets(st.sampled_from("abcde")), min_size=5, max_size=5), st.integers(0, 99))
@pytest.mark.long
def test_members_whose_lists_overlap_but_differ_never_both_commit(extra, seed):
    cluster = Scene(seed)
    lists = {name: {name, *others} for name, others in zip("abcde", extra, strict=True)}
    for name, members in lists.items():
        cluster.start(name, members)
    cluster.run(3)
    cluster.passes = lambda source, target, _: lists[source] == lists[target]
    cluster.run(3)
    leaders = [name for name in cluster.leaders() if cluster.commits(name)]
    for one in leaders:
        for other in leaders:
            assert one == other or other not in lists[one]
    for reason in cluster.halts.values():
        assert "initial member" in reason


@pytest.mark.parametrize("is_compacted", [False, True])
def test_late_members_with_a_longer_list_halt_and_the_cluster_goes_on(is_compacted):
    cluster = working("a")
    if is_compacted:
        cluster.compact()
        cluster.start("a")
    for name in "bc":
        cluster.start(name, "abc")
    cluster.run(3)
    assert set(cluster.halts) == {"b", "c"}
    assert "different initial members" in cluster.halts["b"]
    assert "different initial members" in cluster.refusals["a"]
    assert cluster.commits("a")


@pytest.mark.long
def test_clusters_that_formed_apart_refuse_each_other_when_they_meet():
    cluster = Scene()
    for name in "abc":
        cluster.start(name, "abc")
    cluster.run(0.01)  # they hear each other, and then c starts anew with other members
    cluster.passes = lambda source, target, _: (source in "ab") == (target in "ab")
    del cluster.journals["c"]
    for name in "cde":
        cluster.start(name, "cde")
    cluster.run(4)
    assert len(cluster.leaders()) == 2
    for leader in cluster.leaders():
        assert cluster.commits(leader, leader.encode())
    before = dict(cluster.states), cluster.leaders()
    cluster.passes = lambda *_: True
    cluster.run(30)
    assert (cluster.states, cluster.leaders()) == before
    assert {"c", before[1][0]} <= set(cluster.refusals)  # the leader of a and b calls c


@pytest.mark.long
@pytest.mark.parametrize("has_data", [False, True])
@pytest.mark.parametrize("knows_origin", [False, True])
def test_a_joiner_that_lists_only_itself_is_named_and_disturbs_nobody(has_data, knows_origin):
    cluster = working()
    cluster.compact()
    if not knows_origin:
        cluster.forget_origins()
    (leader,) = cluster.leaders()
    term = cluster.up[leader].server.current_term
    for _ in range(5):  # each start raises the joiner's term
        cluster.start("d", "d")
        cluster.run(0.1)
    assert not has_data or cluster.commits("d")
    cluster.add_learner("d")
    assert "initial member" in (cluster.refusals if has_data else cluster.halts)["d"]
    assert set(cluster.halts) <= {"d"}
    assert cluster.commits(leader)
    assert cluster.up[leader].server.current_term == term

    del cluster.journals["d"]  # what the message advises
    cluster.start("d")
    cluster.run(3)
    assert cluster.states["d"] == cluster.states[leader]


def test_a_member_that_joined_by_snapshot_learns_the_origin_from_its_leader():
    cluster = working()
    cluster.compact()
    cluster.start("d")
    cluster.add_learner("d")
    cluster.start("e", "de")
    cluster.run(1)
    assert list(cluster.halts) == ["e"]


def test_members_that_joined_with_another_list_under_an_earlier_release_keep_working():
    cluster = working(kind=EarlierRelease, is_checked=False)  # the logs differ at index 1
    cluster.start("d", "abcd", EarlierRelease)
    cluster.add_learner("d")
    cluster.forget_origins()
    assert cluster.commits(*cluster.leaders())
    assert (cluster.halts, cluster.refusals) == ({}, {})
    assert cluster.states["d"] == [b"first", b"x"]


def test_greetings_stop_once_the_members_agree():
    cluster, terms = working(), set()
    cluster.passes = lambda _source, _target, body: terms.add(body.term) or True
    cluster.run(2)
    assert terms == {cluster.up["a"].server.current_term}


# Existing data.


@pytest.mark.long
@pytest.mark.parametrize("index", [1, 5000])
def test_a_cluster_starts_from_existing_data_and_passes_it_to_new_members(index):
    cluster = Scene()
    for name in "abc":
        journal = journal_from_state(name, addresses("abc"), b"p q", cluster="new", index=index)
        cluster.journals[name] = journal
        cluster.start(name, cluster="new")
    cluster.run(3)
    assert cluster.commits(*cluster.leaders())
    cluster.start("d", cluster="new")
    cluster.add_learner("d")
    assert cluster.states == {name: [b"p", b"q", b"x"] for name in "abcd"}
    assert (cluster.halts, cluster.refusals) == ({}, {})


@pytest.mark.parametrize("other", [{"data": b"r"}, {"index": 2}, None])
def test_initial_members_with_different_data_halt(other):
    cluster, arguments = Scene(), {"members": addresses("ab"), "data": b"p", "cluster": "new"}
    cluster.journals["a"] = journal_from_state("a", **arguments)
    if other:
        cluster.journals["b"] = journal_from_state("b", **arguments | other)
    for name in "ab":
        cluster.start(name, "ab", cluster="new")
    cluster.run(3)
    assert "different initial states" in cluster.halts["b"]
    assert cluster.leaders() == []


def test_imports_with_equal_checksums_are_told_apart():
    cluster = Scene()
    for name, data in {"a": b"100", "b": b"999"}.items():
        backup = data + crc32(data).to_bytes(4, "little")
        cluster.journals[name] = journal_from_state(name, addresses("ab"), backup, cluster="new")
        cluster.start(name, cluster="new")
    assert len({decode_journal(one).origin for one in cluster.journals.values()}) == 1
    cluster.run(3)
    assert cluster.causes == dict.fromkeys("ab", core.HaltCause.WRONG_CLUSTER)


@pytest.mark.long
@pytest.mark.parametrize("data", [None, b"other"])
@pytest.mark.parametrize("index", [1, 50])
def test_a_late_member_with_other_data_applies_nothing_although_greetings_are_lost(index, data):
    cluster = Scene()
    for name, state in {"a": b"p", "b": b"p", "c": data}.items():
        if state:
            journal = journal_from_state(name, addresses("abc"), state, cluster="new", index=index)
            cluster.journals[name] = journal
    for name in "ab":
        cluster.start(name, cluster="new")
    cluster.run(3)
    assert cluster.commits(*cluster.leaders())

    cluster.passes = lambda _source, _target, body: not isinstance(body, Greeting)
    cluster.start("c", "abc", cluster="new")
    cluster.run(0.4)
    cluster.passes = lambda *_: True
    cluster.run(1)
    assert list(cluster.halts) == ["c"]
    assert b"x" not in cluster.states["c"]
    assert cluster.commits(*cluster.leaders())


@pytest.mark.parametrize(
    "wrong", [{"data": "text"}, {"index": 0}, {"index": 1 << 47}, {"members": {"z": "z"}}]
)
def test_wrong_arguments_for_an_initial_state_are_refused(wrong):
    arguments = {"members": addresses("a"), "data": b"", "cluster": "new"} | wrong
    with pytest.raises((TypeError, ValueError)):
        journal_from_state("a", **arguments)


def test_a_journal_without_a_snapshot_replays_only_its_commands():
    assert list(replay_journal(working("a").journals["a"])) == [ApplyCommand(b"first", 5, None)]


def test_a_survivors_journal_replays_its_snapshot_and_every_later_command():
    cluster = working()
    cluster.compact()
    assert cluster.commits(*cluster.leaders(), b"second")
    assert list(replay_journal(cluster.journals["b"])) == [
        RestoreState(b"first", 5),
        ApplyCommand(b"second", 6, None),
    ]


def test_existing_data_may_be_a_file_on_some_members_and_bytes_on_others(tmp_path):
    files, data, members = SnapshotFiles(tmp_path / "a"), bytes(range(256)) * 9000, addresses("ab")
    earlier = files.add([b"an earlier attempt"])
    file = files.add(io.BytesIO(data))
    journals = [
        journal_from_state("a", members, file, cluster="new", index=7),
        journal_from_state("b", members, data, cluster="new", index=7),
    ]
    assert len({find_origin(decode_journal(one)) for one in journals}) == 1
    assert decode_journal(journals[0]).imported == sha256(data).digest()
    assert list(replay_journal(journals[0])) == [RestoreSnapshot(file, 7)]
    assert b"".join(files.read(file)) == data
    assert b"".join(files.read(earlier)) == b"an earlier attempt"

    replica = Replica("a", journals[0], 0, cluster="new", snapshot_files=True)
    for task in replica.snapshot_tasks():
        replica.task_done(task, files.perform(task), 0)
    assert list(replica.results()) == [RestoreSnapshot(file, 7)]
    rewritten = replica.next_write().data
    assert len({find_origin(decode_journal(one)) for one in (rewritten, *journals)}) == 1


# Changes of leader, and batches.


def test_a_host_that_asks_is_told_of_each_change_of_leader():
    cluster = working(leader_changes=True)
    (first,) = cluster.leaders()
    cluster.up[first].stop(cluster.now)
    cluster.run(4)
    (second,) = cluster.leaders()
    assert [one.leader for one in cluster.changes[first]] == [first, None]
    assert [one.leader for one in cluster.changes[second]] == [first, None, second]
    assert cluster.changes[second][-1].term == cluster.up[second].server.current_term
    assert working().changes == {}


def test_each_command_of_a_batch_gets_its_own_outcome():
    cluster = working()
    (name,) = cluster.leaders()
    leader = cluster.up[name]
    with pytest.raises(TypeError):
        leader.propose_batch([b"never", "text"], cluster.now)
    assert leader.propose_batch([], cluster.now) == []
    refs = leader.propose_batch(iter([b"p", bytes(3 << 20), b"q"]), cluster.now)
    cluster.run(0.2)
    kinds = [type(cluster.outcomes[name, ref]) for ref in refs]
    assert kinds == [core.Committed, core.Rejected, core.Committed]
    assert cluster.states == {one: [b"first", b"p", b"q"] for one in "abc"}

    leader.stop(cluster.now)
    refs = leader.propose_batch([b"r", b"s"], cluster.now)
    *replies, last = leader.results()
    assert ([reply.ref for reply in replies], last) == (refs, core.Halt("stopped"))
