"""Tests of membership changes (chapter 4 of the Raft dissertation).

Unless a test says otherwise, n1 is the leader of n1, n2 and n3 in term 2, and its no-op is at index
2.

A prefix in a test's name cites the rule that it checks: `test_4_1_` is section 4.1 of the Raft
dissertation, and `test_w13_` is rule W13 of this project's contract for durability and reads.
docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from dataclasses import replace

from huffleraft.core import (
    AppendEntriesRequest,
    Apply,
    Candidate,
    ClientRequested,
    Committed,
    Configuration,
    ConfigurationChanged,
    ConfigurationRequested,
    Effect,
    Entry,
    Follower,
    Halt,
    HaltCause,
    Leader,
    Limits,
    NodeId,
    PreCandidate,
    PreVoteResponse,
    ReadReady,
    ReadRequested,
    Reason,
    Received,
    Rejected,
    Reply,
    RequestVoteRequest,
    RequestVoteResponse,
    Send,
    Server,
    Snapshot,
    SnapshotTaken,
    StopRequested,
    StorageFailed,
    Timer,
    TimerExpired,
    Unknown,
    Vote,
    recover,
)
from huffleraft.core.identities import ClusterIdentity, Identities
from huffleraft.core.in_force import may_campaign
from huffleraft.scripts.cluster import addressed
from tests.huffleraft.core.building import (
    THREE,
    append,
    appended,
    at,
    durable,
    entries,
    leader,
    persisted,
    receive,
    sent,
    take,
)


def group(voters: str, learners: str = "") -> Configuration:
    """Return the configuration with these voters and learners."""
    return Configuration.of(dict(addressed(voters.split())), dict(addressed(learners.split())))


def ask_for(ref: int, voters: str, learners: str = "") -> ConfigurationRequested:
    """Return a request to change to these voters and learners."""
    return ConfigurationRequested(ref, addressed(voters.split()), addressed(learners.split()))


def acked(server: Server, match: int, *peers: NodeId) -> tuple[Server, tuple[Effect, ...]]:
    """Have each of *peers* acknowledge entries up to the index *match*.

    Return the leader's new state and all of its effects.
    """
    effects: tuple[Effect, ...] = ()
    for peer in peers:
        answer = appended("1:1", match, term=server.current_term, source=peer)
        server, more = receive(server, answer)
        effects += more
    return server, effects


def ready(limits: Limits | None = None) -> Server:
    """Return n1 after all servers have acknowledged its no-op."""
    return acked(leader("1:1", term=1, limits=limits), 2, "n2", "n3")[0]


def with_learner(limits: Limits | None = None) -> Server:
    """Return n1 after entry 3 has added the learner n4. Only n4 lacks that entry."""
    server, _ = take(ready(limits), ask_for(1, "n1 n2 n3", "n4"))
    return acked(durable(server), 3, "n2", "n3")[0]


def joint(voters: str) -> Server:
    """Return n1 with a joint configuration at index 4, in which *voters* are the new voters."""
    server, _ = acked(with_learner(), 3, "n4")
    server, _ = take(server, ask_for(2, voters))
    return durable(server)


def refusals(effects: tuple[Effect, ...]) -> list[Reason]:
    """Return the reasons of all rejections in *effects*."""
    return [
        effect.outcome.reason
        for effect in effects
        if isinstance(effect, Reply) and isinstance(effect.outcome, Rejected)
    ]


def restarted(*log: Entry, term: int = 2, applied: int = 0, node: NodeId = "n1") -> Server:
    """Return a server that has restarted with *log*, and is ready to answer vote requests."""
    server, _ = recover(node, 2, Limits(), Vote(term), None, at("0:0"), log, applied)
    return take(server, TimerExpired(Timer.STICKINESS))[0]


def elected(server: Server, *voters: NodeId) -> Server:
    """Return *server* after it has campaigned, got the votes of *voters* and flushed its writes."""
    server, _ = take(server, TimerExpired(Timer.ELECTION))
    for voter in voters:
        server, _ = receive(server, PreVoteResponse(voter, server.current_term, vote_granted=True))
    server = durable(server)
    for voter in voters:
        vote = RequestVoteResponse(voter, server.current_term, vote_granted=True)
        server, _ = receive(server, vote)
    return durable(server)


# §4.1: configurations as entries.


def test_4_1_a_leader_accepts_a_membership_change_only_after_a_commit_in_its_term() -> None:
    server, effects = take(leader("1:1", term=1), ask_for(1, "n1 n2"))

    assert refusals(effects) == [Reason.NOT_READY]
    assert server.configuration == THREE


def test_4_1_a_second_membership_change_is_rejected_while_one_is_pending() -> None:
    server, _ = take(ready(), ask_for(1, "n1 n2 n3", "n4"))

    _, effects = take(durable(server), ask_for(2, "n1 n2 n3", "n5"))
    assert refusals(effects) == [Reason.CHANGE_PENDING]
    _, effects = take(joint("n1 n2 n4"), ask_for(3, "n1 n2"))
    assert refusals(effects) == [Reason.CHANGE_PENDING]


def silent_since_the_last_check(server: Server, *speaking: NodeId) -> Server:
    """Return *server* after two quorum checks. Only the peers in *speaking* have responded."""
    for _ in range(2):
        server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))
        server, _ = acked(server, 2, *speaking)
    return server


def test_4_2_2_a_membership_change_that_would_lose_the_quorum_is_rejected_unless_forced() -> None:
    server = silent_since_the_last_check(ready(), "n2")  # n3 is down

    _, effects = take(server, ask_for(1, "n1 n3"))
    assert refusals(effects) == [Reason.QUORUM_AT_RISK]

    forced, effects = take(server, replace(ask_for(1, "n1 n3"), force=True))
    assert not refusals(effects)
    assert forced.configuration.is_joint


def test_4_2_2_an_unreachable_voter_can_be_removed() -> None:
    server, effects = take(silent_since_the_last_check(ready(), "n2"), ask_for(1, "n1 n2"))

    assert not refusals(effects)
    assert server.configuration.is_joint


def test_4_2_2_a_peer_that_has_not_had_time_to_respond_is_not_considered_down() -> None:
    just_looked, _ = take(ready(), TimerExpired(Timer.CHECK_QUORUM))

    for server in (ready(), just_looked):
        assert not refusals(take(server, ask_for(1, "n1 n3"))[1])


def test_4_2_2_a_new_leader_does_not_consider_a_peer_alive_until_it_hears_from_it() -> None:
    server, _ = acked(leader("1:1", term=1), 2, "n2")  # n2 also voted; n3 is down

    refused, effects = take(server, ask_for(1, "n1 n3"))
    assert refusals(effects) == [Reason.NOT_READY], "it may be about to answer"
    assert refused.configuration == THREE

    server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))
    assert refusals(take(server, ask_for(2, "n1 n3"))[1]) == [Reason.QUORUM_AT_RISK]


def test_4_2_2_a_peer_that_voted_for_a_new_leader_is_considered_alive() -> None:
    server, _ = acked(leader("1:1", term=1), 2, "n3")  # n2 voted, and has not answered since

    assert not refusals(take(server, ask_for(1, "n1 n2"))[1])


def test_4_2_2_adding_a_learner_does_not_put_the_quorum_at_risk() -> None:
    server, _ = take(ready(), TimerExpired(Timer.CHECK_QUORUM))

    assert not refusals(take(server, ask_for(1, "n1 n2 n3", "n4"))[1])


def test_4_1_only_a_leader_accepts_a_membership_change() -> None:
    server, effects = take(restarted(*entries("1:1", "2:2")), ask_for(1, "n1 n2"))

    assert effects == (Reply(1, Rejected(Reason.NOT_LEADER, None)),)
    assert server.configuration == THREE


def test_4_1_a_configuration_without_voters_or_with_a_duplicate_member_is_rejected() -> None:
    one, other, learner = ("n1", "a"), ("n1", "b"), ("n4", "d")
    for wanted in (
        ConfigurationRequested(1, (), (learner,)),
        ConfigurationRequested(1, (one, other)),
        ConfigurationRequested(1, (one,), (one,)),
    ):
        _, effects = take(ready(), wanted)

        assert effects == (Reply(1, Rejected(Reason.CONFIGURATION_INVALID, "n1")),)


def test_4_1_a_leader_uses_a_configuration_as_soon_as_it_is_appended() -> None:
    server, effects = take(ready(), ask_for(1, "n1"))

    assert server.configuration == THREE.entering(group("n1"))
    assert (server.membership.index, server.commit_index) == (3, 2)
    assert ConfigurationChanged(server.configuration) in effects
    write = persisted(effects)
    assert write is not None
    assert [one.payload for one in write.entries] == [server.configuration]


def test_4_1_a_deposed_leader_rolls_back_a_truncated_configuration() -> None:
    server, _ = take(ready(), ask_for(1, "n1 n2 n3", "n4"))

    server, effects = receive(durable(server), append("2:2", "3:3", term=3))

    assert server.configuration == THREE
    assert ConfigurationChanged(THREE) in effects
    assert Reply(1, Unknown("n2")) in effects


def test_4_1_requesting_the_current_configuration_succeeds_without_a_new_entry() -> None:
    server, _ = acked(ready(), 2, "n2", "n3")

    again, effects = take(server, ask_for(7, "n1 n2 n3"))

    assert effects == (Reply(7, Committed(1, 1)),)
    assert again.log == server.log


def test_4_1_requesting_the_current_configuration_succeeds_after_it_is_compacted() -> None:
    server, _ = take(ready(Limits(trailing_entries=0)), SnapshotTaken(2))

    _, effects = take(server, ask_for(7, "n1 n2 n3"))

    assert effects == (Reply(7, Committed(2, 2)),)


def test_4_1_repeating_a_pending_membership_change_is_rejected() -> None:
    server, _ = take(ready(), ask_for(1, "n1 n2 n3", "n4"))

    _, effects = take(durable(server), ask_for(2, "n1 n2 n3", "n4"))

    assert refusals(effects) == [Reason.CHANGE_PENDING]


def test_4_1_learners_and_addresses_change_without_joint_consensus() -> None:
    moved = ConfigurationRequested(1, (("n1", "n1:1"), ("n2", "elsewhere:9"), ("n3", "n3:1")))

    server, _ = take(ready(), moved)
    assert not server.configuration.is_joint
    assert server.configuration.address_of("n2") == "elsewhere:9"
    server, effects = acked(durable(server), 3, "n2")
    assert Reply(1, Committed(3, 2)) in effects

    server, _ = take(server, ask_for(2, "n1 n2 n3", "n4"))
    assert not server.configuration.is_joint
    assert server.configuration.learners == ("n4",)


def test_4_1_the_cluster_version_is_raised_in_one_entry_and_never_decreases() -> None:
    server = ready()
    named = replace(server.configuration, machine="Counter")
    server = replace(server, membership=replace(server.membership, configuration=named))
    raised, _ = take(server, replace(ask_for(1, "n1 n2 n3"), level=2))
    assert raised.configuration == replace(THREE, level=2, machine="Counter")
    raised, _ = acked(durable(raised), 3, "n2", "n3")

    lower, effects = take(raised, ask_for(2, "n1 n2 n3"))
    assert lower.configuration == raised.configuration
    assert effects == (Reply(2, Committed(3, 2)),)


def test_4_3_the_cluster_version_is_preserved_through_a_joint_configuration() -> None:
    old = replace(THREE, level=2, machine="Counter")
    joint = old.entering(replace(group("n1 n2 n4"), level=2, machine="Counter"))
    assert (joint.level, joint.leaving().level) == (2, 2)
    assert (joint.machine, joint.leaving().machine) == ("Counter", "Counter")


def test_4_1_requests_from_a_server_outside_the_configuration_are_processed() -> None:
    server = restarted(*entries("1:1", "2:2"))

    _, effects = receive(server, RequestVoteRequest("n9", 3, at("2:2")))
    assert sent(effects, "n9") == [RequestVoteResponse("n1", 3, vote_granted=True)]
    server, effects = receive(server, append("2:2", "3:2", term=2, source="n9"))
    assert server.log.last_id == at("3:2")


# §4.2.1: catching up new servers.


def test_4_2_1_replication_to_a_learner_starts_with_the_entry_that_adds_it() -> None:
    server, effects = take(ready(), ask_for(1, "n1 n2 n3", "n4"))

    (request,) = sent(effects, "n4")
    assert isinstance(request, AppendEntriesRequest)
    assert request.prev_log_id == at("2:2")
    assert [one.index for one in request.entries] == [3]
    assert isinstance(server.role, Leader)
    assert dict(server.role.progress)["n4"].match_index == 0


def test_4_2_1_a_learner_does_not_count_toward_commits_or_reads() -> None:
    server, _ = take(ready(), ask_for(1, "n1 n2 n3", "n4 n5"))
    server, _ = acked(durable(server), 3, "n4", "n5")
    assert server.commit_index == 2

    server, _ = take(server, ReadRequested((6,)))
    for learner in ("n4", "n5"):
        answer = appended("3:2", 3, term=2, source=learner, round_=1)
        server, effects = receive(server, answer)
        assert ReadReady(6) not in effects


def test_4_2_1_a_learner_does_not_campaign_and_is_not_asked_for_votes() -> None:
    log = (*entries("1:1", "2:2"), Entry(2, 3, group("n1 n2 n3", "n4")))

    learner, _ = take(restarted(*log, node="n4"), TimerExpired(Timer.ELECTION))
    assert learner.role == Follower()

    _, effects = take(restarted(*log), TimerExpired(Timer.ELECTION))
    assert {one.to for one in effects if isinstance(one, Send)} == {"n2", "n3"}


def test_4_2_1_a_learner_votes_even_before_it_knows_of_its_promotion() -> None:
    learner = restarted(*entries("1:1", "2:2"), Entry(2, 3, group("n1 n2 n3", "n4")), node="n4")

    _, effects = receive(learner, RequestVoteRequest("n1", 3, at("4:2")))

    assert sent(effects) == [RequestVoteResponse("n4", 3, vote_granted=True)]


def test_4_2_1_a_new_voter_must_first_catch_up_as_a_learner() -> None:
    server, effects = take(ready(), ask_for(1, "n1 n2 n3 n4"))
    assert refusals(effects) == [Reason.VOTER_BEHIND]

    server, effects = take(with_learner(), ask_for(2, "n1 n2 n3 n4"))
    assert refusals(effects) == [Reason.VOTER_BEHIND], "it has not answered yet"

    server, effects = take(acked(with_learner(), 3, "n4")[0], ask_for(3, "n1 n2 n3 n4"))
    assert refusals(effects) == []
    assert server.configuration == group("n1 n2 n3", "n4").entering(group("n1 n2 n3 n4"))


def test_4_2_1_a_learner_that_the_host_calls_unready_is_not_promoted() -> None:
    server, _ = acked(with_learner(), 3, "n4")
    for unready, reasons in ((("n4",), [Reason.VOTER_BEHIND]), (("n2", "n5"), [])):
        _, effects = take(server, replace(ask_for(3, "n1 n2 n3 n4"), unready=unready))

        assert refusals(effects) == reasons


def test_4_2_1_a_learner_is_promoted_only_if_its_lag_is_within_the_limit() -> None:
    for lag, reasons in ((2, [Reason.VOTER_BEHIND]), (3, [])):
        server, _ = acked(with_learner(Limits(promotion_lag=lag)), 3, "n4")
        server, _ = take(server, ClientRequested(((5, b"x"), (6, b"y"), (7, b"z"))))
        server, _ = acked(durable(server), 6, "n2", "n3")
        assert server.commit_index == 6

        _, effects = take(server, ask_for(8, "n1 n2 n3 n4"))

        assert refusals(effects) == reasons


def test_4_2_1_taking_a_snapshot_does_not_block_a_promotion() -> None:
    server, _ = acked(with_learner(), 3, "n4")
    server, _ = take(server, ClientRequested(((5, b"x"),)))
    server, _ = acked(durable(server), 4, "n2", "n3")

    server, _ = take(server, SnapshotTaken(4))

    assert refusals(take(server, ask_for(6, "n1 n2 n3 n4"))[1]) == [], "it lacks one entry"


# §4.3: joint consensus.


def test_4_3_a_joint_configuration_contains_the_old_and_the_new_voters() -> None:
    old, new = group("n1 n2 n3", "n5"), group("n2 n4", "n3 n6")

    between = old.entering(new)

    assert (between.old_voters, between.voters) == (("n1", "n2", "n3"), ("n2", "n4"))
    assert between.electors == ("n1", "n2", "n3", "n4")
    assert between.members == ("n1", "n2", "n3", "n4", "n6")
    assert [node for node, _ in between.addresses] == list(between.members)
    assert between.leaving() == new


def test_4_3_a_joint_configuration_needs_both_majorities_to_commit() -> None:
    server, _ = acked(joint("n1 n4"), 4, "n2", "n3")
    assert server.commit_index == 3, "the old voters alone do not decide"

    server, _ = acked(joint("n1 n4"), 4, "n4")
    assert server.commit_index == 3, "nor do the new ones"

    server, _ = acked(server, 4, "n2")
    assert server.commit_index == 4


def test_4_3_a_majority_of_the_old_and_new_voters_combined_is_not_enough_for_a_joint_quorum() -> (
    None
):
    server, _ = acked(joint("n4"), 4, "n2", "n3")

    assert server.commit_index == 3


def campaigning() -> Server:
    """Return n1 as a pre-candidate, while the voters change from {n1, n2, n3} to {n1, n4, n5}."""
    change = THREE.entering(group("n1 n4 n5"))
    server = restarted(*entries("1:1", "2:2"), Entry(2, 3, change))
    server, effects = take(server, TimerExpired(Timer.ELECTION))
    assert {one.to for one in effects if isinstance(one, Send)} == {"n2", "n3", "n4", "n5"}
    return server


def test_4_3_a_joint_configuration_needs_both_majorities_to_elect_a_leader() -> None:
    for voters in (("n2", "n3"), ("n4", "n5")):
        server = campaigning()
        for voter in voters:
            server, _ = receive(server, PreVoteResponse(voter, 2, vote_granted=True))
        assert isinstance(server.role, PreCandidate)

        server = campaigning()
        for voter in ("n2", "n4"):
            server, _ = receive(server, PreVoteResponse(voter, 2, vote_granted=True))
        server = durable(server)
        for voter in voters:
            server, _ = receive(server, RequestVoteResponse(voter, 3, vote_granted=True))
        assert isinstance(server.role, Candidate)


def test_4_3_in_a_joint_configuration_reads_and_quorum_checks_need_both_majorities() -> None:
    for peers, last in ((("n2", "n3"), "n4"), (("n4",), "n2")):
        server, _ = take(joint("n4"), ReadRequested((9,)))
        for peer in peers:
            server, effects = receive(server, appended("3:2", 3, term=2, source=peer, round_=1))
            assert ReadReady(9) not in effects
        server, effects = receive(server, appended("3:2", 3, term=2, source=last, round_=1))
        assert ReadReady(9) in effects

    server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))
    server, _ = acked(server, 3, "n2", "n3")
    server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))
    assert isinstance(server.role, Follower)


def test_4_3_the_final_configuration_is_appended_when_the_joint_one_commits() -> None:
    server, effects = acked(joint("n1 n4"), 4, "n2")
    assert server.configuration.is_joint
    assert persisted(effects) is None

    server, effects = acked(server, 4, "n4")

    assert server.commit_index == 4
    assert server.configuration == group("n1 n4")
    write = persisted(effects)
    assert write is not None
    assert write.entries == (Entry(2, 5, group("n1 n4")),)


def test_4_3_a_membership_change_is_answered_when_its_final_configuration_is_applied() -> None:
    server, effects = acked(joint("n1 n4"), 4, "n2", "n4")
    assert not any(isinstance(one, Reply) for one in effects)

    _, effects = acked(durable(server), 5, "n4")

    kinds = [one for one in effects if isinstance(one, Apply | Reply)]
    assert kinds == [Apply((Entry(2, 5, group("n1 n4")),)), Reply(2, Committed(5, 2))]


def test_4_3_a_pending_membership_change_has_an_unknown_outcome_if_the_leader_steps_down() -> None:
    _, effects = receive(joint("n1 n4"), append("3:2", term=3, source="n3"))

    assert Reply(2, Unknown("n3")) in effects


def test_4_3_a_new_leader_completes_a_change_once_the_joint_configuration_commits() -> None:
    change = THREE.entering(group("n1 n4"))
    server = elected(restarted(*entries("1:1", "2:2"), Entry(2, 3, change)), "n2", "n4")
    assert server.configuration == change

    server, _ = acked(server, 4, "n2", "n4")

    assert server.configuration == group("n1 n4")


def test_4_3_a_new_leader_leaves_a_committed_joint_configuration_immediately() -> None:
    change = THREE.entering(group("n1 n4"))
    log = (*entries("1:1", "2:2"), Entry(2, 3, change))

    server = elected(restarted(*log, applied=3), "n2", "n4")

    assert [one.payload for one in server.log.between(4, 9)] == [None, group("n1 n4")]


def test_4_3_a_snapshot_taken_during_a_change_stores_the_joint_configuration() -> None:
    server, _ = acked(joint("n1 n4"), 4, "n2", "n4")
    assert server.configuration == group("n1 n4")

    server, _ = take(server, SnapshotTaken(4))

    change = group("n1 n2 n3", "n4").entering(group("n1 n4"))
    assert server.snapshot == Snapshot(4, 2, change)
    again, _ = recover("n1", 2, Limits(), Vote(2), server.snapshot, at("4:2"), (), 4)
    assert again.configuration == change


# §4.2.2: removing servers, the leader among them.


def test_4_2_2_a_leader_that_is_being_removed_does_not_count_itself_toward_the_quorum() -> None:
    server, _ = acked(joint("n2 n3 n4"), 4, "n2", "n3")
    assert server.configuration == group("n2 n3 n4")

    server, _ = acked(durable(server), 5, "n2")
    assert (server.commit_index, isinstance(server.role, Leader)) == (4, True)


def retiring() -> tuple[Server, tuple[Effect, ...]]:
    """Return the leader n1 just after its own removal commits, with a later command pending."""
    server, _ = acked(joint("n2 n3"), 4, "n2", "n3")
    server, _ = take(durable(server), ClientRequested(((8, b"x"),)))
    return acked(durable(server), 5, "n2", "n3")


def test_4_2_2_a_removed_leader_steps_down_when_its_removal_is_committed() -> None:
    server, effects = retiring()

    assert server.role == Follower()
    replies = [one for one in effects if isinstance(one, Reply)]
    assert replies == [Reply(2, Committed(5, 2)), Reply(8, Unknown(None))]
    assert server.membership.leaving == ()


def test_4_2_2_a_removed_leader_keeps_leading_until_it_has_applied_its_removal() -> None:
    server, _ = acked(joint("n2 n3"), 4, "n2", "n3")

    server, _ = acked(server, 5, "n2", "n3")
    assert (server.commit_index, server.last_applied) == (5, 4)
    assert isinstance(server.role, Leader)

    assert durable(server).role == Follower()


def test_4_2_2_a_removed_server_does_not_campaign() -> None:
    server, effects = take(retiring()[0], TimerExpired(Timer.ELECTION))

    assert server.role == Follower()
    assert sent(effects) == []


def test_4_2_2_a_server_may_campaign_until_its_removal_is_committed() -> None:
    change = THREE.entering(group("n2 n3"))
    log = (*entries("1:1", "2:2"), Entry(2, 3, change), Entry(2, 4, group("n2 n3")))

    assert may_campaign(restarted(*log))
    assert may_campaign(restarted(*log, applied=3)), "the joint one is the last committed"
    assert not may_campaign(restarted(*log, applied=4))

    server = elected(restarted(*log), "n2", "n3")
    assert isinstance(server.role, Leader)
    server, _ = acked(server, 5, "n2", "n3")
    assert server.role == Follower()


def test_4_2_2_a_candidate_that_is_being_removed_does_not_count_its_own_vote() -> None:
    change = THREE.entering(group("n2 n3"))
    log = (*entries("1:1", "2:2"), Entry(2, 3, change), Entry(2, 4, group("n2 n3")))

    server = elected(restarted(*log), "n2")

    assert isinstance(server.role, PreCandidate)


def leaving() -> tuple[Server, tuple[Effect, ...]]:
    """Return the leader n1 just after it commits n3's removal, which n3 has not yet received."""
    server, _ = acked(joint("n1 n2 n4"), 4, "n2", "n4")
    return acked(durable(server), 5, "n2")


