"""Shows that the invariant checks for a single step can fail.

A *step* is a server's handling of one event: the old state, the event, the new state and the
effects. Each case corrupts one field or effect of a correct step, and expects a particular
invariant to be reported as violated.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import TypeAlias

import pytest

from huffleraft.core import (
    NOBODY,
    AppendEntriesResponse,
    Apply,
    CancelTimer,
    ClientRequested,
    Committed,
    Configuration,
    ConfigurationChanged,
    ConfigurationRequested,
    Effect,
    Entry,
    Event,
    Follower,
    Halt,
    InstallSnapshotRequest,
    Leader,
    Limits,
    Log,
    Membership,
    Outcome,
    Persist,
    Persisted,
    Progress,
    ReadRequested,
    Reason,
    Received,
    Rejected,
    Reply,
    ResetTimer,
    Restore,
    Send,
    SendSnapshot,
    Server,
    Snapshot,
    SnapshotTaken,
    Timer,
    TimerExpired,
    Unknown,
    Vote,
    step,
)
from huffleraft.core.invariants import InvariantViolation, check_step
from huffleraft.core.invariants.messages import check_stale_responses_ignored
from huffleraft.core.invariants.snapshots import check_snapshots
from huffleraft.scripts.cluster import addressed
from tests.huffleraft.core.building import (
    THREE,
    append,
    appended,
    ask,
    at,
    candidate,
    durable,
    follower,
    leader,
    receive,
    refused,
    take,
    vote,
)

SHORT = Limits(trailing_entries=1)
"""Compaction keeps one entry that the snapshot covers."""

Step: TypeAlias = tuple[Server, Event, Server, tuple[Effect, ...]]


def of(server: Server, event: Event) -> Step:
    """Apply *event* to *server*, and return the step's inputs and outputs."""
    return server, event, *step(server, event)


def proposing() -> Step:
    """Return a step in which a leader appends a command."""
    return of(leader("1:1", term=1), ClientRequested(((1, b"x"),)))


def committing() -> Step:
    """Return a step in which a leader commits and applies a command, and replies to the client."""
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2))
    server, _ = take(server, ClientRequested(((1, b"x"),)))
    server, _ = take(server, Persisted(server.disk.issued))
    return of(server, Received(appended("2:2", 3, term=2)))


def reading() -> Step:
    """Return a step in which a leader serves a read."""
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2))
    server, _ = take(server, ReadRequested((1,)))
    return of(server, Received(appended("2:2", 2, term=2, round_=1)))


def following() -> Step:
    """Return a step in which a follower replaces conflicting entries and learns of a commit."""
    server = follower("1:1", "2:1", "3:1", term=2)
    return of(server, Received(append("1:1", "2:2", term=2, commit=1)))


def learning() -> Step:
    """Return a step in which a follower advances its commit index."""
    return of(follower("1:1", "2:1", term=2), Received(append("2:1", term=2, commit=2)))


def voting() -> Step:
    """Return a step in which a follower grants its vote."""
    return of(follower("1:1", term=1), Received(ask("1:1", term=2)))


def winning() -> Step:
    """Return a step in which a candidate becomes leader."""
    return of(candidate("1:1", term=1), Received(vote(term=2)))


def leaving() -> Step:
    """Return a step in which a leader without a quorum steps down, with a command pending."""
    server, _ = take(leader("1:1", term=1), ClientRequested(((1, b"x"),)))
    return of(server, TimerExpired(Timer.CHECK_QUORUM))


def completing() -> Step:
    """Return a step in which the first of two pending disk writes completes."""
    server, _ = receive(follower("1:1", term=2), append("1:1", "2:2", term=2))
    server, _ = receive(server, append("2:2", "3:2", term=2))
    return of(server, Persisted(1))


def taking() -> Step:
    """Return a step in which a follower takes a snapshot."""
    server = follower("1:1", "2:1", "3:1", commit=3, limits=SHORT)
    return of(server, SnapshotTaken(3))


