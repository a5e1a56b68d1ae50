"""A cluster member on gevent, with UDP and a journal file. It needs no monkey patching.

Create the `Replica` with ``limits=DATAGRAM_LIMITS``, as run.py does. The lines that mention
*recorder* serve the conformance check, and you can delete them in production. For snapshots, reads
and membership changes, see over_tcp.py.
"""

from collections.abc import Callable

from addresses import send
from gevent import event, get_hub, socket, spawn
from refusals import receive

from huffleraft import conformance, core
from huffleraft.driver import ApplyCommand, Replica, now
from huffleraft.journal_file import JournalFile as Journal


class Member:
    """Connects a `Replica` to gevent, a socket and a journal."""

    def __init__(self, replica: Replica, journal: Journal, recorder: conformance.Recorder) -> None:
        self.replica, self.journal, self.recorder = replica, journal, recorder
        self.replies: dict[core.Ref, event.AsyncResult[core.Outcome]] = {}
        self.wakeup = event.Event()

    def propose(self, command: bytes) -> core.Outcome:
        """Propose *command*, and wait for the outcome."""
        reply = self.replies.setdefault(self.replica.propose(command, now()), event.AsyncResult())
        self.wakeup.set()
        return reply.get()  # type: ignore[no-any-return]

    def stop(self) -> None:
        """Make `run` answer the pending proposals and return."""
        self.replica.stop(now())
        self.wakeup.set()

    def run(self, udp: socket.socket, apply: Callable[[bytes], object]) -> str:
        """Serve on the bound socket *udp* until the member halts, and return the reason."""
        receiver = spawn(self._receive, udp)
        while True:
            self.wakeup.clear()
            self.replica.tick(now())
            for address, packet in self.replica.outgoing():
                self.recorder.sent(packet)
                send(udp.sendto, packet, address)
            for result in self.replica.results():
                self.recorder.carried_out(result)
                if isinstance(result, ApplyCommand):
                    apply(result.command)
                elif isinstance(result, core.Reply):
                    self.replies.pop(result.ref).set(result.outcome)
                elif isinstance(result, core.Halt):
                    receiver.kill()
                    return result.reason
            if write := self.replica.next_write():
                try:
                    get_hub().threadpool.apply(self.journal.write, (write.data, write.replaces))
                    self.recorder.synced(write)
                    self.replica.written(write, now())
                except OSError as error:
                    self.replica.write_failed(error, now())
            self.wakeup.wait(0 if write else self.replica.timeout(now()))

    def _receive(self, udp: socket.socket) -> None:
        while True:
            receive(self.replica, udp.recv(65536))
            self.wakeup.set()
