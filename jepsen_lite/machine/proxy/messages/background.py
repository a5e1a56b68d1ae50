"""Separates the messages of an operation from the heartbeats and polls of an idle cluster."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.machine.proxy.messages.keys import STEPS_MAX, Message, MessageKey

REPLY_SECONDS: Final = 0.25
"""A node's next message to a peer counts as its reply if it comes this soon. It may sync first."""

FORWARD_SECONDS: Final = 0.02
"""The same limit for a message to a third node, which is more often a coincidence."""


def operation_keys(idle: Iterable[Message], traced: Sequence[Message]) -> dict[MessageKey, Message]:
    """Return the messages in *traced* that belong to an operation, in order and by their keys.

    A message belongs to it if no *idle* message has its link, label and size. It also does if it
    follows directly from one that belongs: a follower acknowledges an entry just as it does a
    heartbeat, and a worker commits a job just as it does an empty poll.
    """
    distinct = _distinct(idle, traced)
    busy = {key.link for key in distinct.values()}
    found: dict[MessageKey, Message] = {}
    last_sent: dict[Link, int] = {}
    for message in traced:
        key = distinct.get(message.number)
        if key is None:
            since, is_busy = last_sent.get(message.link, -1), message.link in busy
            causes = (one for one in reversed(found) if len(one.steps) < STEPS_MAX)
            cause = next((c for c in causes if _follows(message, found[c], since, is_busy)), None)
            key = None if cause is None else MessageKey(message.link, message.label, after=cause)
        if key is not None:
            found.setdefault(key, message)
        last_sent[message.link] = message.number
    return found


def shape(keys: Iterable[MessageKey]) -> frozenset[tuple[Link, str]]:
    """Return a value that is equal for operations that took the same path, whatever the timing."""
    return frozenset((key.link, key.label) for key in keys if key.after is None)


def _distinct(idle: Iterable[Message], traced: Sequence[Message]) -> dict[int, MessageKey]:
    """Return the keys of the messages that look like no idle one, by message number.

    A key accepts every size between the nearest idle ones, so it does not depend on the arguments.
    """
    usual: defaultdict[tuple[Link, str], set[int]] = defaultdict(set)
    for message in idle:
        margin = int(message.is_opaque)  # The counters in a heartbeat gain a byte now and then.
        sizes = range(message.size - margin, message.size + margin + 1)
        usual[message.link, message.label].update(sizes)
    counts: Counter[MessageKey] = Counter()
    keys = {}
    for message in traced:
        if message.size not in (taken := usual[message.link, message.label]):
            smallest = max((size + 1 for size in taken if size < message.size), default=0)
            largest = min((size - 1 for size in taken if size > message.size), default=None)
            first = MessageKey(message.link, message.label, 1, smallest, largest)
            counts[first] += 1
            keys[message.number] = replace(first, nth=counts[first])
    return keys


def _follows(message: Message, cause: Message, since: int, is_busy: bool) -> bool:
    """Return whether *message* is its sender's reaction to *cause*.

    *since* is the number of the link's previous message. *is_busy* is whether the operation has
    distinct messages on the link.
    """
    if message.request is not None:
        return message.request == cause.number
    sender = message.link.source
    if sender == CLIENTS or cause.link.target != sender or cause.number < since:
        return False
    delay = message.seconds - cause.seconds
    if message.link.target == cause.link.source:
        return delay <= REPLY_SECONDS
    return not is_busy and delay <= FORWARD_SECONDS
