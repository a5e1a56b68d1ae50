"""The clients of stage 6, and the checks of what they are told."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from typing import NamedTuple

from huffleraft.lab.commits import Commits
from huffleraft.lab.interface import stamp_of
from huffleraft.lab.rules import Broken, Rule
from huffleraft.lab.voters import Configuration


class _Seen(NamedTuple):
    """A client has seen the *command* with the index *at*, in the way that *how* says."""

    at: int = 0
    command: str = ""
    how: str = ""


class Clients:
    """Clients that each have one command in flight. *commands* has that of every entry."""

    def __init__(self, commits: Commits, commands: dict[tuple[int, int], str | None]) -> None:
        self.waiting: set[tuple[int, str]] = set()
        """The servers and the commands for which a client awaits a reply."""
        self.reads: dict[tuple[int, int], _Seen] = {}
        """For each server and read that it has not served, the latest command that it must see."""
        self._commits, self._commands = commits, commands
        self._finished: Counter[str] = Counter()
        self._first: dict[str, int] = {}
        self._indexed = 0
        self._seen = _Seen()

    def send_command(self, node: int, client: str, age: int) -> str:
        """Return the command that *client* has in flight, or a copy of one that is *age* older."""
        command = f"{client}#{max(1, self._finished[client] + 1 - age)}"
        self.waiting.add((node, command))
        return command

    def send_read(self, node: int, read: int) -> None:
        """Note that *read* begins."""
        self.reads[node, read] = self._seen

    def first_index(self, command: str | None) -> int:
        """Return the index of the first committed entry with *command*, or 0 if there is none."""
        log = self._commits.log
        for index in range(self._indexed + 1, len(log) + 1):
            if one := self._commands.get((index, log[index - 1])):
                self._first.setdefault(one, index)
        self._indexed = len(log)
        return self._first.get(command or "", 0)

    def is_retry(self, index: int, term: int) -> bool:
        """Return whether an entry repeats the command of an earlier, committed one."""
        return 0 < self.first_index(self._commands.get((index, term))) < index

    def on_reply(self, node: int, command: str) -> None:
        """Check that *node* may report the success of *command*."""
        if not (index := self.first_index(command) or self._claim(command)):
            raise Broken(
                Rule.TRUE_REPLIES,
                f"n{node} replied that {command!r} has taken effect, but no committed entry has "
                "that command, so it may never be applied.",
            )
        if (node, command) in self.waiting and (stamp := stamp_of(command)):
            self.waiting.remove((node, command))
            self._finished[stamp.client] = max(self._finished[stamp.client], stamp.number)
            self._note_seen(_Seen(index, command, f"n{node} had reported its success"))

    def _claim(self, command: str) -> int:
        """Commit *command* if a leader may, and return its index. A reply can be the first sign."""
        for _, log in sorted(self._commits.allowed.items(), reverse=True):
            for index, term in enumerate(log, 1):
                if self._commands.get((index, term)) == command:
                    self._commits.claim(log[:index])
                    return index
        return 0

    def on_serve(
        self,
        node: int,
        read: int,
        applied: int,
        witnesses: Collection[int],
        configurations: Collection[Configuration],
    ) -> None:
        """Check a read that sees *applied* entries, and that the *witnesses* have confirmed.

        In one of the *configurations* that they used, the other voters must not be a quorum.
        """
        needed = self.reads.pop((node, read))
        if all(
            one.is_quorum(one.members.difference(witnesses)) for one in configurations if one.voters
        ):
            others = ", ".join(f"n{one}" for one in sorted(witnesses) if one != node)
            raise Broken(
                Rule.CONFIRMS_READS,
                f"n{node} served read {read}, but {f'only {others}' if others else 'no peer'} had "
                "responded to a message that was sent after the read arrived. The others could "
                "have a new leader and newer data, so the read may be stale.",
            )
        if applied < needed.at:
            raise Broken(
                Rule.FRESH_READS,
                f"n{node} served read {read} without having applied {needed.command!r} at index "
                f"{needed.at}, although {needed.how} before the read began. The read is stale.",
            )
        for command, index in reversed(self._first.items()):
            if index <= applied:
                self._note_seen(_Seen(index, command, f"read {read} had seen it"))
                break

    def _note_seen(self, seen: _Seen) -> None:
        if seen.at > self._seen.at:
            self._seen = seen
