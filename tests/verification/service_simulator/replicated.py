"""The class that the nodes replicate if they are `RaftMachine`s."""

from collections import defaultdict

from examples.scheduler.scheduler import Schedule
from huffleraft import At, command, query

FENCED = []
"""Functions that get the token and the index of each `fenced` command that a node applies."""

ADDED = []
"""Functions that get the key and the result of each `add` that a node applies."""


class Counters(Schedule):
    values: dict[str, int]

    def __init__(self):
        self.values = defaultdict(int)

    @command
    def add(self, key: str) -> int:
        self.values[key] = self.values.get(key, 0) + 1
        for listener in ADDED:
            listener(key, self.values[key])
        return self.values[key]

    @command
    def add_and_raise(self, key: str) -> None:
        self.values[key] = self.values.get(key, 0) + 1
        raise ValueError(self.values[key])

    @command
    def fenced(self, token: int, at: At = At.FILLED_IN) -> int:
        for listener in FENCED:
            listener(token, at.index)
        return at.index

    @query
    def read(self, key: str) -> int:
        return self.values[key]  # The node must take back the key that this adds.

    @query
    def read_all(self) -> dict[str, int]:
        return self.values