def installing() -> Step:
    """Return a step in which a follower replaces its log with a leader's snapshot."""
    return of(follower("1:1", "2:1", commit=1), Received(_install("9:1")))


def restoring() -> Step:
    """Return a step in which a follower restores a snapshot and then applies a later entry."""
    server, _ = receive(follower("1:1", "2:1", commit=1), _install("3:1"))
    server, _ = receive(server, append("3:1", "4:1", term=1, commit=4))
    return of(server, Persisted(2))


def sending() -> Step:
    """Return a step in which a leader starts to send a snapshot."""
    server = leader("1:1", "2:1", "3:1", term=1, commit=3, limits=SHORT)
    server, _ = take(server, SnapshotTaken(3))
    return of(server, Received(refused("3:1", "1:1", term=2)))


def _group(voters: str, learners: str = "") -> Configuration:
    return Configuration.of(dict(addressed(voters.split())), dict(addressed(learners.split())))


def _asking(voters: str, learners: str = "") -> ConfigurationRequested:
    return ConfigurationRequested(1, addressed(voters.split()), addressed(learners.split()))


def _ready() -> Server:
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2))
    return receive(server, appended("1:1", 2, term=2, source="n3"))[0]


def _removing(node: str) -> Server:
    """Return a leader that has begun to remove *node*.

    The joint configuration is in the leader's log, but no peer has acknowledged it.
    """
    server, _ = take(_ready(), _asking(" ".join({"n1", "n2", "n3"} - {node})))
    return durable(server)


def admitting() -> Step:
    """Return a step in which a leader adds a learner."""
    return of(_ready(), _asking("n1 n2 n3", "n4"))


def changing() -> Step:
    """Return a step in which a leader begins to remove a voter."""
    return of(_ready(), _asking("n1 n2"))


def confirming() -> Step:
    """Return a step in which a leader is asked to switch to its current configuration."""
    return of(_ready(), _asking("n1 n2 n3"))


def leaving_joint() -> Step:
    """Return a step in which a leader commits a joint configuration and appends the final one."""
    return of(_removing("n3"), Received(appended("2:2", 3, term=2)))


def notifying_a_removed_server() -> Step:
    """Return a step in which a leader commits the removal of n3, and must notify n3."""
    server, _ = receive(_removing("n3"), appended("2:2", 3, term=2))
    return of(durable(server), Received(appended("3:2", 4, term=2)))


def retiring() -> Step:
    """Return a step in which a leader commits its own removal."""
    server, _ = receive(_removing("n1"), appended("2:2", 3, term=2))
    server, _ = receive(server, appended("2:2", 3, term=2, source="n3"))
    server, _ = receive(durable(server), appended("3:2", 4, term=2))
    return of(server, Received(appended("3:2", 4, term=2, source="n3")))


def asking() -> Step:
    """Return a step in which a follower times out and requests pre-votes."""
    return of(follower("1:1", term=1), TimerExpired(Timer.ELECTION))


def _install(last: str) -> InstallSnapshotRequest:
    return InstallSnapshotRequest("n2", 1, Snapshot(at(last).index, at(last).term, THREE))


def _snapshot(**changes: object) -> Callable[[Step], Step]:
    """Return a function that corrupts a step by applying *changes* to the server's snapshot.

    The snapshot is changed both in memory and in the disk write.
    """

    def change(taken: Step) -> Step:
        assert taken[2].snapshot is not None
        corrupted = replace(taken[2].snapshot, **changes)  # type: ignore[arg-type]
        written = _each(Persist, lambda one: replace(one, snapshot=corrupted))(taken)
        return _with(snapshot=corrupted)(written)

    return change


def _with(**changes: object) -> Callable[[Step], Step]:
    return lambda taken: (taken[0], taken[1], replace(taken[2], **changes), taken[3])  # type: ignore[arg-type]


def _effects(change: Callable[[tuple[Effect, ...]], tuple[Effect, ...]]) -> Callable[[Step], Step]:
    return lambda taken: (*taken[:3], change(taken[3]))


