"""The sentence for the event that a step handles."""

from __future__ import annotations

from typing import assert_never

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    ClientRequested,
    Configuration,
    ConfigurationRequested,
    Follower,
    Halt,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    Leader,
    Message,
    Persisted,
    PreVoteRequest,
    PreVoteResponse,
    ReadIndexRequest,
    ReadIndexResponse,
    ReadReady,
    ReadRequested,
    Received,
    Rejected,
    Reminder,
    Reply,
    RequestVoteRequest,
    RequestVoteResponse,
    SnapshotSent,
    SnapshotTaken,
    StopRequested,
    StorageFailed,
    TimeoutNow,
    Timer,
    TimerExpired,
    TransferRequested,
)
from huffleraft.playground import words
from huffleraft.playground.narration import elections, replication
from huffleraft.playground.steps import Step

_RESPONSES = (
    PreVoteResponse,
    RequestVoteResponse,
    AppendEntriesResponse,
    InstallSnapshotResponse,
    ReadIndexResponse,
    Reminder,
)


def describe(step: Step) -> str:
    """Return what the server did about the event of *step*, and why."""
    node, event = step.node, step.event
    if halt := step.first(Halt):
        if isinstance(event, StorageFailed):
            return f"A write fails on {node}'s disk, so {node} halts: it cannot trust its disk."
        if isinstance(event, StopRequested):
            return f"{node} halts on request."
        return f"{node} halts: {halt.reason}."
    match event:
        case Received(message):
            return _received(step, message)
        case TimerExpired(timer):
            return _expired(step, timer)
        case ClientRequested() | ReadRequested() | ConfigurationRequested() | TransferRequested():
            return _requested(step, event)
        case Persisted(write):
            return f"{node}'s disk finishes write #{write}."
        case StorageFailed():
            return f"A write fails on {node}'s disk, and yet {node} keeps running."
        case StopRequested():
            return f"{node} is asked to stop, and yet it keeps running."
        case SnapshotTaken(index):
            return _snapshot_taken(step, index)
        case SnapshotSent(to, ok):
            return f"{node} learns that its snapshot has {'' if ok else 'not '}reached {to}."
        case _:
            assert_never(event)


def _received(step: Step, message: Message) -> str:
    """Describe a message's arrival. Any change of term or role comes first."""
    node, old, new, source = step.node, step.old, step.new, message.source
    what = f"{source}'s {words.noun(message)}"
    response = isinstance(message, _RESPONSES)
    if response and message.term < old.current_term and new == old:
        if isinstance(message, PreVoteResponse) and not isinstance(old.role, Follower):
            return f"{node} ignores {what}, because it has already started a new term."
        return f"{node} ignores {what}, because it is from the earlier term {message.term}."
    yields = isinstance(new.role, Follower) and not isinstance(old.role, Follower)
    leaves = "steps down" if isinstance(old.role, Leader) else "gives up its campaign"
    if old.current_term < message.term <= new.current_term:
        sees = f"{node} sees the later term {message.term} in {what}"
        if response:
            return f"{sees}, so it {f'{leaves} and ' if yields else ''}moves to that term."
        if yields:
            return f"{sees}, so it {leaves}. It {_predicate(step, message)}."
        return f"{node} moves to term {message.term} and {_predicate(step, message)}."
    if yields and new.leader == source:
        leads = f"{source} already leads term {message.term}"
        return f"{node} {leaves}, because {leads}. It {_predicate(step, message)}."
    return f"{node} {_predicate(step, message)}."


def _predicate(step: Step, message: Message) -> str:
    source, old, new = message.source, step.old, step.new
    match message:
        case PreVoteRequest() | RequestVoteRequest():
            return elections.vote_request(step, message)
        case PreVoteResponse() | RequestVoteResponse():
            return elections.vote_response(step, message)
        case AppendEntriesRequest():
            return replication.append_request(step, message)
        case InstallSnapshotRequest():
            return replication.snapshot_request(step, message)
        case AppendEntriesResponse() | InstallSnapshotResponse():
            return replication.response(step, message)
        case TimeoutNow():
            if new.current_term > max(old.current_term, message.term):
                return f"{elections.campaigns(step)}, because {source} has asked it to take over"
            ignores = f"ignores {source}'s request to take over"
            if message.term < old.current_term:
                return f"{ignores}, because it is from the earlier term {message.term}"
            voter = old.configuration.has_vote(old.id)
            return ignores if voter else f"{ignores}, because it is not a voter"
        case ReadIndexRequest():
            what = f"{source}'s request for a read index"
            if not isinstance(new.role, Leader):
                return f"ignores {what}, because it is not the leader"
            if step.sent(ReadIndexResponse, source):
                return f"gets {what}"
            if new == old:
                return f"ignores {what}, because it is already working on one"
            return f"gets {what}, and must first confirm with heartbeats that it still leads"
        case Reminder(acknowledged=entry):
            return f"ignores {source}'s reminder that it has acknowledged index {entry.index}"
        case ReadIndexResponse(read_index=index):
            if new == old:
                return f"ignores {source}'s read index, because no read is waiting for it"
            return (
                f"learns from {source} that it may serve a read once it has applied index {index}"
            )
        case _:
            assert_never(message)


