"""Plain English for the core's values: entries, configurations, messages, writes and outcomes.

The playground's state machine is one variable, x. A client's write sets x to the number of its
request, so no two writes have the same value.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from collections.abc import Set as AbstractSet
from typing import assert_never

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    Configuration,
    Entry,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    Message,
    Persist,
    PreVoteRequest,
    PreVoteResponse,
    ReadIndexRequest,
    ReadIndexResponse,
    Reason,
    Rejected,
    Reminder,
    RequestVoteRequest,
    RequestVoteResponse,
    TimeoutNow,
)
from huffleraft.notation import render_configuration, render_id


def listed(words: Iterable[str]) -> str:
    """Join *words* as in "n1, n2 and n3"."""
    *rest, last = list(words) or ["nobody"]
    return f"{', '.join(rest)} and {last}" if rest else last


def counted(count: int, noun: str) -> str:
    """Return "1 message" or "2 messages"."""
    return f"{count} {noun}{'' if count == 1 else 's'}"


def entries(some: Sequence[Entry]) -> str:
    """Name consecutive entries, as in "entry 2:1" or "entries 2:1 to 5:3"."""
    first, last = render_id(some[0].id), render_id(some[-1].id)
    if len(some) == 1:
        return f"entry {first}"
    return f"entries {first} {'and' if len(some) == 2 else 'to'} {last}"


def label(entry: Entry) -> str:
    """Return a short text for the content of *entry*."""
    if entry.payload is None:
        return "no-op"
    if isinstance(entry.payload, Configuration):
        return render_configuration(entry.payload)
    # An entry that the `log` command has put on a disk does not come from a numbered request.
    return f"x={entry.payload.decode()}" if entry.payload.isdigit() else "write"


def request(entry: Entry) -> str:
    """Name the request that appends the command *entry*, as in "write x=3"."""
    text = label(entry)
    return text if text == "write" else f"write {text}"


def value(machine: Sequence[Entry]) -> str:
    """Describe the state of a state machine that has applied the given entries."""
    writes = [entry for entry in machine if isinstance(entry.payload, bytes)]
    if not writes:
        return "no value"
    text = label(writes[-1])
    return f"the value of entry {render_id(writes[-1].id)}" if text == "write" else text


def tally(configuration: Configuration, servers: AbstractSet[str]) -> str:
    """Count the voters among *servers*, as in "2 of the 3 voters"."""

    def share(voters: Sequence[str], noun: str) -> str:
        count = len(servers & set(voters))
        if count == len(voters):
            return {1: f"the only {noun}", 2: f"both {noun}s"}.get(count, f"all {count} {noun}s")
        return f"{count} of the {counted(len(voters), noun)}"

    if not configuration.is_joint:
        return share(configuration.voters, "voter")
    old, new = configuration.old_voters, configuration.voters
    return f"{share(old, 'old voter')} and {share(new, 'new voter')}"


def quorum(configuration: Configuration) -> str:
    """Name what a decision needs in *configuration*."""
    return "a majority of each set" if configuration.is_joint else "a majority"


def members(configuration: Configuration) -> str:
    """Describe a configuration, as in "the configuration {n1 n2 n3}"."""
    joint = "joint " if configuration.is_joint else ""
    return f"the {joint}configuration {render_configuration(configuration)}"


def write(persist: Persist) -> str:
    """Describe what a disk write stores."""
    parts = []
    if persist.vote is not None:
        parts.append(f"term {persist.vote.current_term}")
        if persist.vote.voted_for is not None:
            parts.append(f"the vote for {persist.vote.voted_for}")
    if persist.snapshot is not None:
        parts.append(f"a snapshot up to index {persist.snapshot.last_included_index}")
    if persist.truncate_from is not None:
        parts.append(f"the deletion of the entries from index {persist.truncate_from}")
    if persist.entries:
        parts.append(entries(persist.entries))
    return listed(parts or ["no change"])


def noun(message: Message) -> str:
    """Name the kind of *message*, without an article."""
    match message:
        case PreVoteRequest():
            return "pre-vote request"
        case PreVoteResponse():
            return "pre-vote" if message.vote_granted else "refusal of a pre-vote"
        case RequestVoteRequest():
            return "vote request"
        case RequestVoteResponse():
            return "vote" if message.vote_granted else "refusal of a vote"
        case AppendEntriesRequest():
            return f"message with {entries(message.entries)}" if message.entries else "heartbeat"
        case AppendEntriesResponse():
            return "acknowledgement" if message.success else "rejection"
        case InstallSnapshotRequest():
            return "snapshot"
        case InstallSnapshotResponse():
            return "acknowledgement" if message.match else "rejection"
        case TimeoutNow():
            return "request to take over"
        case ReadIndexRequest():
            return "request for a read index"
        case ReadIndexResponse():
            return "read index"
        case Reminder():
            return "reminder"
        case _:
            assert_never(message)


def about(message: Message, to: str) -> str:
    """Explain in one sentence what *message* means."""
    source, term = message.source, message.term
    match message:
        case PreVoteRequest(last_log_id=last):
            asks = f"{source} asks whether {to} would vote for it in term {term + 1}"
            return f"{asks}. Its log ends with {render_id(last)}."
        case PreVoteResponse(vote_granted=granted):
            return f"{source} would {'' if granted else 'not '}vote for {to}."
        case RequestVoteRequest(last_log_id=last):
            asks = f"{source} asks for {to}'s vote in term {term}"
            return f"{asks}. Its log ends with {render_id(last)}."
        case RequestVoteResponse(vote_granted=granted):
            return f"{source} {'votes' if granted else 'does not vote'} for {to} in term {term}."
        case AppendEntriesRequest(prev_log_id=prev):
            commit = f"Its commit index is {message.leader_commit}."
            if message.entries:
                new = entries(message.entries)
                return f"{source} asks {to} to append {new} after {render_id(prev)}. {commit}"
            check = f"checks that {to} has entry {render_id(prev)}"
            return f"{source} announces that it leads term {term}, and {check}. {commit}"
        case AppendEntriesResponse(success=False, conflict=None) | InstallSnapshotResponse(match=0):
            return f"{source} rejects {to}'s request, and reports that it is in term {term}."
        case AppendEntriesResponse(success=False, prev_log_id=prev):
            return f"{source} reports that it does not have entry {render_id(prev)}."
        case AppendEntriesResponse(match=match) | InstallSnapshotResponse(match=match):
            return f"{source} reports that its log matches {to}'s up to index {match}."
        case InstallSnapshotRequest(snapshot=snapshot):
            return f"{source} sends {to} its snapshot up to entry {render_id(snapshot.id)}."
        case TimeoutNow():
            return f"{source} asks {to} to start an election at once."
        case ReadIndexRequest():
            return f"{source} asks {to} how much of the log it must apply before it serves a read."
        case Reminder(acknowledged=entry):
            return f"{source} reminds {to} that it has acknowledged index {entry.index}."
        case ReadIndexResponse(read_index=index):
            return f"{source} allows {to} to serve the read once it has applied index {index}."
        case _:
            assert_never(message)


_REASONS = {
    Reason.NOT_LEADER: "it is not the leader and does not know who is",
    Reason.OVERLOADED: "too much of its log is still uncommitted",
    Reason.TOO_LARGE: "the command is too large",
    Reason.HALTED: "it has halted",
    Reason.NOT_READY: "it has only just become leader, and must first hear from its followers",
    Reason.CHANGE_PENDING: "a membership change is still in progress",
    Reason.VOTER_BEHIND: "a new voter must first catch up as a learner",
    Reason.QUORUM_AT_RISK: "too few servers are responding to commit the change",
    Reason.CONFIGURATION_INVALID: "the configuration has no voters or names a server twice",
    Reason.TRANSFER_PENDING: "it is transferring its leadership",
    Reason.TARGET_INVALID: "only another voter can take over",
    Reason.TARGET_BEHIND: "the target is not responding or is too far behind",
}


def reason(rejected: Rejected) -> str:
    """Explain why a server has refused a request, as a clause whose subject is that server."""
    if rejected.reason is Reason.NOT_LEADER and rejected.leader is not None:
        return f"it is not the leader ({rejected.leader} is, as far as it knows)"
    return _REASONS[rejected.reason]
