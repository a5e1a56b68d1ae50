"""A replicated message board on asyncio and TCP. It uses all the main features of `Replica`.

It has linearizable reads, snapshots, membership changes and leadership transfer, and it keeps
sending while the disk syncs. The lines that mention *recorder* serve the conformance check, and you
can delete them in production.
"""

import asyncio
import json
from collections.abc import Callable
from contextlib import closing, suppress

from addresses import resolve
from refusals import log_refusal, receive

from huffleraft import conformance, core
from huffleraft.driver import (
    ApplyCommand,
    DecodeError,
    FrameReader,
    Replica,
    RestoreState,
    Write,
    now,
)
from huffleraft.journal_file import JournalFile

# These are tiny, so that you can watch snapshots being sent. Use thousands in production.
SNAPSHOT_EVERY = 10
LIMITS = core.Limits(trailing_entries=2)

Answer = core.Outcome | list[str]
"""The outcome of a request, or the notes if it was a successful read."""


class Member:
    """One replica of the board.

    *notes* is the state machine, and must start empty. The member changes that list in place, so
    the recorder's *state* function can read it. *show* is called with it after each change.
    """

    def __init__(
        self,
        replica: Replica,
        journal: JournalFile,
        recorder: conformance.Recorder,
        notes: list[str],
        show: Callable[[list[str]], object],
    ) -> None:
        self.replica, self.journal, self.recorder, self.show = replica, journal, recorder, show
        self.notes = notes
        self.snapshot_index = 0
        self.replies: dict[core.Ref, asyncio.Future[Answer]] = {}
        self.outboxes: dict[str, asyncio.Queue[bytes]] = {}
        self.connections: set[asyncio.StreamWriter] = set()
        self.wakeup = asyncio.Event()
        self.is_running = True

    # Requests. Any member accepts `read`, but only the leader accepts the others.

    async def post(self, note: str) -> Answer:
        """Add *note* to the board."""
        return await self._wait(self.replica.propose(note.encode(), now()))

    async def read(self) -> Answer:
        """Return the notes, or a rejection. The notes include every note committed before now."""
        return await self._wait(self.replica.read(now()))

    async def add_learner(self, node_id: str, address: str) -> Answer:
        """Start replicating to a new server, which does not vote yet."""
        voters, learners = self._members()
        return await self._change(voters, {**learners, node_id: address})

    async def promote(self, node_id: str) -> Answer:
        """Make a learner a voter. This is rejected until the learner has caught up."""
        voters, learners = self._members()
        if node_id in learners:
            voters[node_id] = learners.pop(node_id)
        elif node_id not in voters:
            return core.Rejected(core.Reason.VOTER_BEHIND, self.replica.server.leader)
        return await self._change(voters, learners)

    async def remove(self, node_id: str) -> Answer:
        """Remove a voter or a learner from the cluster."""
        voters, learners = self._members()
        voters.pop(node_id, None)
        learners.pop(node_id, None)
        return await self._change(voters, learners)

    async def transfer(self, node_id: str) -> Answer:
        """Ask the voter *node_id* to take over as the leader."""
        return await self._wait(self.replica.transfer_leadership(node_id, now()))

    def stop(self) -> None:
        """Make `run` answer the pending requests and return."""
        self.replica.stop(now())
        self.wakeup.set()

    def _members(self) -> tuple[dict[str, str], dict[str, str]]:
        """Return the addresses of the current voters and of the current learners."""
        configuration = self.replica.server.configuration
        addresses = dict(configuration.addresses)
        voters = {node: addresses[node] for node in configuration.voters}
        return voters, {node: addresses[node] for node in configuration.learners}

    async def _change(self, voters: dict[str, str], learners: dict[str, str]) -> Answer:
        return await self._wait(self.replica.change_members(voters, now(), learners=learners))

    async def _wait(self, ref: core.Ref) -> Answer:
        self.replies[ref] = asyncio.Future()
        self.wakeup.set()
        return await asyncio.shield(self.replies[ref])

    # The loop.

    async def run(self, local: tuple[str, int]) -> str:
        """Serve on the address *local* until the member halts, and return the reason."""
        senders = []
        with closing(await asyncio.start_server(self._receive, *local)):
            async with asyncio.TaskGroup() as tasks:
                try:
                    while (reason := self._carry_out_results()) is None:
                        self._start_disk_work(tasks)
                        for address, packet in self.replica.outgoing():
                            if address not in self.outboxes:
                                self.outboxes[address] = asyncio.Queue(64)
                                senders.append(tasks.create_task(self._send(address)))
                            with suppress(asyncio.QueueFull):  # Raft tolerates lost packets
                                self.outboxes[address].put_nowait(packet)
                        with suppress(TimeoutError):
                            await asyncio.wait_for(self.wakeup.wait(), self.replica.timeout(now()))
                        self.wakeup.clear()
                        self.replica.tick(now())
                finally:
                    self.is_running = False
                    for sender in senders:
                        sender.cancel()
                    for connection in self.connections:
                        connection.close()
        return reason

    def _carry_out_results(self) -> str | None:
        """Run the state machine and answer clients. Return the reason if the member has halted."""
        for result in self.replica.results():
            self.recorder.carried_out(result)
            if (reason := self._carry_out(result)) is not None:
                return reason
        return None

    def _carry_out(self, result: object) -> str | None:
        match result:
            case ApplyCommand(command, index):
                self.notes.append(command.decode(errors="replace"))
                self.show(self.notes)
                if index >= self.snapshot_index + SNAPSHOT_EVERY:
                    self.replica.take_snapshot(json.dumps(self.notes).encode(), now())
                    self.snapshot_index = index
            case RestoreState(data, index):
                self.notes[:], self.snapshot_index = json.loads(data), index
                self.show(self.notes)
            case core.Reply(ref, outcome):
                self.replies.pop(ref).set_result(outcome)
            case core.ReadReady(ref):
                self.replies.pop(ref).set_result(list(self.notes))
            case core.Halt(reason):
                return reason
            case _:
                pass  # the other results occur only with options that this member does not use
        return None

    def _start_disk_work(self, tasks: asyncio.TaskGroup) -> None:
        if write := self.replica.next_write():
            tasks.create_task(self._write(write))

    async def _write(self, write: Write) -> None:
        try:
            await asyncio.to_thread(self.journal.write, write.data, write.replaces)
            self.recorder.synced(write)
            self.replica.written(write, now())
        except OSError as error:
            self.replica.write_failed(error, now())
        self.wakeup.set()

    # The network. Each connection carries packets in one direction only.

    async def _send(self, address: str) -> None:
        """Send the packets for *address*. If the connection fails, the next packet reopens it."""
        outbox = self.outboxes[address]
        while True:
            packet = await outbox.get()
            with suppress(OSError):  # this includes TimeoutError
                async with asyncio.timeout(1):
                    _, writer = await asyncio.open_connection(*resolve(address))
                with closing(writer):
                    while True:
                        self.recorder.sent(packet)
                        writer.write(packet)
                        await writer.drain()
                        packet = await outbox.get()

    async def _receive(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Pass incoming packets to the replica. Close the connection if the stream is invalid."""
        frames = FrameReader()
        self.connections.add(writer)
        with closing(writer), suppress(OSError):
            try:
                while (data := await reader.read(65536)) and self.is_running:
                    for packet in frames.feed(data):
                        receive(self.replica, packet)
                    self.wakeup.set()
            except DecodeError as error:
                log_refusal(error)
        self.connections.discard(writer)