def _expired(step: Step, timer: Timer) -> str:
    node, role = step.node, step.old.role
    match timer:
        case Timer.ELECTION:
            return elections.election_timeout(step)
        case Timer.CHECK_QUORUM:
            return elections.quorum_check(step)
        case Timer.HEARTBEAT if step.sends:
            peers = words.listed(dict.fromkeys(send.to for send in step.sends))
            return f"{node} sends heartbeats to {peers}, to show that it is still running."
        case Timer.STICKINESS if step.old.is_sticky and not step.new.is_sticky:
            silence = f"{node} has not heard from a leader for a while"
            return f"{silence}, so it will consider vote requests from now on."
        case Timer.TRANSFER if isinstance(role, Leader) and role.transfer and step.effects:
            target = role.transfer.to
            return f"{node} abandons the transfer, because {target} has not taken over in time."
        case Timer.LEASE if step.new != step.old:
            return f"{node}'s lease expires, so its next read needs a round of heartbeats."
        case _:
            return f"{node}'s {timer.value} timer expires, which changes nothing."


def _requested(
    step: Step, event: ClientRequested | ReadRequested | ConfigurationRequested | TransferRequested
) -> str:
    node, role, added = step.node, step.new.role, step.added
    reply = step.first(Reply)
    if reply is not None and isinstance(reply.outcome, Rejected) and not added:
        what = {
            ClientRequested: "a client's write",
            ReadRequested: "a client's read",
            ConfigurationRequested: "to change the members",
            TransferRequested: "to transfer leadership",
        }[type(event)]
        return f"{node} refuses {what}, because {words.reason(reply.outcome)}."
    match event:
        case ClientRequested() if added:
            asks = f"A client asks {node} to {words.request(added[0])}"
            if len(added) > 1:
                asks = f"Clients send {node} {len(added)} writes"
            return (
                f"{asks}. {node} appends {words.entries(added)}, and will reply after the commit."
            )
        case ReadRequested():
            return f"A client asks {node} to read x. {_read(step, event)}".rstrip()
        case ConfigurationRequested() if added and isinstance(added[0].payload, Configuration):
            wanted = added[0].payload
            appends = f"{node} appends {words.members(wanted)} as {words.entries(added[:1])}"
            old = step.old
            if old.configuration.is_joint or old.commit_index < old.membership.index:
                appends += ", although the previous change has not finished"
            if wanted.is_joint:
                return f"{appends}. Decisions now need a majority of the old and of the new voters."
            same = wanted.voters == step.old.configuration.voters
            return f"{appends}{'. The voters stay the same, so one entry is enough' * same}."
        case ConfigurationRequested() if step.old.configuration == step.new.configuration:
            return f"{node} appends nothing, because the cluster already has these members."
        case TransferRequested() if isinstance(role, Leader) and role.transfer:
            return f"{node} stops accepting writes, so that {role.transfer.to} can take over."
        case _:
            return f"{node} has nothing to do for this request."


def _read(step: Step, event: ReadRequested) -> str:
    node, old = step.node, step.old
    if isinstance(old.role, Leader):
        if event.lease and old.role.lease is not None and old.role.lease.held:
            return f"{node} holds a lease, so it needs no round of heartbeats."
        if not step.first(ReadReady):
            unaware = f"{node} could have been replaced without knowing it"
            return f"{unaware}, so a majority must first confirm that it still leads."
        if old.configuration.electors == (node,):
            return f"{node} is the only voter, so no other server can be leader."
    if step.first(ReadReady):
        return f"{node} does not check with any other server."
    return f"{node} may be behind, so it needs the commit index of its leader, {old.leader}."


def _snapshot_taken(step: Step, index: int) -> str:
    node, old, new = step.node, step.old, step.new
    if new.snapshot == old.snapshot:
        return f"{node} takes no snapshot, because nothing up to index {index} is left to save."
    saves = f"{node} saves its state machine as a snapshot up to index {index}"
    discarded = old.log.between(old.log.first_index, new.log.base.index)
    if not discarded:
        return f"{saves}, and keeps its latest entries for servers that lag behind."
    return f"{saves}, so it can discard {words.entries(discarded)}."
