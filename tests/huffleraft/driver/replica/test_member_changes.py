"""`Replica.change_members` changes only the members that a call names."""

import pytest

from huffleraft import core
from huffleraft.driver import Replica
from tests.huffleraft.driver.replica.scenes import addresses, working


class Growing:
    """A cluster of the voter a, beside the empty members b, c and d."""

    def __init__(self):
        self.scene = working("a")
        for name in "bcd":
            self.scene.start(name)

    def change(self, **change):
        """Return the outcome of *change*, and then the voters and the learners."""
        leader = self.scene.up["a"]
        ref = leader.change_members(self.scene.now, **change)
        self.scene.run(0.2)
        outcome, members = self.scene.outcomes["a", ref], leader.server.configuration
        reason = outcome.reason if isinstance(outcome, core.Rejected) else type(outcome)
        return reason, "".join(members.voters), "".join(members.learners)


def test_overlapping_and_repeated_changes_do_not_undo_each_other():
    cluster = Growing()
    for change, voters, learners in [
        ({"add": addresses("b")}, "a", "b"),
        ({"add": addresses("cd")}, "a", "bcd"),
        ({"promote": ["c"]}, "ac", "bd"),
        ({"promote": ["b"]}, "abc", "d"),
        ({"add": addresses("b")}, "abc", "d"),
        ({"demote": ["c"]}, "ab", "cd"),
        ({"promote": ["d"], "remove": ["b"]}, "ad", "c"),
    ]:
        for _ in range(2):
            assert cluster.change(**change) == (core.Committed, voters, learners), change


@pytest.mark.parametrize("argument", ["promote", "demote", "remove"])
def test_a_change_that_names_a_stranger_is_rejected_whole(argument):
    outcome = Growing().change(add=addresses("b"), **{argument: ["x"]})
    assert outcome == (core.Reason.CONFIGURATION_INVALID, "a", "")


def test_adding_a_member_again_changes_its_address():
    cluster = Growing()
    cluster.change(add=addresses("b"))
    assert cluster.change(add={"b": "b2"}) == (core.Committed, "a", "b")
    assert cluster.scene.up["a"].server.configuration.address_of("b") == "b2"


@pytest.mark.parametrize(
    "change, error, words",
    [
        ({"add": ["b"]}, TypeError, "must map ids to addresses"),
        ({"remove": "ab"}, TypeError, "lists of ids"),
        ({"promote": iter("b")}, TypeError, "lists of ids"),
        ({"add": {"b": "b"}, "remove": ["b"]}, ValueError, "both stay and be removed"),
        ({"promote": ["b"], "demote": ["b"]}, ValueError, "both promoted and demoted"),
    ],
)
def test_a_contradictory_or_malformed_change_raises(change, error, words):
    with pytest.raises(error, match=words):
        Replica("a", b"", 0, members=addresses("a")).change_members(0, **change)


@pytest.mark.parametrize(
    "size, reason", [(1_000, core.Committed), (99_000, core.Reason.VOTER_BEHIND)]
)
def test_a_learner_is_promoted_only_if_it_lacks_few_bytes(size, reason):
    cluster = Growing()
    cluster.change(add=addresses("bc"))
    cluster.change(promote=["c"])
    cluster.scene.stop("b")
    assert cluster.scene.commits("a", bytes(size))
    cluster.change(add=addresses("d"))
    assert cluster.change(promote=["b"])[0] == reason
    cluster.scene.start("b")
    cluster.scene.run(2)
    assert cluster.change(promote=["b"]) == (core.Committed, "abc", "d")