def _each(kind: type, change: Callable[..., Effect]) -> Callable[[Step], Step]:
    return _effects(
        lambda all_: tuple(change(one) if isinstance(one, kind) else one for one in all_)
    )


def _answer(**changes: object) -> Callable[[Step], Step]:
    def change(send: Send) -> Effect:
        assert isinstance(send.message, AppendEntriesResponse)
        return replace(send, message=replace(send.message, **changes))  # type: ignore[arg-type]

    return _each(Send, change)


def _outcome(outcome: Outcome) -> Callable[[Step], Step]:
    return _each(Reply, lambda reply: replace(reply, outcome=outcome))


def _role(**changes: object) -> Callable[[Step], Step]:
    def change(taken: Step) -> Step:
        assert isinstance(taken[2].role, Leader)
        role = replace(taken[2].role, **changes)  # type: ignore[arg-type]
        return taken[0], taken[1], replace(taken[2], role=role), taken[3]

    return change


def _nobody_answered(taken: Step) -> Step:
    assert isinstance(taken[2].role, Leader)
    progress = tuple(
        (peer, replace(one, match_index=0, read_round=0)) for peer, one in taken[2].role.progress
    )
    return _role(progress=progress)(taken)


def _disk(**changes: object) -> Callable[[Step], Step]:
    return lambda taken: _with(disk=replace(taken[2].disk, **changes))(taken)  # type: ignore[arg-type]


def _sticky_before(taken: Step) -> Step:
    return replace(taken[0], role=Follower(sticky=True)), *taken[1:]


def _led_before(taken: Step) -> Step:
    return replace(taken[0], role=leader("1:1", term=1).role), *taken[1:]


def _committed_before(taken: Step) -> Step:
    return replace(taken[0], commit_index=2), taken[1], replace(taken[2], commit_index=2), taken[3]


def _by(event: Event) -> Callable[[Step], Step]:
    return lambda taken: (taken[0], event, *taken[2:])


def _silently_by_a_timer(taken: Step) -> Step:
    kept = tuple(effect for effect in taken[3] if not isinstance(effect, Send))
    return taken[0], TimerExpired(Timer.STICKINESS), taken[2], kept


def _later_index(taken: Step) -> Step:
    role = taken[0].role
    assert isinstance(role, Leader)
    assert role.reads.open is not None
    reads = replace(role.reads, open=replace(role.reads.open, read_index=9))
    return replace(taken[0], role=replace(role, reads=reads)), *taken[1:]


def _reported_unknown(taken: Step) -> Step:
    return (*_role(proposals=())(taken)[:3], (*taken[3], Reply(1, Unknown(None))))


def _in_a_later_term(taken: Step) -> Step:
    kept = tuple(effect for effect in taken[3] if not isinstance(effect, Send))
    later = Vote(3, "n1")
    old, new = (replace(one, vote=later, disk=replace(one.disk, vote=later)) for one in taken[:3:2])
    return old, taken[1], new, kept


def _already_there(taken: Step) -> Step:
    unwritten = _each(Persist, lambda one: replace(one, snapshot=None))(taken)
    return replace(taken[0], snapshot=taken[2].snapshot), *unwritten[1:]


def _by_another_install(taken: Step) -> Step:
    kept = tuple(effect for effect in taken[3] if not isinstance(effect, Send))
    return taken[0], Received(_install("8:1")), taken[2], kept


def _appends(configuration: Configuration) -> Callable[[Step], Step]:
    """Return a function that corrupts a step in which a leader appends an entry.

    The function replaces that entry's payload with *configuration*.
    """

    def change(taken: Step) -> Step:
        old, event, new, effects = taken
        last = replace(new.log[new.log.last_index], payload=configuration)
        write = next(one for one in effects if isinstance(one, Persist))
        corrupted = replace(
            new,
            log=old.log.append((last,)),
            membership=Membership(configuration, last.index, new.membership.leaving),
        )
        assert isinstance(corrupted.role, Leader)
        known = dict(corrupted.role.progress)
        fed = tuple((peer, known.get(peer, Progress(last.index))) for peer in corrupted.peers)
        corrupted = replace(corrupted, role=replace(corrupted.role, progress=fed))
        rest = tuple(one for one in effects if one is not write and not isinstance(one, Send))
        return old, event, corrupted, (replace(write, entries=(last,)), *rest)

    return change


