"""Find out whether a server does the same when it gets the same events."""

from __future__ import annotations

import re
from weakref import WeakKeyDictionary

from huffleraft.lab.descriptions import describe_action, describe_effect
from huffleraft.lab.interface import ServerClass
from huffleraft.lab.rules import Hung, Stalled
from huffleraft.lab.search import Result, Search
from huffleraft.lab.world import Step

_original: WeakKeyDictionary[type, dict[str, str]] = WeakKeyDictionary()


def find_difference(search: Search, first: Result) -> str | None:
    """Perform the run of *first* again, and describe the first difference, if there is one."""
    if isinstance(first.broken, Hung):
        return None  # Shrinking will repeat it, and each repetition takes seconds.
    second = search.try_seed(first.run.seed, is_isolated=True)
    for one, other in zip(first.world.steps, second.world.steps, strict=False):
        before, after = _reaction(one, first), _reaction(other, second)
        if before != after:
            once, again = (
                min(some, default="does not") for some in (before - after, after - before)
            )
            return (
                "Your server's behaviour does not repeat: the same events had another result. "
                f"When {describe_action(one)}, it {once} in one run, but {again} in the next. "
                "Take random numbers only from the host, and use no clock, thread, file or global "
                "variable."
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
