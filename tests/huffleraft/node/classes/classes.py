"""Classes that clusters of tests replicate."""

from __future__ import annotations

from huffleraft import At, command, query


class Counter:
    """Counts, and keeps who has added."""

    total: int
    seen: set[str]

    def __init__(self) -> None:
        self.total = 0
        self.seen = set()

    @command
    def add(self, amount: int, who: str = "somebody") -> int:
        self.total += amount
        if amount < 0:
            raise ValueError(f"{amount} at {id(self)}")
        self.seen.add(who)
        return self.total

    @command
    def when(self, at: At = At.FILLED_IN) -> tuple[int, float]:
        return at.index, at.time

    @query
    def read(self) -> int:
        return self.total

    @query
    def names(self) -> set[str]:
        return self.seen


class Notes:
    """Keeps its state in its own way."""

    __slots__ = ("_text",)

    def __init__(self) -> None:
        self._text = ""

    @command
    def write(self, text: str) -> None:
        self._text += text

    @query
    def read(self) -> str:
        return self._text

    def save(self) -> bytes:
        return self._text.encode()

    def load(self, saved: bytes) -> None:
        self._text = saved.decode()


class Forgetful:
    """Saves less than its answers depend on."""

    def __init__(self) -> None:
        self.total = self.calls = 0

    @command
    def add(self, amount: int) -> int:
        self.total += amount
        self.calls += 1
        return self.total

    @query
    def count(self) -> int:
        return self.calls

    def save(self) -> bytes:
        return b"%d" % self.total

    def load(self, saved: bytes) -> None:
        self.total = int(saved)
