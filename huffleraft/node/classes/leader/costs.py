"""Measure how long a class blocks its node's event loop, and warn once about each cause."""

from __future__ import annotations

import logging
import time
from typing import Any, Final

from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.placement import advice_on_cost
from huffleraft.node.classes.values.attributes import Holder
from huffleraft.node.classes.values.encoding import BATCHES_SINCE

_SAVE_SECONDS_MAX: Final = 0.01
"""A class whose attributes take more CPU time to save should choose where its commands run."""

_PART_OF_TIMEOUT: Final = 1 / 3

_log = logging.getLogger("huffleraft.node")


class Costs:
    """The warnings about *definition*, on a node with this shortest *election_timeout*."""

    def __init__(self, definition: Definition, election_timeout: float) -> None:
        self._definition, self._election_timeout = definition, election_timeout
        self._slow_methods: set[str] = set()
        self._watches_saves = definition.choice is None and definition.has_attributes

    def timed_save(self, target: Any) -> bytes:
        """Save the attributes that commands have left in *target*. Raises StateNotSaved."""
        definition = self._definition
        if not self._watches_saves:
            return definition.save(target, BATCHES_SINCE, Holder.COMMANDS)
        began, cpu_began = time.perf_counter(), time.thread_time()
        saved = definition.save(target, BATCHES_SINCE, Holder.COMMANDS)
        # A busy machine stretches the first clock, and on Windows the second is coarse.
        seconds = min(time.perf_counter() - began, time.thread_time() - cpu_began)
        if seconds > _SAVE_SECONDS_MAX:
            self._watches_saves = False
            _log.warning("%s", advice_on_cost(definition.name, f"{1000 * seconds:.0f} ms to save"))
        return saved

    def note_call(self, method: str, began: float) -> None:
        """Note that a call of *method* has ended, which *began* at that `time.perf_counter`."""
        seconds = time.perf_counter() - began
        if seconds > _PART_OF_TIMEOUT * self._election_timeout and method not in self._slow_methods:
            self._slow_methods.add(method)
            _log.warning(
                "%s.%s has blocked this node for %.2f s, and an election may begin after %g s; a "
                "command that takes that long can never commit, so do less in one call",
                *(self._definition.name, method, seconds, self._election_timeout),
            )