def _uncommitted_before(taken: Step) -> Step:
    old, event, new, effects = taken
    return (
        replace(old, membership=replace(old.membership, index=old.commit_index + 1)),
        event,
        new,
        effects,
    )


def _in_force_elsewhere(taken: Step) -> Step:
    return _each(Reply, lambda reply: replace(reply, outcome=Committed(2, 2)))(
        _by(_asking("n1 n2"))(taken)
    )


def _before_the_joint_one_commits(taken: Step) -> Step:
    old, event, new, effects = taken
    kept = tuple(one for one in effects if isinstance(one, Persist))
    corrupted = replace(new, commit_index=old.commit_index, last_applied=old.last_applied)
    return old, event, corrupted, kept


def _knows_no_learner(taken: Step) -> Step:
    role = taken[2].role
    assert isinstance(role, Leader)
    return _role(progress=tuple(pair for pair in role.progress if pair[0] != "n4"))(taken)


def _leads_on(taken: Step) -> Step:
    kept = tuple(one for one in taken[3] if not isinstance(one, CancelTimer))
    role = taken[0].role
    assert isinstance(role, Leader)
    fed = tuple((peer, replace(one, match_index=4)) for peer, one in role.progress)
    return _with(role=replace(role, progress=fed, proposals=()))((*taken[:3], kept))


def _learner_before(taken: Step) -> Step:
    corrupted = Entry(1, 1, _group("n2 n3", "n1"))
    log = Log(entries=(corrupted,))
    old = replace(taken[0], log=log, membership=Membership(_group("n2 n3", "n1"), 1))
    return old, taken[1], replace(taken[2], log=log, membership=old.membership), taken[3]


def _not_to_the_leaver(taken: Step) -> Step:
    kept = tuple(one for one in taken[3] if not (isinstance(one, Send) and one.to == "n3"))
    return (*taken[:3], kept)


def _of_another(sent: SendSnapshot) -> Effect:
    other = replace(sent.message.snapshot, last_included_index=2)
    return replace(sent, message=replace(sent.message, snapshot=other))


def _change_last(effects: tuple[Effect, ...]) -> tuple[Effect, ...]:
    return tuple(sorted(effects, key=lambda one: isinstance(one, ConfigurationChanged)))


def _without(kind: type) -> Callable[[Step], Step]:
    return _effects(lambda all_: tuple(one for one in all_ if not isinstance(one, kind)))


def changing_follower() -> Step:
    """Return a step in which a follower receives a configuration with a new learner."""
    entry = Entry(1, 2, _group("n1 n2 n3", "n4"))
    return of(follower("1:1"), Received(replace(append("1:1", term=1), entries=(entry,))))


def refusing_a_gap() -> Step:
    """Return a step in which a follower rejects entries because it lacks the previous one."""
    return of(follower("1:1"), Received(append("5:1", term=1)))


def refusing_an_old_term() -> Step:
    """Return a step in which a follower rejects an AppendEntries from an earlier term."""
    return of(follower("1:1", term=2), Received(append("1:1", term=1)))


