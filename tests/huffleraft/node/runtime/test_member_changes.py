"""How a leader turns a membership request into a configuration, and when it refuses one."""

from __future__ import annotations

from collections.abc import Collection

import pytest

from huffleraft.core import ClientRequested, ConfigurationRequested, Server, step
from huffleraft.errors import (
    ChangePending,
    FrameInvalid,
    HuffleraftError,
    MemberRefused,
    MemberRemoved,
    NoSuchMember,
    QuorumAtRisk,
)
from huffleraft.node.codec.fields import MEMBERS_MAX
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.runtime.requests.change_requests import (
    Admit,
    ChangeRequest,
    Promote,
    decode_change,
    decode_standings,
    encode_change,
)
from huffleraft.node.runtime.requests.member_changes import MemberChanges
from tests.huffleraft.core.building import durable, entries, take
from tests.huffleraft.core.test_membership import acked, ask_for, ready, restarted, with_learner
from tests.huffleraft.node.kv.memory_rows import MemoryRows
from tests.huffleraft.node.runtime.harness import RecordingNetwork, context

Outcome = ConfigurationRequested | HuffleraftError

ALL_PEERS = ("n2", "n3", "n4")


class Links(RecordingNetwork):
    """A network that reaches only some peers."""

    def __init__(self, connected: Collection[str]) -> None:
        super().__init__()
        self._connected = connected

    def reaches(self, peer: str) -> bool:
        return peer in self._connected


class StubMachine(KvStateMachine):
    """A state machine with a given applied index and given removed members."""

    def __init__(self, index: int, left: Collection[str]) -> None:
        super().__init__(MemoryRows(), index, {})
        self._left = left

    @property
    def removed_members(self) -> Collection[str]:
        return self._left


def outcome_of(
    change: ChangeRequest | Admit,
    server: Server | None = None,
    *,
    left: Collection[str] = (),
    connected: Collection[str] = ALL_PEERS,
    applied: int | None = None,
) -> Outcome:
    """Return n1's event for the core, or its error. The voters are n1, n2 and n3.

    *applied* is the last index that n1's state machine has applied.
    """
    change = ChangeRequest((change,)) if isinstance(change, Admit) else change
    server = server or ready()
    changes = changes_of(server, left=left, connected=connected, applied=applied)
    return changes.event_for(7, encode_change(change))


def changes_of(
    server: Server,
    *,
    left: Collection[str] = (),
    connected: Collection[str] = ALL_PEERS,
    applied: int | None = None,
) -> MemberChanges:
    last_applied = server.last_applied if applied is None else applied
    return MemberChanges(
        context(server, machine=StubMachine(last_applied, left), network=Links(connected))
    )


def voters(outcome: Outcome) -> dict[str, str]:
    assert isinstance(outcome, ConfigurationRequested), outcome
    return dict(outcome.voters)


def learners(outcome: Outcome) -> dict[str, str]:
    assert isinstance(outcome, ConfigurationRequested), outcome
    return dict(outcome.learners)


@pytest.mark.parametrize("empty", [True, False])
def test_an_unknown_node_becomes_a_learner_first_whatever_its_log_holds(empty: bool) -> None:
    outcome = outcome_of(Admit("n4", "n4:1", learner=False, empty=empty))

    assert list(voters(outcome)) == ["n1", "n2", "n3"]
    assert learners(outcome) == {"n4": "n4:1"}


def test_a_learner_with_a_nonempty_log_is_promoted_unless_it_asks_to_stay_a_learner() -> None:
    server = with_learner()

    outcome = outcome_of(Admit("n4", "n4:1", learner=False, empty=False), server)
    assert "n4" in voters(outcome)
    assert not learners(outcome)
    for stays in (Admit("n4", "n4:1", True, False), Admit("n4", "n4:1", False, True)):
        assert learners(outcome_of(stays, server)) == {"n4": "n4:1"}


