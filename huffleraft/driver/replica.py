"""`Replica` is a complete cluster member. Its disk and network interfaces use only bytes."""

from __future__ import annotations

import itertools
import random
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, TypeAlias, assert_never

from huffleraft import core
from huffleraft.core import Limits, LogIndex, NodeId, Ref, Server, Term, WriteNumber
from huffleraft.driver.addresses import Addresses
from huffleraft.driver.disk import DiskImage, SnapshotFile, check_text
from huffleraft.driver.drafts import check_source, close
from huffleraft.driver.driver import Batch, Driver, Observer, drain
from huffleraft.driver.driver import Result as DriverResult
from huffleraft.driver.errors import DecodeError, ObligationError
from huffleraft.driver.file_store import FileStore
from huffleraft.driver.journal import decode_journal, encode_writes, image_parts
from huffleraft.driver.origins import Origins, encode_origin, find_origin
from huffleraft.driver.packets import (
    SNAPSHOT_BYTES_MAX,
    Body,
    ChunkReceived,
    PacketEncoder,
    SnapshotChunk,
    decode_packet,
)
from huffleraft.driver.signs_of_life import SignsOfLife
from huffleraft.driver.snapshot_tasks import RestoreSnapshot, SnapshotFailed, SnapshotTask
from huffleraft.driver.snapshots import Snapshots
from huffleraft.driver.timers import NEVER, Timing, Uniform, seconds_until


@dataclass(frozen=True, slots=True)
class Write:
    """Bytes for the journal. Make them durable, and then call `Replica.written`."""

    data: bytes = field(repr=False)
    replaces: bool
    """If true, atomically replace the whole journal with *data*. Otherwise append *data*."""
    number: WriteNumber
    """The number of the last `Persist` included in this write, or 0 if it includes none."""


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


