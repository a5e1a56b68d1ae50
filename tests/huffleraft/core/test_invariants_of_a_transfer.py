"""Shows that the invariants of a leadership transfer (§3.10) can fail, by corrupting a step."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import TypeAlias

import pytest

from huffleraft.core import (
    ClientRequested,
    Committed,
    Configuration,
    Effect,
    Entry,
    Event,
    HandedOver,
    Leader,
    Log,
    Membership,
    Outcome,
    Progress,
    Reason,
    Received,
    Rejected,
    Reply,
    RequestVoteRequest,
    Send,
    Server,
    TimeoutNow,
    Timer,
    TimerExpired,
    Transfer,
    TransferRequested,
    Unknown,
    step,
)
from huffleraft.core.invariants import InvariantViolation, check_step
from tests.huffleraft.core.building import append, at, durable, follower, receive, take
from tests.huffleraft.core.test_membership import ready

Step: TypeAlias = tuple[Server, Event, Server, tuple[Effect, ...]]
Corruption: TypeAlias = Callable[[Step], Step]


def of(server: Server, event: Event) -> Step:
    """Apply *event* to *server*, and return the step's inputs and outputs."""
    return server, event, *step(server, event)


def sending_timeout_now() -> Step:
    """Return a step in which a leader sends TimeoutNow to n2."""
    return of(ready(), TransferRequested(1, "n2"))


def proposing() -> Step:
    """Return a step in which a leader that is not transferring leadership appends a command."""
    return of(ready(), ClientRequested(((2, b"x"),)))


def handing_over() -> Step:
    """Return a step in which a leader receives a vote request from its chosen successor."""
    server, _ = take(ready(), TransferRequested(1, "n2"))
    return of(server, Received(RequestVoteRequest("n2", 3, at("2:2"), leadership_transfer=True)))


def expiring() -> Step:
    """Return a step in which a leadership transfer times out after TimeoutNow was sent."""
    server, _ = take(ready(), TransferRequested(1, "n2"))
    return of(server, TimerExpired(Timer.TRANSFER))


def giving_up() -> Step:
    """Return a step in which a leadership transfer times out before TimeoutNow was sent."""
    server, _ = take(ready(), ClientRequested(((2, b"x"),)))
    server, _ = take(durable(server), TransferRequested(1, "n2"))
    return of(server, TimerExpired(Timer.TRANSFER))


def refusing() -> Step:
    """Return a step in which a follower rejects a request to transfer leadership."""
    return of(follower("1:1", term=2), TransferRequested(1, "n2"))


def campaigning() -> Step:
    """Return a step in which a follower receives TimeoutNow and starts an election."""
    server, _ = receive(follower("1:1", term=1), append("1:1", "2:2", term=2))
    return of(durable(server), Received(TimeoutNow("n2", 2)))


def _leads(server: Server, **changes: object) -> Server:
    assert isinstance(server.role, Leader)
    return replace(server, role=replace(server.role, **changes))  # type: ignore[arg-type]


def _role(**changes: object) -> Corruption:
    return lambda taken: (*taken[:2], _leads(taken[2], **changes), taken[3])


def _role_before(**changes: object) -> Corruption:
    return lambda taken: (_leads(taken[0], **changes), *taken[1:])


def _by(event: Event) -> Corruption:
    return lambda taken: (taken[0], event, *taken[2:])


def _outcome(outcome: Outcome) -> Corruption:
    def change(taken: Step) -> Step:
        effects = (
            replace(one, outcome=outcome) if isinstance(one, Reply) else one for one in taken[3]
        )
        return (*taken[:3], tuple(effects))

    return change


def _to_another(taken: Step) -> Step:
    effects = (replace(one, to="n3") if isinstance(one, Send) else one for one in taken[3])
    return (*taken[:3], tuple(effects))


def _unasked(taken: Step) -> Step:
    return taken[0], TimerExpired(Timer.STICKINESS), _leads(taken[2], transfer=None), taken[3]


