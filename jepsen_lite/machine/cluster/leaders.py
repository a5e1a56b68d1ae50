"""Ask a target which node is the leader, again and again, and record each change."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from jepsen_lite.errors import TargetError
from jepsen_lite.support.jsonl import Lines
from jepsen_lite.target import Node, Target
from jepsen_lite.user_code.hooks import name_of, try_hook

LEADERS_FILE: Final = "leaders.jsonl"
POLL_SECONDS: Final = 0.25
TIMEOUT_SECONDS: Final = 5.0


class LeaderPoller:
    """Tracks the `leader` among the nodes *names*. *running* returns the nodes to ask."""

    def __init__(
        self,
        target: Target,
        names: Sequence[str],
        running: Callable[[], Sequence[Node]],
        now: Callable[[], int],
        run_folder: Path,
    ) -> None:
        self.leader: str | None = None
        self.mistake: TargetError | None = None
        """The programming error that ended the polling, if any."""
        self._target = target
        self._names = names
        self._running = running
        self._now = now
        self._lines = Lines(run_folder / LEADERS_FILE)
        self.polling = asyncio.Lock()
        self._task = asyncio.create_task(self._follow())

    async def poll(self) -> None:
        """Ask the target now. If it fails or hangs, the leader is unknown."""
        async with self.polling:
            leader = None
            try:
                if self.mistake is None and (nodes := self._running()):
                    leader = await self._ask(nodes)
            except TargetError as error:
                self.mistake = error
            except Exception:  # noqa: BLE001  # nodes are expected to be unreachable at times
                leader = None
            if leader != self.leader:
                self.leader = leader
                self._lines.append({"time": self._now(), "leader": leader})

    async def stop(self) -> None:
        """Stop polling and close the file."""
        self._task.cancel()
        await asyncio.gather(self._task, return_exceptions=True)
        self._lines.close()

    async def _ask(self, nodes: Sequence[Node]) -> str | None:
        result = await try_hook(self._target.leader, nodes, within=TIMEOUT_SECONDS)
        name = result.name if isinstance(result, Node) else result
        if name is None or (isinstance(name, str) and name in self._names):
            return name
        raise TargetError(
            f"{name_of(self._target.leader)} must return a node, its name or None, not {result!r}"
        )

    async def _follow(self) -> None:
        while self.mistake is None:
            await self.poll()
            await asyncio.sleep(POLL_SECONDS)