class Replica:
    """A `Driver` with formats for the disk and the network, and with snapshot transfers.

    After each call that takes *now*, take the work from `next_write`, `outgoing` and `results`, and
    arrange to call `tick` at `deadline`.

    - *journal* is the contents of this server's journal, or ``b""`` on its first start.
    - *members* maps the ids of a new cluster's voters to their addresses. Omit it for a server that
      will be added to a running cluster. It is ignored unless *journal* is empty.
    - *cluster* names the cluster. Packets and journals with another name are refused.
    - *address* is where this server listens. Its packets ask for replies there, so that its peers
      find it after a move. By default it is the server's address in the configuration.
    - *snapshot_files* keeps snapshots in files beside the journal, instead of in memory and inside
      it. The host must then also take the work from `snapshot_tasks`, and it gets `RestoreSnapshot`
      instead of `RestoreState`.
    - If *leader_changes* is true, `results` also yields `LeaderChanged`.

    The other arguments are those of `Driver`. Raises DecodeError if the journal is damaged. A
    replica is not thread-safe, so call it from one thread, or hold one lock around every call.
    """

    def __init__(
        self,
        node_id: NodeId,
        journal: bytes,
        now: float,
        *,
        members: Mapping[NodeId, str] | None = None,
        cluster: str = "",
        address: str = "",
        last_applied: LogIndex = 0,
        timing: Timing | None = None,
        limits: Limits | None = None,
        uniform: Uniform = random.uniform,
        observer: Observer | None = None,
        snapshot_files: bool = False,
        leader_changes: bool = False,
    ) -> None:
        check_text(address)
        if journal:
            disk = decode_journal(journal)
        else:
            disk = DiskImage.new(node_id, members, cluster=cluster)
        if (disk.node_id, disk.cluster) != (node_id, cluster):
            raise ObligationError(
                "O6", f"this journal belongs to node {disk.node_id!r} of cluster {disk.cluster!r}"
            )
        if disk.snapshot_file and not snapshot_files:
            raise ValueError("this journal's snapshot is in a file, so pass snapshot_files=True")
        self._driver = Driver(
            disk.next_boot(),
            now,
            last_applied=last_applied,
            timing=timing,
            limits=limits,
            uniform=uniform,
            observer=observer,
        )
        self.applied = last_applied
        """The state machine's index, which is the last index that `results` yielded or skipped."""
        self._cluster = cluster
        self._origins = Origins(self._driver, find_origin(journal, disk), self._send)
        self._reported_leader = LeaderChanged(None, 0) if leader_changes else None
        self._is_boot_durable = False
        self._in_flight: tuple[Write, Batch | None] | None = None
        self._signs_of_life = SignsOfLife(self._driver.timing)
        self._refs = itertools.count(1)
        self._addresses = Addresses(node_id, address)
        self._encoder = PacketEncoder(cluster)
        self._outgoing: deque[tuple[str, bytes]] = deque()
        self._results: deque[Result | LogIndex] = deque()
        self._has_yielded_halt = False
        self._store = FileStore(self.server.boot, self._results.append) if snapshot_files else None
        self._snapshots = Snapshots(self._driver, disk, self._store, self._send, is_new=not journal)
        self._restore: RestoreSnapshot | None = None  # yielded, and not reported as finished
        # A conformance Recorder also needs to see the calls that might not cause a step.
        self._note_call: Callable[[str], None] = getattr(observer, "replica_called", lambda _: None)
        self._note_call("__init__")
        self._collect(now)

    @property
    def server(self) -> Server:
        """The core's state, which includes `role`, `leader`, `configuration` and `log`."""
        return self._driver.server

    # Requests. Each returns a ref, and exactly one `Reply` or `ReadReady` with that ref follows.

    def propose(self, command: bytes, now: float) -> Ref:
        """Request that *command* be appended to the log. Only the leader accepts it."""
        if type(command) is not bytes:
            raise TypeError(f"a command must be bytes, not {type(command).__name__}")
        ref = next(self._refs)
        return self._request((ref,), core.ClientRequested(((ref, command),)), now)

    def propose_batch(self, commands: Iterable[bytes], now: float) -> list[Ref]:
        """Propose *commands* in order, and return their refs. This is much faster than `propose`.

        A batch is not atomic. Each command gets its own `Reply`, and the outcomes may differ.
        """
        commands = list(commands)
        for command in commands:
            if type(command) is not bytes:
                raise TypeError(f"a command must be bytes, not {type(command).__name__}")
        refs = list(itertools.islice(self._refs, len(commands)))
        if refs:
            self._request(refs, core.ClientRequested(tuple(zip(refs, commands, strict=True))), now)
        return refs

    def read(self, now: float, *, lease: bool = False) -> Ref:
        """Request a linearizable read on any member. Serve it when `ReadReady` arrives."""
        ref = next(self._refs)
        return self._request((ref,), core.ReadRequested((ref,), lease), now)

    def change_members(
        self,
        voters: Mapping[NodeId, str],
        now: float,
        *,
        learners: Mapping[NodeId, str] | None = None,
        force: bool = False,
    ) -> Ref:
        """Request a change to exactly these members. A new voter must be a learner first.

        *voters* and *learners* map node ids to addresses.
        """
        learners = learners or {}
        for members in (voters, learners):
            if not isinstance(members, Mapping):
                raise TypeError(
                    f"voters and learners must map ids to addresses, but got {members!r}; "
                    "look the addresses up in dict(replica.server.configuration.addresses)"
                )
        check_text(*voters, *voters.values(), *learners, *learners.values())
        ref, pairs = next(self._refs), (tuple(voters.items()), tuple(learners.items()))
        return self._request((ref,), core.ConfigurationRequested(ref, *pairs, force), now)

    def transfer_leadership(self, to: NodeId | None, now: float) -> Ref:
        """Request a leadership transfer to the voter *to*. None means the most up-to-date voter."""
        ref = next(self._refs)
        return self._request((ref,), core.TransferRequested(ref, to), now)

    # Other input.

    def receive(self, data: bytes, now: float) -> None:
        """Handle one packet from a peer.

        Raises DecodeError, and changes nothing, if it is malformed, is meant for another server, or
        comes from a member that was started with other initial members.
        """
        packet = decode_packet(data)
        if (packet.to, packet.cluster) != (self.server.id, self._cluster):
            raise DecodeError(
                f"the packet is for node {packet.to!r} of cluster {packet.cluster!r}, "
                f"but this is node {self.server.id!r} of cluster {self._cluster!r}"
            )
        body = packet.body
        if isinstance(body, SnapshotChunk):
            self._check_size(body.size, DecodeError)
        if not self._begin(now):
            return
        self._addresses.heard(body.source, packet.reply_address)
        if not self._origins.admit(body, now):
            pass
        elif isinstance(body, SnapshotChunk):
            self._snapshots.receive_chunk(body, now)
        elif isinstance(body, ChunkReceived):
            self._snapshots.receive_ack(body, now)
        else:
            if self._signs_of_life.is_busy and (repeated := self._signs_of_life.answer(body, now)):
                self._send(body.source, repeated)
            self._driver.handle(core.Received(body), now)
        self._collect(now)

    def tick(self, now: float) -> None:
        """Handle the timers that have expired by *now*. It is harmless to call this early."""
        self._note_call("tick")
        self._tick(now)

    def written(self, write: Write, now: float) -> None:
        """Report that *write* is durable, which means that ``fsync`` has returned."""
        if self._in_flight is None or write is not self._in_flight[0]:
            raise ObligationError("O2", "this write is not in flight; report each one exactly once")
        self._note_call("written")
        self._tick(now)
        if (batch := self._in_flight[1]) is not None:
            self._driver.written(batch)
        if write.replaces:
            self._snapshots.image_written()
            self._signs_of_life.finished()
        self._in_flight = None
        if not self._is_boot_durable:
            self._is_boot_durable = True
            self._origins.introduce(now)
        self._driver.tick(now)
        self._collect(now)

    def write_failed(self, error: object, now: float) -> None:
        """Report that a write failed or that its outcome is unknown. The server halts (W13)."""
        self._tick(now)
        if self._driver.halted is None:
            self._driver.handle(core.StorageFailed(str(error)), now)
            self._collect(now)

    def stop(self, now: float) -> None:
        """Shut down. Each pending request gets its `Reply`, and then `results` yields `Halt`.

        It is harmless to call this after the server has halted.
        """
        self.write_failed("stopped", now)

    # Snapshots.

    def take_snapshot(
        self, data: bytes | Iterable[bytes], now: float, *, index: LogIndex | None = None
    ) -> None:
        """Replace a prefix of the log with *data*, which is the state machine's serialized state.

        *data* must reflect exactly the commands up to *index*. *index* defaults to `applied`, which
        is correct if you have carried out every result that you have taken from `results`.

        With *snapshot_files*, *data* may also be an iterable of bytes or a binary file. A task
        reads it later, so later commands must not change what it yields. Unless this call raises,
        its `close` method is called in the end, even if the snapshot is not needed.
        """
        index = self.applied if index is None else index
        if index > self.applied:
            raise ObligationError("O1", f"entry {index} has not been applied yet")
        if type(data) is bytes:
            self._check_size(len(data), ValueError)
        elif self._store is None:
            raise TypeError(
                f"a snapshot must be bytes, not {type(data).__name__}, unless snapshot_files is set"
            )
        check_source(data)
        if self._begin(now):
            self._snapshots.take(data, index, now)
            self._collect(now)
        else:
            close(data)

    @property
    def is_saving_snapshot(self) -> bool:
        """Whether a snapshot from `take_snapshot` is still being written to its file."""
        return self._snapshots.saving is not None

    @property
    def outrun_peers(self) -> dict[NodeId, str]:
        """The peers that cannot catch up with this leader's writes, each with the reason to log."""
        peers = core.outrun_peers(self.server) if self._driver.halted is None else ()
        return {peer: core.explain_outrun(self.server, peer) for peer in peers}

    def snapshot_tasks(self) -> Iterator[SnapshotTask]:
        """Yield the work on snapshot files. Report each task with `task_done` or `task_failed`."""
        return self._store.tasks() if self._store else iter(())

    def task_done(self, task: SnapshotTask, data: bytes, now: float) -> None:
        """Report that *task* succeeded. *data* is what a `ReadSnapshot` read, or else ``b""``."""
        if type(data) is not bytes:
            raise TypeError(f"the data of a task must be bytes, not {type(data).__name__}")
        self._finish_task(task, data, None, now)

    def task_failed(self, task: SnapshotTask, error: object, now: float) -> None:
        """Report that *task* failed.

        The server halts if it cannot store the leader's snapshot, or move its own out of the
        journal. Otherwise `results` yields `SnapshotFailed`, unless the task no longer matters.
        """
        self._finish_task(task, b"", str(error) or repr(error), now)

    def restored(self, now: float) -> None:
        """Report that the state machine now has the state of the last `RestoreSnapshot`."""
        restore = self._restore_in_flight()
        self._tick(now)
        if self._driver.halted is None:
            self.applied, self._restore = restore.index, None
            self._snapshots.restoring.remove(restore.file)
            self._collect(now)

    def restore_failed(self, error: object, now: float) -> None:
        """Report that the last `RestoreSnapshot` could not be carried out. The server halts."""
        index = self._restore_in_flight().index
        self.write_failed(f"the snapshot at index {index} could not be restored: {error}", now)

    def _restore_in_flight(self) -> RestoreSnapshot:
        if self._restore is None:
            raise ObligationError("O1", "no restore is in flight; report each one exactly once")
        return self._restore

    def _finish_task(self, task: SnapshotTask, data: bytes, error: str | None, now: float) -> None:
        if self._store is None:
            raise ObligationError("O2", "there are no tasks unless snapshot_files is set")
        self._store.check(task, is_done=error is None)
        self._tick(now)
        self._store.finish(task, data, error, now)
        self._collect(now)

    def _check_size(self, size: int, error: type[ValueError]) -> None:
        if size > SNAPSHOT_BYTES_MAX and self._store is None:
            raise error(f"a snapshot has {size} bytes; above 1 GiB, pass snapshot_files=True")

    # Output.

    @property
    def deadline(self) -> float:
        """The time at which `tick` must be called next. It is infinite if no timer is running."""
        if self._driver.halted is not None:
            return NEVER
        return min(self._driver.deadline, self._snapshots.deadline)

    def timeout(self, now: float) -> float:
        """Return how many seconds (0.001 to 1) the host may wait before it calls `tick`."""
        return seconds_until(self.deadline, now)

    def next_write(self) -> Write | None:
        """Return the next write, or None if there is none or the previous one is in flight (O2).

        A write replaces the journal if it is the first write of a boot or if it includes a
        snapshot. With *snapshot_files*, the first write of a restart waits for `snapshot_tasks`.
        """
        if self._in_flight is not None or self._driver.halted is not None:
            return None
        if not self._is_boot_durable and self._store and not self._store.is_ready:
            return None
        batch = self._driver.next_batch()
        writes = batch.writes if batch else ()
        number = writes[-1].write if writes else 0
        if not self._is_boot_durable or any(one.snapshot for one in writes):
            parts = image_parts(self._snapshots.image(self._cluster))
            data = b"".join([*parts, encode_origin(self._origins.own)])
            write = Write(data, replaces=True, number=number)
            self._signs_of_life.is_busy = True
        elif writes:
            write = Write(encode_writes(writes), replaces=False, number=number)
        else:
            return None
        self._in_flight = write, batch
        return write

    def outgoing(self) -> Iterator[tuple[str, bytes]]:
        """Yield an (address, packet) pair for each packet that is safe to send (O3).

        The network may lose, repeat or reorder packets, so it is fine to drop one if sending fails.
        """
        return drain(self._outgoing)

    def results(self) -> Iterator[Result]:
        """Yield the work for the state machine and its clients. Carry it out in this order (O1).

        Each result is removed as it is yielded, so it is safe to call the replica while iterating.
        """
        if self._driver.halted is not None:
            self._collect_results()  # if a step raised, its Halt is still queued in the driver
        while self._results:
            if self._store and self._awaits_restore(self._store):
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
            self._has_yielded_halt = isinstance(result, core.Halt)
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

    # Delivering events to the driver.

    def _tick(self, now: float) -> None:
        is_due = self._driver.deadline <= now or self._snapshots.deadline <= now
        self._driver.tick(now)
        if is_due:
            self._collect(now)

    def _begin(self, now: float) -> bool:
        """Handle expired timers before an event. Return whether the server is still running."""
        if self._has_yielded_halt:
            halted = self._driver.halted
            raise ObligationError("O7", f"the server has halted ({halted}); stop using it")
        if not (now < self._driver.deadline and now < self._snapshots.deadline):
            self._tick(now)
        return self._driver.halted is None

    def _request(self, refs: Sequence[Ref], event: core.Event, now: float) -> Ref:
        """Deliver the request *event*, which carries *refs*. Return the first of them."""
        if self._begin(now):
            self._driver.handle(event, now)
            self._collect(now)
        else:  # Halt stays the last result
            for ref in refs:
                self._results.insert(-1, core.Reply(ref, core.Rejected(core.Reason.HALTED, None)))
        return refs[0]

    # Translating the driver's output.

    def _collect(self, now: float) -> None:
        is_running = self._driver.halted is None
        if is_running:
            self._snapshots.tick(now)
        for effect in self._driver.outgoing():
            if isinstance(effect, core.Send):
                if effect.to not in self._origins.agreed:
                    self._origins.greet(effect.to, now)
                self._send(effect.to, message := effect.message)
                if type(message) is core.AppendEntriesResponse and message.success:
                    self._signs_of_life.last = message
            elif isinstance(effect, core.SendSnapshot):
                if is_running:
                    self._snapshots.start_upload(effect.to, effect.message, now)
            elif isinstance(effect, core.ConfigurationChanged):
                self._addresses.configure(effect, self.server.membership.index)
            else:
                assert_never(effect)
        self._collect_results()

    def _collect_results(self) -> None:
        if results := list(self._driver.results()):
            self._translate(results)
        if self._reported_leader is not None:
            self._report_leader(self._reported_leader)

    def _report_leader(self, reported: LeaderChanged) -> None:
        is_running = self._driver.halted is None
        leader, term = self.server.leader if is_running else None, self.server.current_term
        if leader != reported.leader or (leader is not None and term != reported.term):
            self._reported_leader = LeaderChanged(leader, term)
            # Halt stays the last result.
            self._results.insert(len(self._results) - (not is_running), self._reported_leader)

    def _translate(self, results: list[DriverResult]) -> None:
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
                assert result.snapshot == self.server.snapshot, "results are collected every step"
                data, index = self._snapshots.data, result.snapshot.id.index
                if isinstance(data, SnapshotFile):
                    self._snapshots.restoring.append(data)
                    self._results.append(RestoreSnapshot(data, index))
                else:
                    self._results.append(RestoreState(data, index))
            else:
                if isinstance(result, core.Halt):
                    self._snapshots.close()
                self._results.append(result)

    def _send(self, to: NodeId, body: Body) -> None:
        # No peer may see a boot number before it is durable (O6).
        if self._is_boot_durable and (addresses := self._addresses.of(to)):
            data = self._encoder.encode(to, self._addresses.own, body)
            for address in addresses:
                self._outgoing.append((address, data))
