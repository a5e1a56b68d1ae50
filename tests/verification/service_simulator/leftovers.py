"""Checks that an idle node has no backlog, and that a closed one leaves nothing behind."""

import asyncio

from tests.verification.service_simulator import excuses, internals
from tests.verification.service_simulator.callers.inspecting import has_same_hash

_IDLE_SECONDS = 8


class LeftoverChecks:
    def __init__(self, world):
        self._world = world
        self._closing = {}
        self._checked = set()

    def start(self):
        self._world.checks.append(self._check_closed)
        self._world.cluster.on_closing.append(self._note_waiters)

    def _note_waiters(self, process):
        if not self._world.environment.has_class:
            self._world.spawn(self._check_queues(process, internals.lock_waiters(process.api)))

    async def _check_queues(self, process, waiting):
        """Check that the closing node takes its waiters out of the queues of locks."""
        world, began = self._world, self._world.now
        await process.gone.wait()
        if not (leader := world.cluster.leader):
            return
        for key, lease in waiting:
            is_left = not internals.state_machine(leader.process.api).leases.get(lease)
            is_granted = any(one.lease == lease for one in world.log.versions[key])
            world.require(
                is_left
                or is_granted
                or excuses.distance_keeps_a_closed_node_in_a_queue(world)
                or excuses.fault_keeps_a_closed_node_in_a_queue(world, process, began),
                "closes-cleanly",
                f"the closed {process.name} still waits for {key}",
            )

    def _check_closed(self):
        world = self._world
        seconds = world.environment.failover_ttl + world.environment.timeout
        for life, process in world.cluster.processes.items():
            if process.stays or process.is_dead or process in self._checked:
                continue
            if process.is_open and process.close.is_set():
                self._check_closes_in_time(process)
            elif world.now > process.ended + seconds:
                left = [task.get_coro() for task in process.tasks if not task.done()]
                left += [f"a socket on port {socket.port}" for socket in life.sockets]
                if left and excuses.process_was_frozen(world, life, world.now - seconds):
                    continue
                self._checked.add(process)
                world.require(not left, "closes-cleanly", f"the closed {process.name} has {left}")

    def _check_closes_in_time(self, process):
        world = self._world
        since = world.now - 1.1 * world.environment.timeout - 2 * world.environment.prompt
        is_in_time = self._closing.setdefault(process, world.now) >= since
        world.require(
            is_in_time or excuses.process_was_frozen(world, process.life, since),
            "closes-cleanly",
            f"{process.name} is still stopping",
        )

    async def check_idle(self):
        """Call this once all callers have stopped."""
        world = self._world
        deadline = world.now + _IDLE_SECONDS * world.environment.pace
        for member in world.cluster.open:
            while (left := internals.work_left(member.process.api)) and world.now < deadline:
                await world.sleep(0.07)
            world.require(not left, "no-backlog", f"the idle {member.id} still has {left}")
            diverged = internals.node(member.process.api).report.findings.diverged
            world.require(not diverged, "right-result", f"the states of {diverged} differ")
        for process in (one.process for one in world.cluster.open):
            status = await world.spawn(process.api.status(hash=True), process.life)
            text = f"the state of {process.name} differs from another at the same index"
            world.require(has_same_hash(world, status), "right-result", text)

    async def close_all(self):
        """Stop the whole cluster at once, and wait until every process has been checked."""
        world = self._world
        processes = world.cluster.processes.values()
        world.checks[:] = [self._check_closed]  # no other deadline holds without a cluster
        await asyncio.gather(*map(world.cluster.stop, world.cluster.running))
        while not all(one.is_dead or one in self._checked for one in processes):
            await world.sleep(1)
