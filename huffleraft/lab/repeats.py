"""Find out whether a server does the same when it gets the same events."""

from __future__ import annotations

import re
from typing import Final
from weakref import WeakKeyDictionary

from huffleraft.lab.descriptions import describe_action, describe_effect
from huffleraft.lab.interface import Saved, ServerClass
from huffleraft.lab.programs.program import Program
from huffleraft.lab.rules import Hung, Stage, Stalled
from huffleraft.lab.search import Result
from huffleraft.lab.world import Step

REPEATED_SEEDS: Final = (0, 11)
RESTORING_SEEDS: Final = 24
"""A program also repeats those of the first runs in which a variable could stand in for a disk."""

STARTS_MAX: Final = 12
"""Such a run may have this many starts, each of which takes a new process."""

_original: WeakKeyDictionary[type, dict[str, str]] = WeakKeyDictionary()


def is_worth_repeating(server: ServerClass, result: Result) -> bool:
    """Return whether to perform a run again, to see whether *server* does the same."""
    if result.broken:
        return not isinstance(result.broken, Hung)  # That takes seconds, and shrinking repeats it.
    if result.run.seed in REPEATED_SEEDS:
        return True
    if not isinstance(server, Program) or result.run.seed >= RESTORING_SEEDS:
        return False
    steps = result.world.steps
    starts = [step.given for step in steps if isinstance(step.given, Saved)]
    restored = (
        one.arguments[0] for step in steps for one in step.effects if one.method == "restore"
    )
    if result.world.stage >= Stage.SNAPSHOTS:
        return len(starts) <= STARTS_MAX and any(one.last_included_index for one in restored)
    return len(starts) <= STARTS_MAX and any(one.log for one in starts)


def find_difference(first: Result, second: Result) -> str | None:
    """Describe the first difference between two results for the same seed, if there is one."""
    for one, other in zip(first.world.steps, second.world.steps, strict=False):
        before, after = _reaction(one, first), _reaction(other, second)
        if before != after:
            calls = [min(only) for only in (before - after, after - before) if only]
            return (
                "Your server's behaviour does not repeat: the same events had another result. "
                f"When {describe_action(one)}, it {calls[0]} in one run, but "
                f"{calls[1] if calls[1:] else 'not'} in the other. "
                "That breaks no rule, but makes a failure hard to shrink and repeat. The usual "
                "causes are random numbers that are not from the host, a clock, a thread, a file "
                "or a global variable."
            )
    return None


def _reaction(step: Step, result: Result) -> set[str]:
    """Describe what the server did, without the order of its calls, or the addresses of objects."""
    if step is result.world.steps[-1] and result.broken and not step.requested:
        return {"fails"} if not isinstance(result.broken, Stalled) else set()
    return {re.sub(" at 0x[0-9a-fA-F]+", "", describe_effect(one)) for one in step.requested}


def changed_class_attributes(server: ServerClass) -> list[str]:
    """Return the containers in the class *server* that have changed since the first call."""
    if not isinstance(server, type):
        return []
    attributes = vars(server).items()
    now = {name: repr(one) for name, one in attributes if isinstance(one, list | dict | set)}
    original = _original.setdefault(server, now)
    return [name for name, text in now.items() if original.get(name) != text]
