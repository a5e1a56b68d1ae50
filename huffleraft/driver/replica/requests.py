"""Delivers the host's requests to the driver, between a leader's own requests to record identities.

The core refuses a membership change or a transfer while another configuration is uncommitted. The
host does not know about those that record identities, so its requests wait for them instead.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from huffleraft import core
from huffleraft.core import NodeId, Ref
from huffleraft.driver.driver import Driver, drain
from huffleraft.driver.identity import (
    NewIdentity,
    identities_to_record,
    is_founding,
    request_to_record,
)
from huffleraft.driver.promotion import learners_behind

OWN_REF: Final = 0
"""The ref of the requests that record identities. The host's refs start at 1."""

_CHANGES: Final = (core.ConfigurationRequested, core.TransferRequested)
_Waiting = deque[tuple[Sequence[Ref], core.Event]]


class Requests:
    """The requests that wait. *storages* is a live view of the storage identities met so far."""

    def __init__(
        self, driver: Driver, storages: Mapping[NodeId, int], new_identity: NewIdentity
    ) -> None:
        self._driver, self._storages, self._new_identity = driver, storages, new_identity
        self._commands: _Waiting = deque()
        self._changes: _Waiting = deque()
        self._complete: core.Configuration | None = None  # the last one that lacked nothing

    def submit(self, refs: Sequence[Ref], event: core.Event, now: float) -> None:
        """Deliver *event*, which carries *refs*, now or in a later `advance`."""
        server, is_command = self._driver.server, isinstance(event, core.ClientRequested)
        if self._driver.halted is not None or (is_command and _commands_wait(server)):
            self._commands.append((refs, event))
        elif isinstance(event, _CHANGES) and _changes_wait(server):
            self._changes.append((refs, event))
        else:
            self._deliver(event, now)

    def _deliver(self, event: core.Event, now: float) -> None:
        if isinstance(event, core.ConfigurationRequested):
            event = replace(event, unready=tuple(sorted(learners_behind(self._driver.server))))
        self._driver.handle(event, now)

    def advance(self, now: float) -> None:
        """Record new identities, and deliver the requests that no longer have to wait."""
        server = self._driver.server
        if server.membership.configuration is not self._complete:
            if news := identities_to_record(server, self._storages, self._new_identity):
                self._driver.handle(request_to_record(server, news, OWN_REF), now)
            elif _is_complete(server.configuration):
                self._complete = server.configuration
        while self._commands and not _commands_wait(self._driver.server):
            self._driver.handle(self._commands.popleft()[1], now)
        while self._changes and not _changes_wait(self._driver.server):
            self._deliver(self._changes.popleft()[1], now)

    def abandon(self) -> list[Ref]:
        """Forget the requests that wait, and return their refs."""
        return [ref for refs, _ in (*drain(self._commands), *drain(self._changes)) for ref in refs]


def _commands_wait(server: core.Server) -> bool:
    return is_founding(server) and bool(server.peers)


def _changes_wait(server: core.Server) -> bool:
    role = server.role
    if not isinstance(role, core.Leader) or server.last_applied >= server.membership.index:
        return False
    return any(ref == OWN_REF for _, ref in role.proposals)


def _is_complete(configuration: core.Configuration) -> bool:
    known = configuration.identities
    if known is None or not known.cluster.is_final:
        return False
    return all(map(dict(known.storages).get, configuration.members))
