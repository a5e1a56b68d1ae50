"""A cluster that records its clients' history for the linearizability checker.

Each command writes a unique value to one shared register, and a read returns the last command that
its node has applied. Overwriting the register could hide a lost command, so each command also
writes its own key. At the end, the key of every acknowledged command must exist, and the key of
every rejected command must not.
"""

from __future__ import annotations

from huffleraft.core import (
    ClientRequested,
    Committed,
    Effect,
    Event,
    Limits,
    NodeId,
    ReadReady,
    ReadRequested,
    Ref,
    Rejected,
    Reply,
)
from huffleraft.core.invariants import require
from huffleraft.scripts.cluster import ONE_AT_A_TIME
from huffleraft.scripts.recording import RecordingCluster
from jepsen_lite import history
from jepsen_lite.checkers.linearizability.linearizable import search_history
from jepsen_lite.history import EventType, History
from jepsen_lite.history.models import KV
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.support.values import Value

REGISTER = "register"
LINEARIZABLE = "LinearizableHistory"


class RecordedCluster(RecordingCluster):
    """A Raft cluster that records a history of operations. Each client makes one request."""

    def __init__(
        self,
        size: int,
        *,
        spares: int = 0,
        limits: Limits = ONE_AT_A_TIME,
        check_steps: bool = True,
    ) -> None:
        self.record: list[history.Event] = []
        self.commands: dict[Ref, str] = {}
        super().__init__(size, spares=spares, limits=limits, check_steps=check_steps)

    def event(self, node: NodeId, event: Event, *, crash_after: int | None = None) -> None:
        """Add the client requests in *event* to the history, and deliver *event* to *node*."""
        match event:
            case ClientRequested(requests):
                for ref, command in requests:
                    self.commands[ref] = command.decode()
                    self._say_of_command(EventType.INVOKE, ref)
            case ReadRequested(refs):
                for ref in refs:
                    self._say(EventType.INVOKE, ref, "read", REGISTER, None)
            case _:
                pass
        super().event(node, event, crash_after=crash_after)

    def _carry_out(self, node: NodeId, effect: Effect) -> None:
        super()._carry_out(node, effect)
        match effect:
            case ReadReady(ref):
                commands = (one.payload for one in reversed(self.applied[node]))
                last = next((one for one in commands if isinstance(one, bytes)), None)
                value = None if last is None else last.decode()
                self._say(EventType.OK, ref, "read", REGISTER, value)
            case Reply(ref, outcome) if ref in self.commands:
                told = {Committed: EventType.OK, Rejected: EventType.FAIL}
                self._say_of_command(told.get(type(outcome), EventType.INFO), ref)
            case _:
                pass

    def _say_of_command(self, kind: EventType, ref: Ref) -> None:
        command = self.commands[ref]
        self._say(kind, ref, "write", REGISTER, command)
        self._say(kind, f"once {ref}", "write", f"once/{ref}", command)

    def _say(self, kind: EventType, process: int | str, f: str, key: str, value: Value) -> None:
        self.record.append(
            history.Event(
                process=process, type=kind, f=f, key=key, value=value, time=len(self.record)
            )
        )

    def judge(self, node: NodeId | None) -> None:
        """Check that the history is linearizable.

        Unless *node* is None, first add a read of every command's key on that node to the history.
        """
        there = {entry.payload for entry in self.applied[node]} if node else set[object]()
        for ref, command in self.commands.items() if node else ():
            reader = f"reader {ref}"
            found = command if command.encode() in there else None
            self._say(EventType.INVOKE, reader, "read", f"once/{ref}", None)
            self._say(EventType.OK, reader, "read", f"once/{ref}", found)
        result = search_history(History.of(self.record, KV))
        require(result.valid is not Verdict.FALSE, LINEARIZABLE, "{}", result.message)
