"""Read the data and check the history between two trials, before the next can hide the damage."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from jepsen_lite.checkers.invariants import Invariant, check_invariant
from jepsen_lite.checkers.registry import check_history, model_named, resolve_model
from jepsen_lite.history import Event, History, MalformedHistory, Operation
from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.outcome.verdict import CannotCheck, Check, Verdict, listed
from jepsen_lite.run.catching_up import LagWatch
from jepsen_lite.run.sweep.growing import GrowingHistory
from jepsen_lite.run_checks.convergence import allow_for_lag, is_certain_violation
from jepsen_lite.run_checks.early import has_certain_violation
from jepsen_lite.run_checks.invariants import without_interim_reads
from jepsen_lite.run_checks.record import CatchUp
from jepsen_lite.workload.clients.request import Request
from jepsen_lite.workload.on_target import RETRY_SECONDS, TargetWorkload
from jepsen_lite.workload.recorder import FINAL, INTERIM, Recorder

KEYS_REREAD: Final = 5
"""How many of the first and of the last keys are read again even if nothing has used them."""


class Unreadable(ClusterNotReady):
    """A final request has kept failing for a whole wait."""


@dataclass
class Checkpoints:
    """Checks the history at *path*. Missing writes get *within* seconds to arrive."""

    load: TargetWorkload
    recorder: Recorder
    path: Path
    model: str
    options: Mapping[str, object]
    invariants: Sequence[Invariant]
    within: float
    sends_final: bool = True
    """If this is false, a checkpoint sees only what the clients have observed by themselves."""
    catch_up: CatchUp | None = None
    """What a wait for missing writes has shown, if they never arrived."""
    requests: Sequence[Request] = ()
    """What `final` returned for the latest checkpoint."""
    undecided: str = ""
    """Why the latest checkpoint passed without a verdict, or "" if it had one."""
    _overdue: int = 0
    """How many writes are missing that neither arrived in time nor can be shown to be lost."""
    _number: int = 0
    _keys: set[object] = field(default_factory=set)
    _history: GrowingHistory = field(init=False)
    _passed_events: int = 0
    """The length of the history at the latest check that it passed."""

    def __post_init__(self) -> None:
        self._history = GrowingHistory(self.path, model_named(self.model))

    async def has_violation(self) -> bool:
        """Return whether the history proves a bug even without the final requests."""
        return await asyncio.to_thread(has_certain_violation, self.path.parent)

    async def passes(self, disconnect: Callable[[], Awaitable[None]]) -> bool:
        """Send the final requests, and return whether a run that ended here could pass.

        The clients must be paused. One may hold on to a missing value, so they *disconnect* before
        it counts as lost. Raise `ClusterNotReady` if a node cannot be read, or keeps lagging.
        """
        if not self.sends_final:
            return not await self.has_violation()
        self._number += 1
        model, now = resolve_model(self.model, self.options), asyncio.get_running_loop().time
        begin, pause, requests = now(), RETRY_SECONDS, self._new_requests()
        check, holds = Check(self.model, Verdict.UNKNOWN, "nothing has been read"), True
        checked: frozenset[int] | None = None

        async def latest() -> Check:
            return check

        watch = LagWatch(model, latest)
        while True:
            waited, results = now() - begin, await self._read(requests)
            if results != checked or waited >= self.within:
                check, holds = await asyncio.to_thread(self._check)
                checked = results
            if is_certain_violation(check, model):
                return False
            is_unknown = check.valid is Verdict.UNKNOWN
            is_pending = is_unknown and check.missing > self._overdue and waited < self.within
            if check.valid is not Verdict.FALSE and holds and not is_pending:
                self.undecided, self._overdue = (
                    (check.message, check.missing) if is_unknown else ("", 0)
                )
                return True
            await watch.is_behind(waited, results)
            if waited >= self.within:
                break
            await disconnect()
            await asyncio.sleep(min(pause, self.within - waited))
            pause, requests = min(1.5 * pause, self.within / 10), tuple(self.load.workload.final())
        if holds and allow_for_lag(check, model, watch.summary()).valid is not Verdict.FALSE:
            raise ClusterNotReady(f"the replicas were still catching up after {self.within:g} s")
        self.catch_up = watch.summary() if holds else None
        return False

    def _new_requests(self) -> Sequence[Request]:
        """Return the final requests, without most keys that were unused since the last time."""
        requests = self.requests = tuple(self.load.workload.final())
        middle = {one.key for one in requests[KEYS_REREAD:-KEYS_REREAD]} - {None}
        middle -= self.load.used_keys
        skipped, self._keys = middle & self._keys, {one.key for one in requests}
        return [one for one in requests if one.key not in skipped]

    async def _read(self, requests: Sequence[Request]) -> frozenset[int]:
        results = await self.load.read_interim(self.recorder, self.within, requests, self._number)
        if unread := [f"{node} ({why})" for node, why in self.load.errors.items()]:
            raise Unreadable(f"the data could not be read at {listed(unread)}")
        return results

    def _check(self) -> tuple[Check, bool]:
        """Return the result of the model, and whether the invariants hold.

        An invariant that fails before the first trial is left to the end of the run, because it may
        be meant only for a complete history.
        """
        try:
            history = self._history.read()
            history = replace(history, operations=tuple(map(self._marked, history.operations)))
            check = check_history(self._unsettled(history), self.model, **self.options)
        except (CannotCheck, MalformedHistory, MemoryError) as error:
            return Check(self.model, Verdict.UNKNOWN, str(error)), True  # The end reports it.
        if check.valid is Verdict.TRUE:
            self._passed_events = len(history.events)
        holding = [one for one in self.invariants if _holds(one, history)]
        if self._number == 1:
            self.invariants = holding
        return check, len(holding) == len(self.invariants)

    def _unsettled(self, history: History) -> History:
        """Leave out what earlier checkpoints have settled. The end of the run checks it all.

        That is each independent key that has not been used since. For a model whose read returns
        the whole state, it is the reads of all checkpoints before the previous one.
        """
        keys = {event.key for event in history.events[self._passed_events :]}
        by_key = history.model.keyed and bool(keys)
        has_whole_reads = history.model.free_form and "read" in history.model.functions
        recent = None, self._number - 1, self._number

        def matters(event: Event) -> bool:
            if has_whole_reads and event.f == "read" and event.key is None:
                return event.extra.get(INTERIM) in recent
            return not by_key or event.key in keys

        operations = tuple(one for one in history.operations if matters(one.invoke))
        return replace(
            history, events=tuple(filter(matters, history.events)), operations=operations
        )

    def _marked(self, operation: Operation) -> Operation:
        """Return *operation*, as a final one if it belongs to this checkpoint."""
        extra = operation.invoke.extra
        if extra.get(INTERIM) != self._number:
            return operation
        return replace(operation, invoke=replace(operation.invoke, extra={**extra, FINAL: True}))


def _holds(invariant: Invariant, history: History) -> bool:
    return check_invariant(without_interim_reads(history), "", invariant).valid is not Verdict.FALSE
