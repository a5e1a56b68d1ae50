"""A cluster member on trio, with UDP and a journal file.

Create the `Replica` with ``limits=DATAGRAM_LIMITS``, as run.py does. The lines that mention
*recorder* serve the conformance check, and you can delete them in production. For snapshots, reads
and membership changes, see over_tcp.py.
"""

from collections.abc import Callable
from contextlib import suppress

import trio
from addresses import resolve
from refusals import receive

from huffleraft import conformance, core
from huffleraft.driver import ApplyCommand, Replica, Write, now
from huffleraft.journal_file import JournalFile as Journal


class Member:
    """Connects a `Replica` to trio, a socket and a journal."""

    def __init__(self, replica: Replica, journal: Journal, recorder: conformance.Recorder) -> None:
        self.replica, self.journal, self.recorder = replica, journal, recorder
        self.replies: dict[core.Ref, trio.MemorySendChannel[core.Outcome]] = {}
        self.waiting = trio.CancelScope()  # cancelling this scope wakes `run`

    async def propose(self, command: bytes) -> core.Outcome:
        """Propose *command*, and wait for the outcome."""
        ref = self.replica.propose(command, now())
        self.replies[ref], reply = trio.open_memory_channel[core.Outcome](1)
        self.waiting.cancel()
        return await reply.receive()

    def stop(self) -> None:
        """Make `run` answer the pending proposals and return."""
        self.replica.stop(now())
        self.waiting.cancel()

    async def run(self, udp: trio.socket.SocketType, apply: Callable[[bytes], object]) -> str:
        """Serve on the bound socket *udp* until the member halts, and return the reason."""
        async with trio.open_nursery() as nursery:
            while True:
                self.replica.tick(now())
                self.waiting = trio.move_on_after(self.replica.timeout(now()))
                if write := self.replica.next_write():
                    nursery.start_soon(self._write, write)
                for address, packet in self.replica.outgoing():
                    self.recorder.sent(packet)
                    with suppress(OSError):  # Raft tolerates lost packets
                        await udp.sendto(packet, resolve(address))
                for result in self.replica.results():
                    self.recorder.carried_out(result)
                    if isinstance(result, ApplyCommand):
                        apply(result.command)
                    elif isinstance(result, core.Reply):
                        self.replies.pop(result.ref).send_nowait(result.outcome)
                    elif isinstance(result, core.Halt):
                        return result.reason
                with self.waiting:
                    receive(self.replica, await udp.recv(65536))

    async def _write(self, write: Write) -> None:
        try:
            await trio.to_thread.run_sync(self.journal.write, write.data, write.replaces)
            self.recorder.synced(write)
            self.replica.written(write, now())
        except OSError as error:
            self.replica.write_failed(error, now())
        self.waiting.cancel()
