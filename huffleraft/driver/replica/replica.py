"""`Replica` is a complete cluster member. Its disk and network interfaces use only bytes."""

from __future__ import annotations

import itertools
import random
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final, assert_never

from huffleraft import core
from huffleraft.core import Limits, LogIndex, NodeId, Ref, Server
from huffleraft.driver.disk import DiskImage, check_text
from huffleraft.driver.driver import Driver, Observer, drain
from huffleraft.driver.errors import DecodeError, ObligationError
from huffleraft.driver.identity import NewIdentity, random_identity
from huffleraft.driver.loss import mark_for
from huffleraft.driver.replica.journal import decode_journal
from huffleraft.driver.replica.journal_writer import JournalWriter, Write
from huffleraft.driver.replica.member_changes import MemberChange
from huffleraft.driver.replica.packets import (
    SNAPSHOT_BYTES_MAX,
    Body,
    ChunkReceived,
    Greeting,
    SnapshotChunk,
    decode_packet,
)
from huffleraft.driver.replica.peers import Peers
from huffleraft.driver.replica.requests import Requests
from huffleraft.driver.replica.results import Result, Results
from huffleraft.driver.replica.signs_of_life import SignsOfLife
from huffleraft.driver.replica.snapshots.drafts import check_source, close
from huffleraft.driver.replica.snapshots.file_store import FileStore
from huffleraft.driver.replica.snapshots.leftovers import ADVICE
from huffleraft.driver.replica.snapshots.snapshot_tasks import SnapshotTask
from huffleraft.driver.replica.snapshots.snapshots import Snapshots
from huffleraft.driver.timers import NEVER, Timing, Uniform, seconds_until

