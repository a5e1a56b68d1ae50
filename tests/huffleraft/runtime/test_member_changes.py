"""What a leader makes of a wish about the members, and when it will not."""

from __future__ import annotations

from collections.abc import Collection

import pytest

from huffleraft.codec.fields import MEMBERS_MAX
from huffleraft.core import ConfigurationRequested, Server, step
from huffleraft.errors import (
    ChangePending,
    FrameInvalid,
    HuffleraftError,
    MemberRefused,
    MemberRemoved,
    NoSuchMember,
    QuorumAtRisk,
)
from huffleraft.kv.state_machine import KvStateMachine
from huffleraft.runtime.requests.change_requests import (
    Admit,
    ChangeRequest,
    Promote,
    decode_change,
    decode_standings,
    encode_change,
)
from huffleraft.runtime.requests.member_changes import MemberChanges
from tests.huffleraft.core.building import durable, entries, take
from tests.huffleraft.core.test_membership import acked, ask_for, ready, restarted, with_learner
from tests.huffleraft.kv.memory_rows import MemoryRows
from tests.huffleraft.runtime.parts import Wire, context

Asked = ConfigurationRequested | HuffleraftError

EVERYBODY = ("n2", "n3", "n4")


class Links(Wire):
    """Links to some peers."""

    def __init__(self, connected: Collection[str]) -> None:
        super().__init__()
        self._connected = connected

    def reaches(self, peer: str) -> bool:
        return peer in self._connected


class Standing(KvStateMachine):
    """A machine that stands at an index, and knows who has left."""

    def __init__(self, index: int, left: Collection[str]) -> None:
        super().__init__(MemoryRows(), index, {})
        self._left = left

    @property
    def former_members(self) -> Collection[str]:
        return self._left


def asked_for(
    wish: ChangeRequest | Admit,
    server: Server | None = None,
    *,
    left: Collection[str] = (),
    connected: Collection[str] = EVERYBODY,
    applied: int | None = None,
) -> Asked:
    """What n1 asks its core for; n1, n2 and n3 vote.  *applied*: how far its machine stands."""
    wish = ChangeRequest((wish,)) if isinstance(wish, Admit) else wish
    server = server or ready()
    changes = changes_of(server, left=left, connected=connected, applied=applied)
    return changes.event_for(7, encode_change(wish))


def changes_of(
    server: Server,
    *,
    left: Collection[str] = (),
    connected: Collection[str] = EVERYBODY,
    applied: int | None = None,
) -> MemberChanges:
    stands_at = server.last_applied if applied is None else applied
    return MemberChanges(
        context(server, machine=Standing(stands_at, left), network=Links(connected))
    )


def voters(asked: Asked) -> dict[str, str]:
    assert isinstance(asked, ConfigurationRequested), asked
    return dict(asked.voters)


def learners(asked: Asked) -> dict[str, str]:
    assert isinstance(asked, ConfigurationRequested), asked
    return dict(asked.learners)


@pytest.mark.parametrize("empty", [True, False])
def test_an_unknown_node_becomes_a_learner_first_whatever_its_log_holds(empty: bool) -> None:
    asked = asked_for(Admit("n4", "n4:1", learner=False, empty=empty))

    assert list(voters(asked)) == ["n1", "n2", "n3"]
    assert learners(asked) == {"n4": "n4:1"}


def test_a_learner_that_holds_something_is_to_vote_unless_it_wants_to_stay_one() -> None:
    server = with_learner()

    asked = asked_for(Admit("n4", "n4:1", learner=False, empty=False), server)
    assert "n4" in voters(asked)
    assert not learners(asked)
    for stays in (Admit("n4", "n4:1", True, False), Admit("n4", "n4:1", False, True)):
        assert learners(asked_for(stays, server)) == {"n4": "n4:1"}


def test_a_voter_stays_one_and_gets_the_address_that_it_has_now() -> None:
    asked = asked_for(Admit("n2", "elsewhere:9", learner=True, empty=False))

    assert voters(asked) == {"n1": "n1:1", "n2": "elsewhere:9", "n3": "n3:1"}


def test_a_node_that_does_not_lead_leaves_it_to_the_core_to_say_so() -> None:
    follower = restarted(*entries("1:1", "2:2"))

    asked = asked_for(ChangeRequest(remove=("n9",)), follower, left=["n9"])

    assert list(voters(asked)) == ["n1", "n2", "n3"]


