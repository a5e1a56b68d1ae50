"""Records the messages on all links, and stops the one for which a trap is set."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from itertools import count
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.machine.proxy.messages.conversation import Conversation
from jepsen_lite.machine.proxy.messages.keys import Message, MessageKey, Party, Release, Search

MESSAGES_MAX: Final = 20_000
"""A trace keeps only this many messages, so that it fits into a response. A trap sees them all."""


class Tracer:
    """The trace and the trap of one proxy. Nothing is parsed unless it `is_on`."""

    def __init__(self) -> None:
        self.is_on = False
        self.messages: list[Message] = []
        self.caught: MessageKey | None = None
        self.sprung = asyncio.Event()
        self._numbers = count()
        self._searches: list[Search] = []
        self._silence: Party | None = None
        self._stopped: dict[Callable[[bool], None], None] = {}
        self._dropped: dict[Callable[[bool], None], None] = {}

    def conversation(self, link: Link) -> Conversation:
        """Return the conversation of a new connection over *link*."""
        return Conversation(link, self._numbers)

    def begin(self, keys: Sequence[MessageKey] = (), silence: Party | None = None) -> None:
        """Begin an empty trace. If there are *keys*, replace the trap with one for them."""
        self.is_on, self.messages = True, []
        if keys:
            self.release(Release.DELIVER)
            self._searches, self._silence = [Search(key) for key in keys], silence

    def end(self) -> None:
        """Stop tracing, and deliver what is trapped."""
        self.release(Release.DELIVER)
        self.is_on, self.messages = False, []

    def record(self, found: Sequence[tuple[int, Message]]) -> int | None:
        """Record the messages of one read. Return the offset of the one that springs the trap."""
        stop = None
        for offset, message in found:
            if len(self.messages) < MESSAGES_MAX:
                self.messages.append(message)
            if key := next((one.key for one in self._searches if one.finds(message)), None):
                stop, self.caught, self._searches = offset, key, []
                self.sprung.set()
        return stop

    def silences(self, link: Link) -> bool:
        """Return whether the trap stops all of *link*, because its source is about to be killed.

        The node can still respond to clients, so that a premature acknowledgement shows.
        """
        if self.caught is None or self._silence is None:
            return False
        victim = self._silence.of(self.caught.link)
        return link.source == victim and CLIENTS not in {victim, link.target}

    def hold(self, resume: Callable[[bool], None]) -> None:
        """Call *resume* when the trap is released, with whether the data must be lost."""
        self._stopped[resume] = None

    def release(self, how: Release) -> None:
        """Remove the trap, and treat what it has stopped as *how* says."""
        stopped, dropped = self._stopped, self._dropped
        self.caught, self._searches, self._stopped, self._dropped = None, [], {}, {}
        self.sprung.clear()
        for resume in dropped:
            resume(True)
        if how is Release.DROP:
            self._dropped = stopped
        else:
            for resume in stopped:
                resume(how is Release.RESET)
