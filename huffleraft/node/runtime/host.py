"""Connects a `huffleraft.driver.Driver` to the node's clock, network and state machine.

The driver steps the Raft core, and enforces the core's rules for timers, disk writes and messages
(the obligations in docs/generated/rules.md). This module tells the driver the time, and passes on
the driver's output in order:

- Messages go to the network, and requests to send a snapshot go to the snapshot transfers.
- Committed entries and replies to clients go to the applier.

Disk writes do not pass through this module. The log writer fetches them from the driver whenever it
is ready for more.
"""

from __future__ import annotations

import logging
from collections.abc import Callable

from huffleraft.core import AppendEntriesRequest, Event, Halt, NodeId, Send, SendSnapshot
from huffleraft.driver import Driver
from huffleraft.driver.gate import Gate
from huffleraft.node.runtime.applier import Applier
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.requests.doubts import Doubts
from huffleraft.notation import render_effect

_log = logging.getLogger("huffleraft.node")


class Host:
    """Delivers events to the Raft driver, and passes on the resulting messages and replies."""

    def __init__(
        self,
        context: Context,
        driver: Driver,
        applier: Applier,
        doubts: Doubts,
        send_snapshot: Callable[[SendSnapshot], None],
        review: Callable[[], None],
        gate: Gate | None,
    ) -> None:
        self._context = context
        self._driver = driver
        self._applier = applier
        self._doubts = doubts
        self._send_snapshot = send_snapshot
        self._review = review
        self._gate = gate

    def handle(self, event: Event) -> float:
        """Deliver *event* to the core, and return the current time.

        The event is dropped if the server has halted (O7).
        """
        now = self._context.clock.now()
        if self._driver.halted is None:
            self._driver.handle(event, now)
            self.carry_out()
        return now

    def tick(self) -> float:
        """Deliver expired timers and completed writes. Return the current time."""
        now = self._context.clock.now()
        if self._driver.deadline <= now:
            self._driver.tick(now)
            self.carry_out()
        return now

    def leader_lost(self, leader: NodeId) -> None:
        """Start the next election sooner, because the connection to *leader* was lost.

        See decision 21 in docs/decisions.
        """
        context, network = self._context, self._context.network
        if leader == context.server.leader:
            leases = network.may_keep_leases(leader)
            self._driver.leader_disconnected(context.clock.now(), may_hold_lease=leases)

    def carry_out(self) -> None:
        """Send the driver's messages, and pass its committed entries and replies to the applier."""
        context, driver = self._context, self._driver
        before, context.server = context.server, driver.server
        has_new_table = self._gate is not None and self._gate.observe()
        if has_new_table or before.membership is not driver.server.membership:
            self._review()  # a new passport must precede the messages below
        for effect in driver.outgoing():
            if isinstance(effect, Send):
                if type(effect.message) is AppendEntriesRequest:
                    if effect.message.entries and context.withholds_entries(effect.to):
                        continue  # To the core, the message is lost.
                    self._doubts.precede_request(effect.to)
                context.network.send(effect.to, effect.message)
            elif isinstance(effect, SendSnapshot):
                self._send_snapshot(effect)
            else:
                addresses = dict((*effect.leaving, *effect.configuration.addresses))
                addresses.pop(context.server.id, None)
                _log.info("%s %s", context.server.id, render_effect(effect))
                context.network.connect(addresses)
        for result in driver.results():
            if not isinstance(result, Halt):  # the main loop checks `driver.halted`
                self._applier.put(result)
