"""Invariants of leadership transfer: when it may happen, and how it is reported.  §3.10"""

from __future__ import annotations

from huffleraft.core.configuration import Configuration
from huffleraft.core.effects import Effect, HandedOver, Persist, Rejected, Reply, Send, Unknown
from huffleraft.core.events import Event, Received, TransferRequested
from huffleraft.core.invariants.membership import decides
from huffleraft.core.invariants.violation import InvariantViolation, require
from huffleraft.core.messages import RequestVoteRequest, TimeoutNow
from huffleraft.core.state import Follower, Leader, Server, Transfer


def check_transfers(old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
    """Check all leadership transfer invariants for one step."""
    for effect in effects:
        if isinstance(effect, Send) and isinstance(effect.message, TimeoutNow):
            _check_timeout_now(old, new, effect)
    _check_no_appends_during_transfer(old, new, effects)
    _check_transfer_reply(old, event, new, effects)
    _check_campaign_start(old, event, new, effects)


def transfer_of(server: Server) -> Transfer | None:
    """Return the transfer that *server* has in progress, if any."""
    return server.role.transfer if isinstance(server.role, Leader) else None


def _check_timeout_now(old: Server, new: Server, send: Send) -> None:
    """Check that TimeoutNow is sent once, to a caught-up voter, when no proposal is pending."""
    transfer, role = transfer_of(new), new.role
    if transfer is None or not isinstance(role, Leader):
        raise InvariantViolation("TransferIsAsked", f"{new.id} sends {send} without a transfer")
    before = transfer_of(old)
    require(
        send.to == transfer.to and transfer.told and not (before and before.told),
        "TimeoutNowOnce",
        "{} sends {} during {}, which was {} before this step",
        new.id,
        send,
        transfer,
        before,
    )
    require(
        send.to in new.configuration.voters and not new.configuration.is_joint,
        "TransferToVoter",
        "{} sends {} in {}",
        new.id,
        send,
        new.configuration,
    )
    match = dict(role.progress)[send.to].match_index
    require(
        match == new.log.last_index == new.commit_index and not role.proposals,
        "TransferToCaughtUp",
        "{} sends {} with match index {}, last index {}, commit index {} and proposals {}",
        new.id,
        send,
        match,
        new.log.last_index,
        new.commit_index,
        role.proposals,
    )


def _check_no_appends_during_transfer(
    old: Server, new: Server, effects: tuple[Effect, ...]
) -> None:
    """Check that no client command is appended during a leadership transfer.

    The target of the transfer would be missing that entry, and would lose the election.

    The target would also lose if it were missing a configuration entry, but this function allows
    such entries. The core refuses to start a membership change during a transfer. If a change is
    already in progress, the next leader finishes it.
    """
    if transfer_of(old) is None or not isinstance(new.role, Leader):
        return
    entries = [
        entry for effect in effects if isinstance(effect, Persist) for entry in effect.entries
    ]
    appended = [entry for entry in entries if not isinstance(entry.payload, Configuration)]
    require(
        not appended, "TransferStillsTheLog", "{} appends {} during a transfer", new.id, appended
    )


def _check_transfer_reply(
    old: Server, event: Event, new: Server, effects: tuple[Effect, ...]
) -> None:
    """Check the reply to a transfer request.

    If the reply is `Rejected`, the leader must not have sent TimeoutNow. If it is `HandedOver`, the
    leader must have stepped down.
    """
    transfer = transfer_of(old)
    asked = event.ref if isinstance(event, TransferRequested) else None
    for effect in effects:
        if not isinstance(effect, Reply):
            continue
        outcome = effect.outcome
        if transfer is not None and effect.ref == transfer.ref:
            handed_over = HandedOver(transfer.to) == outcome
            require(
                (transfer.told and handed_over and new.current_term > old.current_term)
                or (transfer.told and isinstance(outcome, Unknown))
                or (not transfer.told and isinstance(outcome, Rejected)),
                "TransferAnswerIsTrue",
                "{} reports {} for {}",
                new.id,
                outcome,
                transfer,
            )
        else:
            require(
                not isinstance(outcome, HandedOver)
                and (effect.ref != asked or isinstance(outcome, Rejected)),
                "TransferAnswerIsTrue",
                "{} emits {} on {}",
                new.id,
                effect,
                event,
            )


def _check_campaign_start(
    old: Server, event: Event, new: Server, effects: tuple[Effect, ...]
) -> None:
    """Check that a candidate either won a pre-vote or received TimeoutNow. §9.6

    The candidate's vote requests must have `leadership_transfer` set if and only if it received
    TimeoutNow.
    """
    message = event.message if isinstance(event, Received) else None
    by_transfer = isinstance(message, TimeoutNow) and message.term == new.current_term - 1
    for effect in effects:
        if isinstance(effect, Send) and isinstance(effect.message, RequestVoteRequest):
            require(
                effect.message.leadership_transfer == by_transfer,
                "LoyaltyIsWaivedByTheLeader",
                "{} sends {} on {}",
                new.id,
                effect,
                event,
            )
    campaigns = new.vote.voted_for == new.id and new.current_term > old.current_term
    if campaigns and isinstance(old.role, Follower):
        require(
            by_transfer or decides(old.configuration, {old.id}),
            "PreVoteFirst",
            "{} campaigns without a pre-vote, on {}",
            old.id,
            event,
        )
