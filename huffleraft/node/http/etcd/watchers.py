"""A single etcd watch, which selects the matching changes and converts them to events."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final

import msgspec

from huffleraft.core.types import LogIndex
from huffleraft.node.http.etcd import ranges
from huffleraft.node.http.etcd.messages import EtcdKeyValue, WatchCreate, key_value, parse_enum
from huffleraft.node.kv.changes import Change, KeyValue, Replaced, get_previous
from huffleraft.node.machine.ranges import Range

_FILTERS: Final = ("NOPUT", "NODELETE")


class Event(msgspec.Struct, kw_only=True, omit_defaults=True, gc=False):
    """An etcd event that reports a change to one key. `type` is omitted for a put."""

    type: str | None = None
    kv: EtcdKeyValue
    prev_kv: EtcdKeyValue | None = None


def parse_keys(create: WatchCreate) -> Range:
    """Return the range of keys to watch. Raise Refusal or InvalidKey if the range is invalid."""
    return Range.between(*ranges.bounds(create.key or b"\0", create.range_end))


class Watcher:
    """One watch that an etcd client has created.

    *now* is the store's log index when the watch is created. The constructor raises Refusal if
    *create* is not a valid request.
    """

    def __init__(self, create: WatchCreate, now: LogIndex) -> None:
        self.keys = parse_keys(create)
        self.after = create.start_revision - 1 if create.start_revision > 0 else now
        """The watch's position: changes after this log index have yet to be sent."""
        self.wants_previous = create.prev_kv
        self._wants_progress = create.progress_notify
        self._filters = {parse_enum(_FILTERS, one) for one in create.filters}
        self._was_quiet = True

    def select(self, changes: Iterable[Change]) -> tuple[Change, ...]:
        """Return the changes that match this watch, and advance its position past them."""
        selected = []
        for change in changes:
            if change.index > self.after and (keys := tuple(filter(self._wants, change.keys))):
                previous = get_previous(change) if self.wants_previous else ()
                previous = tuple(one for one in previous if self.keys.holds(one.key))
                selected.append(Replaced(change.index, keys, previous))
                self.after, self._was_quiet = change.index, False
        return tuple(selected)

    def _wants(self, one: KeyValue) -> bool:
        dropped_by = "NODELETE" if one.value is None else "NOPUT"
        return dropped_by not in self._filters and self.keys.holds(one.key)

    def take_progress(self, revision: LogIndex) -> bool:
        """Return whether a progress notification for *revision* is due.

        A notification is due if all of these hold:

        - The client asked for notifications.
        - The watch has had no events since the previous call.
        - *revision* is not behind the watch's position.

        The last condition matters if the watch starts at a future revision. A client that received
        a lower revision could conclude that the store has lost data. It could also resume from that
        revision and see changes twice.
        """
        was_quiet, self._was_quiet = self._was_quiet, True
        return self._wants_progress and was_quiet and revision >= self.after


def cover(watchers: Collection[Watcher]) -> Range:
    """Return the smallest range that contains the keys of all *watchers*."""
    return Range.between(
        min(one.keys.first for one in watchers), max(one.keys.end for one in watchers)
    )


def build_events(changes: Iterable[Change]) -> list[Event]:
    """Return an event for each key in *changes*."""
    events = []
    for change in changes:
        previous = {one.key: key_value(one) for one in get_previous(change)}
        for one in change.keys:
            if one.value is None:
                gone = EtcdKeyValue(one.key.encode(), mod_revision=str(change.index))
                events.append(Event(type="DELETE", kv=gone, prev_kv=previous.get(one.key)))
            else:
                events.append(Event(kv=key_value(one), prev_kv=previous.get(one.key)))
    return events
