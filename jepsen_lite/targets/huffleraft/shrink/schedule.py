"""Execute a recorded schedule of faults and operations.

Elections depend on tiny differences in timing, so a replay soon has different leaders than the
recording. Suppose that a fault hit the leader n1 in the recording, but n3 is the leader in the
replay. The fault is then applied to n3, and the two nodes swap roles in all later steps.
"""

from __future__ import annotations

import asyncio
from itertools import groupby
from pathlib import Path
from typing import Any

import msgspec

from jepsen_lite.nemeses.faults import AnyAction, MemberChange
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.clients.pinned import PinnedClient
from jepsen_lite.targets.huffleraft.nemeses.inject import injected
from jepsen_lite.targets.huffleraft.nemeses.member_changes import (
    can_cut_during_removal,
    change_members,
)
from jepsen_lite.targets.huffleraft.nemeses.policy import LEADER_SECONDS
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.run_checks.run_data import STEPS
from jepsen_lite.targets.huffleraft.schedule import RunContext, Schedule
from jepsen_lite.targets.huffleraft.shrink.steps import Step, TimedFault, TimedOperation
from jepsen_lite.targets.huffleraft.workload.places import RoamingSource, process_count
from jepsen_lite.workload.clients.request import Client
from jepsen_lite.workload.generators import Reader
from jepsen_lite.workload.processes import Process


def recorded(plan: Plan, folder: Path) -> Schedule:
    """Return a schedule that replays the steps stored in *folder*."""
    steps = msgspec.json.decode((folder / STEPS).read_bytes(), type=list[Step])

    async def run(context: RunContext) -> None:
        await _Replay(context).run(steps)

    clients = [step.client + 1 for step in steps if isinstance(step, TimedOperation)]
    return Schedule(max([process_count(plan.nodes + 1), *clients]), run)


class _Replay:
    """Runs each recorded fault and client operation at its recorded time."""

    def __init__(self, context: RunContext) -> None:
        self._context = context
        self._cluster = context.cluster
        self._begin = asyncio.get_running_loop().time()
        self._roles: dict[str, str] = {}
        """Maps a node id in the recording to the node that stands in for it in the replay.

        A node that is not listed keeps its own role.
        """
        self._changing = asyncio.Lock()
        mixed = context.mixed
        self._during_cut = can_cut_during_removal(mixed.fault_choice().kinds, mixed.plan.nodes)

    async def run(self, steps: list[Step]) -> None:
        """Run all *steps*, and return when the last one has finished."""
        leaders = [step.leader for step in steps if isinstance(step, TimedFault) and step.leader]
        # Map the first leader of the recording to the current leader before any step runs. Clients
        # then send their requests to the right node from the start.
        for leader in leaders[:1]:
            self._map_to_leader(leader)
        operations = [step for step in steps if isinstance(step, TimedOperation)]
        operations.sort(key=lambda step: (step.client, step.begin))
        async with asyncio.TaskGroup() as tasks:
            for step in steps:
                if isinstance(step, TimedFault):
                    tasks.create_task(self._inject(step))
            for client, own in groupby(operations, lambda step: step.client):
                tasks.create_task(self._run_client(client, list(own)))

    async def _sleep_until(self, begin: float) -> None:
        await asyncio.sleep(self._begin + begin - asyncio.get_running_loop().time())

    async def _inject(self, step: TimedFault) -> None:
        await self._sleep_until(step.begin)
        if step.leader is not None:
            await self._cluster.has_leader(LEADER_SECONDS)
            self._map_to_leader(step.leader)
        fault = self._map_nodes(step.fault, AnyAction)
        node = getattr(fault, "node", None)
        if node is not None and node not in self._cluster.nodes:
            return  # this node never joined in the replay
        journal = self._context.journal
        if isinstance(fault, MemberChange):
            async with self._changing:
                members = self._context.members
                record = await change_members(
                    fault, members, journal, kind=step.kind, during_cut=self._during_cut
                )
            if step.joined is not None and record.bit.joined is not None:
                self._roles[step.joined] = record.bit.joined
            return
        rng = derive_rng(self._context.mixed.plan.seed, step.kind)
        target = self._map_nodes(step.target, tuple[str, ...])
        late = self._map_nodes(step.keep_down, tuple[str, ...])
        async with injected(
            fault,
            self._cluster,
            journal,
            kind=step.kind,
            dice=rng,
            target=target,
            keep_down=late,
            part_of=step.part_of,
        ):
            await asyncio.sleep(step.seconds)

    async def _run_client(self, number: int, operations: list[TimedOperation]) -> None:
        """Run the *operations* of client *number* in order."""
        rng = derive_rng(self._context.mixed.plan.seed, "client", str(number))
        addresses = self._cluster.addresses
        roaming = RoamingSource(addresses, rng)
        process: Process | None = None
        for step in operations:
            await self._sleep_until(step.begin)
            node = self._map_nodes(step.node, str | None)
            client: Client | None = None if process is None else process.client
            if node is None:
                client = roaming.current()
            elif node not in addresses:
                continue
            elif client is None or client.node != node:
                client = PinnedClient(node, addresses, rolls=rng)
            assert client is not None, "a roaming client is always available"
            if process is None or process.client is not client:
                if process is not None:
                    number = process.number
                    await process.client.close()
                process = Process(number, client, Reader(rng), self._context.recorder)
            await process.ask(step.request)
        if process is not None:
            await process.client.close()

    def _map_to_leader(self, recorded: str) -> None:
        """Let the current leader play the part that the node ``recorded`` had in the recording.

        The node that played that part until now takes over the leader's previous part.
        """
        leader, current = self._cluster.leader(), self._roles.get(recorded, recorded)
        if leader is not None and leader != current:
            other = next((one for one, now in self._roles.items() if now == leader), leader)
            self._roles |= {recorded: leader, other: current}

    def _map_nodes(self, recorded: Any, kind: Any) -> Any:
        """Return a copy of the value *recorded*, with each node id replaced by its stand-in's id.

        *kind* is the type of the value.
        """

        def renamed(value: Any) -> Any:
            match value:
                case str():
                    return self._roles.get(value, value)
                case dict():
                    return {name: renamed(inner) for name, inner in value.items()}
                case list() | tuple():
                    return [renamed(inner) for inner in value]
                case _:
                    return value

        return msgspec.convert(renamed(msgspec.to_builtins(recorded)), kind)
