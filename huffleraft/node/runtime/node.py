"""A running node: the Raft core connected to storage, a network, a clock and a state machine.

A single task owns the core's state, a `Server` value, and runs the main loop. The task sleeps until
there is work. One iteration then handles all pending work:

- expired timers;
- completed disk writes;
- messages from peers;
- new client requests, which the core receives as one batch.

Under load, iterations take longer and batches grow. The node holds a request back for batching only
if the request would have to wait for a replication round anyway (see `requests.batching`).

Anything that has to wait runs in a helper task. The log writer waits for the disk, and the applier
waits for the state machine. The alarm waits for the next deadline, and snapshot transfers wait for
peers. Clients and the network only append to queues and wake the main loop.
"""

from __future__ import annotations

import logging
from dataclasses import replace

import anyio
from anyio.abc import TaskGroup, TaskStatus

from huffleraft.core import Follower, Limits, Log, LogIndex, NodeId, Server
from huffleraft.driver import DiskImage, Driver, Timing
from huffleraft.driver.gate import Gate
from huffleraft.driver.history import History, Leaderships
from huffleraft.driver.promises import promise_of
from huffleraft.errors import HuffleraftError, MemberRemoved, Stopping
from huffleraft.errors.requests import InternalError
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.codec.peer_messages import PeerMessage
from huffleraft.node.ports import (
    Clock,
    Dice,
    Network,
    Recovered,
    Snapshots,
    StateMachine,
    Storage,
)
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.departure import Departure
from huffleraft.node.runtime.halts import refusal_after
from huffleraft.node.runtime.handover import hand_over_while_diverged
from huffleraft.node.runtime.listeners import Listeners
from huffleraft.node.runtime.main_loop import MainLoop
from huffleraft.node.runtime.report import Report
from huffleraft.node.runtime.requests.api import RequestApi
from huffleraft.node.runtime.requests.leadership import Leadership
from huffleraft.node.runtime.state_check.saving import DifferenceStore, keep_saved
from huffleraft.node.runtime.step_log import Observer, StepLog
from huffleraft.node.runtime.wakeup import Wakeup
from huffleraft.node.settings import NodeSettings

_log = logging.getLogger("huffleraft.node")

_DRAIN_SECONDS = 1.0
"""How many seconds a node waits for its queued replies to be delivered, when it stops or halts."""


def _timing(settings: NodeSettings) -> Timing:
    return Timing(
        heartbeat=settings.heartbeat,
        election_min=settings.election_min,
        election_max=settings.election_max,
        clock_drift=settings.clock_drift,
    )


def _limits(settings: NodeSettings) -> Limits:
    return replace(settings.limits, lease=settings.lease_reads)


def promise_for(settings: NodeSettings) -> float:
    """Return for how many seconds a node with these *settings* promises not to vote."""
    return promise_of(_timing(settings), _limits(settings))


