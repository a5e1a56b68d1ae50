"""Explains why a node took no part in a run, or stopped taking part.

A stuck host cannot be told apart from an extremely slow one. So a stall is reported as missing
evidence, not as a violation. Waiting time is counted only while the server keeps running steps, so
a paused or killed process does not look stuck.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterator, Sequence
from typing import Final

from huffleraft import core
from huffleraft.conformance.records import Action, Call, Result
from huffleraft.conformance.report import Evidence, Findings
from huffleraft.core import NodeId, WriteNumber

_SECONDS_PER_STEP_MAX: Final = 0.5
_PATIENCE_SECONDS: Final = 2.0
_PATIENCE_FOR_SNAPSHOT_SECONDS: Final = 5.0
_PATIENCE_AS_SHARE_OF_RUN: Final = 0.25
"""How long a result may wait in a run that is too short for `_PATIENCE_SECONDS`."""
_LOST_MESSAGES: Final = 10


class Activity:
    """Tracks what one node did in all its runs, and what it is currently waiting for."""

    def __init__(self, node: NodeId) -> None:
        self.node = node
        self.addressed: Counter[NodeId] = Counter()
        """How many messages the core produced for each peer."""
        self.has_expiry = False
        self._has_received = False
        self._calls: set[Call] = set()
        self.busy = 0.0
        """Seconds of running time, with long gaps between steps capped."""
        self._first_message: float | None = None
        self._results: deque[float] = deque()  # since when each result has been due
        self._last_result = 0.0
        self._may_be_restoring = False
        self._has_dropped_results = False
        self.started()

    def started(self) -> None:
        """Note a restart or first start, and forget what the previous start was waiting for."""
        # A crash may interrupt a restore or a backlog, but does not excuse a host that had stopped.
        if self._results and not self._may_be_restoring:
            self._has_dropped_results |= self._is_overdue(max(self._results[0], self._last_result))
        self._results.clear()
        self._may_be_restoring = False
        self._last_step = 0.0
        self._unsynced: dict[WriteNumber, float] = {}
        self._unreported: dict[WriteNumber, float] = {}
        self._reported: WriteNumber = -1
        self._streams: dict[NodeId, float] = {}

    def called(self, call: Call) -> None:
        """Note that the host called a method of its `Replica` for the first time in this run."""
        self._calls.add(call)
        if call is Call.WRITTEN:
            # A Replica's first write has number 0 if it includes no write from the core.
            self._report(0)

    def synced(self, write: WriteNumber) -> None:
        """Note that the writes up to *write* are durable."""
        self._unsynced = {one: since for one, since in self._unsynced.items() if one > write}
        if write > self._reported and (write > 0 or Call.CREATED in self._calls):
            self._unreported.setdefault(write, self.busy)

    def stepped(self, event: core.Event, time: float) -> None:
        """Note a step, *time* seconds after the start."""
        self.busy += min(time - self._last_step, _SECONDS_PER_STEP_MAX)
        self._last_step = time
        match event:
            case core.Received():
                self._has_received = True
            case core.TimerExpired():
                self.has_expiry = True
            case core.Persisted(write):
                self.synced(write)
                self._report(write)
            case core.SnapshotSent(peer):
                self._streams.pop(peer, None)
            case _:
                pass

    def produced(self, effect: core.Effect) -> None:
        """Note an effect of the latest step."""
        if isinstance(effect, core.Persist):
            self._unsynced[effect.write] = self.busy
        elif isinstance(effect, core.Send):
            self.addressed[effect.to] += 1
            if self._first_message is None:
                self._first_message = self.busy
        elif isinstance(effect, core.SendSnapshot) and Call.CREATED not in self._calls:
            self._streams[effect.to] = self.busy  # a Replica delivers SnapshotSent itself

    def results_due(self, count: int) -> None:
        """Note that *count* results are due after the latest step."""
        self._results.extend([self.busy] * (count - len(self._results)))

    def carried_out(self, result: Result, still_due: int) -> None:
        """Note that the host is carrying out *result*, which leaves *still_due* others."""
        self._last_result = self.busy
        self._may_be_restoring = result.action is Action.RESTORE
        while len(self._results) > still_due:
            self._results.popleft()

    def explain_results(self, run_seconds: float) -> str | None:
        """Return why the node's results show too little in a run of *run_seconds*, or None."""
        patience = min(_PATIENCE_SECONDS, run_seconds * _PATIENCE_AS_SHARE_OF_RUN)
        if self._may_be_restoring:
            patience = _PATIENCE_FOR_SNAPSHOT_SECONDS
        if self._has_dropped_results:
            what = "had stopped carrying out its results before a restart"
        elif self._results and self._is_overdue(self._results[0], patience=patience):
            seconds = self.busy - self._results[0]
            what = f"never carried out its last {len(self._results):,} results, in {seconds:.1f} s"
        else:
            return None
        return (
            f"node {self.node} {what} (O1); carry out and report every result, look for an "
            "exception in the code that does so, and let it catch up before you stop the node."
        )

    def explain(self, *, is_silent: bool, addressed: int, has_any_expiry: bool) -> str | None:
        """Return the most basic reason why the node is stuck, or None if it is not stuck.

        - *is_silent* means that no message from this node was reported as sent or was received.
        - *addressed* is the number of messages that its peers sent to it.
        - *has_any_expiry* means that a timer expired on at least one node.
        """
        never_ticked = Call.CREATED in self._calls and Call.TICK not in self._calls
        never_written = Call.CREATED in self._calls and Call.WRITTEN not in self._calls
        patience = _PATIENCE_SECONDS / 2 if never_written else _PATIENCE_SECONDS
        if never_ticked and (self.has_expiry or not has_any_expiry):
            reason = (
                "never had tick() called, so its timers were late or never delivered (O4); wake up "
                "by the deadline, and call tick() each time that you wake up."
            )
        elif not has_any_expiry:
            reason = (
                "never had a timer delivered (O4); call tick(), or deliver TimerExpired, at each "
                "deadline, take the time from huffleraft.driver.now(), and run for longer than an "
                "election timeout."
            )
        elif self._is_overdue(*self._unreported.values(), patience=patience):
            reason = (
                "was never told of a write that was synced (O2); call written(), or deliver "
                "Persisted, after each sync."
            )
        elif self._is_overdue(*self._unsynced.values()):
            reason = (
                "was left waiting for a write (O2); sync every write, and if that fails, call "
                "write_failed() or deliver StorageFailed."
            )
        elif is_silent and self._is_overdue(self._first_message):
            reason = "produced messages, but its host never sent one; send all of outgoing()."
        elif not self._has_received and addressed >= _LOST_MESSAGES:
            reason = (
                f"never received a message, although its peers sent it {addressed}; check its "
                "address, id and cluster name, and log each DecodeError that receive() raises."
            )
        elif self._is_overdue(*self._streams.values(), patience=_PATIENCE_FOR_SNAPSHOT_SECONDS):
            reason = (
                "was left waiting for the end of a snapshot stream; deliver one SnapshotSent for "
                "each SendSnapshot, even if the stream fails."
            )
        else:
            return None
        return f"node {self.node} {reason}"

    def _report(self, write: WriteNumber) -> None:
        self._reported = max(self._reported, write)
        self._unreported = {one: since for one, since in self._unreported.items() if one > write}

    def _is_overdue(self, *starts: float | None, patience: float = _PATIENCE_SECONDS) -> bool:
        return any(since is not None and self.busy - since >= patience for since in starts)


def explain_stalls(nodes: Sequence[Activity], findings: Findings) -> Iterator[str]:
    """Yield a sentence for each node that is stuck."""
    evidence = findings.reported | findings.expected
    senders = [one for one in nodes if (one.node, Evidence.SEND) in evidence]
    run_seconds = max(one.busy for one in nodes)
    for node in nodes:
        reason = node.explain(
            is_silent=node not in senders,
            addressed=sum(sender.addressed[node.node] for sender in senders),
            has_any_expiry=any(one.has_expiry for one in nodes),
        )
        if reason is None and (node.node, Evidence.APPLY) in findings.reported:
            reason = node.explain_results(run_seconds)
        if reason:
            yield reason
