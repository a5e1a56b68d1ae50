"""A cluster member on threads, with UDP and a journal file. It needs only the standard library.

Create the `Replica` with ``limits=DATAGRAM_LIMITS``, as run.py does. Call `run` in a thread of its
own. Any other thread may call `propose` and `stop`. The lines that mention *recorder* serve the
conformance check, and you can delete them in production. For snapshots, reads and membership
changes, see over_tcp.py.
"""

import select
import socket
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress

from addresses import send
from refusals import receive

from huffleraft import conformance, core
from huffleraft.driver import ApplyCommand, Replica, now
from huffleraft.journal_file import JournalFile


class Member:
    """Connects a `Replica` to a journal and to *udp*, which is a bound, non-blocking socket."""

    def __init__(self, replica: Replica, journal: JournalFile, udp: socket.socket) -> None:
        self.replica, self.journal, self.udp = replica, journal, udp
        self.replies: dict[core.Ref, Future[core.Outcome]] = {}
        self.lock = threading.Lock()  # only one thread at a time may use the replica (O1)

    def propose(self, command: bytes) -> core.Outcome:
        """Propose *command*, and wait for the outcome."""
        with self.lock:
            reply = self.replies.setdefault(self.replica.propose(command, now()), Future())
        self.udp.sendto(b"", self.udp.getsockname())  # an empty packet wakes `run`
        return reply.result()

    def stop(self) -> None:
        """Make `run` answer the pending proposals and return. It may take a second to notice."""
        with self.lock:
            self.replica.stop(now())

    def run(self, apply: Callable[[bytes], object], recorder: conformance.Recorder) -> str:
        """Serve until the member halts, and return the reason. *apply* must not call the member."""
        while True:
            with self.lock:
                with suppress(BlockingIOError):
                    receive(self.replica, self.udp.recv(65536))  # logs a refused packet
                self.replica.tick(now())
                # Proposals wait for the lock while the disk syncs, and then share the next write.
                while write := self.replica.next_write():
                    try:
                        self.journal.write(write.data, write.replaces)
                        recorder.synced(write)
                        self.replica.written(write, now())
                    except OSError as error:
                        self.replica.write_failed(error, now())
                for address, packet in self.replica.outgoing():
                    recorder.sent(packet)
                    send(self.udp.sendto, packet, address)
                for result in self.replica.results():
                    recorder.carried_out(result)
                    if isinstance(result, ApplyCommand):
                        apply(result.command)
                    elif isinstance(result, core.Reply):
                        self.replies.pop(result.ref).set_result(result.outcome)
                    elif isinstance(result, core.Halt):
                        return result.reason
                timeout = self.replica.timeout(now())
            select.select([self.udp], [], [], timeout)
