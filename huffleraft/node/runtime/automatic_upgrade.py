"""Makes a leader raise an old cluster to the version `SERVED`, with the checks of any upgrade.

Until then the leader appends no command, so that no client is served by the rules of an older
version. Reads and membership changes go on, and are enough to remove any obstacle.
"""

from __future__ import annotations

import logging
from collections.abc import Callable

from huffleraft.core import Event, Leader, NodeId, Ref
from huffleraft.errors import LevelTooLow
from huffleraft.node.codec.levels import SERVED
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.requests.member_changes import upgrade_event
from huffleraft.node.runtime.state_check.upgrades import UpgradeCheck

_log = logging.getLogger("huffleraft.node")


class AutomaticUpgrade:
    """Proposes the version once *check* has found the states of all members equal."""

    def __init__(self, context: Context, check: UpgradeCheck, new_ref: Callable[[], Ref]) -> None:
        self._context, self._check, self._new_ref = context, check, new_ref
        self._situation: object = None
        self._obstacle: str | None = None
        self._has_waited = False

    @property
    def holds_commands(self) -> bool:
        """Whether this node leads a cluster whose version is too old to serve."""
        server = self._context.server
        return server.configuration.level < SERVED and isinstance(server.role, Leader)

    def refusal(self) -> LevelTooLow | None:
        """Return the error that says what an old cluster waits for, or None if it is not old."""
        configuration = self._context.server.configuration
        if configuration.level >= SERVED or not configuration.members:
            return None
        why = "only its leader knows what it waits for; see `huffleraft cluster status`"
        if self.holds_commands:
            why = self._obstacle or self._check.progress
        return LevelTooLow(SERVED, configuration.level, why)

    def review(self, handle: Callable[[Event], object]) -> None:
        """Propose the version through *handle* if nothing is in the way, and log what is."""
        context, server = self._context, self._context.server
        if server.configuration.level >= SERVED:
            if self._has_waited:
                self._has_waited = False
                self._log_success()
            return
        self._has_waited = bool(server.configuration.members)
        role = server.role
        if not isinstance(role, Leader) or role.transfer or server.configuration.is_joint:
            return
        if context.machine.last_applied < max(role.term_start, server.membership.index):
            return
        # The checks are costly. No command is applied, so only these facts can change their result.
        absent = self._absent_members(role)
        situation = server.current_term, server.membership.index, absent, context.findings.diverged
        if situation != self._situation:
            self._situation = situation
            self._check.discard_pass()
            self._note(_explain_absence(absent) if absent else self._obstacle_in_class())
        if self._obstacle is None and self._check.take_pass():
            self._note(self._check.difference())
            if self._obstacle is None:
                handle(upgrade_event(self._new_ref(), server.configuration, SERVED))

    def _absent_members(self, role: Leader) -> list[NodeId]:
        members, reaches = self._context.server.configuration.members, self._context.network.reaches
        return [
            peer
            for peer, one in role.progress
            if peer in members and not (reaches(peer) and (one.is_heard or one.is_new))
        ]

    def _obstacle_in_class(self) -> str | None:
        machine = self._context.batching
        return None if machine is None else machine.obstacle_to(SERVED)

    def _note(self, obstacle: str | None) -> None:
        earlier, self._obstacle = self._obstacle, obstacle
        if obstacle not in (None, earlier):
            _log.warning("writes are refused, because %s", self.refusal())

    def _log_success(self) -> None:
        machine, place = self._context.batching, ""
        if machine is not None:
            where = "the leader" if machine.runs_batches(SERVED) else "every node"
            place = f", and the class's commands run on {where}"
        _log.info("the cluster version is now %d%s", SERVED, place)


def _explain_absence(absent: list[NodeId]) -> str:
    return (
        f"there is no response from {' or '.join(absent)}; start each member with this release, or "
        f"remove any that is gone for good, as in `huffleraft cluster remove {absent[0]}`"
    )
