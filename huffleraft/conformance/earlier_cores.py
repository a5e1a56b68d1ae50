"""Steps a server with the decisions of earlier releases, so that their recordings still replay."""

from __future__ import annotations

import sys
from collections.abc import Callable

from huffleraft import core
from huffleraft.core import Event, Leader, NodeId, Progress, Server
from huffleraft.core.decisions import Decisions
from huffleraft.core.policies.decide import decide, decide_at_check, note_outcome
from huffleraft.core.policies.giving_way import STALLED_CHECKS
from huffleraft.core.policies.notes import with_notes
from huffleraft.core.rules import apply_rules
from huffleraft.core.state import Transition
from huffleraft.core.types import replace

_QUORUM_CHECK = core.TimerExpired(core.Timer.CHECK_QUORUM)


def step_as_in_format(format_: int, server: Server, event: Event) -> Transition:
    """Step like the release that wrote the recordings of a format from 2 to 5."""
    if format_ == 5:
        is_compaction = isinstance(event, core.SnapshotTaken)
        return core.step(_for_peers(server, _without_signs) if is_compaction else server, event)
    if format_ <= 3:  # appends did not adapt to the link
        server = _for_peers(server, lambda _, known: replace(known, pace=core.Pace(sys.maxsize)))
    noted, decisions = _decide_as_in_format_4(server, event)
    if format_ == 2 and event == _QUORUM_CHECK and _has_waited_for_its_disk(server):
        decisions = Decisions(step_down=True)
    new, effects = apply_rules(noted, event, decisions)
    return note_outcome(new, decisions, effects), effects


def _decide_as_in_format_4(server: Server, event: Event) -> tuple[Server, Decisions]:
    """Decide like a leader that trusted no stream after a failure, and any peer that it probed."""
    noted, decisions = decide(server, event)
    if not isinstance(server.role, Leader):
        return noted, decisions
    before = dict(server.role.progress)

    def recount(peer: NodeId, progress: Progress) -> Progress:
        checks = before[peer].stalled_checks
        is_owing = progress.recently_active and progress.match_index < server.log.last_index
        is_put_off = peer in server.streams and checks == STALLED_CHECKS
        checks += is_owing and not is_put_off
        return replace(progress, stalled_checks=checks, doubted_checks=1)

    def count_failure(peer: NodeId, progress: Progress) -> Progress:
        has_failed = event == core.SnapshotSent(peer, False) and server.streams.count(peer) == 1
        if has_failed and progress.stalled_checks == STALLED_CHECKS:
            return replace(progress, stalled_checks=STALLED_CHECKS + 1)
        return progress

    if event == _QUORUM_CHECK:
        noted = _for_peers(noted, recount)
        decisions = decide_at_check(noted)
    elif isinstance(event, core.SnapshotSent):
        noted = _for_peers(noted, count_failure)
    elif isinstance(event, core.SnapshotTaken):
        _, decisions = decide(_for_peers(server, _active_if_probed), event)
    return noted, decisions


def _without_signs(_peer: NodeId, progress: Progress) -> Progress:
    """Forget the peer's signs of life, for which release 0.6.0 kept no entries."""
    kept = progress.retention
    return replace(progress, retention=kept and replace(kept, alive_checks=0))


def _active_if_probed(_peer: NodeId, progress: Progress) -> Progress:
    is_probed = isinstance(progress.mode, core.Probe)
    return replace(progress, recently_active=progress.recently_active or is_probed)


def _has_waited_for_its_disk(server: Server) -> bool:
    role, pending = server.role, server.disk.outstanding
    return isinstance(role, Leader) and bool(pending) and pending[0].number == role.disk_witness


def _for_peers(server: Server, change: Callable[[NodeId, Progress], Progress]) -> Server:
    role = server.role
    if not isinstance(role, Leader):
        return server
    return with_notes(server, role, {peer: change(peer, known) for peer, known in role.progress})