def test_4_2_2_a_removed_server_is_notified_that_its_removal_is_committed() -> None:
    server, effects = leaving()

    assert server.configuration == group("n1 n2 n4")
    assert server.membership.leaving == (("n3", "n3:1"),)
    told = [one for one in sent(effects, "n3") if isinstance(one, AppendEntriesRequest)]
    assert [one.leader_commit for one in told] == [5]
    assert isinstance(server.role, Leader)
    assert "n3" in dict(server.role.progress)


def test_4_2_2_a_snapshot_does_not_stop_replication_to_a_removed_server() -> None:
    server, _ = take(leaving()[0], SnapshotTaken(5))

    assert server.peers == ("n2", "n3", "n4")


def test_4_2_2_replication_to_a_removed_server_stops_once_it_has_the_final_entry() -> None:
    server, _ = leaving()
    server, _ = acked(server, 4, "n3")

    server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))
    assert server.peers == ("n2", "n3", "n4")

    server, _ = acked(server, 5, "n2", "n3")
    told, effects = take(server, TimerExpired(Timer.CHECK_QUORUM))
    assert told.peers == ("n2", "n4")
    assert ConfigurationChanged(group("n1 n2 n4")) in effects
    assert isinstance(told.role, Leader)
    assert [peer for peer, _ in told.role.progress] == ["n2", "n4"]


