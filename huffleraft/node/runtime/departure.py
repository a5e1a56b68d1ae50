"""What a node does for the rest of the cluster before a planned stop."""

from __future__ import annotations

import logging
from dataclasses import dataclass

import anyio

from huffleraft.errors import HuffleraftError
from huffleraft.node.codec.peer_messages import Kind
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.main_loop import MainLoop
from huffleraft.node.runtime.requests.api import RequestApi
from huffleraft.node.runtime.requests.leadership import Leadership, encode_target
from huffleraft.node.runtime.requests.pending import LocalRequest

_log = logging.getLogger("huffleraft.node")


@dataclass(frozen=True, slots=True)
class Departure:
    """Hands over the leadership of a node that accepts no more requests."""

    context: Context
    loop: MainLoop
    leadership: Leadership
    api: RequestApi

    async def run(self) -> None:
        """Return when neither the peers nor the requests in flight need this node any longer."""
        with self.leadership.while_handover_possible():
            await self._hand_over()
        await self.loop.requests.wait_until_empty()
        await self.loop.forwarding.say_farewell()

    async def _hand_over(self) -> None:
        """If this node leads, transfer its leadership, and wait until another node leads.

        This node must keep running until then, because the successor may need its vote. A transfer
        can fail just after an election, a membership change or a peer's start or stop. It is
        therefore repeated, for as long as an election could take instead.
        """
        settings, now = self.context.settings, self.context.clock.now
        retry_until = now() + settings.election_max
        while self.leadership.can_hand_over:
            deadline = now() + settings.stop_timeout
            transfer = LocalRequest(encode_target(None), Kind.TRANSFER, deadline)
            self.loop.queue.add_handover(transfer)
            try:
                await self.leadership.after(await self.api.outcome(transfer), None)
            except HuffleraftError as why:
                if now() >= retry_until:
                    text = "%s is stopping without handing over leadership: %s"
                    _log.info(text, self.context.server.id, why)
                    return
                await anyio.sleep(settings.heartbeat / 10)
