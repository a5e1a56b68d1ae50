"""Wait for the nodes to come back after a fault of their disks."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.cluster.process import LOG_LINES, BaseProcess, State
from jepsen_lite.machine.cluster.process_events import exit_code


async def await_return(
    cluster: BaseCluster,
    await_ready: Callable[[float], Awaitable[str]] | None,
    within: float,
    *,
    restart: bool = True,
) -> str:
    """Return "" once all nodes run and *await_ready* has no complaint, or else what is wrong.

    If *restart* is true, each node that has exited is repaired and restarted, but only once.
    The result quotes a node's first exit, because a later one is often only its consequence.
    """
    exits: dict[str, tuple[str, str]] = {}
    while True:
        problem = "" if await_ready is None or _down(cluster) else await await_ready(within)
        down = _down(cluster)
        hopeless = [node for node in (exits if restart else down) if node in down]
        for node in down:
            process = cluster.nodes[node]
            what = f"{node} exited with {_how(process)}"
            exits.setdefault(node, (what, process.exit_lines(LOG_LINES) or "(none)"))
        if hopeless:
            what, lines = exits[hopeless[0]]
            if restart:
                again = _how(cluster.nodes[hopeless[0]])
                what += ", also" if what.endswith(again) else f", and with {again}"
                return f"{what} after another restart\nBefore its first exit, it logged:\n{lines}"
            return f"{what}\nIts last log lines:\n{lines}"
        if not down:
            if problem and exits:
                what, lines = next(iter(exits.values()))
                return f"{problem}\nBefore that, {what}\nIts last log lines:\n{lines}"
            return problem
        await cluster.repair(down)


def _how(process: BaseProcess) -> str:
    return exit_code(process.returncode) + process.exited_command


def _down(cluster: BaseCluster) -> list[str]:
    return [node for node, process in cluster.nodes.items() if process.state is State.DOWN]