@pytest.mark.parametrize(
    "change",
    [Admit("n4", "n4:1", False, False), ChangeRequest(promote=(Promote("n4", empty=False),))],
)
def test_a_learner_that_lacks_one_large_value_is_promoted_only_once_it_has_it(change) -> None:
    server, _ = take(ready(), ClientRequested(((5, bytes(600_000)),)))
    server, _ = take(acked(durable(server), 3, "n2", "n3")[0], ask_for(1, "n1 n2 n3", "n4"))
    server, _ = acked(durable(server), 4, "n2", "n3")

    assert "n4" in learners(outcome_of(change, acked(server, 2, "n4")[0]))
    assert "n4" in voters(outcome_of(change, acked(server, 3, "n4")[0]))


def test_a_voter_stays_a_voter_and_its_address_is_updated() -> None:
    outcome = outcome_of(Admit("n2", "elsewhere:9", learner=True, empty=False))

    assert voters(outcome) == {"n1": "n1:1", "n2": "elsewhere:9", "n3": "n3:1"}


def test_a_follower_passes_the_request_to_the_core_which_refuses_it() -> None:
    follower = restarted(*entries("1:1", "2:2"))

    outcome = outcome_of(ChangeRequest(remove=("n9",)), follower, left=["n9"])

    assert list(voters(outcome)) == ["n1", "n2", "n3"]


@pytest.mark.parametrize(
    "change, left, refusal, message",
    [
        (Admit("n4", "n4:1", False, True), ["n4"], MemberRemoved, "n4 was removed"),
        (Admit("n2", "n2:1", False, True), [], MemberRefused, "its disk is gone"),
        (Admit("n4", "n2:1", False, True), [], MemberRefused, "n2:1 is the address of n2"),
        (ChangeRequest(remove=("n9",), force=True), [], NoSuchMember, "n9 is not a member"),
        (ChangeRequest(remove=("n2", "n9")), [], NoSuchMember, "n9 is not a member"),
        (
            ChangeRequest(promote=(Promote("n9", empty=False),)),
            [],
            NoSuchMember,
            "n9 is not a member",
        ),
        (
            ChangeRequest(promote=(Promote("n4", empty=False),)),
            ["n4"],
            MemberRemoved,
            "n4 was removed",
        ),
        (ChangeRequest(remove=("n2", "n3", "n2")), [], MemberRefused, "n2 is named twice"),
        (
            ChangeRequest(remove=("n1", "n2", "n3")),
            [],
            MemberRefused,
            "n1, n2 and n3 are the only voters",
        ),
        (
            ChangeRequest((Admit("n4", "x:1", False, True), Admit("n5", "x:1", False, True))),
            [],
            MemberRefused,
            "x:1 is the address of n5",
        ),
    ],
)
def test_invalid_requests_are_refused_with_a_reason(
    change: ChangeRequest | Admit, left: list[str], refusal: type[HuffleraftError], message: str
) -> None:
    refused = outcome_of(change, left=left)

    assert isinstance(refused, refusal)
    assert message in str(refused)


def test_the_number_of_members_is_limited() -> None:
    many = " ".join(f"l{number}" for number in range(MEMBERS_MAX - 3))
    server, _ = take(ready(), ask_for(1, "n1 n2 n3", many))
    server, _ = acked(durable(server), 3, "n2", "n3")

    refused = outcome_of(Admit("n4", "n4:1", False, True), server)

    assert isinstance(refused, MemberRefused)
    assert f"there are {MEMBERS_MAX} members already" in str(refused)


def test_a_removed_member_may_be_removed_again() -> None:
    assert list(voters(outcome_of(ChangeRequest(remove=("n9",)), left=["n9"]))) == [
        "n1",
        "n2",
        "n3",
    ]


@pytest.mark.parametrize(
    "change", [ChangeRequest(remove=("n3",)), Admit("n3", "n3:1", False, True)]
)
def test_a_request_about_a_member_is_pending_until_its_removal_is_applied(
    change: ChangeRequest | Admit,
) -> None:
    joint, _ = take(ready(), ask_for(1, "n1 n2"))
    assert isinstance(outcome_of(change, joint), ChangePending)

    gone, _ = acked(durable(joint), 3, "n2", "n3")
    gone, _ = acked(durable(gone), 4, "n2")
    assert gone.last_applied == gone.membership.index == 4
    assert isinstance(outcome_of(change, gone, applied=3), ChangePending)
    assert not isinstance(outcome_of(change, gone, left=["n3"]), ChangePending)


