"""Keeps a leader from raising the cluster version until it has compared all members' states.

Raising the version can give every member the leader's state, even if that is the wrong one.
"""

from __future__ import annotations

import logging
from typing import Final

import anyio

from huffleraft.core import Leader, NodeId
from huffleraft.errors import HuffleraftError
from huffleraft.errors.cluster import divergence_advice
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.state_check.rounds import StateCheck

_log = logging.getLogger("huffleraft.node")

_REPEAT_SECONDS: Final = 60.0
"""A pass outlasts a request that times out, and its result waits this long for a repeated one."""


class UpgradeCheck:
    """Has *check* make a whole pass without pauses, whenever an upgrade needs one."""

    def __init__(self, context: Context, check: StateCheck) -> None:
        self._context, self._check = context, check
        self._wanted = anyio.Event()
        self._pass = anyio.CancelScope()
        self._asked_at = self._passed_at = 0.0
        self._compared: tuple[NodeId, ...] = ()

    def take_pass(self) -> bool:
        """Use up a recent pass that covered all members. If there is none, begin one."""
        members, now = self._members, self._context.clock.now()
        if len(members) == 1 or not self._check.can_compare:
            return True
        if self._compared == members and now - self._passed_at < _REPEAT_SECONDS:
            self._compared = ()
            return True
        self._asked_at = now
        self._wanted.set()
        return False

    def discard_pass(self) -> None:
        """Forget the last pass, and end one that is running, as after a member's restart."""
        self._compared = ()
        self._pass.cancel()

    @property
    def progress(self) -> str:
        """A clause that says what the pass is waiting for, and what to do."""
        if not (awaited := " and ".join(self._check.awaited)):
            return "the members are still comparing their states; try again"
        return (
            f"the state of {awaited} could not be compared yet; if that lasts, correct what the "
            "log of that member or of the leader reports, or remove the member"
        )

    def difference(self) -> str | None:
        """Return what to do if the members' states are known to differ."""
        findings = self._context.findings
        if not findings.diverged:
            return None
        return (
            f"the state of {', '.join(findings.diverged)} differs from that of other members; "
            f"{divergence_advice(findings.undecided)}"
        )

    async def run(self) -> None:
        """Make the passes that are wanted, until cancelled."""
        while True:
            await self._wanted.wait()
            members = self._members
            _log.info("comparing the members' states before the cluster version is raised")
            try:
                with anyio.CancelScope() as self._pass:
                    if await self._check.compare_all(members, self._is_wanted):
                        self._compared, self._passed_at = members, self._context.clock.now()
            except HuffleraftError as error:  # a storage failure halts the node anyway
                _log.warning("the state cannot be compared: %s", error)
            self._wanted, self._check.awaited = anyio.Event(), []
            self._context.wakeup.set()

    @property
    def _members(self) -> tuple[NodeId, ...]:
        return tuple(sorted(self._context.server.configuration.members))

    def _is_wanted(self, members: tuple[NodeId, ...]) -> bool:
        """Return whether it is worth asking *members* again, after one of them has not answered."""
        is_recent = self._context.clock.now() - self._asked_at < _REPEAT_SECONDS
        leads = isinstance(self._context.server.role, Leader)
        return is_recent and leads and members == self._members
