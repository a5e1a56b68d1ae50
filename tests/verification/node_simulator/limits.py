"""Small settings for simulated nodes, and the list of all limits that a long run has to reach."""

from __future__ import annotations

from random import Random

from huffleraft.core import (
    AppendEntriesRequest,
    Effect,
    Event,
    Limits,
    Reply,
    Send,
    Server,
    SnapshotTaken,
)
from huffleraft.core.effects import Reason, Rejected
from huffleraft.node.machine.memtable import Bounds
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.node.kv.reference_adapter import FULL_SIZE
from tests.huffleraft.node.kv.replicas import REACHABLE
from tests.huffleraft.node.store.strategies import SMALL_STORE
from tests.support.small_limits import REACHED, SMALL, counted

LEASES_AT_ONCE = "raftstore.lifecycle.lease_expiry._AT_ONCE"
FULL_AT_INSTALL = "the disk's size, during the install of a snapshot"

SETTINGS = {
    NodeSettings: {
        "requests_outstanding": (20, 20, 48),
        "bytes_waiting": (3_000, 64 << 10),
        "messages_waiting": (1, 1, 64),
        "sends_held": (4, 24),
        "entries_unapplied": (6, 1_000),
        "snapshot_entries": (6, 12, 40),
        "snapshot_bytes": (1_000, 64 << 10),
    },
    Limits: {
        "entries_per_append": (1, 4),
        "bytes_per_append": (100, 300),
        "appends_in_flight": (1, 2, 2, 8),
        "bytes_in_flight": (60, 60, 64 << 10),
        "catch_up_entries": (4, 4, 64),
        "catch_up_bytes": (300, 300, 8_000),
        "uncommitted_bytes": (750, 64 << 10),
        "command_bytes": (750,),
        "trailing_entries": (0, 4, 4),
        "trailing_bytes": (100, 100, 1_000),
        "retained_bytes": (0, 1_000, 64 << 10),
    },
    Bounds: {
        "dirty_rows": (6, 24, 500),
        "dirty_bytes": (1_000, 64 << 10),
        "unflushed_entries": (10, 60),
        "remembered_flushes": (1, 32),
        "remembered_bytes": (400, 64 << 10),
        "cached_rows": (3, 3, 100),
        "cached_bytes": (400, 4_000),
    },
}
"""The values from which a run chooses. Bounds are chosen again at every start of a node."""

NOT_SIMULATED = {
    "frames_waiting": "TCP links only",
    "frame_bytes_waiting": "TCP links only",
    "newcomers_heard": "TCP links only",
    "promotion_lag": "the members change only in `progress`",
}


def _choose(kind: type, chance: Random) -> dict[str, int]:
    return {name: counted(name, chance.choice(values)) for name, values in SETTINGS[kind].items()}


def _counting(kind: type, **values):
    """Build *kind* with limits that still count, although it turns them into plain integers."""
    built = kind(**values)
    for name in SETTINGS[kind]:
        object.__setattr__(built, name, values[name])
    return built


def small_settings(chance: Random) -> NodeSettings:
    """Return the settings of one cluster."""
    return _counting(
        NodeSettings,
        heartbeat=0.06,
        election_min=0.2,
        election_max=0.4,
        lease_reads=True,
        limits=_counting(Limits, **_choose(Limits, chance)),
        storage_retry=0.05,
        flush_interval=0.3,
        verify_interval=1.0,
        link_idle=0.5,
        link_dead=1.5,
        stop_timeout=chance.choice([0.02, 2.0]),
        **_choose(NodeSettings, chance),
    )


def small_bounds(chance: Random) -> Bounds:
    """Return random cache limits for a state machine, so that nodes flush at different moments."""
    return Bounds(**_choose(Bounds, chance))


def count_step(
    settings: NodeSettings, old: Server, event: Event, new: Server, effects: tuple[Effect, ...]
) -> None:
    """Count the configured limits that one step of the Raft core has reached."""
    limits = settings.limits
    if isinstance(event, SnapshotTaken) and new.snapshot is not old.snapshot:
        included = old.snapshot.last_included_index if old.snapshot else 0
        size = old.log.bytes_between(included + 1, event.index)
        REACHED["snapshot_entries"] += event.index - included >= int(settings.snapshot_entries)
        REACHED["snapshot_bytes"] += size >= int(settings.snapshot_bytes)
        REACHED["trailing_entries"] += event.index - new.log.base.index == int(
            limits.trailing_entries
        )
    for effect in effects:
        match effect:
            case Send(message=AppendEntriesRequest(entries=entries)):
                REACHED["catch_up_entries"] += len(entries) == int(limits.catch_up_entries)
            case Reply(outcome=Rejected(reason=Reason.OVERLOADED)):
                REACHED["uncommitted_bytes"] += 1


_RARE = {"node.kv.limits.TRANSACTION_KEPT_BYTES_MAX", "node.kv.limits.TRANSACTION_VALUE_BYTES_MAX"}
"""A short search can miss these. The runs in `tests/huffleraft/node/kv/` must reach them."""


def reachable(*, alone: bool) -> set[str]:
    """Return the limits that runs of this kind can reach."""
    if alone:
        return {*REACHABLE} - _RARE
    return {*SMALL, *FULL_SIZE, *SMALL_STORE, FULL_AT_INSTALL}.union(*SETTINGS.values()) - _RARE
