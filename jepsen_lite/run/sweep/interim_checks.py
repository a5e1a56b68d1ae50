"""Check the history of a run in progress as if the run had ended at its latest checkpoint."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from threading import Lock
from typing import Final

from jepsen_lite.checkers.invariants import Invariant, check_invariant
from jepsen_lite.checkers.memory import out_of_memory
from jepsen_lite.checkers.registry import check_history, model_named, resolve_model
from jepsen_lite.history import Event, History, MalformedHistory, Operation
from jepsen_lite.outcome.verdict import CannotCheck, Check, Verdict
from jepsen_lite.run.sweep.growing import GrowingHistory
from jepsen_lite.run_checks.early import has_certain_violation
from jepsen_lite.run_checks.invariants import without_interim_reads
from jepsen_lite.workload.recorder import FINAL, INTERIM

FIRST_CHECKPOINT: Final = 1
"""The number of the checkpoint that comes before the first trial."""


@dataclass(frozen=True, slots=True)
class Assessment:
    """The *check* of a history against its model, and whether the user's invariants hold in it."""

    check: Check
    invariants_hold: bool


class InterimChecks:
    """Checks the history that is being written to *path*. The methods block, and may take long."""

    def __init__(
        self, path: Path, model: str, options: Mapping[str, object], invariants: Sequence[Invariant]
    ) -> None:
        self.model = resolve_model(model, options)
        self._run_folder = path.parent
        self._history = GrowingHistory(path, model_named(model))
        self._model_name = model
        self._options = options
        self._invariants = invariants
        """After the first checkpoint, these are only the invariants that held at it."""
        self._passed_events = 0
        """The length of the history at the latest check that it passed."""
        self._reading = Lock()
        """The thread of a checkpoint that was cancelled may still be reading the history."""

    def has_violation(self) -> bool:
        """Return whether the history proves a bug even without any final requests."""
        return has_certain_violation(self._run_folder)

    def assess(self, checkpoint: int) -> Assessment:
        """Check the history, and treat the requests of the *checkpoint* with that number as final.

        An invariant that fails before the first trial is left to the end of the run, because it may
        be meant only for a complete history. So is a history that cannot be checked.
        """
        try:
            with self._reading:
                history = _with_final_requests(self._history.read(), checkpoint)
            unsettled = _without_settled(history, self._passed_events, checkpoint)
            check = check_history(unsettled, self._model_name, **self._options)
        except MemoryError:
            return Assessment(out_of_memory(self._model_name), invariants_hold=True)
        except (CannotCheck, MalformedHistory) as error:
            unknown = Check(self._model_name, Verdict.UNKNOWN, str(error))
            return Assessment(unknown, invariants_hold=True)
        if check.valid is Verdict.TRUE:
            self._passed_events = len(history.events)
        holding = [one for one in self._invariants if _holds(one, history)]
        if checkpoint == FIRST_CHECKPOINT:
            self._invariants = holding
        return Assessment(check, invariants_hold=len(holding) == len(self._invariants))


def _with_final_requests(history: History, checkpoint: int) -> History:
    """Return *history*, with the operations of *checkpoint* marked as final."""

    def marked(operation: Operation) -> Operation:
        extra = operation.invoke.extra
        if extra.get(INTERIM) != checkpoint:
            return operation
        return replace(operation, invoke=replace(operation.invoke, extra={**extra, FINAL: True}))

    return replace(history, operations=tuple(map(marked, history.operations)))


def _without_settled(history: History, passed_events: int, checkpoint: int) -> History:
    """Leave out what earlier checkpoints have settled. The end of the run checks it all.

    That is each independent key that only the first *passed_events* have used. For a model whose
    read returns the whole state, it is the reads of all checkpoints before the previous one.
    """
    keys = {event.key for event in history.events[passed_events:]}
    by_key = history.model.keyed and bool(keys)
    has_whole_reads = history.model.free_form and "read" in history.model.functions

    def matters(event: Event) -> bool:
        if has_whole_reads and event.f == "read" and event.key is None:
            read_at = event.extra.get(INTERIM)
            return read_at is None or read_at in (checkpoint - 1, checkpoint)
        return not by_key or event.key in keys

    operations = tuple(one for one in history.operations if matters(one.invoke))
    return replace(history, events=tuple(filter(matters, history.events)), operations=operations)


def _holds(invariant: Invariant, history: History) -> bool:
    return check_invariant(without_interim_reads(history), "", invariant).valid is not Verdict.FALSE
