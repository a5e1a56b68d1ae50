"""A replicated rate limiter that allows each user five requests per minute across all nodes.

python examples/rate_limiter.py
"""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft import At, MemoryDisk, RaftMachine, command

PER_MINUTE = 5.0


@dataclass
class Allowance:
    """The number of requests that a user had left at a given time."""

    left: float
    time: float


class Limiter:
    """A token bucket per user. Refills are based on the cluster time, which never goes back."""

    users: dict[str, Allowance]

    def __init__(self) -> None:
        self.users = {}

    @command
    def allow(self, user: str, at: At = At.FILLED_IN) -> bool:
        """Return whether *user* may make a request now, and if so, count the request."""
        known = self.users.get(user) or Allowance(PER_MINUTE, at.time)
        left = min(PER_MINUTE, known.left + PER_MINUTE * (at.time - known.time) / 60)
        allowed = left >= 1
        self.users[user] = Allowance(left - allowed, at.time)
        return allowed


with RaftMachine.open(Limiter, MemoryDisk()) as limiter:
    for user in ("anna", "ben"):
        allowed = [limiter.call(Limiter.allow, user) for _ in range(10)]
        print(f"{user} sends ten requests at once, and {sum(allowed)} are allowed")
