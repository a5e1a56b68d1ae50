"""What keeps servers in contact: addresses before messages, and no election beside a leader."""

from __future__ import annotations

from huffleraft.core.effects import (
    CancelTimer,
    ConfigurationChanged,
    Effect,
    Halt,
    ResetTimer,
    Send,
    SendSnapshot,
)
from huffleraft.core.events import Event, Received
from huffleraft.core.invariants.violation import require
from huffleraft.core.messages import AppendEntriesRequest
from huffleraft.core.possible import is_possible
from huffleraft.core.state import Server
from huffleraft.core.types import NodeId, Timer


def sends_have_addresses(old: Server, new: Server, effects: tuple[Effect, ...]) -> None:
    """An embedder that carries out the effects in order has the latest address for each message.

    Only a peer that is a member neither before the step nor after it has none.
    """
    before = _addresses(ConfigurationChanged(old.configuration, old.membership.leaving))
    after = _addresses(ConfigurationChanged(new.configuration, new.membership.leaving))
    known = before
    for effect in effects:
        if isinstance(effect, ConfigurationChanged):
            known = _addresses(effect)
        elif isinstance(effect, Send | SendSnapshot):
            latest = after.get(effect.to, before.get(effect.to))
            require(
                known.get(effect.to) == latest,
                "AddressBeforeMessage",
                "{} sends to {} at {} while the embedder knows {}",
                new.id,
                effect.to,
                latest,
                known,
            )
    require(known == after, "AddressesAreReported", "{} reports {} for {}", new.id, known, after)


def _addresses(change: ConfigurationChanged) -> dict[NodeId, str]:
    return {**dict(change.leaving), **dict(change.configuration.addresses)}


def appends_reset_the_election_timer(
    old: Server, event: Event, effects: tuple[Effect, ...]
) -> None:
    """Every append from the current leader resets the timer, whether it is accepted or not.

    No other append does.  One that no leader of this cluster can have sent is not the leader's.
    """
    request = event.message if isinstance(event, Received) else None
    if not isinstance(request, AppendEntriesRequest) or any(isinstance(e, Halt) for e in effects):
        return
    is_current = request.term >= old.current_term and request.source != old.id
    orders = [
        type(effect)
        for effect in effects
        if isinstance(effect, ResetTimer | CancelTimer) and effect.timer is Timer.ELECTION
    ]
    if not (is_current and is_possible(request, old.current_term, old.log.last_index)):
        require(not orders, "OnlyLeaderResetsTimer", "{} on {}", orders, request)
    elif old.log.can_match(request.prev_log_id, request.entries):
        require(orders[-1:] == [ResetTimer], "AppendResetsTimer", "{} on {}", orders, request)
