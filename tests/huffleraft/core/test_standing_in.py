"""A server without a vote campaigns if an interrupted promotion needs it, and only then."""

import pytest

from huffleraft.core import Committed, Follower, Leader, PreCandidate
from huffleraft.scripts.scenario import Scenario


def run(commands, story=None):
    story = story or Scenario()
    for line in commands.split("; "):
        story.execute(line)
    return story


def settled(voters, learners=""):
    change = f"configure n1 {voters} learners {learners}" if learners else f"configure n1 {voters}"
    return f"{change}; stabilize; expire n1 heartbeat; stabilize"


LEARNER = f"cluster n1 n2 n3 spare n4 n5 lease; elect n1; {settled('n1,n2,n3', 'n4,n5')}"
DEMOTED = f"cluster n1 n2 n3 n4; elect n1; {settled('n1,n2,n3', 'n4')}"
REMOVED = f"cluster n1 n2 n3 n4; elect n1; {settled('n1,n2,n3')}; crash n2; restart n2"
VOTES = "deliver n2 -> n3; deliver n3 -> n2"
TO_N4 = "deliver n2 -> n4"


def interrupted(start=LEARNER, voters="n1,n2,n3,n4", then=TO_N4):
    """Only n1 stores a change to *voters*. n2 wins the next term, does *then*, and fails."""
    return run(
        f"{start}; configure n1 {voters}; drop; expire n3 stickiness; campaign n2; {VOTES}; "
        f"{VOTES}; {then}; drop; crash n2; expire n1 heartbeat; stabilize"
    )


@pytest.mark.long
@pytest.mark.parametrize(
    "case",
    [
        pytest.param({}, id="one learner"),
        pytest.param({"start": DEMOTED}, id="a demoted voter"),
        pytest.param({"start": REMOVED}, id="a removed voter"),
        pytest.param({"voters": "n4"}, id="the only new voter"),
        pytest.param({"voters": "n4,n5", "then": f"{TO_N4}; deliver n2 -> n5"}, id="two learners"),
        pytest.param(
            {"then": f"{TO_N4}; snapshot n4; crash n4; restart n4"}, id="after a snapshot"
        ),
        pytest.param({"then": f"{TO_N4}; crash n4; restart n4"}, id="after a restart"),
    ],
)
def test_4_2_1_a_quorum_whose_best_log_is_on_a_learner_gets_a_voter_as_leader(case):
    story = interrupted(**case)
    cluster = story.cluster
    run("elect n3", story)
    assert cluster["n3"].current_term == 3, "no voter can win"

    run("elect n1", story)
    assert cluster["n4"].commit_index == cluster["n4"].log.last_index
    assert isinstance(cluster["n4"].role, Follower)

    run("elect n3; propose n3; stabilize", story)
    assert cluster.replies[max(cluster.replies)].outcome == Committed(cluster["n3"].commit_index, 5)


def test_4_2_1_a_learner_that_stands_in_tries_again_until_it_hears_a_leader():
    story = run("expire n4 stickiness; campaign n1; deliver n1 -> n4; drop", interrupted())

    run("expire n4 election", story)
    assert isinstance(story.cluster["n4"].role, PreCandidate)

    run("drop; restart n2; elect n2; expire n4 election", story)
    assert isinstance(story.cluster["n4"].role, Follower)


def test_4_2_1_a_learner_that_has_just_heard_a_leader_does_not_stand_in():
    story = run("campaign n1; deliver n1 -> n4", interrupted())

    assert isinstance(story.cluster["n4"].role, Follower)


def test_4_2_1_a_learner_with_the_best_log_stays_out_of_an_ordinary_election():
    story = run(f"{LEARNER}; propose n1; deliver n1 -> n4; drop; crash n1; elect n4; elect n2")

    assert isinstance(story.cluster["n2"].role, Leader)
    assert story.cluster["n2"].current_term == 3


def test_4_2_1_a_learner_that_has_missed_its_promotion_votes_and_does_not_stand_in():
    story = run(f"{LEARNER}; configure n1 n1,n2,n3,n4; deliver n1 -> n2; drop; crash n1; elect n2")

    assert isinstance(story.cluster["n2"].role, Leader)


def test_4_2_1_a_demoted_or_removed_voter_does_not_stand_in_for_one_that_missed_that():
    for change in (settled("n1,n2,n3", "n4"), settled("n1,n2,n3")):
        story = run(f"cluster n1 n2 n3 n4; elect n1; cut n1 -> n3; {change}; crash n1; elect n3")

        assert story.cluster["n4"].current_term == 2
        assert isinstance(story.cluster["n4"].role, Follower)
