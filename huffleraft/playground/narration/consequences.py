"""Sentences for what follows from a command's main event: commits, replies and held messages."""

from __future__ import annotations

from collections.abc import Iterator

from huffleraft.core import (
    AppendEntriesResponse,
    Candidate,
    ConfigurationRequested,
    Follower,
    Halt,
    Leader,
    Persist,
    Persisted,
    ReadIndexResponse,
    ReadReady,
    Reminder,
    RequestVoteRequest,
    RequestVoteResponse,
    Restore,
    TimeoutNow,
)
from huffleraft.core.invariants.fast import refs_of_event
from huffleraft.playground import words
from huffleraft.playground.action import Action
from huffleraft.playground.clients import Clients, Request
from huffleraft.playground.cluster import WatchedCluster
from huffleraft.playground.narration.replication import commitment
from huffleraft.playground.steps import Step


def consequences(action: Action, cluster: WatchedCluster, clients: Clients) -> list[str]:
    """Return one sentence for each consequence of *action* that a reader should notice."""
    found = [text for step in action.steps for text in _of_step(step)]
    found += _replies(action, clients)
    found += [text for step in action.steps if (text := _disk_wait(step, cluster))]
    return list(dict.fromkeys(found))


def _of_step(step: Step) -> Iterator[str]:
    node, old, new = step.node, step.old, step.new
    if halt := step.first(Halt):
        if isinstance(step.event, Persisted):
            yield f"{node} halts: {halt.reason}."
        return
    if isinstance(old.role, Candidate) and isinstance(new.role, Leader) and step.added:
        yield f"It appends a no-op as {words.entries(step.added[:1])}, the first of its term."
    if text := commitment(step):
        yield text
    if new.configuration != old.configuration and not isinstance(
        step.event, ConfigurationRequested
    ):
        now = words.members(new.configuration)
        if isinstance(new.role, Leader):
            yield f"The joint configuration is committed, so {node} appends {now}."
        else:
            yield f"It now uses {now}, because that is the latest one in its log."
    if restore := step.first(Restore):
        index = restore.snapshot.last_included_index
        yield f"{node} loads the snapshot up to index {index} into its state machine."
    retired = isinstance(old.role, Leader) and isinstance(new.role, Follower)
    if retired and new.last_applied > old.last_applied and not new.configuration.has_vote(node):
        yield f"{node} steps down, because it is not a voter."
    early = isinstance(new.role, Leader) and new.commit_index < new.role.term_start
    if early and step.first(ReadReady) is not None:
        yield f"{node} does not wait, although it has not committed an entry from its term yet."
    for send in step.sends:
        if isinstance(send.message, TimeoutNow):
            yield f"{node} asks {send.to} to take over by starting an election at once."
        if isinstance(send.message, Reminder):
            yield f"{node} reminds {send.to} of an entry that it has acknowledged."
        elif isinstance(send.message, ReadIndexResponse):
            yield f"{node} sends {send.to} the read index {send.message.read_index}."


def _replies(action: Action, clients: Clients) -> list[str]:
    """Describe the replies to clients, except refusals that the main sentence has explained."""
    at_once = any(refs_of_event(step.event) for step in action.steps)
    told = [one for one in clients.finished if not (at_once and one.state == "refused")]
    sentences = list(dict.fromkeys(map(_reply, told)))
    if len(sentences) > 2:
        return [sentences[0], f"{len(told) - 1} more clients get their replies."]
    return sentences


def _reply(request: Request) -> str:
    node = request.server
    what = {"configure": "the membership change", "transfer": "the transfer"}.get(
        request.kind, f"the {request.label}" if request.kind == "write" else "the read"
    )
    if request.state == "unknown":
        why = (
            "it may still take effect"
            if request.kind == "transfer"
            else "it may still be committed"
        )
        return f"{node} replies to the client that the outcome of {what} is unknown, because {why}."
    if request.state == "refused":
        return f"{node} refuses {what}{request.text.removeprefix('refused')}."
    if request.kind == "read":
        return f"{node} serves the read, which returns {request.text.removeprefix('returned ')}."
    return f"{node} replies to the client that {what} has succeeded."


def _disk_wait(step: Step, cluster: WatchedCluster) -> str | None:
    """Describe the messages of *step* that wait for the disk, or that should be waiting."""
    node = cluster.nodes[step.node]
    held = [send for send in step.sends if any(send is other for other in node.held)]
    if len(held) == 1:
        return f"Its {words.noun(held[0].message)} waits until write #{held[0].after} is durable."
    if held:
        return f"Its messages wait until write #{held[-1].after} is durable."
    write = step.first(Persist)
    if write is None or write not in node.unfinished:
        return None
    promises = step.sent(RequestVoteRequest) or step.sent(RequestVoteResponse)
    acknowledgement = step.sent(AppendEntriesResponse)
    if write.entries and acknowledgement and acknowledgement.success:
        return (
            f"It sends its acknowledgement at once, although write #{write.write} is not durable."
        )
    if promises and write.vote:
        return f"It sends its {words.noun(promises)} at once, although its vote is not durable."
    return None
