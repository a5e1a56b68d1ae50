"""Run an opened node and its listener for the duration of the caller's `async with` block.

The node's tasks have their own task group. An exception from the body of the block propagates
unchanged, without being wrapped in an exception group. If the node fails, the body is cancelled,
and the node's error is raised when the block exits.
"""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

import anyio
from anyio.abc import SocketListener, TaskGroup, TaskStatus

from huffleraft.codec.levels import IDENTITIES_OFF, IDENTITIES_SINCE
from huffleraft.errors import HuffleraftError, MemberRefused, MemberRemoved
from huffleraft.http.access import Access
from huffleraft.http.server.listener import Listener
from huffleraft.kv.state_machine import KvStateMachine
from huffleraft.raftstore.lifecycle.joining import Joining
from huffleraft.raftstore.lifecycle.lease_expiry import expire_leases
from huffleraft.raftstore.lifecycle.listed_peers import watch_listed_peers
from huffleraft.raftstore.lifecycle.marks import leave_mark
from huffleraft.raftstore.lifecycle.promise import lower_promise
from huffleraft.runtime.node import Node
from huffleraft.service.parts import OpenedNode
from huffleraft.service.service import Service

_log = logging.getLogger("huffleraft.node")

_GRACE = 0.8
"""The fraction of `stop_timeout` that a stopping node allows for sending its last responses."""

_GRACE_AFTER_FAILURE = 0.2
"""The same fraction for a node that has failed. It is smaller, because no request can complete."""


@asynccontextmanager
async def running(
    opened: OpenedNode,
    access: Access | None,
    joining: Joining | None,
    before_stop: Callable[[], Awaitable[None]],
) -> AsyncIterator[Callable[[], Awaitable[None]]]:
    """Run *opened* for the duration of the block, then stop it gracefully and close it.

    If *joining* is given, it runs in the background. *before_stop* is awaited just before the node
    stops. The context manager yields a function that closes the node early.

    If the block raises an exception, that exception propagates. Otherwise, if the node stopped on
    its own, leaving the block raises the node's error: StorageFailed, Halted, EntriesLost,
    MemberRemoved or MemberRefused.
    """
    raised: BaseException | None = None
    listener = None
    if opened.network is not None:
        listener = Listener(
            Service(opened),
            opened.network.serve_peer,
            credentials=opened.credentials,
            access=access,
        )
    tasks_ended, is_closed = anyio.Event(), False

    async def close_early() -> None:
        nonlocal is_closed
        is_closed = True
        with anyio.CancelScope(shield=True):
            await _stop(opened, listener, before_stop)
            tasks.cancel_scope.cancel()
            await tasks_ended.wait()
            await opened.close()
        if opened.node.failure is not None:
            raise opened.node.failure

    try:
        async with anyio.create_task_group() as block:
            tasks: TaskGroup = await block.start(_hold_tasks, tasks_ended)
            try:
                await _start(opened, access, listener, tasks, block.cancel_scope)
                if joining is not None:
                    tasks.start_soon(_join, opened.node, joining, name="joining")
                yield close_early
            except anyio.get_cancelled_exc_class():
                raise
            except BaseException as error:  # noqa: BLE001  # re-raised outside the task group
                raised = error
            finally:
                if not is_closed:
                    with anyio.CancelScope(shield=True):
                        await _stop(opened, listener, before_stop)
                block.cancel_scope.cancel()
    finally:
        if not is_closed:
            with anyio.CancelScope(shield=True):
                await opened.close()
    if not is_closed:
        raised = raised or opened.node.failure
    if raised is not None:
        raise raised


async def _hold_tasks(ended: anyio.Event, *, task_status: TaskStatus[TaskGroup]) -> None:
    """Host the node's task group, so that it can be cancelled without cancelling the caller."""
    try:
        async with anyio.create_task_group() as tasks:
            task_status.started(tasks)
            await anyio.sleep_forever()
    finally:
        ended.set()


async def _start(
    opened: OpenedNode,
    access: Access | None,
    listener: Listener | None,
    tasks: TaskGroup,
    block: anyio.CancelScope,
) -> None:
    node = opened.node
    if node.level < IDENTITIES_SINCE and not node.is_empty:
        _log.warning("%s", IDENTITIES_OFF)
    if opened.hub is not None:
        opened.hub.attach(node.server.id, node)
    if opened.network is not None:
        await tasks.start(opened.network.run, node)
    await tasks.start(_run_node, opened, listener, block)
    if listener is not None and opened.listening is not None:
        await tasks.start(listener.serve, await SocketListener.from_socket(opened.listening))
    if opened.credentials is not None and listener is not None and opened.network is not None:
        renewals = (opened.network.renew_links, listener.close_after_responses)
        tasks.start_soon(opened.credentials.run, renewals, name="certificates")
    if opened.network is not None:
        tasks.start_soon(watch_listed_peers, opened, opened.network, name="listed peers")
    if node.has_shorter_promise:
        tasks.start_soon(lower_promise, opened, name="promise")
    if access is not None:
        tasks.start_soon(access.run, name="access file")
    if isinstance(opened.machine, KvStateMachine):
        drift = opened.settings.clock_drift
        tasks.start_soon(expire_leases, node, opened.machine, drift, name="leases")


async def _join(node: Node, joining: Joining) -> None:
    try:
        await joining.run()
    except (MemberRefused, MemberRemoved) as refusal:
        node.end_because(refusal)


async def _run_node(
    opened: OpenedNode,
    listener: Listener | None,
    block: anyio.CancelScope,
    *,
    task_status: TaskStatus[None] = anyio.TASK_STATUS_IGNORED,
) -> None:
    try:
        try:
            await opened.node.run(task_status=task_status)
        finally:
            leave_mark(opened)
    except HuffleraftError:
        # The error is kept in `Node.failure`. Give clients a moment to receive the node's last
        # responses, then cancel everything else.
        if listener is not None:
            await listener.stop(_GRACE_AFTER_FAILURE * opened.settings.stop_timeout)
        block.cancel()


async def _stop(
    opened: OpenedNode, listener: Listener | None, before_stop: Callable[[], Awaitable[None]]
) -> None:
    """Stop the node and its listener concurrently. Requests in flight complete or fail."""
    with anyio.move_on_after(opened.settings.stop_timeout):
        await before_stop()
        async with anyio.create_task_group() as stops:
            if listener is not None:
                stops.start_soon(listener.stop, _GRACE * opened.settings.stop_timeout)
            stops.start_soon(opened.node.stop)
    if opened.hub is not None:
        opened.hub.detach(opened.server.id)
