"""A script fails at each kind of damage, under the name that the guide gives it."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from huffleraft.core import (
    Apply,
    Committed,
    Entry,
    Persist,
    ReadReady,
    ReadRequested,
    Reason,
    Rejected,
    Reply,
)
from huffleraft.core.invariants import InvariantViolation
from huffleraft.core.state import Lease
from huffleraft.scripts import Scenario, run_script
from huffleraft.scripts.recording import RecordingCluster

GUIDE = Path(__file__).parents[3] / "docs/learn/changing-a-rule.md"

# n1 still leads term 2 with 3:2, while n2 has committed 3:3 and 4:3.
DEPOSED = """# A deposed leader.

cluster n1 n2 n3
elect n1
propose n1
drop
elect n2 n3
propose n2
stabilize n2 n3
"""
OTHER = Entry(2, 3, b"other")


def leading(server, term, **role):
    return replace(
        server, vote=replace(server.vote, current_term=term), role=replace(server.role, **role)
    )


WRONG_STEPS = [
    ("ElectionSafety", lambda n1: (leading(n1, 3), ())),
    ("LeaderCompleteness", lambda n1: (leading(n1, 4), ())),
    ("LeaseExclusion", lambda n1: (leading(n1, 2, lease=Lease(1, held=True)), ())),
    ("LogMatching", lambda n1: (replace(n1, log=n1.log.truncated(3).append((OTHER,))), ())),
    ("StateMachineSafety", lambda n1: (replace(n1, commit_index=3), ())),
    ("StateMachineSafety", lambda n1: (n1, (Apply((n1.log[3],)),))),
    ("StateMachineSafety", lambda n1: (n1, (Apply((n1.log[2],)),))),
    ("CommittedStays",
     lambda n1: (replace(n1, log=n1.log.truncated(2)), (Persist(9, truncate_from=2),))),
    ("ReadsAreCurrent", lambda n1: (n1, (ReadReady(3),))),
    ("TrueReplies", lambda n1: (n1, (Reply(1, Committed(3, 2)),))),
]  # fmt: skip


def scenario_with(wrong_step):
    """Return a scenario in which *wrong_step* handles every read."""

    class Broken(RecordingCluster):
        def _step(self, old, event):
            is_read = isinstance(event, ReadRequested)
            return wrong_step(old) if is_read else super()._step(old, event)

    return Scenario(check_steps=False, cluster_type=Broken)


@pytest.mark.long
@pytest.mark.parametrize("name,wrong_step", WRONG_STEPS)
def test_damage_is_reported_under_its_name(name, wrong_step):
    with pytest.raises(InvariantViolation) as raised:
        run_script(DEPOSED + "read n1", scenario_with(wrong_step))

    assert raised.value.name == name


def test_those_are_the_kinds_of_damage_in_the_guide():
    (row,) = re.findall(r"(?m)^\| Damage \|(.*?)\|", GUIDE.read_text("utf-8"))

    assert set(re.findall(r"`(\w+)`", row)) == {name for name, _ in WRONG_STEPS}


@pytest.mark.long
def test_a_refused_write_may_not_be_applied():
    refusal = Reply(1, Rejected(Reason.NOT_LEADER, None))
    script = "# Refused.\n\ncluster n1 n2 n3\nelect n1\npropose n1\nread n1\nstabilize"

    with pytest.raises(InvariantViolation, match="TrueReplies"):
        run_script(script, scenario_with(lambda n1: (n1, (refusal,))))


@pytest.mark.long
def test_a_read_may_miss_a_write_that_was_committed_after_it_began():
    script = """# A slow read.

    cluster n1 n2 n3
    elect n1
    read n3
    deliver n3 -> n1
    stabilize n1 n2
    propose n1
    stabilize n1 n2
    deliver n1 -> n3 2
    """
    scenario = Scenario()
    run_script(script, scenario)

    assert scenario.cluster.replies[1] == ReadReady(1)
    assert scenario.cluster.read_at[1] < scenario.cluster["n1"].commit_index


@pytest.mark.long
def test_a_copy_of_a_scenario_has_its_own_past():
    scenario = Scenario()
    scenario.execute("cluster n1 n2 n3")
    branch = scenario.copy()

    scenario.execute("elect n1")
    branch.execute("elect n2")

    assert scenario.cluster["n1"].current_term == branch.cluster["n2"].current_term
