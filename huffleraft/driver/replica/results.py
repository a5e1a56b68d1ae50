"""The work that a `Replica` gives to the host's state machine and its clients. O1"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Final, TypeAlias

from huffleraft import core
from huffleraft.core import LogIndex, NodeId, Ref, Term
from huffleraft.driver.disk import SnapshotFile
from huffleraft.driver.driver import Driver
from huffleraft.driver.driver import Result as DriverResult
from huffleraft.driver.errors import ObligationError
from huffleraft.driver.replica.journal_writer import JournalWriter
from huffleraft.driver.replica.requests import OWN_REF
from huffleraft.driver.replica.snapshots.file_store import FileStore
from huffleraft.driver.replica.snapshots.snapshot_tasks import RestoreSnapshot, SnapshotFailed
from huffleraft.driver.replica.snapshots.snapshots import Snapshots


@dataclass(frozen=True, slots=True)
class ApplyCommand:
    """Apply *command*, which was committed at *index*, to the state machine."""

    command: bytes
    index: LogIndex
    ref: Ref | None
    """The request's ref, if the command was proposed on this server. Its `Reply` follows."""


@dataclass(frozen=True, slots=True)
class RestoreState:
    """Replace the state machine's state with *data*, which is a snapshot taken at *index*."""

    data: bytes = field(repr=False)
    index: LogIndex


@dataclass(frozen=True, slots=True)
class LeaderChanged:
    """This member now takes *leader* for the leader of *term*. None means that it knows of none."""

    leader: NodeId | None
    term: Term


Result: TypeAlias = (
    ApplyCommand
    | RestoreState
    | RestoreSnapshot
    | SnapshotFailed
    | LeaderChanged
    | core.Reply
    | core.ReadReady
    | core.Halt
)
_STATE_CHANGES: Final = (ApplyCommand, RestoreState)


class Results:
    """The results that the host has not taken yet. `Halt` is always the last."""

    def __init__(self, driver: Driver, applied: LogIndex, *, leader_changes: bool) -> None:
        self._driver = driver
        self._results: deque[Result | LogIndex] = deque()
        self._reported_leader = LeaderChanged(None, 0) if leader_changes else None
        self._restore: RestoreSnapshot | None = None  # yielded, and not reported as finished
        self.applied = applied
        self.has_yielded_halt = False

    # Adding results.

    def append(self, result: SnapshotFailed) -> None:
        """Add a result that does not come from the driver."""
        self._results.append(result)

    def reject(self, refs: Iterable[Ref]) -> None:
        """Answer requests that never reached the server, which has halted."""
        for ref in refs:
            self._results.insert(-1, core.Reply(ref, core.Rejected(core.Reason.HALTED, None)))

    def amend_halt(self, remark: str) -> None:
        """Add *remark* to the reason of the `Halt`, which the host has not taken yet."""
        halt = self._results.pop()
        assert isinstance(halt, core.Halt), "Halt is always the last result"
        self._results.append(core.Halt(f"{halt.reason}; {remark}", halt.cause))

    def collect(self, snapshots: Snapshots) -> None:
        """Take over the driver's results. A restore gets its data from *snapshots*."""
        if results := list(self._driver.results()):
            self._translate(results, snapshots)
        if self._reported_leader is not None:
            self._report_leader(self._reported_leader)

    def _report_leader(self, reported: LeaderChanged) -> None:
        server, is_running = self._driver.server, self._driver.halted is None
        leader, term = server.leader if is_running else None, server.current_term
        if leader != reported.leader or (leader is not None and term != reported.term):
            self._reported_leader = LeaderChanged(leader, term)
            self._results.insert(len(self._results) - (not is_running), self._reported_leader)

    def _translate(self, results: list[DriverResult], snapshots: Snapshots) -> None:
        refs: dict[LogIndex, Ref] = {}
        for result in results:
            if isinstance(result, core.Reply) and isinstance(result.outcome, core.Committed):
                refs.setdefault(result.outcome.index, result.ref)
        for result in results:
            if isinstance(result, core.Apply):
                self._results += [
                    ApplyCommand(entry.payload, entry.index, refs.get(entry.index))
                    if isinstance(entry.payload, bytes)
                    else entry.index
                    for entry in result.entries
                ]
            elif isinstance(result, core.Restore):
                assert result.snapshot == self._driver.server.snapshot, "collect after every step"
                data, index = snapshots.data, result.snapshot.id.index
                if isinstance(data, SnapshotFile):
                    snapshots.restoring.append(data)
                    self._results.append(RestoreSnapshot(data, index))
                else:
                    self._results.append(RestoreState(data, index))
            elif isinstance(result, core.Halt):
                snapshots.close()
                self._results.append(result)
            elif result.ref != OWN_REF:
                self._results.append(result)

    # Taking results.

    def take(self, store: FileStore | None, journal: JournalWriter) -> Iterator[Result]:
        """Remove and yield the results, up to a restore from *store* that has not finished.

        Nothing is yielded while *journal* has a mark to store, because a host exits at `Halt`.
        """
        while self._results and journal.pending_mark is None:
            if store and self._awaits_restore(store):
                if self._driver.halted is None:
                    return
                self._drop_results_that_need_state()
            result = self._results.popleft()
            if isinstance(result, int):  # the index of a no-op or a configuration
                self.applied = result
                continue
            if isinstance(result, _STATE_CHANGES):
                self.applied = result.index
            elif isinstance(result, RestoreSnapshot):
                self._restore = result
            self.has_yielded_halt = isinstance(result, core.Halt)
            yield result

    def _awaits_restore(self, store: FileStore) -> bool:
        """Return whether a restore is in flight, or the next one waits for its file."""
        is_next = isinstance(self._results[0], RestoreSnapshot)
        return self._restore is not None or (is_next and not store.is_ready)

    def _drop_results_that_need_state(self) -> None:
        """Answer every request without the state machine, whose restore will never finish."""
        for _ in range(len(self._results)):
            match result := self._results.popleft():
                case core.ReadReady(ref):
                    self._results.append(core.Reply(ref, core.Rejected(core.Reason.HALTED, None)))
                case core.Reply(ref, core.Committed()):
                    self._results.append(core.Reply(ref, core.Unknown(None)))
                case ApplyCommand() | RestoreState() | RestoreSnapshot() | int():
                    pass
                case _:
                    self._results.append(result)

    def restore_in_flight(self) -> RestoreSnapshot:
        """Return the restore that the host is carrying out, or raise ObligationError."""
        if self._restore is None:
            raise ObligationError("O1", "no restore is in flight; report each one exactly once")
        return self._restore

    def finish_restore(self) -> None:
        """Release the results that follow the restore in flight."""
        self.applied, self._restore = self.restore_in_flight().index, None
