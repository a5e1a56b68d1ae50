"""Tracks the configuration in effect, which determines a server's peers and voters. §4.1, §4.2.2

A server uses the last configuration in its log, committed or not. A configuration takes effect when
it is appended, and stops applying if it is truncated. If a server waited until the configuration
was committed, it could still be counting majorities of an old configuration after other servers had
moved on to a new one.
"""

from __future__ import annotations

from huffleraft.core.configuration import Configuration
from huffleraft.core.effects import Persist
from huffleraft.core.log import Log, Snapshot
from huffleraft.core.state import Leader, Membership, Progress, Server
from huffleraft.core.types import EntryId, LogIndex, NodeId, replace


def find_membership(
    id: NodeId,  # noqa: A002 - the name it has in Server
    log: Log,
    snapshot: Snapshot | None,
    commit_index: LogIndex,
) -> Membership:
    """Derive the cluster's membership from *log* and *snapshot*. §4.1

    An uncommitted configuration can be truncated from the log. The cluster would then fall back to
    an earlier configuration, at most as far as the last committed one. The members of those earlier
    configurations must therefore still be contacted, even if the current configuration does not
    include them.
    """
    *earlier, (index, configuration) = log.configurations_since(commit_index, snapshot)
    current = {id, *configuration.members}
    leaving = {
        node: config.address_of(node) or ""
        for _, config in earlier
        for node in config.members
        if node not in current
    }
    return Membership(configuration, index, tuple(sorted(leaving.items())))


def adopt(server: Server, persist: Persist | None) -> Server:
    """Update the server's membership if a write appends or truncates a configuration. §4.1

    The server switches to the last configuration in its log. If the write replaces the log with a
    snapshot, the server switches to the snapshot's configuration (IS.8).
    """
    if persist is None or not _may_change_configuration(server, persist):
        return server
    before = server.membership
    after = find_membership(server.id, server.log, server.snapshot, server.commit_index)
    if after.configuration == before.configuration:
        after = replace(after, leaving=before.leaving)
    server = replace(server, membership=after)
    if isinstance(server.role, Leader) and after.configuration != before.configuration:
        return replace(
            server, role=replace(server.role, progress=_rebuild_progress(server, server.role))
        )
    return server


def _may_change_configuration(server: Server, persist: Persist) -> bool:
    truncated = persist.truncate_from is not None and persist.truncate_from <= (
        server.membership.index
    )
    appended = Configuration in [type(entry.payload) for entry in persist.entries]
    return truncated or appended or persist.snapshot is not None


def _rebuild_progress(server: Server, role: Leader) -> tuple[tuple[NodeId, Progress], ...]:
    """Rebuild the leader's progress table, with a fresh record for each new peer."""
    known = dict(role.progress)
    newcomer = Progress(next_index=server.log.last_index, active_before=False, is_new=True)
    return tuple((peer, known.get(peer, newcomer)) for peer in server.peers)


def may_campaign(server: Server) -> bool:
    """Whether this server is a voter in the last committed configuration or any later one.

    A voter that is being removed may be the only server whose log has the new configuration. It
    must still be able to win an election and commit that configuration. Otherwise the cluster could
    be unable to elect a leader, even though majorities of both the old and the new voters are
    alive.

    §4.2.2.
    """
    if server.configuration.has_vote(server.id):
        return True
    possible = server.log.configurations_since(server.commit_index, server.snapshot)
    return any(configuration.has_vote(server.id) for _, configuration in possible)


def must_stand_in(server: Server, last_log_id: EntryId) -> bool:
    """Whether this non-voter must campaign in place of a server whose log ends in *last_log_id*.

    That server has asked for our vote, so it has a configuration that promotes us, and that we
    lack. If our log is better than its log, it cannot get our vote. It may in turn refuse every
    other voter, and then only we can win. A server that lacks a committed entry blocks nobody.

    §4.2.1.  Spec: ``MustStandIn``.
    """
    committed = EntryId(server.log.term_at(server.commit_index) or 0, server.commit_index)
    return committed <= last_log_id < server.log.last_id and not may_campaign(server)


def drop_removed_peers(server: Server, role: Leader) -> tuple[Server, Leader]:
    """Stop contacting each removed server once it has the new configuration or stops responding.

    The leader keeps contacting all removed servers until the new configuration is committed. It
    then sends them the commit index immediately, and again with every heartbeat. The commit is
    therefore always announced to a server before the leader stops contacting it.

    §4.2.2.
    """
    membership = server.membership
    if not membership.leaving or server.commit_index < membership.index:
        return server, role
    table = dict(role.progress)
    dropped = {
        node
        for node, _ in membership.leaving
        if table[node].match_index >= membership.index or not table[node].recently_active
    }
    role = replace(
        role,
        progress=tuple((peer, progress) for peer, progress in role.progress if peer not in dropped),
    )
    leaving = tuple((node, at) for node, at in membership.leaving if node not in dropped)
    return replace(server, membership=replace(membership, leaving=leaving), role=role), role