def test_4_2_2_the_leader_stops_replicating_to_a_removed_server_that_does_not_respond() -> None:
    server, _ = leaving()
    server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))
    server, _ = acked(server, 5, "n2")

    server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))

    assert server.peers == ("n2", "n4")


def test_4_2_2_the_leader_keeps_replicating_to_a_server_until_its_removal_is_committed() -> None:
    server, _ = acked(joint("n1 n2 n4"), 4, "n2", "n4")
    server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))
    server, _ = acked(durable(server), 4, "n2")

    server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))

    assert server.peers == ("n2", "n3", "n4")


def test_4_2_2_acknowledgements_from_a_removed_server_are_not_counted() -> None:
    server, _ = acked(joint("n1 n4"), 4, "n2", "n4")
    server, _ = acked(durable(server), 5, "n2", "n3")

    assert server.commit_index == 4


def test_4_2_2_a_new_leader_replicates_to_servers_that_are_being_removed() -> None:
    change = THREE.entering(group("n1 n2"))
    log = (*entries("1:1", "2:2"), Entry(2, 3, change), Entry(2, 4, group("n1 n2")))

    server = elected(restarted(*log), "n2")

    assert server.peers == ("n2", "n3")
    assert isinstance(server.role, Leader)
    assert [peer for peer, _ in server.role.progress] == ["n2", "n3"]


