"""The command `cluster`, which begins every script: how it is parsed and written."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, fields, replace

from huffleraft.core import Limits
from huffleraft.scripts.arguments import Arguments, ScriptError, is_server_name, parse_number, quote
from huffleraft.scripts.cluster import ONE_AT_A_TIME

USAGE = "cluster n1 n2 n3 [spare n4 ...] [batch COUNT] [lease] [sticky] [LIMIT=NUMBER ...]"

MAX_SERVERS = 15
"""The maximum number of servers, including spares."""

_LIMITS = [limit.name for limit in fields(Limits) if limit.name != "lease"]


@dataclass(frozen=True, slots=True)
class ClusterOptions:
    """The arguments of a command such as ``cluster n1 n2 n3 spare n4 batch 8 lease``.

    - ``voters``: the number of initial members.
    - ``spares``: the number of empty servers, which can be added later.
    - ``sticky``: whether the servers have only just started, so that they ignore vote requests.
    """

    voters: int
    spares: int = 0
    limits: Limits = ONE_AT_A_TIME
    sticky: bool = False

    @classmethod
    def parse(cls, words: Sequence[str]) -> ClusterOptions:
        """Parse the words after ``cluster``. Raise `ScriptError` if they are invalid."""
        arguments = Arguments(list(words), USAGE)
        voters = _count_servers(arguments, 0)
        spares = _count_servers(arguments, voters) if arguments.accept("spare") else 0
        limits: dict[str, int] = {}
        lease = sticky = False
        while arguments:
            word = arguments.word("an option")
            name, equals, value = word.partition("=")
            if word == "lease":
                lease = True
            elif word in ("sticky", "loyal"):  # the second is the older spelling
                sticky = True
            elif word == "batch":
                batch = arguments.number("the batch size", 1)
                limits |= {"entries_per_append": batch, "catch_up_entries": batch}
            elif name in _LIMITS and equals:
                limits[name] = parse_number(value, name)
            elif equals:
                known = ", ".join(_LIMITS)
                raise ScriptError(f"there is no limit {quote(name)}; the limits are {known}")
            elif is_server_name(word):
                raise arguments.error(f"servers are named n1, n2, ... in order, so not {word} here")
            else:
                raise arguments.error(f"unexpected {quote(word)}")
        try:
            return cls(voters, spares, replace(ONE_AT_A_TIME, lease=lease, **limits), sticky)
        except ValueError as error:
            raise ScriptError(str(error)) from None

    def __str__(self) -> str:
        """Return the command."""
        words = [f"n{number}" for number in range(1, self.voters + self.spares + 1)]
        if self.spares:
            words.insert(self.voters, "spare")
        values = {name: getattr(self.limits, name) for name in _LIMITS}
        words += [f"{k}={v}" for k, v in values.items() if v != getattr(ONE_AT_A_TIME, k)]
        words += ["lease"] * self.limits.lease + ["sticky"] * self.sticky
        return " ".join(["cluster", *words])


def _count_servers(arguments: Arguments, before: int) -> int:
    """Read the names that continue the first *before* servers, and return how many there are."""
    count = 0
    while arguments.accept(f"n{before + count + 1}"):
        count += 1
    if count == 0:
        raise arguments.error(f"expected n{before + 1}, since servers are named n1, n2, ...")
    if before + count > MAX_SERVERS:
        raise ScriptError(f"a script can have at most {MAX_SERVERS} servers")
    return count
