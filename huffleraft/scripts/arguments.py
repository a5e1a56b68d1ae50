"""Reads the words of one command, and raises `ScriptError` if they are invalid."""

from __future__ import annotations

import re
from collections.abc import Collection

from huffleraft.core import NodeId

MAX_LINE = 10_000
"""The maximum length of a command, in characters."""
MAX_COUNT = 100
"""The maximum number of requests in one `propose` or `read`."""
MAX_SIZE = 10_000
"""The maximum size of a proposed command, in bytes."""
MAX_NUMBER = 1_000_000_000
"""The maximum of any other number."""

_SERVER_NAME = re.compile(r"n[1-9][0-9]{0,8}")


class ScriptError(Exception):
    """A command is invalid, or is impossible in the cluster's current state."""


def is_server_name(word: str) -> bool:
    """Return whether *word* has the form of a server's name: n1, n2, and so on."""
    return _SERVER_NAME.fullmatch(word) is not None


def quote(word: str) -> str:
    """Quote *word* for an error message, and shorten it if it is long."""
    return repr(word if len(word) <= 40 else word[:37] + "...")


def parse_number(word: str, what: str, least: int = 0, most: int = MAX_NUMBER) -> int:
    """Return *word* as an integer. *what* names the number in the error message."""
    if not (word.isascii() and word.isdigit() and least <= int(word) <= most):
        message = f"{what} must be a whole number from {least} to {most:,}, not {quote(word)}"
        raise ScriptError(message)
    return int(word)


class Arguments:
    """The words of a command that have not been read yet."""

    def __init__(self, words: list[str], usage: str, servers: Collection[NodeId] = ()) -> None:
        """*usage* is the command's syntax, and *servers* are the names that it may use."""
        self._words = list(words)
        self._usage = usage
        self._servers = servers

    def __bool__(self) -> bool:
        """Whether any words are left."""
        return bool(self._words)

    def __contains__(self, word: str) -> bool:
        """Whether *word* is among the words that are left."""
        return word in self._words

    def error(self, problem: str) -> ScriptError:
        """Return an error that states the *problem* and the command's syntax."""
        return ScriptError(f"{problem}; usage: {self._usage}")

    def word(self, what: str) -> str:
        """Read the next word. *what* names it in the error message."""
        if not self._words:
            raise self.error(f"{what} is missing")
        return self._words.pop(0)

    def rest(self) -> list[str]:
        """Read all remaining words."""
        words, self._words = self._words, []
        return words

    def end(self) -> None:
        """Check that no words are left."""
        if self._words:
            raise self.error(f"unexpected {quote(self._words[0])}")

    def accept(self, *phrase: str) -> bool:
        """Read *phrase* if it comes next, and return whether it did."""
        found = tuple(self._words[: len(phrase)]) == phrase
        if found:
            del self._words[: len(phrase)]
        return found

    def accept_last(self, *phrase: str) -> bool:
        """Read *phrase* if the command ends with it, and return whether it does."""
        found = tuple(self._words[-len(phrase) :]) == phrase
        if found:
            del self._words[-len(phrase) :]
        return found

    def number(self, what: str, least: int = 0, most: int = MAX_NUMBER) -> int:
        """Read an integer."""
        return parse_number(self.word(what), what, least, most)

    def crash_after(self) -> int | None:
        """Read the optional suffix ``crash COUNT``, and return the count."""
        if self._words[-2:-1] != ["crash"]:
            return None
        count = parse_number(self._words[-1], "the number of effects")
        del self._words[-2:]
        return count

    def server(self) -> NodeId:
        """Read the name of a server."""
        return self._known(self.word("a server"))

    def servers(self) -> list[NodeId]:
        """Read the remaining words as names of servers."""
        return [self._known(word) for word in self.rest()]

    def server_list(self, what: str) -> list[NodeId]:
        """Read one word that lists servers, such as ``n1,n2,n3``."""
        return [self._known(name) for name in self.word(what).split(",")]

    def link(self) -> tuple[NodeId, NodeId]:
        """Read a link, such as ``n1 -> n2``, and return its sender and its recipient."""
        source = self.server()
        if not self.accept("->"):
            raise self.error(f"expected '->' after {source}")
        to = self.server()
        if to == source:
            raise ScriptError(f"there is no link from {source} to itself")
        return source, to

    def _known(self, name: str) -> NodeId:
        if name not in self._servers:
            known = ", ".join(self._servers)
            raise ScriptError(f"there is no server {quote(name)}; the servers are {known}")
        return name
