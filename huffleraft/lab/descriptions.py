"""Describe actions, effects and values in a few words."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import fields, is_dataclass

import msgspec

from huffleraft.lab.host import Effect
from huffleraft.lab.interface import (
    AppendEntries,
    AppendEntriesResponse,
    Entry,
    InstallSnapshot,
    RequestVote,
    RequestVoteResponse,
    Saved,
    Snapshot,
    stamp_of,
)
from huffleraft.lab.logs import Log
from huffleraft.lab.programs.values import OwnMessage, own_fields
from huffleraft.lab.voters import Configuration
from huffleraft.lab.world import Step


def describe_action(step: Step) -> str:
    """Describe what happened to the server in *step*."""
    action, name = step.action, f"n{step.action.node}"
    match action.kind:
        case "deliver":
            assert action.packet is not None
            return f"{name} gets {_show(action.packet.message)} from n{action.packet.sender}"
        case "timeout":
            return f"{name} times out: {action.timer!r}"
        case "command":
            return f"{name} gets the command {step.given!r}"
        case "change":
            assert isinstance(step.given, tuple)
            return f"{name} is asked for the voters {Configuration(step.given)}"
        case "read":
            return f"{name} gets read {step.given}"
        case "snapshot":
            return f"{name} takes a {_show(step.given)}"
        case "start":
            verb = "starts" if action.number < 0 else "crashes, and restarts"
            return f"{name} {verb} with {_show(step.given)}"


def describe_effect(effect: Effect) -> str:
    """Describe a call of the host."""
    first, *rest = effect.arguments
    if effect.method == "send":
        return f"sends {_show(rest[0])} to n{first}"
    if effect.method == "set_timer":
        return f"sets the timer {first!r} to {rest[0]:.0f} ms"
    if effect.method == "use_voters":
        return f"uses the voters {first}"
    verbs = {
        "cancel_timer": "cancels the timer",
        "save": "saves",
        "apply": "applies",
        "restore": "restores a",
        "reply": "replies to",
        "serve_read": "serves read",
    }
    has_stamp = effect.method == "apply" and stamp_of(first.command)
    return f"{verbs[effect.method]} {_show(first)}" + (f" ({first.command})" if has_stamp else "")


def _show(value: object) -> str:
    """Describe a message or a stored value in a few words. The learner's own fields follow."""
    match value:
        case Entry(index, term):
            return f"{index}:{term}"
        case Snapshot(index, term):
            return f"snapshot up to {index}:{term}{_show_own(value, 3)}"
        case Saved(term, vote, log, snapshot):
            covered = f", {_show(snapshot)}" if snapshot.last_included_index else ""
            return f"t{term}, voted_for {vote}{covered}, log [{_show_entries(log)}]"
        case RequestVote(term, _, index, last_term):
            known, text = 4, f"t{term} last {index}:{last_term}"
        case RequestVoteResponse(term, granted):
            known, text = 2, f"t{term} {'granted' if granted else 'refused'}"
        case AppendEntries(term, _, index, previous, entries, commit):
            known, text = (
                6,
                f"t{term} prev {index}:{previous} [{_show_entries(entries)}] commit {commit}",
            )
        case AppendEntriesResponse(term, success, index):
            known, text = 3, f"t{term} {'success' if success else 'failure'} match {index}"
        case InstallSnapshot(term, _, snapshot):
            known, text = 3, f"t{term} {_show(snapshot)}"
        case OwnMessage(name):
            return f"{name}({_show_own(value, 2).strip()})"
        case _:
            return repr(value)[:200]
    return f"{type(value).__name__}({text}{_show_own(value, known)})"


def _show_own(value: object, known: int) -> str:
    """List the fields that the learner has added after the *known* ones."""
    assert is_dataclass(value)
    own = {one.name: getattr(value, one.name) for one in fields(value)[known:]}
    own |= msgspec.to_builtins(own_fields(value), order="sorted")
    return "".join(f" {name}={field!r}"[:100] for name, field in own.items())


def _show_entries(entries: Sequence[Entry]) -> str:
    """List *entries*, without the middle of a long series from one term."""
    words: list[str] = []
    for before, entry, after in zip((None, *entries), entries, (*entries[1:], None), strict=False):
        is_inner = before and after and before.term == after.term == entry.term
        if not (is_inner and after and before and after.index - before.index == 2):
            words.append(_show(entry))
        elif words[-1] != "..":
            words.append("..")
    return " ".join(words)


def describe_log(log: Log) -> str:
    """List the entries of *log*."""
    return _show_entries([Entry(index, term, None) for index, term in enumerate(log, 1)])
