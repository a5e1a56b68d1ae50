"""The class that the nodes replicate if they are `RaftMachine`s."""

from collections import defaultdict

from examples.scheduler.scheduler import Schedule
from huffleraft import At, command, query
from tests.verification.service_simulator.internals import when_applied

FENCED = []
"""Functions that get the token and the index of each `fenced` command that takes effect."""

ADDED = []
"""Functions that get the key and the result of each `add` that takes effect."""


class Counters(Schedule):
    values: dict[str, int]

    def __init__(self):
        self.values = defaultdict(int)

    @command
    def add(self, key: str, at: At = At.FILLED_IN) -> int:
        count = self.values[key] = self.values.get(key, 0) + 1
        when_applied(at.index, lambda _: [listener(key, count) for listener in ADDED])
        return count

    @command
    def add_and_raise(self, key: str) -> None:
        self.values[key] = self.values.get(key, 0) + 1
        raise ValueError(self.values[key])

    @command
    def fenced(self, token: int, at: At = At.FILLED_IN) -> int:
        when_applied(at.index, lambda index: [listener(token, index) for listener in FENCED])
        return at.index

    @query
    def read(self, key: str) -> int:
        return self.values[key]  # The node must take back the key that this adds.

    @query
    def read_all(self) -> dict[str, int]:
        return self.values


class CountersEverywhere(Counters):
    __runs_on__ = "every-node"
