"""Makes a leader record the identities of its cluster and of the members' storages. Decision 25"""

from __future__ import annotations

from collections.abc import Callable

from huffleraft.core import Event, Leader, Ref
from huffleraft.core.types import ORIGIN
from huffleraft.driver.gate import Gate
from huffleraft.driver.identity import identities_to_record, random_identity, request_to_record
from huffleraft.node.codec.levels import IDENTITIES_SINCE
from huffleraft.node.runtime.context import Context


class IdentityRecorder:
    """Proposes the identities that *gate* has learned. Without a gate, nothing is recorded."""

    def __init__(self, context: Context, gate: Gate | None, new_ref: Callable[[], Ref]) -> None:
        self._context = context
        self._gate = gate
        self._new_ref = new_ref
        self._proposed = ORIGIN
        self._is_founding = False
        self.has_news = False
        """Whether the configuration lacks an identity that this node could record as leader."""
        self.refresh()

    def refresh(self) -> None:
        """Compare the configuration with what the gate knows, after either has changed."""
        configuration = self._context.server.configuration
        known = configuration.identities
        if self._gate is None or configuration.level < IDENTITIES_SINCE:
            self._is_founding = self.has_news = False
        elif known is None or not known.cluster.is_final:
            self._is_founding = self.has_news = True
        else:
            met = filter(self._gate.storages.get, configuration.members)
            self._is_founding, self.has_news = False, not all(map(known.storage_of, met))

    def record(self, handle: Callable[[Event], object]) -> None:
        """Propose the news through *handle*, if this node leads and no change is in flight."""
        assert self._gate is not None, "only a gate has news"
        server = self._context.server
        if identities := identities_to_record(server, self._gate.storages, random_identity):
            handle(request_to_record(server, identities, self._new_ref()))
            self._proposed = self._context.server.log.last_id

    @property
    def holds_commands(self) -> bool:
        """Whether commands must wait, so that every log with one also has the final identity."""
        return self._is_founding and isinstance(self._context.server.role, Leader)

    @property
    def holds_changes(self) -> bool:
        """Whether membership changes and transfers must wait, because they would be rejected."""
        server, proposed = self._context.server, self._proposed
        if not isinstance(server.role, Leader) or server.current_term != proposed.term:
            return False
        return self._context.machine.last_applied < proposed.index
