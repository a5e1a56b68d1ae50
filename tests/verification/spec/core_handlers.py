"""What one server of the specification does, done by the core.

What a server does depends on nothing but what it knows and what happens to it, so each step is
taken once, however many worlds it occurs in.  Everything is a text of JSON: equal values are equal
texts.
"""

from __future__ import annotations

import json
from functools import cache
from typing import TypeAlias

from huffleraft.core import Leader, Persist, Persisted, Send, step
from huffleraft.scripts.packets import append_after
from huffleraft.spec.refinement import NIL, server_of, spec_message, spec_node
from huffleraft.spec.refinement_logs import Json
from tests.verification.spec.replay_vectors import event_of

SERVERS = ("s1", "s2", "s3")

Text: TypeAlias = str
Taken: TypeAlias = "tuple[Text, tuple[Text, ...]] | None"
"""What a server knows after a step, and what it says at once; None if nothing can happen."""


def text(value: Json) -> Text:
    """*value* as JSON, in one way only."""
    return json.dumps(value, sort_keys=True)


@cache
def field_of(knows: Text, name: str) -> Json:
    """A field of the node that a server knows."""
    return json.loads(knows)["node"][name]


def beginning(image: Json, applied: int = 0) -> Text:
    """What a server knows that starts from *image*, and from what its machine has *applied*."""
    volatile = {"role": "Follower", "commit_index": applied, "votes_granted": []}
    node = {**image, **volatile, "match_index": dict.fromkeys(SERVERS, 0)}
    return text({"node": node, "disk": image, "writes": [], "held": []})


@cache
def restarted(name: str, knows: Text, *, keeps: bool) -> Text:
    """What *name* knows after a crash; its machine *keeps* all that was applied, or nothing."""
    told = json.loads(knows)
    return beginning(told["disk"], server_of(name, told).last_applied if keeps else 0)


@cache
def taken(name: str, knows: Text, action: str, argument: Text = "null", *, prompt: bool) -> Taken:
    """The step of *name* that *action* is; with *prompt*, its write is durable at once."""
    told = json.loads(knows)
    server = server_of(name, told)
    new, effects = step(server, event_of(action, [json.loads(argument)], server))
    if action == "Timeout" and new.vote == server.vote:
        return None  # it leads, or may not campaign
    sends = [one for one in effects if isinstance(one, Send)]
    writes = any(isinstance(one, Persist) for one in effects)
    if prompt and writes:
        new, _ = step(new, Persisted(new.disk.issued))
    told["node"] = spec_node(new, SERVERS)
    image = {key: told["node"][key] for key in ("current_term", "voted_for", "log")}
    if prompt:
        told["disk"] = image
    elif writes:
        told["writes"].append(image)
        told["held"].append([])
    numbers = [write.number for write in new.disk.outstanding]
    said = []
    for one in sends:
        message = spec_message(one.message, one.to)
        if not _is_sent(message):
            continue
        if prompt or one.after is None:
            said.append(text(message))
        else:
            told["held"][numbers.index(one.after)].append({"message": message})
    told["held"] = [_as_set(some) for some in told["held"]]
    return text(told), tuple(said)


def _as_set(held: list[Json]) -> list[Json]:
    return [one for _, one in sorted({text(one): one for one in held}.items())]


def _is_sent(message: Json) -> bool:
    """Refusals are left out in these models, and what leaders send is chosen freely."""
    refused = not message.get("vote_granted", True) or not message.get("success", True)
    return message["type"] != "AppendEntriesRequest" and not refused


@cache
def persisted(name: str, knows: Text) -> Taken:
    """The oldest write of *name* is durable."""
    told = json.loads(knows)
    if not told["writes"]:
        return None
    new, _ = step(server_of(name, told), Persisted(1))
    said = tuple(text(one["message"]) for one in told["held"].pop(0))
    told["disk"], told["node"] = told["writes"].pop(0), spec_node(new, SERVERS)
    return text(told), said


@cache
def appended(name: str, knows: Text) -> tuple[tuple[Text, tuple[Text, ...]], ...]:
    """What may come of it that *name* leads: it sends the next entry, or none if there is none.

    It does so from wherever the logs may agree, and to each peer.
    """
    told = json.loads(knows)
    server = server_of(name, told)
    role = server.role
    if not isinstance(role, Leader):
        return ()
    steps = []
    for peer, progress in role.progress:
        for prev in range(max(1, progress.match_index), server.log.last_index + 1):
            sent = append_after(server, peer, prev, min(1, server.log.last_index - prev))
            message, waits = spec_message(sent.message, peer), sent.after
            held = list(told["held"])
            if waits:
                held[waits - 1] = _as_set([*held[waits - 1], {"message": message}])
            steps.append((text({**told, "held": held}), () if waits else (text(message),)))
    return tuple(steps)


@cache
def is_idle(message: Text, knows: Text) -> bool:
    """`IsIdle` of the models: the message will never change its receiver."""
    told, receiver = json.loads(message), json.loads(knows)
    node, disk = receiver["node"], receiver["disk"]
    if told["term"] != disk["current_term"]:
        return int(told["term"]) < int(disk["current_term"])
    later = node["current_term"] > told["term"]
    match told["type"]:
        case "RequestVoteRequest":
            return str(disk["voted_for"]) not in {NIL, told["source"]}
        case "RequestVoteResponse":
            counted = told["source"] in node["votes_granted"]
            return bool(later or node["role"] != "Candidate" or counted)
        case "AppendEntriesResponse":
            known = node["match_index"][told["source"]]
            return bool(later or node["role"] != "Leader" or told["match"] <= known)
        case _:
            return False
