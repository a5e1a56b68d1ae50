"""Which learners remain after `Replica.change_members`."""

import pytest

from huffleraft import core
from tests.huffleraft.driver.scenes import addresses, working

pytestmark = pytest.mark.long


@pytest.mark.parametrize(
    "voters, learners, remaining",
    [
        ("abc", None, "de"),
        ("abcd", None, "e"),
        ("abcde", None, ""),
        ("ac", None, "de"),
        ("abc", "", ""),
        ("abc", "d", "d"),
        ("ab", None, ""),
        ("a", None, ""),
    ],
)
def test_only_a_promotion_keeps_the_learners_that_a_call_omits(voters, learners, remaining):
    cluster = working("a")
    leader = cluster.up["a"]

    def change(voters, learners):
        options = {} if learners is None else {"learners": addresses(learners)}
        ref = leader.change_members(addresses(voters), cluster.now, **options)
        cluster.run(0.2)
        assert isinstance(cluster.outcomes["a", ref], core.Committed)

    for name in "bcde":
        cluster.start(name)
    change("a", "bcde")
    change("ab", "cde")
    change(voters, learners)
    assert leader.server.configuration.learners == tuple(remaining)
    assert dict(leader.server.configuration.addresses) == addresses(voters + remaining)
