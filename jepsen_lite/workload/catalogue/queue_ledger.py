"""What the clients know about the values of a queue, and therefore when to stop draining it."""

from collections import Counter
from typing import Final

PROBE: Final = -1
"""The value that a probe enqueues. A probe must not dequeue, because it is not recorded."""


class QueueLedger:
    """The values that the clients of a run have sent and received. No verdict depends on it."""

    def __init__(self) -> None:
        self.probes = 0
        """How many probes have been sent. Each of them may be in the queue."""
        self._enqueues = 0
        """How many enqueues have been sent, whatever their outcome."""
        self._stored: set[object] = set()
        """The values that have certainly been in the queue."""
        self._consumed: set[object] = {PROBE}
        """The values that a dequeue or a drain has taken, and `PROBE`, which nobody waits for."""
        self._acknowledgements: Counter[object] = Counter()
        """For each value, how many calls of `acknowledge` may have taken effect."""
        self._undrained: set[object] = set()
        """The values that have been sent, and that no drain has returned yet."""
        self._surplus = 0
        """How many drains have returned a value that was not in `_undrained`."""

    def note_enqueuing(self, value: object) -> None:
        """Note that an enqueue of *value* is about to be sent."""
        self._enqueues += 1
        self._undrained.add(value)
        if value == PROBE:
            self.probes += 1

    def note_stored(self, value: object) -> None:
        """Note that the queue has accepted or delivered *value*."""
        self._stored.add(value)

    def note_consumed(self, value: object) -> None:
        """Note that a dequeue or a drain has taken *value*."""
        self._consumed.add(value)

    def note_acknowledging(self, value: object) -> None:
        """Note that *value* is about to be acknowledged."""
        self._acknowledgements[value] += 1

    def note_not_acknowledged(self, value: object) -> None:
        """Note that one acknowledgement of *value* has definitely had no effect."""
        self._acknowledgements[value] -= 1

    def note_drained(self, value: object) -> None:
        """Note that a drain has returned *value*."""
        if value in self._undrained:
            self._undrained.remove(value)
        else:
            self._surplus += 1

    @property
    def seems_endless(self) -> bool:
        """Whether the drains have returned more repeated or unknown values than were ever sent."""
        return self._surplus > self._enqueues

    @property
    def lacks_values(self) -> bool:
        """Whether a stored value has certainly been neither consumed nor acknowledged."""
        return any(not self._acknowledgements[value] for value in self._stored - self._consumed)
