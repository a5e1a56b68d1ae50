"""Run the command lines of a target's `once`, such as a migration."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence

from jepsen_lite.errors import TargetError
from jepsen_lite.machine.cluster.command_lines import check_program, name_of_program
from jepsen_lite.machine.cluster.command_process import CommandProcess
from jepsen_lite.machine.cluster.process_events import exit_code
from jepsen_lite.machine.networks import NodeNetwork
from jepsen_lite.target import Node


async def run_once(
    commands: Sequence[Sequence[str]],
    environment: Mapping[str, str | None],
    *,
    node: Node,
    process: CommandProcess,
    network: NodeNetwork,
    within: float,
) -> str:
    """Run *commands* in order, as the *process* of *node*. Return why one failed, or "".

    The node does not have its own disk yet, so a power loss spares the files that they write.
    """
    deadline = asyncio.get_running_loop().time() + within
    for command in commands:
        check_program(command[0], node, environment)
        program = name_of_program(command)
        await network.starting(node.name)
        try:
            await process.start([network.wrap(node.name, command)], environment, may_exit=True)
        except (OSError, ValueError) as error:
            raise TargetError(f"cannot start {node.name}: {error}") from error
        await network.started(node.name, [one.pid for one in process.processes])
        try:
            async with asyncio.timeout_at(deadline):
                await process.gone()
        except TimeoutError:
            return f"{program} was still running after {within:g} s (start_seconds)"
        await network.withdraw(node.name)
        if process.returncode:
            return f"{program} exited with {exit_code(process.returncode)}{process.cause_of_exit()}"
    return ""
