"""Sentences for entries, snapshots, their acknowledgements, and commitment."""

from __future__ import annotations

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    Configuration,
    Entry,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    Leader,
    Log,
    Persisted,
    Received,
    ResetTimer,
    Server,
    Timer,
)
from huffleraft.core.invariants.membership import decides
from huffleraft.notation import render_id
from huffleraft.playground import words
from huffleraft.playground.steps import Step


def append_request(step: Step, request: AppendEntriesRequest) -> str:
    """Describe how a server handles entries or a heartbeat, as a predicate."""
    leader, response = request.source, step.sent(AppendEntriesResponse)
    what = f"{words.entries(request.entries) if request.entries else 'a heartbeat'} from {leader}"
    if response is None:
        return f"ignores {what}"
    obstacle = _earlier_term(step.old, request) or _gap(step.old.log, request)
    if not response.success:
        return f"rejects {what}{f', because {obstacle}' if obstacle else ''}"
    added, removed = step.added, step.removed
    appends = f"appends {words.entries(added)} from {leader}" if added else f"accepts {what}"
    if obstacle:
        deletes = f"deletes {words.entries(removed)} and " if removed else ""
        return f"{deletes}{appends}, although {obstacle}"
    if removed:
        index = removed[0].index
        if any(new.index == index and new.term != removed[0].term for new in request.entries):
            replaces = f"replaces {words.entries(removed)} with {what}"
            return f"{replaces}, because the leader's log wins where the two disagree"
        return f"{appends} and deletes {words.entries(removed)}, although there is no conflict"
    if added:
        before = render_id(request.prev_log_id)
        return f"{appends}, because both logs have the preceding entry, {before}"
    if request.entries:
        return f"already has {what}, so it only acknowledges the message"
    if ResetTimer(Timer.ELECTION) in step.effects:
        return f"gets {what}, so it restarts its election timer"
    return appends


def _earlier_term(
    server: Server, request: AppendEntriesRequest | InstallSnapshotRequest
) -> str | None:
    if request.term >= server.current_term:
        return None
    return f"the message is from term {request.term} and it is in term {server.current_term}"


def _gap(log: Log, request: AppendEntriesRequest) -> str | None:
    """Return the reason why *request* does not continue *log*, if there is one."""
    prev = request.prev_log_id
    if prev.index < log.base.index or log.term_at(prev.index) == prev.term:
        return None
    expects = f"{request.source} expects it to have entry {render_id(prev)}"
    if not log.last_index:
        return f"{expects} and its log is empty"
    if prev.index > log.last_index:
        return f"{expects} and its log ends at index {log.last_index}"
    return f"{expects} and it has {prev.index}:{log.term_at(prev.index)} there"


def snapshot_request(step: Step, request: InstallSnapshotRequest) -> str:
    """Describe how a server handles a leader's snapshot, as a predicate."""
    old, new, index = step.old, step.new, request.snapshot.last_included_index
    what = f"{request.source}'s snapshot up to index {index}"
    obstacle = _earlier_term(old, request)
    if obstacle is None and index <= old.commit_index:
        obstacle = f"it has already committed up to index {old.commit_index}"
    if new.snapshot == old.snapshot and new.log == old.log:
        return f"does not install {what}{f', because {obstacle}' if obstacle else ''}"
    if obstacle:
        return f"installs {what}, although {obstacle}"
    agrees = old.log.term_at(index) == request.snapshot.last_included_term
    kept = len(new.log) > 0
    does = "keeps the entries after it" if kept else "discards its log"
    if agrees and old.log.last_index == index:
        return f"installs {what} in place of its log, which ends at the same entry"
    has = f"its log {'has' if agrees else 'lacks'} the snapshot's last entry"
    return f"installs {what} and {does}, {'because' if agrees == kept else 'although'} {has}"


