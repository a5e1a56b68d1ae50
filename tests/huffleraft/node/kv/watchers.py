"""A watch on a state machine, which is read at its own pace and compared with the model."""

from contextlib import ExitStack

import anyio

from huffleraft.core.invariants import require
from huffleraft.errors import HistoryGone
from huffleraft.node.machine.ranges import Range


class Watcher:
    """Opens a watch on some ranges of *machine*, most often a little in the past."""

    def __init__(self, chance, referee, workload, machine):
        self._chance, self._referee, self._machine = chance, referee, machine
        oldest = machine.watches.history.first - 1
        recent = machine.last_applied - chance.randint(-2, 12)
        self._told = chance.choice([recent, recent, oldest, oldest - 1])
        self._bounds = [workload.bounds() for _ in range(chance.choice([1, 1, 3]))]
        ranges = frozenset(Range.between(*one) for one in self._bounds)
        self._stack = ExitStack()
        self._watch = self._stack.enter_context(machine.watches.watch(ranges, self._told))
        self._watch.includes_previous = chance.random() < 0.5
        self.is_caught_up = False
        """Whether it has read all changes, so that the history may drop those of other keys."""

    def close(self):
        self._stack.close()

    async def read(self):
        """Check one batch of changes, or all of them. Return False if the watch has ended."""
        watch, machine, batches = self._watch, self._machine, self._chance.choice([1, 1_000])
        changes, first = [], machine.watches.history.first
        try:
            with anyio.move_on_after(0) as waiting:
                for _ in range(batches):
                    changes += (batch := await watch.next())
                    if self._chance.random() < 0.2:
                        again = watch.read_again(batch[0].index, batch[-1].index)
                        require(again == batch, "BatchIsReadAgain", "{}, not {}", again, batch)
        except HistoryGone:
            needed = self._told + 1
            if self.is_caught_up:
                missed = self._referee.changes(self._bounds, self._told, machine.last_applied)
                needed = missed[0][0] if missed else first
            require(needed < first, "HistoryIsKept", "after {}", self._told)
            return False
        self.is_caught_up = waiting.cancelled_caught
        until = max(self._told, machine.last_applied) if self.is_caught_up else watch.position
        require(watch.position == until, "WatchIsUpToDate", "{}, not {}", watch.position, until)
        previous_from = first if watch.includes_previous else None
        self._referee.check_changes(self._bounds, self._told, until, changes, previous_from)
        self._told = until
        return True
