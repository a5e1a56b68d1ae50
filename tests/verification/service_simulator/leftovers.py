"""Checks that an idle node has no backlog, and that a closed one leaves nothing behind."""

import asyncio

from huffleraft.client.locking.queue import waiters
from tests.verification.node_simulator.quiet import collections_in

_IDLE_SECONDS = 8
_ROWS_MAX = 16
"""A table of an idle node has at most a row for each member that there ever was."""


class Leftovers:
    def __init__(self, world):
        self._world = world
        self._closing = {}
        self._checked = set()
        world.checks.append(self._check_closed)
        world.cluster.on_closing.append(self._note_waiters)

    def _note_waiters(self, process):
        if not self._world.place.has_class:
            self._world.spawn(self._check_queues(process, waiters(process.api._locks._state)))

    async def _check_queues(self, process, waiting):
        """Check that the closing node takes its waiters out of the queues of locks."""
        world, began = self._world, self._world.now
        await process.gone.wait()
        leader, is_near = world.cluster.leader, world.place.round_trip < 0.03 * world.place.pace
        if leader and is_near and world.conditions.no_fault(began):
            for key, lease in waiting:
                is_left = not leader.process.api._opened.machine.leases.get(lease)
                is_granted = any(one.lease == lease for one in world.log.versions[key])
                text = f"the closed {process.name} still waits for {key}"
                world.require(is_left or is_granted, "closes-cleanly", text)

    def _check_closed(self):
        world = self._world
        for life, process in world.cluster.processes.items():
            if process.stays or process.is_dead or process in self._checked:
                continue
            awake = world.conditions.ended(("frozen", life))
            if process.is_open and process.close.is_set():
                began = max(awake, self._closing.setdefault(process, world.now))
                is_late = world.now - began > 1.1 * world.place.timeout + 2 * world.place.prompt
                world.require(not is_late, "closes-cleanly", f"{process.name} is still stopping")
            elif world.now > max(awake, process.ended) + world.place.ttl + world.place.timeout:
                self._checked.add(process)
                left = [task.get_coro() for task in process.tasks if not task.done()]
                left += [f"a socket on port {socket.port}" for socket in life.sockets]
                world.require(not left, "closes-cleanly", f"the closed {process.name} has {left}")

    async def check_idle(self):
        """Call this once all callers have stopped."""
        world = self._world
        deadline = world.now + _IDLE_SECONDS * world.place.pace
        for member in world.cluster.open:
            while (left := _backlog(member.process.api)) and world.now < deadline:
                await world.sleep(0.07)
            world.require(not left, "no-backlog", f"the idle {member.id} still has {left}")
            diverged = member.process.api._node.findings.diverged
            world.require(not diverged, "right-result", f"the states of {diverged} differ")

    async def close_all(self):
        """Stop the whole cluster at once, and wait until every process has been checked."""
        world = self._world
        processes = world.cluster.processes.values()
        world.checks[:] = [self._check_closed]  # nothing else is promised without a cluster
        await asyncio.gather(*map(world.cluster.stop, world.cluster.running))
        while not all(one.is_dead or one in self._checked for one in processes):
            await world.sleep(1)


def _backlog(api):
    node, loop = api._node, api._node._loop
    sizes = {
        "open requests": len(loop.requests),
        "bytes of waiting commands": loop.queue._command_bytes,
        "entries to apply": node.server.log.last_index - node.applied,
        "flushes held back": loop.writer._flushes_held,
        "borrowed snapshots": loop.transfers._copies._borrowers,
        "listeners": len(node.on_change._listeners) + len(node.on_apply._listeners) - 1,
        "waiting calls": len(api._closing._waits),
        "watches": len(getattr(api._opened.machine, "watches", None) or ()),
        "a full disk": node.disk_full,
    }
    for name, held in collections_in(loop, "node", {id(node._context)}):
        if not isinstance(held, dict | set) or len(held) > _ROWS_MAX:
            sizes[name] = len(held)
    return {name: size for name, size in sizes.items() if size}
