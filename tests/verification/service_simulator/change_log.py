"""A record of every change that the nodes apply, against which reads and watches are checked."""

from bisect import bisect_right
from collections import defaultdict

from huffleraft.node.kv.changes import Change, KeyValue
from huffleraft.node.kv.key_rows import decode_row
from tests.verification.service_simulator import internals


class ChangeLog:
    def __init__(self, now):
        self.changes = []
        self.applied_at = {}
        """The time at which the first node applied each index."""
        self.versions = defaultdict(list)
        """For each key, all its states in order.  A deletion has the value None."""
        self.last = 0
        """The index of the last change."""
        self.acknowledged = 0
        """The highest index of a write that a client has seen succeed."""
        self.listeners = []
        """Called with each new change."""
        self._now = now
        self._newest_history = None
        internals.observe_history(self._added)

    def _added(self, history, index, rows):
        if index > self.last:
            self._newest_history = history
            self._record(index, rows)

    def _record(self, index, rows):
        keys = tuple(
            KeyValue(key, None) if row is None else KeyValue.of(key, decode_row(row))
            for key, row in rows
            if key[:1].isalpha()  # the others are the store's own
        )
        change = Change(index, keys)
        self.last = index
        self.changes.append(change)
        self.applied_at[index] = self._now()
        for one in keys:
            self.versions[one.key].append(
                KeyValue(one.key, None, index=index) if one.value is None else one
            )
        for listener in self.listeners:
            listener(change)

    def first_kept(self):
        """Return the index before which the cluster may have discarded its history of changes."""
        return 0 if self._newest_history is None else self._newest_history.first

    def acknowledge(self, index):
        self.acknowledged = max(self.acknowledged, index)

    def current(self, key):
        return self.states(key, self.last)[-1]

    def states(self, key, index):
        """Return every version of *key*, starting with the one that was current at *index*."""
        versions = self.versions[key]
        count = bisect_right(versions, index, key=_index)
        return versions[count - 1 :] if count else [KeyValue(key, None), *versions]

    def next_change(self, after, matches):
        """Return the first change to a key that *matches* accepts, or None.

        Only changes with a log index greater than *after* are considered.
        """
        for place in range(bisect_right(self.changes, after, key=_index), len(self.changes)):
            change = self.changes[place]
            if keys := tuple(one for one in change.keys if matches(one.key)):
                return Change(change.index, keys)
        return None


def _index(item):
    return item.index