_FROM_LEADER: Final = (core.AppendEntriesRequest, core.InstallSnapshotRequest)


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
    - *new_identity* returns the random numbers that identify clusters, storages and starts. Replace
      it only in a simulation, with a function that never repeats a number.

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
        new_identity: NewIdentity = random_identity,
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
        if last_applied > disk.log.last_index:
            raise ValueError(
                f"the state machine has applied up to {last_applied}, but the log holds "
                f"{disk.log.first_index}..{disk.log.last_index}, so the journal was lost or is "
                f"older than the state machine's data; {ADVICE}"
            )
        disk = replace(disk, storage=disk.storage or new_identity())
        self._driver = driver = Driver(
            disk.next_boot(),
            now,
            last_applied=last_applied,
            timing=timing,
            limits=limits,
            uniform=uniform,
            observer=observer,
        )
        self._cluster, self._refs = cluster, itertools.count(1)
        self._peers = peers = Peers(driver, disk, address, new_identity)
        self._gate = peers.gate
        self._gate.await_initial_members()
        self._results = Results(driver, last_applied, leader_changes=leader_changes)
        self._requests = Requests(driver, self._gate.storages, new_identity)
        self._journal = JournalWriter(driver, self._gate.keeper, disk.promise)
        self._gate.protect(disk.dispute, self._journal.store_dispute)
        self._signs_of_life = SignsOfLife(driver.timing)
        self._store = FileStore(self.server.boot, self._results.append) if snapshot_files else None
        self._snapshots = Snapshots(driver, disk, self._store, peers.send, is_new=not journal)
        # A conformance Recorder also needs to see the calls that might not cause a step.
        self._note_call: Callable[[str], None] = getattr(observer, "replica_called", lambda _: None)
        self._note_call("__init__")
        if disk.mark and disk.mark.applies_to(disk.storage, disk.log):
            driver.handle(core.StopRequested(disk.mark.explain(node_id), disk.mark.cause), now)
        self._collect(now)

    @property
    def server(self) -> Server:
        """The core's state, which includes `role`, `leader`, `configuration` and `log`."""
        return self._driver.server

    @property
    def applied(self) -> LogIndex:
        """The state machine's index, which is the last index that `results` yielded or skipped."""
        return self._results.applied

    @property
    def refused_peers(self) -> dict[NodeId, str]:
        """The peers whose packets this member has lately refused, each with the reason to log."""
        return self._gate.refused

    @property
    def unheard(self) -> tuple[NodeId, ...]:
        """The initial members that a new cluster still waits for. Until then, it has no leader."""
        return tuple(sorted(self._gate.unheard))

    @property
    def promised_until(self) -> float:
        """When the promises of earlier starts end. Until then, this member does not vote."""
        return self._driver.promised_until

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
        now: float,
        *,
        add: Mapping[NodeId, str] | None = None,
        promote: Collection[NodeId] = (),
        demote: Collection[NodeId] = (),
        remove: Collection[NodeId] = (),
        force: bool = False,
    ) -> Ref:
        """Request one change of the named members. All others stay, so it is safe to repeat.

        - *add* maps ids to addresses. A new member becomes a learner, and a present one only
          gets that address.
        - *promote* makes learners voters, once they have caught up. *demote* does the opposite.
        - *remove* takes voters or learners out for good.
        - *force* allows a change after which the responding members might not be a quorum.
        """
        change = MemberChange({} if add is None else add, promote, demote, remove, force)
        ref = next(self._refs)
        return self._request((ref,), change.request(self.server.configuration, ref), now)

    def transfer_leadership(self, to: NodeId | None, now: float) -> Ref:
        """Request a leadership transfer to the voter *to*. None means the most up-to-date voter."""
        ref = next(self._refs)
        return self._request((ref,), core.TransferRequested(ref, to), now)

    # Other input.

    def receive(self, data: bytes, now: float) -> None:
        """Handle one packet from a peer.

        Raises DecodeError, and leaves the server as it is, if the packet is malformed, is meant for
        another server, or comes from a peer that is refused (see `refused_peers`).
        """
        packet = decode_packet(data)
        if packet.to != self.server.id:
            raise DecodeError(packet.explain_misdirection(self.server.id, self._cluster))
        body = packet.body
        if isinstance(body, SnapshotChunk):
            self._check_size(body.size, DecodeError)
        # Until its files are ready, the member could store neither an entry nor a mark.
        if not self._begin(now) or (self._store and not self._store.is_ready):
            return
        if self._peers.admit(packet, now):
            self._deliver(body, now)
        self._collect(now)

    def _deliver(self, body: Body, now: float) -> None:
        if isinstance(body, Greeting) or self._gate.unheard:
            return
        driver, message = self._driver, body.request if type(body) is SnapshotChunk else body
        if isinstance(message, _FROM_LEADER) and not self._gate.accepts(message):
            return
        if isinstance(body, SnapshotChunk):
            self._snapshots.receive_chunk(body, now)
        elif isinstance(body, ChunkReceived):
            self._snapshots.receive_ack(body, now)
        else:
            if self._signs_of_life.is_busy and (repeated := self._signs_of_life.answer(body, now)):
                self._peers.send(body.source, repeated)
            if (sign := self._snapshots.sign_of_life()) and body.source == driver.server.leader:
                self._peers.send(body.source, sign)
            self._driver.handle(core.Received(body), now)
        if driver.halted and (
            mark := mark_for(driver.halt_cause, driver.halted, self.server, body)
        ):
            self._journal.store_mark(mark)

    def tick(self, now: float) -> None:
        """Handle the timers that have expired by *now*. It is harmless to call this early."""
        self._note_call("tick")
        self._tick(now)

    def written(self, write: Write, now: float) -> None:
        """Report that *write* is durable, which means that ``fsync`` has returned."""
        self._journal.check(write)
        self._note_call("written")
        self._tick(now)
        if not self._journal.is_boot_durable and self._driver.halted is None:
            self._peers.start()
        self._journal.finish()
        if write.replaces:
            self._snapshots.image_written()
            self._signs_of_life.finished()
        self._driver.tick(now)
        self._collect(now)

    def write_failed(self, error: object, now: float) -> None:
        """Report that a write failed or that its outcome is unknown. The server halts (W13)."""
        self._fail(error, now)
        if self._journal.pending_mark:
            self._journal.pending_mark = None
            self._results.amend_halt(f"do not restart it, because it could not be marked: {error}")

    def _fail(self, error: object, now: float) -> None:
        self._tick(now)
        if self._driver.halted is None:
            self._driver.handle(core.StorageFailed(str(error)), now)
            self._collect(now)

    def stop(self, now: float) -> None:
        """Shut down. Each pending request gets its `Reply`, and then `results` yields `Halt`.

        It is harmless to call this after the server has halted.
        """
        self._tick(now)
        self._driver.stop(now)
        self._collect(now)

    # Snapshots.

    def take_snapshot(self, data: bytes | Iterable[bytes], now: float, *, index: LogIndex) -> None:
        """Replace a prefix of the log with *data*, which is the state machine's serialized state.

        *data* must reflect exactly the commands up to *index*. That is the index of the last
        command or restore that the state machine had carried out when it was serialized.

        With *snapshot_files*, *data* may also be an iterable of bytes or a binary file. A task
        reads it later, so later commands must not change what it yields. Unless this call raises,
        its `close` method is called in the end, even if the snapshot is not needed.
        """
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
        restore = self._results.restore_in_flight()
        self._tick(now)
        if self._driver.halted is None:
            self._results.finish_restore()
            self._snapshots.restoring.remove(restore.file)
            self._collect(now)

    def restore_failed(self, error: object, now: float) -> None:
        """Report that the last `RestoreSnapshot` could not be carried out. The server halts."""
        index = self._results.restore_in_flight().index
        self._fail(f"the snapshot at index {index} could not be restored: {error}", now)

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
        own = min(self._snapshots.deadline, self._journal.deadline, self._peers.deadline)
        return min(self._driver.deadline, own)

    def timeout(self, now: float) -> float:
        """Return how many seconds (0.001 to 1) the host may wait before it calls `tick`."""
        return seconds_until(self.deadline, now)

    def next_write(self) -> Write | None:
        """Return the next write, or None if there is none or the previous one is in flight (O2).

        A write replaces the journal if it is the first write of a boot or if it includes a
        snapshot. With *snapshot_files*, the first write of a restart waits for `snapshot_tasks`.
        A member that finds evidence of a loss stores it with a last write, before it yields `Halt`.
        """
        if not self._journal.is_boot_durable and self._store and not self._store.is_ready:
            return None
        return self._journal.next_write(self._image, needs_image=self._snapshots.needs_image)

    def _image(self) -> DiskImage:
        self._signs_of_life.is_busy = True
        origin = self._peers.origin
        return replace(
            self._snapshots.image(self._cluster),
            storage=self._gate.storages[self.server.id],
            origin=origin.number,
            imported=origin.imported,
        )

    def outgoing(self) -> Iterator[tuple[str, bytes]]:
        """Yield an (address, packet) pair for each packet that is safe to send (O3).

        The network may lose, repeat or reorder packets, so it is fine to drop one if sending fails.
        """
        return iter(()) if self._journal.pending_mark else drain(self._peers.outgoing)

    def results(self) -> Iterator[Result]:
        """Yield the work for the state machine and its clients. Carry it out in this order (O1).

        Each result is removed as it is yielded, so it is safe to call the replica while iterating.
        """
        if self._driver.halted is not None:
            self._collect_results()  # if a step raised, its Halt is still queued in the driver
        return self._results.take(self._store, self._journal)

    # Delivering events to the driver.

    def _tick(self, now: float) -> None:
        is_due = self.deadline <= now
        self._driver.tick(now)
        if is_due:
            self._collect(now)

    def _begin(self, now: float) -> bool:
        """Handle expired timers before an event. Return whether the server is still running."""
        if self._results.has_yielded_halt:
            halted = self._driver.halted
            raise ObligationError("O7", f"the server has halted ({halted}); stop using it")
        if not (now < self._driver.deadline and now < self._snapshots.deadline):
            self._tick(now)
        return self._driver.halted is None

    def _request(self, refs: Sequence[Ref], event: core.Event, now: float) -> Ref:
        """Deliver the request *event*, which carries *refs*. Return the first of them."""
        self._begin(now)
        self._requests.submit(refs, event, now)
        self._collect(now)
        return refs[0]

    # Translating the driver's output.

    def _collect(self, now: float) -> None:
        if (loss := self._gate.loss) and self._driver.halted is None:
            self._driver.handle(core.StopRequested(loss.explain(self.server.id), loss.cause), now)
            self._journal.store_mark(loss)
        is_running = self._driver.halted is None
        if is_running:
            self._journal.tick(now)
            self._requests.advance(now)
            self._snapshots.tick(now)
        self._collect_results()
        self._peers.refresh(now, is_ready=not self._snapshots.restoring)
        for effect in self._driver.outgoing():
            if isinstance(effect, core.Send):
                self._peers.send(effect.to, message := effect.message)
                if type(message) is core.AppendEntriesResponse and message.success:
                    self._signs_of_life.last = message
            elif isinstance(effect, core.SendSnapshot):
                if is_running:
                    self._snapshots.start_upload(effect.to, effect.message, now)
            elif isinstance(effect, core.ConfigurationChanged):
                self._peers.configure(effect)
            else:
                assert_never(effect)
        if self._gate.loss and is_running:  # a new configuration has revealed it
            self._collect(now)

    def _collect_results(self) -> None:
        self._results.collect(self._snapshots)
        if self._driver.halted is not None:
            self._results.reject(self._requests.abandon())
