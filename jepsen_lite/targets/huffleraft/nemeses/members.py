"""Track the desired membership of the cluster, and repeat requests until the cluster matches it.

A membership change is always completed, never undone. If faults interrupt a change, the harness
resumes it at the end of the run, once all faults have healed. If the cluster has grown or shrunk,
the harness then restores its original size.
"""

from __future__ import annotations

import asyncio
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from jepsen_lite.machine.cluster.process import State
from jepsen_lite.targets.huffleraft.cluster.node_api import remove_member

if TYPE_CHECKING:
    from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster

RETRY_SECONDS: Final = 0.15


class WantedMembers:
    """The desired membership of *cluster*. Initially, all of the cluster's nodes are desired.

    By the end of the run, the cluster returns to its original `size`. The methods of this class
    must not be called concurrently.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.size = len(cluster.nodes)
        self.wanted = set(cluster.nodes)
        self._reached = set(self.wanted)
        self.left: dict[str, int | None] = {}
        """The exit code of each node that has been removed and has exited."""

    @property
    def is_larger(self) -> bool:
        """Whether the desired membership is larger than the cluster's original size."""
        return len(self.wanted) > self.size

    @property
    def is_reached(self) -> bool:
        """Whether the voters, the leader's configuration and `cluster.nodes` match `wanted`."""
        voters, configuration = self.cluster.voters(), self.cluster.configuration()
        return (
            set(self.cluster.nodes) == self.wanted == set(voters or ())
            and configuration is not None
            and configuration.named == self.wanted
        )

    async def admit(self) -> str:
        """Start a new node that asks to join the cluster, and return the node's ID.

        Also add the ID to `wanted`.
        """
        node = await self.cluster.add()
        self.wanted.add(node)
        return node

    def dismiss(self, node: str) -> None:
        """Mark *node* for removal. `reach` sends the actual request."""
        self.wanted.discard(node)
        self.cluster.let_leave(node)

    async def reach(self) -> None:
        """Repeat membership requests until the cluster matches `wanted`. This never times out."""
        while not self.is_reached:
            if not self.cluster.losing_power.locked():
                await self.cluster.restart(
                    node for node, one in self.cluster.nodes.items() if one.is_still_to_come
                )
            await self._remove_unwanted()
            await asyncio.sleep(RETRY_SECONDS)
        self._reached = set(self.wanted)

    async def back_to_size(self) -> str:
        """Complete any pending membership changes, and restore the cluster's original size.

        Return a description of the steps that were taken.
        """
        actions = []
        if late := sorted(set(self.cluster.nodes) ^ self.wanted):
            actions.append(f"completed the membership change of {', '.join(late)}")
        await self.reach()
        while self.is_larger:
            self.dismiss(last := max(self.wanted, key=_node_number))
            actions.append(f"removed {last} because the cluster was too large")
            await self.reach()
        while len(self.wanted) < self.size:
            actions.append(f"added {await self.admit()} because the cluster was too small")
            await self.reach()
        return "; ".join(actions)

    async def catch_up(self, within: float) -> bool:
        """Complete an interrupted change, and return whether that took under *within* seconds.

        Each interrupted replacement leaves one node fewer, so a series of them could kill a node
        that the quorum needs.
        """
        if (
            self._reached == self.wanted == set(self.cluster.nodes)
            and len(self.wanted) >= self.size
        ):
            return True  # `reach` would wait for a leader, although there is nothing to do.
        try:
            async with asyncio.timeout(self.cluster.slowed(within)):
                await self.reach()
                while len(self.wanted) < self.size:
                    await self.admit()
                    await self.reach()
        except TimeoutError:
            return False
        return True

    async def finish(self, within: float) -> tuple[str, str]:
        """Run `back_to_size` with a timeout of *within* seconds. Call this after all faults heal.

        On success, return `(steps, "")`, where `steps` describes what was done. On timeout, return
        `("", problem)`, where `problem` describes what is still wrong.
        """
        limit = self.cluster.slowed(within)
        try:
            async with asyncio.timeout(limit):
                return await self.back_to_size(), ""
        except TimeoutError:
            return "", f"after {limit:g} s {self._describe_mismatch()}"

    async def _remove_unwanted(self) -> None:
        """Retire unwanted nodes that have already left the cluster.

        Stop at the first unwanted node that has not left yet, and ask the leader to remove it.
        """
        cluster, config, voters = self.cluster, self.cluster.configuration(), self.cluster.voters()
        if config is None or voters is None:
            return
        unwanted = {*cluster.nodes, *config.named, *voters} - self.wanted
        for node in sorted(unwanted, key=_node_number):
            # The harness discarded this node, and the node's join request reached the leader only
            # afterwards. The node is now a member, so ask the leader to remove it.
            if node not in cluster.nodes:
                await remove_member(cluster, node)
                return
            cluster.let_leave(node)
            if node in {*config.named, *voters} or cluster.nodes[node].state is not State.DOWN:
                if await remove_member(cluster, node) == HTTPStatus.NOT_FOUND:
                    await cluster.condemn(node)  # the node never became a member, so just kill it
                return
            self.left[node] = cluster.nodes[node].returncode
            await cluster.retire(node)

    def _describe_mismatch(self) -> str:
        voters = self.cluster.voters()
        shown = "unknown" if voters is None else ", ".join(voters)
        nodes, wanted = ", ".join(self.cluster.nodes), ", ".join(sorted(self.wanted))
        return f"the voters are {shown} and the nodes are {nodes}, but both should be {wanted}"


def _node_number(node: str) -> int:
    """Return the number in a node ID. Nodes that were added later have higher numbers."""
    return int(node.removeprefix("n"))