@pytest.mark.parametrize(
    "wish, left, refusal, words",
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
def test_some_wishes_are_refused_by_name(
    wish: ChangeRequest | Admit, left: list[str], refusal: type[HuffleraftError], words: str
) -> None:
    refused = asked_for(wish, left=left)

    assert isinstance(refused, refusal)
    assert words in str(refused)


def test_a_cluster_has_so_many_members_and_no_more() -> None:
    many = " ".join(f"l{number}" for number in range(MEMBERS_MAX - 3))
    server, _ = take(ready(), ask_for(1, "n1 n2 n3", many))
    server, _ = acked(durable(server), 3, "n2", "n3")

    refused = asked_for(Admit("n4", "n4:1", False, True), server)

    assert isinstance(refused, MemberRefused)
    assert f"there are {MEMBERS_MAX} members already" in str(refused)


def test_who_was_removed_may_be_removed_again() -> None:
    assert list(voters(asked_for(ChangeRequest(remove=("n9",)), left=["n9"]))) == ["n1", "n2", "n3"]


@pytest.mark.parametrize("wish", [ChangeRequest(remove=("n3",)), Admit("n3", "n3:1", False, True)])
def test_who_is_being_removed_is_neither_unknown_nor_new_until_that_is_applied(
    wish: ChangeRequest | Admit,
) -> None:
    joint, _ = take(ready(), ask_for(1, "n1 n2"))
    assert isinstance(asked_for(wish, joint), ChangePending)

    gone, _ = acked(durable(joint), 3, "n2", "n3")
    gone, _ = acked(durable(gone), 4, "n2")
    assert gone.last_applied == gone.membership.index == 4
    assert isinstance(asked_for(wish, gone, applied=3), ChangePending)
    assert not isinstance(asked_for(wish, gone, left=["n3"]), ChangePending)


def test_a_vote_that_is_needed_is_not_taken_away_unless_by_force() -> None:
    n3_is_down = ("n2",)

    assert isinstance(asked_for(ChangeRequest(remove=("n2",)), connected=n3_is_down), QuorumAtRisk)
    assert "n2" not in voters(
        asked_for(ChangeRequest(remove=("n2",), force=True), connected=n3_is_down)
    )
    assert "n3" not in voters(asked_for(ChangeRequest(remove=("n3",)), connected=n3_is_down))
    newcomer = Admit("n4", "n4:1", learner=False, empty=True)
    assert "n4" in learners(asked_for(newcomer, connected=()))  # no vote changes


def test_a_learner_is_promoted_once_its_log_holds_something() -> None:
    server = with_learner()
    assert learners(asked_for(ChangeRequest(promote=(Promote("n4", empty=True),)), server)) == {
        "n4": "n4:1"
    }
    asked = asked_for(ChangeRequest(promote=(Promote("n4", empty=False),)), server)
    assert voters(asked)["n4"] == "n4:1"
    assert not learners(asked)
    again = asked_for(ChangeRequest(promote=(Promote("n2", empty=False),)))
    assert list(voters(again)) == ["n1", "n2", "n3"]


def test_the_voters_change_all_at_once_and_only_when_the_new_ones_have_learned() -> None:
    everybody = ("n2", "n3", "n4", "n5")
    old, new = ("n1", "n2", "n3"), ("n4", "n5")

    def replaced(*, empty: tuple[str, ...]) -> ChangeRequest:
        return ChangeRequest(
            tuple(Admit(node, f"{node}:1", False, node in empty) for node in new), remove=old
        )

    first = asked_for(replaced(empty=new), connected=everybody)
    assert (tuple(voters(first)), tuple(learners(first))) == (old, new)

    server, _ = take(ready(), ask_for(1, "n1 n2 n3", "n4 n5"))
    server, _ = acked(durable(server), 3, "n2", "n3")
    half = asked_for(replaced(empty=("n5",)), server, connected=everybody)
    assert (tuple(voters(half)), tuple(learners(half))) == (old, new)
    whole = asked_for(replaced(empty=()), server, connected=everybody)
    assert (tuple(voters(whole)), tuple(learners(whole))) == (new, ())


def test_a_change_of_many_that_puts_the_quorum_at_risk_names_them() -> None:
    refused = asked_for(ChangeRequest(remove=("n2", "n3")), connected=())

    assert isinstance(refused, QuorumAtRisk)
    assert "after this change to n2 and n3," in str(refused)


def test_a_promotion_that_another_request_has_begun_is_not_reported_as_done() -> None:
    server, admit = with_learner(), Admit("n4", "n4:1", False, False)
    server, _ = acked(server, server.log.last_index, "n4")
    server, _ = step(server, asked_for(admit, server))
    assert "n4" in server.configuration.voters

    roles = changes_of(server).encode_roles(encode_change(ChangeRequest((admit,))))

    assert decode_standings(roles) == {"n4": "learner"}


def test_an_answer_tells_the_standing_of_each_that_was_raised() -> None:
    server = with_learner()
    changes = changes_of(server)
    raised = ChangeRequest(
        (Admit("n4", "n4:1", False, False),), (Promote("n2", False), Promote("n7", True))
    )

    told = decode_standings(changes.encode_roles(encode_change(raised)))

    assert told == {"n4": "learner", "n2": "voter"}
    with pytest.raises(FrameInvalid, match="invalid response to a membership change"):
        decode_standings(b"\xc1")


@pytest.mark.parametrize("payload", [b"", b"\xc1", b"\x91\x91\x92\xa2n4\xa4n4:1", b"\x91" * 5000])
def test_bytes_that_are_no_wish_are_refused(payload: bytes) -> None:
    with pytest.raises(FrameInvalid, match="invalid membership change request"):
        decode_change(payload)
    assert isinstance(changes_of(ready()).event_for(1, payload), MemberRefused)
