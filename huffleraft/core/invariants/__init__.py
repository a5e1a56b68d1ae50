"""Safety invariants of a single step and of a whole cluster.

A cluster-wide invariant usually fails many steps after the step that broke it, whereas an invariant
of a single step fails immediately.  The checks are written independently of the code that they
check: they replay writes, compare each message with what the disk will hold when it is sent, and
balance the counts of requests and replies.

`check_cluster` compares servers, disks and messages with each other, and `check_step` checks
everything about one step.  Both are meant for tests and simulation.  The cost of `check_step_fast`
does not depend on the size of the log, so it stays enabled in production, where giving no answer is
better than giving a wrong one.
"""

from __future__ import annotations

from huffleraft.core.effects import Effect
from huffleraft.core.events import Event
from huffleraft.core.invariants.answers import (
    applied_is_what_is_said,
    every_ref_is_answered_once,
    replies_tell_the_truth,
)
from huffleraft.core.invariants.canonical import canonical, durable_writes
from huffleraft.core.invariants.cluster import check_cluster
from huffleraft.core.invariants.contact import (
    appends_reset_the_election_timer,
    sends_have_addresses,
)
from huffleraft.core.invariants.fast import check_step_fast
from huffleraft.core.invariants.flow import flow_keeps_its_limits
from huffleraft.core.invariants.history import Cluster, History
from huffleraft.core.invariants.leases import leases_are_right
from huffleraft.core.invariants.logs import (
    commit_needs_a_quorum,
    leader_append_only,
    truncation_needs_a_conflict,
)
from huffleraft.core.invariants.membership import membership_is_right
from huffleraft.core.invariants.messages import (
    answers_of_the_past_change_nothing,
    answers_to_appends_are_true,
    answers_to_installs_are_true,
    sends_wait_for_what_they_promise,
)
from huffleraft.core.invariants.reads import reads_are_right
from huffleraft.core.invariants.snapshots import restored_is_durable, snapshots_are_true
from huffleraft.core.invariants.transfer import transfers_are_right
from huffleraft.core.invariants.violation import InvariantViolation, require
from huffleraft.core.invariants.votes import votes_are_earned
from huffleraft.core.invariants.writes import (
    Image,
    disk_will_agree,
    one_write_tells_the_difference,
    replay,
)
from huffleraft.core.state import Server

__all__ = [
    "Cluster",
    "History",
    "Image",
    "InvariantViolation",
    "canonical",
    "check_cluster",
    "check_step",
    "check_step_fast",
    "disk_will_agree",
    "durable_writes",
    "replay",
    "require",
]


def check_step(old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
    """Check every invariant of one step, and raise `InvariantViolation` if one fails."""
    check_step_fast(old, event, new, effects)
    one_write_tells_the_difference(old, event, new, effects)
    sends_wait_for_what_they_promise(old, new, effects)
    answers_to_appends_are_true(event, new, effects)
    answers_to_installs_are_true(event, new, effects)
    votes_are_earned(old, event, new, effects)
    leader_append_only(old, new)
    truncation_needs_a_conflict(old, event, effects)
    commit_needs_a_quorum(old, event, new)
    applied_is_what_is_said(old, new, effects)
    replies_tell_the_truth(old, event, new, effects)
    every_ref_is_answered_once(old, event, new, effects)
    reads_are_right(old, event, new, effects)
    leases_are_right(old, event, new, effects)
    snapshots_are_true(old, event, new, effects)
    restored_is_durable(old, new, effects)
    membership_is_right(old, event, new, effects)
    transfers_are_right(old, event, new, effects)
    flow_keeps_its_limits(new, effects)
    answers_of_the_past_change_nothing(old, event, new, effects)
    sends_have_addresses(old, new, effects)
    appends_reset_the_election_timer(old, event, effects)