CORRUPTIONS: list[tuple[str, Callable[[], Step], Callable[[Step], Step]]] = [
    ("TermMonotone", proposing, _with(vote=Vote(1, "n1"))),
    ("VoteOnce", proposing, _with(vote=Vote(2, "n2"))),
    ("CommitMonotone", committing, _with(commit_index=1)),
    ("CommitMonotone", committing, _with(commit_index=9)),
    ("ApplyDurableAndCommitted", committing, _disk(last_index=2)),
    ("ApplyDurableAndCommitted", committing, _disk(vote=Vote(1))),
    ("OneWriteAStep", proposing, _effects(lambda all_: all_[1:])),
    ("OneWriteAStep", proposing, _effects(lambda all_: (all_[0], *all_))),
    ("OneWriteAStep", proposing, _each(Persist, lambda one: replace(one, write=one.write + 1))),
    ("AnswerOnce", committing, _effects(lambda all_: (*all_, Reply(1, Unknown(None))))),
    ("AnswerOnce", proposing, _role(proposals=())),
    ("AnswerOnce", proposing, _role(proposals=((3, 7),))),
    ("MatchIsHeld", following, _answer(match=9)),
    ("PersistTellsAll", proposing, _each(Persist, lambda one: replace(one, entries=()))),
    ("WritesTrackTheDisk", following, _disk(last_index=3)),
    ("PersistedByNumber", completing, _disk(last_index=3)),
    ("PersistedByNumber", completing, _disk(outstanding=())),
    ("SpeaksForItself", following, _answer(term=1)),
    ("SpeaksForItself", following, _answer(source="n3")),
    ("VoteBeforeMessage", voting, _each(Send, lambda one: replace(one, after=None))),
    ("EntriesBeforeAnswer", following, _each(Send, lambda one: replace(one, after=None))),
    ("EffectOrder", winning, _effects(lambda all_: (*all_[1:], all_[0]))),
    ("EffectOrder", proposing, _effects(lambda all_: (Halt("no"), *all_))),
    ("AnswersAreAnswers", following, _by(TimerExpired(Timer.HEARTBEAT))),
    ("AnswersAreAnswers", voting, _by(TimerExpired(Timer.ELECTION))),
    ("AckOnlyShown", following, _by(Received(append("1:1", term=2, commit=1)))),
    ("AckHeld", following, _by(Received(append("1:1", "2:1", term=2, commit=1)))),
    ("LoyalToTheLeader", voting, _sticky_before),
    ("VoteForUpToDate", voting, _by(Received(ask("0:0", term=2)))),
    ("VoteOnce", voting, _each(Send, lambda one: replace(one, to="n3"))),
    ("VotesElect", winning, _by(Received(vote(term=2, granted=False)))),
    ("VotesElect", winning, _by(TimerExpired(Timer.HEARTBEAT))),
    ("LeaderAppendOnly", following, _led_before),
    ("TruncateOnConflict", following, _silently_by_a_timer),
    ("CommittedStays", following, _committed_before),
    ("CommitByQuorum", committing, _nobody_answered),
    ("CommitOwnTerm", committing, _in_a_later_term),
    ("CommitByLeader", learning, _silently_by_a_timer),
    ("CommitOnlyShown", following, _by(Received(append("1:1", "2:2", term=2, commit=0)))),
    ("ApplyInOrder", committing, _each(Apply, lambda one: Apply(one.entries[:-1]))),
    (
        "CommittedIsOwnEntry",
        committing,
        _each(Reply, lambda one: replace(one, outcome=Committed(2, 2))),
    ),
    ("NeverRejectProposed", leaving, _outcome(Rejected(Reason.NOT_LEADER, None))),
    ("ReadByQuorum", reading, _nobody_answered),
    (
        "ReadByLeadersWord",
        reading,
        lambda taken: (*taken[:2], replace(taken[2], role=Follower()), taken[3]),
    ),
    ("ReadApplied", reading, _later_index),
    ("ReadInOwnTerm", reading, _role(term_start=3)),
    ("UnknownWasProposed", proposing, _reported_unknown),
    ("SnapshotMonotone", taking, _with(snapshot=None)),
    ("SnapshotPrefix", taking, _snapshot(configuration=NOBODY)),
    ("SnapshotPrefix", taking, _snapshot(last_included_term=2)),
    ("SnapshotPrefix", taking, _by(SnapshotTaken(2))),
    ("SnapshotPrefix", taking, _by(TimerExpired(Timer.HEARTBEAT))),
    ("SnapshotPrefix", installing, _snapshot(configuration=NOBODY)),
    ("CompactedBySnapshot", taking, _already_there),
    ("SnapshotSentIsOurs", sending, _each(SendSnapshot, _of_another)),
    ("CommitOnlyIncluded", installing, _by_another_install),
    ("AckOnlyShown", installing, _by(Received(_install("8:1")))),
    (
        "RestoreDurable",
        restoring,
        _each(Restore, lambda one: Restore(replace(one.snapshot, configuration=NOBODY))),
    ),
    ("RestoreFirst", restoring, _effects(lambda all_: (all_[1], all_[0], *all_[2:]))),
    ("ApplyInOrder", restoring, _effects(lambda all_: all_[1:])),
    ("EntriesBeforeAnswer", installing, _each(Send, lambda one: replace(one, after=None))),
    ("ConfigIsLatestInLog", changing, _with(membership=Membership(THREE, 1))),
    ("ChangesAreJoint", changing, _appends(_group("n1 n2"))),
    ("ChangesAreJoint", leaving_joint, _appends(_group("n1 n2", "n3"))),
    ("JointLeftWhenCommitted", leaving_joint, _before_the_joint_one_commits),
    ("OneUncommittedConfig", admitting, _uncommitted_before),
    ("OneUncommittedConfig", admitting, _by(ClientRequested(((1, b"x"),)))),
    ("NewVotersCaughtUp", changing, _appends(THREE.entering(_group("n1 n2 n3 n4")))),
    ("EveryMemberIsFed", admitting, _knows_no_learner),
    ("RemovedLeaderRetires", retiring, _leads_on),
    ("LeaversAreTold", notifying_a_removed_server, _not_to_the_leaver),
    ("AddressBeforeMessage", admitting, _effects(_change_last)),
    ("AddressesAreReported", changing_follower, _without(ConfigurationChanged)),
    ("AppendResetsTimer", refusing_a_gap, _without(ResetTimer)),
    (
        "OnlyLeaderResetsTimer",
        refusing_an_old_term,
        _effects(lambda all_: (*all_, ResetTimer(Timer.ELECTION))),
    ),
    ("VotersCampaign", asking, _learner_before),
    ("CommittedIsOwnEntry", confirming, _in_force_elsewhere),
    ("ConfigIsLatestInLog", proposing, _with(membership=Membership(NOBODY, 0))),
]