def test_a_voter_that_the_quorum_needs_is_removed_only_by_force() -> None:
    n3_is_down = ("n2",)

    assert isinstance(outcome_of(ChangeRequest(remove=("n2",)), connected=n3_is_down), QuorumAtRisk)
    assert "n2" not in voters(
        outcome_of(ChangeRequest(remove=("n2",), force=True), connected=n3_is_down)
    )
    assert "n3" not in voters(outcome_of(ChangeRequest(remove=("n3",)), connected=n3_is_down))
    joining = Admit("n4", "n4:1", learner=False, empty=True)
    assert "n4" in learners(outcome_of(joining, connected=()))  # the voters do not change


def test_a_learner_is_promoted_once_its_log_is_not_empty() -> None:
    server = with_learner()
    assert learners(outcome_of(ChangeRequest(promote=(Promote("n4", empty=True),)), server)) == {
        "n4": "n4:1"
    }
    outcome = outcome_of(ChangeRequest(promote=(Promote("n4", empty=False),)), server)
    assert voters(outcome)["n4"] == "n4:1"
    assert not learners(outcome)
    again = outcome_of(ChangeRequest(promote=(Promote("n2", empty=False),)))
    assert list(voters(again)) == ["n1", "n2", "n3"]


def test_the_voters_change_at_once_and_only_when_all_new_ones_have_entries() -> None:
    peers = ("n2", "n3", "n4", "n5")
    old, new = ("n1", "n2", "n3"), ("n4", "n5")

    def replaced(*, empty: tuple[str, ...]) -> ChangeRequest:
        return ChangeRequest(
            tuple(Admit(node, f"{node}:1", False, node in empty) for node in new), remove=old
        )

    first = outcome_of(replaced(empty=new), connected=peers)
    assert (tuple(voters(first)), tuple(learners(first))) == (old, new)

    server, _ = take(ready(), ask_for(1, "n1 n2 n3", "n4 n5"))
    server, _ = acked(durable(server), 3, "n2", "n3")
    half = outcome_of(replaced(empty=("n5",)), server, connected=peers)
    assert (tuple(voters(half)), tuple(learners(half))) == (old, new)
    whole = outcome_of(replaced(empty=()), server, connected=peers)
    assert (tuple(voters(whole)), tuple(learners(whole))) == (new, ())


def test_a_change_that_puts_the_quorum_at_risk_names_the_affected_members() -> None:
    refused = outcome_of(ChangeRequest(remove=("n2", "n3")), connected=())

    assert isinstance(refused, QuorumAtRisk)
    assert "after this change to n2 and n3," in str(refused)


def test_a_promotion_that_another_request_has_begun_is_not_reported_as_done() -> None:
    server, admit = with_learner(), Admit("n4", "n4:1", False, False)
    server, _ = acked(server, server.log.last_index, "n4")
    server, _ = step(server, outcome_of(admit, server))
    assert "n4" in server.configuration.voters

    roles = changes_of(server).encode_roles(encode_change(ChangeRequest((admit,))))

    assert decode_standings(roles) == {"n4": "learner"}


def test_a_response_reports_the_role_of_each_added_or_promoted_member() -> None:
    server = with_learner()
    changes = changes_of(server)
    change = ChangeRequest(
        (Admit("n4", "n4:1", False, False),), (Promote("n2", False), Promote("n7", True))
    )

    roles = decode_standings(changes.encode_roles(encode_change(change)))

    assert roles == {"n4": "learner", "n2": "voter"}
    with pytest.raises(FrameInvalid, match="invalid response to a membership change"):
        decode_standings(b"\xc1")


@pytest.mark.parametrize("payload", [b"", b"\xc1", b"\x91\x91\x92\xa2n4\xa4n4:1", b"\x91" * 5000])
def test_an_invalid_membership_request_is_refused(payload: bytes) -> None:
    with pytest.raises(FrameInvalid, match="invalid membership change request"):
        decode_change(payload)
    assert isinstance(changes_of(ready()).event_for(1, payload), MemberRefused)