def test_4_2_2_a_follower_forgets_the_address_of_a_server_once_its_removal_commits() -> None:
    change = THREE.entering(group("n1 n2"))
    log = (*entries("1:1", "2:2"), Entry(2, 3, change))
    server = restarted(*log)

    final = AppendEntriesRequest("n2", 2, at("3:2"), (Entry(2, 4, group("n1 n2")),), 3)
    server, effects = receive(server, final)
    assert ConfigurationChanged(group("n1 n2"), (("n3", "n3:1"),)) in effects

    server, effects = take(server, Received(append("4:2", term=2, commit=4)))
    assert ConfigurationChanged(group("n1 n2")) in effects


def test_w13_a_leader_that_fails_while_removing_a_member_does_nothing_after_halting() -> None:
    stages = [joint("n1 n2 n4")]
    for index in (4, 5):
        stages.append(durable(acked(stages[-1], index, "n2", "n4")[0]))
    assert stages[-1].commit_index == 5
    assert "n3" in dict(stages[-1].membership.leaving)
    causes = StorageFailed("input/output error"), Received(append("1:1", term=2, source="n2"))

    for server in stages:
        for cause in causes:
            assert isinstance(take(server, cause)[1][-1], Halt)


def test_identities_remember_a_removed_member_and_keep_its_id_out() -> None:
    known = Identities(ClusterIdentity(7, 2), (("n1", 11),))
    server, _ = take(with_learner(), replace(ask_for(2, "n1 n2 n3"), identities=known))
    server, _ = acked(durable(server), 4, "n2", "n3")

    assert [server.configuration.identities.storage_of(node) for node in ("n1", "n2")] == [11, 0]
    assert server.configuration.identities.storage_of("unlisted") == 0
    assert refusals(take(server, ask_for(3, "n1 n2 n3", "n4"))[1]) == [Reason.CONFIGURATION_INVALID]
    assert refusals(take(server, ask_for(3, "n1 n2 n3", "n5"))[1]) == []


def test_a_requested_stop_halts_and_leaves_a_pending_change_unknown() -> None:
    _, effects = take(joint("n1 n2 n4"), StopRequested("maintenance"))

    assert [effect.cause for effect in effects if isinstance(effect, Halt)] == [HaltCause.STOPPED]
    replies = [effect for effect in effects if isinstance(effect, Reply)]
    assert [(reply.ref, type(reply.outcome)) for reply in replies] == [(2, Unknown)]
