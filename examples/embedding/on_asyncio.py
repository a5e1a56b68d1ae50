"""A cluster member on asyncio, with UDP and a journal file.

Create the `Replica` with ``limits=DATAGRAM_LIMITS``, as run.py does. The lines that mention
*recorder* serve the conformance check, and you can delete them in production. For snapshots, reads
and membership changes, see over_tcp.py.
"""

import asyncio
from collections.abc import Callable
from contextlib import closing, suppress

from addresses import send
from refusals import receive

from huffleraft import conformance, core
from huffleraft.driver import ApplyCommand, Replica, now
from huffleraft.journal_file import JournalFile as Journal


class Member(asyncio.DatagramProtocol):
    """Connects a `Replica` to the event loop, a socket and a journal."""

    def __init__(self, replica: Replica, journal: Journal, recorder: conformance.Recorder) -> None:
        self.replica, self.journal, self.recorder = replica, journal, recorder
        self.replies: dict[core.Ref, asyncio.Future[core.Outcome]] = {}
        self.wakeup = asyncio.Event()

    async def propose(self, command: bytes) -> core.Outcome:
        """Propose *command*, and wait for the outcome."""
        ref = self.replica.propose(command, now())
        self.wakeup.set()
        return await asyncio.shield(self.replies.setdefault(ref, asyncio.Future()))

    def stop(self) -> None:
        """Make `run` answer the pending proposals and return."""
        self.replica.stop(now())
        self.wakeup.set()

    def datagram_received(self, data: bytes, _: object) -> None:
        """Pass a packet to the replica, and log the reason if it is refused."""
        receive(self.replica, data)
        self.wakeup.set()

    async def run(self, local: tuple[str, int], apply: Callable[[bytes], object]) -> str:
        """Serve on the address *local* until the member halts, and return the reason."""
        udp, _ = await asyncio.get_running_loop().create_datagram_endpoint(lambda: self, local)
        with closing(udp):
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
                        self.replies.pop(result.ref).set_result(result.outcome)
                    elif isinstance(result, core.Halt):
                        return result.reason
                if write := self.replica.next_write():
                    try:
                        await asyncio.to_thread(self.journal.write, write.data, write.replaces)
                        self.recorder.synced(write)
                        self.replica.written(write, now())
                    except OSError as error:
                        self.replica.write_failed(error, now())
                else:
                    with suppress(TimeoutError):
                        await asyncio.wait_for(self.wakeup.wait(), self.replica.timeout(now()))