@pytest.mark.parametrize("make", dict.fromkeys(make for _, make, _ in CORRUPTIONS))
def test_a_correct_step_violates_no_invariant(make: Callable[[], Step]) -> None:
    check_step(*make())


@pytest.mark.parametrize("name,make,corrupt", CORRUPTIONS, ids=[name for name, _, _ in CORRUPTIONS])
def test_a_corrupted_step_violates_the_expected_invariant(
    name: str, make: Callable[[], Step], corrupt: Callable[[Step], Step]
) -> None:
    with pytest.raises(InvariantViolation) as caught:
        check_step(*corrupt(make()))

    assert caught.value.name == name


def test_keeping_entries_after_a_snapshot_that_does_not_match_the_log_is_a_violation() -> None:
    log = follower("1:1", "2:1", "3:1", "4:1", commit=1)
    kept = of(log, Received(_install("3:1")))
    check_step(*kept)
    assert len(kept[2].log) == 1

    other = follower("1:1", "2:1", commit=1)

    with pytest.raises(InvariantViolation, match="KeptWithItsPast"):
        check_snapshots(other, *kept[1:])


def test_acting_on_a_response_from_an_earlier_term_is_a_violation() -> None:
    old, _, new, effects = winning()
    late = Received(vote(term=1))
    check_step(*of(old, late))

    with pytest.raises(InvariantViolation, match="ThePastIsOver"):
        check_stale_responses_ignored(old, late, new, effects)
