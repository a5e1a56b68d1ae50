"""The second wait for a final request that has failed, although such requests worked before."""

from __future__ import annotations

from dataclasses import dataclass

from jepsen_lite.history import EventType
from jepsen_lite.run.components import Live
from jepsen_lite.run.recovery.statistics.samples import is_timeout, shape_of
from jepsen_lite.run.recovery.waits.clock import second_wait_notice
from jepsen_lite.run.recovery.waits.monitors import MonitoredLoad
from jepsen_lite.run_checks.record import Suspicion, Symptom
from jepsen_lite.support.values import join_names, show
from jepsen_lite.workload.catalogue.lock import Lock
from jepsen_lite.workload.clients.request import Request
from jepsen_lite.workload.on_target import SLOW_ADVICE


@dataclass(frozen=True, slots=True)
class FinalRetries:
    """Each method waits for up to *within* seconds, and returns a suspicion if that was in vain."""

    live: Live
    load: MonitoredLoad
    within: float

    async def read_again(self, *, has_waited_twice: bool) -> Suspicion | None:
        """Repeat the first final request that failed, unless the run *has_waited_twice* for it."""
        workload = self.load.monitors.workload
        node, error = next(iter(workload.errors.items()))
        request = workload.unread[node]
        if not self._worked_before(node, request, error):
            return None
        nodes = sorted(one for one in workload.errors if workload.unread[one] == request)
        problem = _describe(request, nodes, error)
        if not has_waited_twice:
            self.live.progress.tell(second_wait_notice(problem))
            await workload.read_again(self.live.recorder, self.within, request)
        return Suspicion(Symptom.DATA, problem) if node in workload.errors else None

    async def acquire_again(self, stuck: str) -> Suspicion | None:
        """Wait again for a lock that is *stuck*. Another kind of progress may never have worked."""
        recorder, workload = self.live.recorder, self.load.monitors.workload
        was_granted_again = recorder.counts["acquire", EventType.OK] > 1
        if not (was_granted_again and issubclass(self.load.kind, Lock)):
            return None
        self.live.progress.tell(second_wait_notice(stuck))
        is_still_stuck = await workload.confirm_progress(recorder, self.within)
        return Suspicion(Symptom.LOCK, stuck) if is_still_stuck else None

    def _worked_before(self, node: str, request: Request, error: str) -> bool:
        """Return whether *node* served such a *request* before the faults, without *error*."""
        monitors = self.load.monitors
        if request.key is None and is_timeout(error):
            return False  # A read of all the data may only have become slow.
        if request == monitors.workload.workload.probe():
            return True  # That one was served at the start.
        before = monitors.reliability.baseline.samples.get(node, ())
        was_served = any(one.request.f == request.f and not one.failed for one in before)
        is_new = shape_of(error) not in {shape_of(one.error) for one in before}
        return was_served and is_new


def _describe(request: Request, nodes: list[str], error: str) -> str:
    what = request.f if request.key is None else f"{request.f} of {show(request.key)}"
    error = error.removesuffix(SLOW_ADVICE)
    return f'the {what} kept failing at {join_names(nodes, "and")}, with "{error}"'