def response(step: Step, message: AppendEntriesResponse | InstallSnapshotResponse) -> str:
    """Describe what a leader learns from a peer's response, as a predicate."""
    old, new, peer = step.old, step.new, message.source
    ignores = f"ignores {peer}'s {words.noun(message)}"
    if not isinstance(old.role, Leader):
        return f"{ignores}, because it is no longer the leader"
    before = dict(old.role.progress).get(peer)
    if before is None:
        return f"{ignores}, because {peer} is no longer a member"
    after = dict(new.role.progress).get(peer) if isinstance(new.role, Leader) else None
    match = message.match if after is None else after.match_index
    if match > before.match_index:
        late = f", from a response of the earlier term {message.term}"
        learns = f"hears from {peer} that their logs match up to index {match}"
        return f"{learns}{late if message.term < old.current_term else ''}"
    confirms = after is not None and after.read_round > before.read_round
    if isinstance(message, AppendEntriesResponse) and not message.success:
        if message.conflict is None:
            late = f"{peer}'s rejection of a request from an earlier term"
            if confirms:
                return f"counts {late} as confirming a read, although the read came later"
            return f"gets {late}, which shows nothing about this term's requests"
        lacks = f"learns that {peer} lacks entry {render_id(message.prev_log_id)}"
        if step.sent(InstallSnapshotRequest, peer):
            return (
                f"{lacks}. It has discarded the entries that {peer} needs, so it sends a snapshot"
            )
        if retry := step.sent(AppendEntriesRequest, peer):
            return f"{lacks}, so it goes back and tries again after {render_id(retry.prev_log_id)}"
        return f"gets a rejection from {peer}, and has nothing new to send in return"
    if confirms:
        return f"gets {peer}'s confirmation that it was still the leader after the read arrived"
    return f"gets {peer}'s acknowledgement, which shows that {peer} still follows it"


def commitment(step: Step) -> str | None:
    """Explain why a step has committed entries, or why a leader's new replica was not enough."""
    old, new = step.old, step.new
    if not isinstance(old.role, Leader) or new.current_term != old.current_term:
        if new.commit_index <= old.commit_index or new.snapshot != old.snapshot:
            return None
        return _follower_commit(step)
    before = _replicas(old)
    after = before | _replicas(new)
    message = step.event.message if isinstance(step.event, Received) else None
    # A leader that commits its own removal steps down at once, and forgets what it has counted.
    if isinstance(message, AppendEntriesResponse) and not isinstance(new.role, Leader):
        after[message.source] = max(message.match, after.get(message.source, 0))
    if new.commit_index > old.commit_index:
        return _committed(step, after)
    index = max((at for node, at in after.items() if at > before.get(node, 0)), default=0)
    if not max(new.commit_index, new.log.base.index) < index <= new.log.last_index:
        return None
    entry, configuration = new.log[index], new.configuration
    holders = {node for node, at in after.items() if at >= index}
    stored = _count(entry, configuration, holders)
    if not decides(configuration, holders):
        own_write = isinstance(step.event, Persisted) and holders == {new.id}
        needs = f"{stored}, and it takes {words.quorum(configuration)} to commit it."
        return None if own_write else needs
    if entry.term < new.current_term:
        return f"{stored}, but a leader never commits an earlier term's entry by counting."
    return f"{stored}, and yet it is not committed."


def _follower_commit(step: Step) -> str:
    index = step.new.commit_index
    match step.event:
        case Received(AppendEntriesRequest() as request):
            checked = request.prev_log_id.index + len(request.entries)
            if index <= min(checked, request.leader_commit):
                return f"It also learns that the log is committed up to index {index}."
            only = f"although this message has checked its log only up to index {checked}"
            return f"It treats its log as committed up to index {index}, {only}."
        case _:
            return f"{step.node} commits its log up to index {index}."


def _committed(step: Step, replicas: dict[str, int]) -> str:
    old, new = step.old, step.new
    committed = new.log.between(old.commit_index + 1, new.commit_index)
    if not committed:
        return f"It commits the log up to index {new.commit_index}."
    last, configuration = committed[-1], old.configuration
    holders = {node for node, at in replicas.items() if at >= last.index}
    stored = _count(last, configuration, holders)
    if not decides(configuration, holders):
        if decides(configuration, holders | {new.id}):
            counted = words.tally(configuration, holders | {new.id})
            return (
                f"It counts its own copy of entry {render_id(last.id)}, although that copy is not"
                f" durable yet. That makes {counted}, so it commits the entry."
            )
        return f"{stored}, which is not {words.quorum(configuration)}, and yet it commits it."
    if last.term != new.current_term:
        return f"{stored}. It commits the entry, although the entry is from an earlier term."
    earlier = f" and {words.entries(committed[:-1])} before it" if len(committed) > 1 else ""
    return f"{stored}. That is {words.quorum(configuration)}, so it commits the entry{earlier}."


def _count(entry: Entry, configuration: Configuration, holders: set[str]) -> str:
    return f"By its count, entry {render_id(entry.id)} is on {words.tally(configuration, holders)}"


def _replicas(leader: Server) -> dict[str, int]:
    """Return the last index that each server has stored, as far as *leader* knows."""
    progress = leader.role.progress if isinstance(leader.role, Leader) else ()
    return {**{peer: one.match_index for peer, one in progress}, leader.id: leader.disk.last_index}