def _to_a_learner(taken: Step) -> Step:
    configuration = Configuration.of({"n1": "n1:1", "n3": "n3:1"}, {"n2": "n2:1"})
    log = Log(entries=(Entry(1, 1, configuration), *taken[2].log.between(2, 2)))
    members = Membership(configuration, 1)
    old, new = (replace(one, log=log, membership=members) for one in (taken[0], taken[2]))
    return old, taken[1], new, taken[3]


def _behind(taken: Step) -> Step:
    progress = (("n2", Progress(2, 1)), ("n3", Progress(3, 2)))
    return _role(progress=progress)(taken)


def _campaigns_like_anybody(taken: Step) -> Step:
    def change(one: Effect) -> Effect:
        if isinstance(one, Send) and isinstance(one.message, RequestVoteRequest):
            return replace(one, message=replace(one.message, leadership_transfer=False))
        return one

    return (*taken[:3], tuple(change(one) for one in taken[3]))


def _without_requests(taken: Step) -> Step:
    return (*taken[:3], tuple(one for one in taken[3] if not isinstance(one, Send)))


def _during_a_transfer(taken: Step) -> Step:
    """Return a copy of the step *taken* in which a leadership transfer to n2 is pending.

    The leader has not yet sent TimeoutNow.
    """
    return _role(transfer=Transfer(1, "n2"))(_role_before(transfer=Transfer(1, "n2"))(taken))


CORRUPTIONS: list[tuple[str, Callable[[], Step], Corruption]] = [
    ("AnswerOnce", sending_timeout_now, _role(transfer=None)),
    ("AnswerOnce", sending_timeout_now, _role(transfer=Transfer(7, "n2", told=True))),
    ("TransferIsAsked", sending_timeout_now, _unasked),
    ("TimeoutNowOnce", sending_timeout_now, _to_another),
    ("TimeoutNowOnce", sending_timeout_now, _role(transfer=Transfer(1, "n2"))),
    ("TransferToVoter", sending_timeout_now, _to_a_learner),
    ("TransferToCaughtUp", sending_timeout_now, _behind),
    ("TransferStillsTheLog", proposing, _during_a_transfer),
    ("TransferAnswerIsTrue", handing_over, _outcome(HandedOver("n3"))),
    ("TransferAnswerIsTrue", handing_over, _outcome(Rejected(Reason.NOT_LEADER, None))),
    ("TransferAnswerIsTrue", handing_over, _role_before(transfer=Transfer(1, "n2"))),
    ("TransferAnswerIsTrue", expiring, _outcome(HandedOver("n2"))),
    ("TransferAnswerIsTrue", expiring, _outcome(Rejected(Reason.TARGET_BEHIND, "n1"))),
    ("TransferAnswerIsTrue", giving_up, _outcome(Unknown("n1"))),
    ("TransferAnswerIsTrue", refusing, _outcome(HandedOver("n2"))),
    ("CommittedIsOwnEntry", refusing, _outcome(Committed(1, 1))),
    ("LoyaltyIsWaivedByTheLeader", campaigning, _campaigns_like_anybody),
    ("LoyaltyIsWaivedByTheLeader", campaigning, _by(Received(TimeoutNow("n2", 1)))),
    (
        "PreVoteFirst",
        campaigning,
        lambda taken: _by(TimerExpired(Timer.ELECTION))(_without_requests(taken)),
    ),
]


@pytest.mark.parametrize("make", dict.fromkeys(make for _, make, _ in CORRUPTIONS))
def test_a_correct_transfer_step_violates_no_invariant(make: Callable[[], Step]) -> None:
    check_step(*make())


@pytest.mark.parametrize("name,make,corrupt", CORRUPTIONS, ids=[name for name, _, _ in CORRUPTIONS])
def test_a_corrupted_transfer_step_violates_the_expected_invariant(
    name: str, make: Callable[[], Step], corrupt: Corruption
) -> None:
    with pytest.raises(InvariantViolation) as caught:
        check_step(*corrupt(make()))

    assert caught.value.name == name
