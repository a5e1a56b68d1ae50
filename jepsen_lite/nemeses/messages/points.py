"""Collect the points of each kind of operation from its traces."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from zlib import crc32

from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.machine.proxy.messages.background import shape
from jepsen_lite.machine.proxy.messages.keys import MessageKey
from jepsen_lite.nemeses.messages.parts import Cast, ends_of
from jepsen_lite.nemeses.messages.record import Point


@dataclass(frozen=True, slots=True)
class Trace:
    """The *keys* of the messages of one undisturbed *operation*.

    The last *late* ones came after the response, within *tail* seconds.
    """

    operation: str
    cast: Cast
    keys: tuple[MessageKey, ...]
    is_write: bool
    late: int = 0
    tail: float = 0.0

    @property
    def shape(self) -> object:
        """A value that is equal for operations that took the same path through the same parts."""
        return shape(map(self.cast.general, self.keys))

    def points(self, entry: str) -> Iterator[Point]:
        """Yield the point of each message."""
        seen = set()
        for key in map(self.cast.general, self.keys):
            yield Point(self.operation, entry, key, is_later=key in seen)
            seen.add(key)


@dataclass(slots=True)
class Sighting:
    """A point was the message with the index *at* in *trace*, and was in *count* of *total*."""

    trace: Trace
    at: int
    count: int = 0
    total: int = 0
    path: str = ""
    """Names the path of the operation, if nodes of one part take different ones."""

    @property
    def is_edge(self) -> bool:
        """Whether this is the client's first request, or the last response to it."""
        links = [key.link for key in self.trace.keys]
        requests = [at for at, link in enumerate(links) if link.source == CLIENTS]
        responses = [at for at, link in enumerate(links) if link.target == CLIENTS]
        return self.at in {*requests[:1], *responses[-1:]}

    @property
    def is_response(self) -> bool:
        """Whether this is known to be a response. Any other message counts as a request."""
        key = self.trace.keys[self.at]
        return key.link.target == CLIENTS or key.label.startswith("response")

    @property
    def is_doubtful(self) -> bool:
        """Whether the point may be background traffic that got into the traces by chance."""
        is_late = self.at >= len(self.trace.keys) - self.trace.late
        looks_idle = self.trace.keys[self.at].after is not None
        needed = max(2, self.total / 2) if is_late or looks_idle else 2
        return self.count < min(needed, self.total)

    def keys_for(self, cast: Cast, caught: MessageKey) -> list[MessageKey]:
        """Return the trace with the nodes of a trial in which the point was *caught*."""
        known = dict(zip(ends_of(self.trace.keys[self.at]), ends_of(caught), strict=True))
        names = self.trace.cast.counterparts(cast, known)
        return [key.renamed(names) for key in self.trace.keys]


@dataclass
class Points:
    """The points that have been seen."""

    sightings: dict[Point, Sighting] = field(default_factory=dict)
    _entries: dict[object, str] = field(default_factory=dict)

    def add(self, entry: str, traces: Sequence[Trace]) -> None:
        """Add the *traces* of one kind of operation at *entry*.

        Nodes of one part share their points if the operation usually takes the same path at each.
        """
        paths = Counter(
            (one.operation, one.cast.parts[one.cast.entry], one.shape) for one in traces
        )
        for usual, _ in paths.most_common(1):
            entry = self._entries.get(usual, entry)
        self._entries = dict.fromkeys(paths, entry) | self._entries
        for trace in traces:
            for point, at in {one: at for at, one in enumerate(trace.points(entry))}.items():
                sighting = self.sightings.setdefault(point, Sighting(trace, at))
                sighting.count += 1
                if trace.is_write and not sighting.trace.is_write:
                    sighting.trace, sighting.at = trace, at
        for point in {point for trace in traces for point in trace.points(entry)}:
            self.sightings[point].total += len(traces)
        for operation, part in {path[:2] for path in paths}:
            self._name_paths(operation, part)

    def _name_paths(self, operation: str, part: str) -> None:
        """Tell the entries of *part* apart by their messages, as another cluster would too.

        A node's name would not do, because the system may have a leader that the target omits.
        """
        by_entry: dict[str, list[Point]] = {}
        for point, one in self.sightings.items():
            if (point.operation, one.trace.cast.parts[one.trace.cast.entry]) == (operation, part):
                by_entry.setdefault(point.entry, []).append(point)
        for points in by_entry.values() if len(by_entry) > 1 else ():
            inner = shape(one.key for one in points if not self.sightings[one].is_edge)
            for point in points:
                self.sightings[point].path = f" (path {crc32(repr(sorted(inner)).encode()):x})"
