"""Runs the policies: `decide` comes before the rules in a step, and `note_outcome` after them."""

from __future__ import annotations

from huffleraft.core.decisions import Decisions
from huffleraft.core.effects import Effect, SendSnapshot
from huffleraft.core.events import Event, Received, SnapshotSent, SnapshotTaken, TimerExpired
from huffleraft.core.messages import AppendEntriesResponse, InstallSnapshotResponse
from huffleraft.core.policies.batching import budget
from huffleraft.core.policies.giving_way import (
    SKIPPED_TIMEOUTS,
    advanced,
    count_stall,
    has_quorum_stalled,
    is_replaceable,
    note_end_of_stream,
)
from huffleraft.core.policies.notes import with_notes
from huffleraft.core.policies.pace import delivered, pace_at_check, pace_at_heartbeat
from huffleraft.core.policies.retention import (
    note_received,
    retain_entries,
    review_retention,
    start_retention,
)
from huffleraft.core.policies.stalled_disk import has_disk_stalled, watch_disk
from huffleraft.core.state import Follower, Installing, Leader, Progress, Server
from huffleraft.core.types import Timer, replace

_CARRY_ON = Decisions(budget=budget)
_SIT_OUT = Decisions(budget=budget, sit_out=True)
_STEP_DOWN = Decisions(budget=budget, step_down=True)
_GIVE_WAY = Decisions(budget=budget, step_down=True, sit_out=True)

_RESPONSES = (AppendEntriesResponse, InstallSnapshotResponse)


def decide(server: Server, event: Event) -> tuple[Server, Decisions]:
    """Return *server* with its notes on *event*, and the decisions for this step."""
    role = server.role
    if isinstance(event, Received):
        if isinstance(role, Leader) and isinstance(event.message, _RESPONSES):
            server = _note_response(server, role, event.message)
    elif isinstance(event, TimerExpired):
        return _at_timer(server, event)
    elif isinstance(event, SnapshotTaken) and isinstance(role, Leader):
        server, keep_from = retain_entries(server, role, event.index)
        return server, Decisions(budget=budget, keep_from=keep_from)
    elif isinstance(event, SnapshotSent) and isinstance(role, Leader):
        progress = dict(role.progress).get(event.to)
        if progress and server.streams.count(event.to) == 1:
            if event.ok and isinstance(progress.mode, Installing):
                progress = note_received(progress, progress.mode.last_included_index)
            server = with_notes(server, role, {event.to: note_end_of_stream(progress, ok=event.ok)})
    return server, _CARRY_ON


def note_outcome(server: Server, decisions: Decisions, effects: tuple[Effect, ...]) -> Server:
    """Note that the rules have made this leader give way, or have started to send a snapshot.

    A leader gives way if it decides both to step down and to sit out the next elections.
    """
    role = server.role
    if decisions.step_down and decisions.sit_out and isinstance(role, Follower):
        return replace(server, role=replace(role, skips=SKIPPED_TIMEOUTS))
    if not (server.streams and isinstance(role, Leader)):
        return server
    peers = [effect.to for effect in effects if isinstance(effect, SendSnapshot)]
    started = {
        peer: start_retention(server, known) for peer, known in role.progress if peer in peers
    }
    return with_notes(server, role, started) if started else server


def decide_at_check(server: Server) -> Decisions:
    """Decide whether a leader steps down, once its notes include this quorum check.  §6.2"""
    role = server.role
    assert isinstance(role, Leader), "only a leader checks its quorum"
    if not is_replaceable(server):
        return _CARRY_ON
    if has_disk_stalled(server.disk, role):
        return _STEP_DOWN
    return _GIVE_WAY if has_quorum_stalled(server, role) else _CARRY_ON


def _at_timer(server: Server, event: TimerExpired) -> tuple[Server, Decisions]:
    match event.timer, server.role:
        case Timer.HEARTBEAT, Leader() as role:
            table = {peer: pace_at_heartbeat(known) for peer, known in role.progress if known.pace}
            return (with_notes(server, role, table) if table else server), _CARRY_ON
        case Timer.CHECK_QUORUM, Leader() as role:
            table = {
                peer: _note_check(server, known, is_advancing=peer in event.advancing)
                for peer, known in role.progress
            }
            server = with_notes(server, watch_disk(server.disk, role), table)
            return server, decide_at_check(server)
        case Timer.ELECTION, Follower() as follower if follower.skips:
            return replace(server, role=replace(follower, skips=follower.skips - 1)), _SIT_OUT
        case _:
            return server, _CARRY_ON


def _note_check(server: Server, progress: Progress, *, is_advancing: bool) -> Progress:
    if is_advancing:
        progress = advanced(progress)
    progress = replace(count_stall(progress, server.log), pace=pace_at_check(server, progress))
    return review_retention(server, progress, is_alive=is_advancing)


def _note_response(
    server: Server, role: Leader, response: AppendEntriesResponse | InstallSnapshotResponse
) -> Server:
    """Note what the peer has newly stored, unless the rules will ignore its *response*."""
    if response.term != server.vote.current_term or response.read_round > role.reads.begun:
        return server
    if isinstance(response, AppendEntriesResponse) and not response.success:
        return server
    match = min(response.match, server.log.last_index)
    for peer, progress in role.progress:
        if peer == response.source and match > progress.match_index:
            noted = advanced(delivered(progress, match))
            if isinstance(response, InstallSnapshotResponse):
                noted = note_received(noted, match)
            return server if noted is progress else with_notes(server, role, {peer: noted})
    return server
