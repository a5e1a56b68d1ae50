"""Noticing a server that has lost entries that it acknowledged. §3.8, O6

Raft assumes that an acknowledged entry stays on the disk. A server that restarts with an empty or
older disk breaks that assumption, and has forgotten its votes too. It must not take part any more.

The leader sees the symptom: the server rejects a request that it should have accepted. But a late
rejection from a healthy server looks the same, so the leader only *reminds* the server of the last
entry that it acknowledged in this term. A healthy server still has that entry, however late the
reminder arrives. A server that lacks it halts.

A later leader has no acknowledgement to go by, and treats such a server like any that is behind.

The reminder travels as a `ReadIndexResponse` with the number 0. No request has that number, so
servers of earlier releases ignore it.
"""

from __future__ import annotations

from huffleraft.core.effects import Send
from huffleraft.core.messages import AppendEntriesResponse, Message, ReadIndexResponse
from huffleraft.core.roles import halt
from huffleraft.core.state import Progress, Server, Transition
from huffleraft.core.types import LogIndex, NodeId

LOST_ENTRIES = "has lost entries that it acknowledged"
"""These words are in the reason of the `Halt`."""


def denies_acknowledged(progress: Progress, response: AppendEntriesResponse) -> bool:
    """Whether *response* is a rejection that denies an entry that the peer has acknowledged."""
    if response.conflict is None:
        return False
    match = progress.match_index
    return response.prev_log_id.index <= match or response.conflict.index < match


def remind(server: Server, peer: NodeId, match: LogIndex) -> Send:
    """Remind *peer* of the entry at *match*. Its term is given as 0 if it has been compacted."""
    term = server.log.term_at(match) or 0
    return Send(peer, ReadIndexResponse(server.id, server.current_term, term, 0, match))


def is_reminder(message: Message) -> bool:
    """Whether *message* is a reminder, and not the response to a ReadIndex request."""
    return isinstance(message, ReadIndexResponse) and message.number == 0


def handle_reminder(server: Server, reminder: ReadIndexResponse) -> Transition:
    """Halt if our log lacks the entry that we acknowledged to the leader of this term."""
    term, index = reminder.boot, reminder.read_index
    ours = server.log.term_at(index)
    if index <= server.log.last_index and (ours is None or term in (0, ours)):
        return server, ()
    return halt(
        server,
        f"{server.id} {LOST_ENTRIES} to {reminder.source}, up to index {index}; its storage was "
        f"emptied or replaced by an older copy, so remove it and add a member with a new id",
    )
