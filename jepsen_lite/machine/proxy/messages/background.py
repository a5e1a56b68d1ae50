"""Separates the messages of an operation from the heartbeats and polls of an idle cluster."""

from __future__ import annotations

import math
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.machine.proxy.messages.keys import STEPS_MAX, Message, MessageKey

REACTION_SECONDS: Final = 0.03
"""Once the client has its response, a message must come this soon to count as a reaction."""

NEXT_REQUEST_SECONDS: Final = 0.25
"""The same limit for the request after a response, which is seldom a coincidence."""

CAUSES_MAX: Final = 16
"""How many of the last messages to a node are considered as the cause of what it sends."""


def operation_keys(idle: Iterable[Message], traced: Sequence[Message]) -> dict[MessageKey, Message]:
    """Return the messages in *traced* that belong to an operation, in order and by their keys.

    A message belongs to it if its link, label and size distinguish it from the *idle* ones. It also
    does if it is a reaction to one that belongs: etcd's entries can be as large as its heartbeats,
    and a worker commits a job just as it commits an empty poll.
    """
    trace = _Trace(idle, traced)
    found: dict[MessageKey, Message] = {}
    received: defaultdict[str, deque[MessageKey]] = defaultdict(lambda: deque(maxlen=CAUSES_MAX))
    causes_by_channel: defaultdict[tuple[Link, bool], set[MessageKey | None]] = defaultdict(set)
    for message in traced:
        used = causes_by_channel[message.link, message.is_opaque]
        key = trace.distinct.get(message.number)
        for cause in () if key else received[message.link.source]:
            if cause not in used and trace.is_reaction(
                message, cause, found[cause], is_first=not used
            ):
                key = MessageKey(message.link, message.label, after=cause)
                break
        if key is not None and key not in found:
            found[key] = message
            received[message.link.target].appendleft(key)
            used.add(key.after)
    return found


def shape(keys: Iterable[MessageKey]) -> frozenset[tuple[Link, str]]:
    """Return a value that is equal for operations that took the same path, whatever the timing."""
    return frozenset((key.link, key.label) for key in keys if key.after is None)


class _Trace:
    """The messages around one operation. `distinct` has the keys of those that stand out."""

    def __init__(self, idle: Iterable[Message], traced: Sequence[Message]) -> None:
        self._idle: defaultdict[tuple[Link, str], Counter[int]] = defaultdict(Counter)
        for one in idle:
            self._idle[one.link, one.label][one.size] += 1
        times = [
            one.seconds
            for one in traced
            if CLIENTS in {one.link.source, one.link.target}
            and one.size not in self._idle[one.link, one.label]
        ]
        self._begin, self._end = min(times, default=math.inf), max(times, default=math.inf)
        self.distinct: dict[int, MessageKey] = {}
        self._previous: dict[int, int] = {}  # the last message with the same link and label
        self._just_before_distinct: set[int] = set()
        counts: Counter[MessageKey] = Counter()
        last: dict[tuple[Link, str], int] = {}
        for one in traced:
            previous = self._previous[one.number] = last.get((one.link, one.label), -1)
            last[one.link, one.label] = one.number
            if first := self._first_key(one):
                counts[first] += 1
                self.distinct[one.number] = replace(first, nth=counts[first])
                if last.get((Link(one.link.target, one.link.source), one.label), -1) < previous:
                    self._just_before_distinct.add(previous)

    def is_reaction(
        self, message: Message, key: MessageKey, cause: Message, *, is_first: bool
    ) -> bool:
        """Return whether *message* is its sender's reaction to *cause*, which has *key*.

        Only the first message of the operation on a link may react to a third node.
        """
        sender, depth = message.link.source, len(key.steps)
        if depth >= STEPS_MAX:
            return False
        if message.request is not None:
            is_late = message.seconds - cause.seconds > NEXT_REQUEST_SECONDS
            is_expired_poll = is_late and key.after is not None
            return message.request == cause.number and not is_expired_poll
        if sender == CLIENTS or cause.number < self._previous[message.number]:
            return False
        limit = REACTION_SECONDS if cause.request is None else NEXT_REQUEST_SECONDS
        is_prompt = message.seconds - cause.seconds <= limit
        if message.link.target != cause.link.source:
            is_due = self._is_awaited(message) or (is_prompt and cause.link.source == CLIENTS)
            return is_first and is_due and message.number not in self._just_before_distinct
        if message.is_opaque != cause.is_opaque:
            return False
        is_reply_to_reply = key.after is not None and key.after.link == message.link
        return self._is_awaited(message) or (is_prompt and not is_reply_to_reply)

    def _is_awaited(self, message: Message) -> bool:
        """Return whether the client was waiting for its response when *message* was sent."""
        return self._begin <= message.seconds <= self._end

    def _first_key(self, message: Message) -> MessageKey | None:
        """Return the key of the first message like *message*, or None if it looks idle.

        A key accepts all sizes between the nearest idle ones, so that arguments do not change it.
        """
        idle, size = self._idle[message.link, message.label], message.size
        taken, margin = set(idle), 0
        if message.is_opaque:
            if not self._is_awaited(message) and any(abs(size - one) <= 1 for one in idle):
                return None
            # Byte counts drift, so a key excludes only the frequent ones, and with a margin.
            taken, margin = {one for one in idle if 5 * idle[one] >= idle.total()}, 1
        if any(abs(size - one) <= 2 * margin for one in taken):
            return None
        smallest = max((one + margin + 1 for one in taken if one < size), default=0)
        largest = min((one - margin - 1 for one in taken if one > size), default=None)
        return MessageKey(message.link, message.label, 1, smallest, largest)