class Node:
    """Runs one Raft server.

    The network delivers messages to the node, which implements `Inbox`. Clients make their requests
    through `api`. If *observe* is given, it is called after every step of the core. Without
    *differences*, the node forgets at a restart which members' states differ. Without the *gate* of
    a TCP network, it records no identities.

    Raises ValueError if the *recovered* state is inconsistent.
    """

    def __init__(
        self,
        recovered: Recovered,
        *,
        storage: Storage,
        snapshots: Snapshots,
        machine: StateMachine,
        network: Network,
        clock: Clock,
        dice: Dice,
        settings: NodeSettings,
        observe: Observer | None = None,
        differences: DifferenceStore | None = None,
        gate: Gate | None = None,
    ) -> None:
        log = Log(recovered.base, recovered.entries)
        self._steps = StepLog(observe)
        driver = Driver(
            DiskImage(
                recovered.node_id,
                recovered.boot,
                recovered.vote,
                recovered.snapshot,
                log,
                promise=recovered.promise,
            ),
            clock.now(),
            last_applied=recovered.last_applied,
            timing=_timing(settings),
            limits=_limits(settings),
            uniform=dice,
            observer=self._steps,
            max_held=settings.sends_held,
        )
        self._promises = driver.promises
        self._promises.assumes_equal_timing = False
        self.promise = promise_for(settings)
        self.has_shorter_promise = self.promise < recovered.promise
        self.promised_until = driver.promised_until
        """When the promises of earlier starts expire, on the clock of `now`."""
        self._gate = gate
        self._context = context = Context(
            server=driver.server,
            machine=machine,
            network=network,
            clock=clock,
            settings=settings,
            wakeup=Wakeup(),
            unheard=gate.unheard if gate else set(),
            known_differences=differences.saved if differences else (),
        )
        self._differences = differences
        self._loop = loop = MainLoop(
            context,
            driver,
            storage=storage,
            snapshots=snapshots,
            gate=gate,
            history=recovered.history,
        )
        self.report = Report(context, loop, self._steps, gate)
        self._leadership = Leadership(context, loop.requests)
        self.api = RequestApi(context, loop.requests, loop.queue, loop.reads, self._leadership)
        self.on_apply = loop.applier.listeners
        """Notified when the state machine has changed, and when the node closes."""
        self.on_change = Listeners()
        """Notified like `on_apply`, and also after each iteration of the main loop."""
        self.on_apply.add(self.on_change.notify)
        self._tasks: TaskGroup | None = None
        self._stop_requested = False
        self._failure: HuffleraftError | None = None
        self._has_ended = False  # cheaper to read than the event
        self._ended = anyio.Event()

    # The state. `report` has the counters and the problems.

    @property
    def server(self) -> Server:
        """The state of the Raft core after its latest step.

        A node that has halted, or has stopped as the leader, is a follower that knows no leader.
        """
        server = self._context.server
        if self._failure is not None or (self._has_ended and server.leader == server.id):
            return replace(server, role=Follower())
        return server

    @property
    def applied(self) -> LogIndex:
        """The index of the last entry that the state machine has applied."""
        return self._context.machine.last_applied

    @property
    def history(self) -> History:
        """The leaderships of the log, which are known only with a gate, and its commit index."""
        return self._gate.keeper.history if self._gate else History(self.server.commit_index)

    @property
    def leaders_table(self) -> Leaderships:
        """The leaderships in the log of the latest leader, which may be this node."""
        if self._gate is None or self.server.leader == self.server.id:
            return self.history.leaderships
        return self._gate.keeper.from_leader

    def now(self) -> float:
        """Return the current time in seconds, on the clock that the node uses for deadlines."""
        return self._context.clock.now()

    @property
    def has_caught_up(self) -> bool:
        """Whether the node has applied the log up to `StepLog.first_commit`."""
        target = self._steps.first_commit
        return target is not None and self.applied >= target

    @property
    def supported_at(self) -> float | None:
        """When this leader last heard from a quorum whose connections have not closed since."""
        contact, reaches = self._loop.reads.contact, self._context.network.reaches
        return contact.quorum_heard(
            self.server, self.now(), lambda peer: reaches(peer) and not contact.is_lost(peer)
        )

    @property
    def closed(self) -> HuffleraftError | None:
        """The error with which the node rejects new requests, or None while it accepts them."""
        return self._loop.requests.closed

    @property
    def failure(self) -> HuffleraftError | None:
        """The error that made the node exit on its own. It is None after a normal `stop`."""
        return self._failure

    async def leader_known(self) -> None:
        """Wait until this node knows a leader. Raise Stopping or Halted if it shuts down first."""
        self.api.require_own_loop()
        await self._leadership.known()

    def require_open(self) -> None:
        """Raise Stopping or Halted if the node no longer accepts requests."""
        self._loop.requests.require_open()

    async def take_snapshot(self) -> LogIndex:
        """Take a snapshot now, and return the last index that it includes.

        The log is then compacted as far as the configured limits allow. Raises Stopping, Halted,
        StorageFull or StorageFailed.
        """
        self.require_open()
        index = await self._loop.transfers.take_snapshot()
        _log.info("took a snapshot up to index %d on request", index)
        return index

    def release_copy(self) -> bool:
        """Give up the snapshot data kept for peers, or return False if a transfer needs it."""
        self.require_open()
        return self._loop.transfers.release_copy()

    # The Inbox protocol, which the network calls.

    def receive(self, source: NodeId, message: PeerMessage) -> None:
        """Queue a peer's message for the main loop, or drop it if the queue is full."""
        self._loop.receive(source, message)

    def peer_promised(self, peer: NodeId, seconds: float) -> None:
        """Record for how long *peer* refuses to vote after it has heard from a leader."""
        self._promises.note(peer, seconds, self.now())

    def link_lost(self, peer: NodeId) -> None:
        """Handle a lost connection to *peer* by failing the work that depends on that peer."""
        self._loop.link_lost(peer)
        self._leadership.link_lost()

    @property
    def is_empty(self) -> bool:
        """Whether this node's log has never held an entry."""
        return self.server.log.last_index == 0

    @property
    def has_old_calls(self) -> bool:
        """See `Inbox.has_old_calls`."""
        return self._context.has_old_calls(NEWEST)

    @property
    def level(self) -> int:
        """The cluster version.

        A new version takes effect as soon as its entry is in the log, even before it is committed.
        """
        return self.server.configuration.level

    def has_left(self, node: NodeId) -> bool:
        """Return whether *node* was removed from the cluster."""
        return node in self._context.machine.removed_members

    def told_to_leave(self) -> None:
        """Shut down, because a peer has reported that this node was removed from the cluster."""
        self.end_because(MemberRemoved(self.server.id))

    def reject_requests(self, error: HuffleraftError) -> None:
        """Make every new request fail with *error*."""
        self._loop.requests.close(error)

    def end_because(self, error: HuffleraftError) -> None:
        """Make `run` exit by raising *error*. If called more than once, the first error wins."""
        self._loop.exit_with(error)

    # Starting and stopping.

    async def run(self, *, task_status: TaskStatus[None] = anyio.TASK_STATUS_IGNORED) -> None:
        """Run the node until `stop` is called, the node halts, or it is removed from the cluster.

        Raises StorageFailed, Halted, EntriesLost, MemberRemoved, or the argument of `end_because`.
        Every pending request has been answered by the time this method exits.
        """
        loop = self._loop
        try:
            async with anyio.create_task_group() as self._tasks:
                self._tasks.start_soon(loop.writer.run, name="log writer")
                self._tasks.start_soon(loop.applier.run, name="applier")
                self._tasks.start_soon(loop.alarm.run, name="alarm")
                loop.transfers.start(self._tasks)
                loop.reads.start(self._tasks)
                self._start_state_check(self._tasks)
                loop.begin()
                task_status.started()
                await self._run_main_loop()
                self._log_halt()
                loop.finish(self._refusal())
                with anyio.move_on_after(_DRAIN_SECONDS):
                    await loop.applier.drained()
                self._tasks.cancel_scope.cancel()
        finally:
            self._end()
        if self._failure is not None:
            raise self._failure

    def _start_state_check(self, tasks: TaskGroup) -> None:
        context = self._context
        self._loop.state_check.start(tasks)
        tasks.start_soon(self._loop.upgrade_check.run, name="upgrade check")
        tasks.start_soon(hand_over_while_diverged, context, self.api, name="handover")
        if self._differences is not None:
            retry = context.settings.storage_retry
            tasks.start_soon(keep_saved, context.findings, self._differences, retry, name="saving")

    async def stop(self) -> None:
        """Shut down gracefully, and wait for `run` to exit.

        The node rejects new requests. If it is the leader, it transfers leadership. It then lets
        the requests in flight finish. Requests that are still pending after 60% of `stop_timeout`
        fail.
        """
        requests = self._loop.requests
        if requests.closed is None:
            requests.close(Stopping())
            self._leadership.wake()
            self.on_apply.notify()
        if self._tasks is None:
            return
        with anyio.move_on_after(0.6 * self._context.settings.stop_timeout):
            await Departure(self._context, self._loop, self._leadership, self.api).run()
        self._stop_requested = True
        self._context.wakeup.set()
        await self._ended.wait()

    async def _run_main_loop(self) -> None:
        while self._failure is None and not self._stop_requested:
            await self._context.wakeup.wait()
            try:
                self._failure = self._loop.run_once()
                self._leadership.after_iteration()
                self.on_change.notify()
            except Exception as error:  # noqa: BLE001  # any error here is a bug in the node
                # After a broken invariant or another bug, it is not safe to continue.
                _log.critical("%s halts on an internal error", self.server.id, exc_info=error)
                self._failure = InternalError(f"{type(error).__name__}: {error}")
                self._loop.requests.abandon("the node halted on an internal error")

    def _log_halt(self) -> None:
        if self._failure is not None:
            level = logging.WARNING if isinstance(self._failure, MemberRemoved) else logging.ERROR
            _log.log(level, "%s has halted: %s", self.server.id, self._failure)

    def _refusal(self) -> HuffleraftError:
        return Stopping() if self._failure is None else refusal_after(self._failure)

    def _end(self) -> None:
        self._has_ended = True
        requests = self._loop.requests
        requests.close(self._refusal())
        requests.abandon("the node stopped before the request finished")
        self._leadership.end()
        self.on_apply.notify()
        self._ended.set()
