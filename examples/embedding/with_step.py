"""A cluster member that calls the core's `step` itself, with UDP and a journal file.

Without a driver, this code must meet every obligation, and the comments show where. It syncs each
write before it does anything else, which is slow but simple. It takes no snapshots. In production,
call `core.step` and `core.recover` directly, and delete the other uses of *recorder*.
"""

import itertools
import random
import select
import socket
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import Future

from addresses import send
from refusals import log_refusal

from huffleraft import conformance, core, driver
from huffleraft.journal_file import JournalFile

TIMING = driver.Timing()  # the same on every member (O5)


class Member:
    """One server. *udp* must be a bound, non-blocking socket.

    Call `run` in a separate thread. Any other thread may call `propose` and `stop`.
    """

    def __init__(
        self,
        node_id: core.NodeId,
        members: Mapping[core.NodeId, str] | None,
        journal: JournalFile,
        udp: socket.socket,
        apply: Callable[[bytes], object],
        recorder: conformance.Recorder,
    ) -> None:
        self.journal, self.udp, self.apply, self.recorder = journal, udp, apply, recorder
        self.lock = threading.Lock()  # one step at a time (O1)
        self.refs = itertools.count()  # a distinct ref for each request (O6)
        self.replies: dict[core.Ref, Future[core.Outcome]] = {}
        self.deadlines: dict[core.Timer, float] = {}
        self.addresses: dict[core.NodeId, str] = {}
        self.disk_error: OSError | None = None
        self.halted: str | None = None

        stored = journal.read()
        disk = driver.decode_journal(stored) if stored else driver.DiskImage.new(node_id, members)
        disk = disk.next_boot()
        journal.write(driver.encode_image(disk), replaces=True)  # before `recover` (O6)
        log, now = disk.log, driver.now()
        entries = log.between(log.first_index, log.last_index)
        limits = driver.DATAGRAM_LIMITS
        self.server, effects = recorder.recover(
            node_id, disk.boot, limits, disk.vote, disk.snapshot, log.base, entries, 0, now=now
        )
        self._carry_out(effects, now)

    def propose(self, command: bytes) -> core.Outcome:
        """Propose *command*, and wait for the outcome."""
        reply = Future[core.Outcome]()
        with self.lock:
            if self.halted is not None:
                return core.Rejected(core.Reason.HALTED, None)
            ref = next(self.refs)
            self.replies[ref] = reply
            self._deliver(core.ClientRequested(((ref, command),)))
        return reply.result()

    def stop(self) -> None:
        """Make `run` return. The core answers the pending proposals as it halts."""
        with self.lock:
            self._deliver(core.StopRequested("stopped"))

    def run(self) -> str:
        """Serve until the member halts, and return the reason."""
        while self.halted is None:
            # It is safe for a timer to fire late, so checking the deadlines every 20 ms is enough.
            select.select([self.udp], [], [], 0.02)
            event = None
            try:
                event = core.Received(driver.decode_message(self.udp.recv(65536)))
            except BlockingIOError:
                pass
            except driver.DecodeError as error:
                log_refusal(error)
            with self.lock:
                self._deliver(event)
        return self.halted

    def _deliver(self, event: core.Event | None) -> None:
        """Deliver any expired timers, then *event*, and then the result of each write."""
        events = [event] if event else []
        while self.halted is None:  # no event may follow Halt (O7)
            now = driver.now()
            expired = [timer for timer, deadline in self.deadlines.items() if deadline <= now]
            if expired:  # expired timers go before any other event (O4)
                timer = min(expired, key=self.deadlines.__getitem__)
                del self.deadlines[timer]
                events.insert(0, core.TimerExpired(timer))
            if not events:
                return
            self.server, effects = self.recorder.step(self.server, events.pop(0), now=now)
            events += self._carry_out(effects, now)

    def _carry_out(self, effects: tuple[core.Effect, ...], now: float) -> list[core.Event]:
        """Carry out *effects* in order (O1), and return the events that result from them."""
        events: list[core.Event] = []
        for effect in effects:
            self.recorder.carried_out(effect)
            match effect:
                case core.Persist():  # synced before any message that depends on it (O3)
                    events.append(self._write(effect))
                case core.Send(to, message) if to in self.addresses and self.disk_error is None:
                    self.recorder.sent(message)
                    send(self.udp.sendto, driver.encode_message(message), self.addresses[to])
                case core.Apply(entries):
                    for entry in entries:
                        if isinstance(entry.payload, bytes):
                            self.apply(entry.payload)
                case core.Reply(ref, outcome):
                    self.replies.pop(ref).set_result(outcome)
                case core.ResetTimer(timer):
                    self.deadlines[timer] = now + TIMING.duration(timer, random.uniform)
                case core.CancelTimer(timer):
                    self.deadlines.pop(timer, None)
                case core.ConfigurationChanged(configuration, leaving):
                    self.addresses = dict((*leaving, *configuration.addresses))
                case core.Halt(reason):
                    self.halted = reason
                case _:
                    pass  # this example has no snapshots and no reads
        return events

    def _write(self, write: core.Persist) -> core.Event:
        """Append *write* to the journal, and return the event that reports the result."""
        if self.disk_error is None:  # no write may overtake one that failed (O2)
            try:
                self.journal.write(driver.encode_writes([write]), replaces=False)
                self.recorder.synced(write)
                return core.Persisted(write.write)
            except OSError as error:
                self.disk_error = error
        return core.StorageFailed(str(self.disk_error))
