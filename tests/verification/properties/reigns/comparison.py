"""Runs the core of the last commit beside a cluster, and finds the first step that differs.

Each server has a twin in the committed core, which gets the same events. A step differs if its
effects do, or the server's role, commit index or lease. Other state is not compared, so that a
refactoring may store it in another form.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import fields, is_dataclass
from enum import Enum
from functools import cache
from types import ModuleType
from typing import Any

from huffleraft.core import Effect, Event, LogIndex, NodeId, Server
from huffleraft.core.invariants import Image
from huffleraft.scripts.cluster import CoreCluster
from tests.verification.properties.reigns.committed import committed_core
from tests.verification.properties.reigns.conclusion import ALIKE, DIFFERENT, INCOMPARABLE

_PLAIN = frozenset({int, str, bool, bytes, type(None)})


class Comparison:
    """An `Observer` of *cluster*. ``outcome`` is one of the counts in `conclusion`."""

    def __init__(self, cluster: CoreCluster) -> None:
        self._core = committed_core()
        self._twins: dict[NodeId, Any] = {}
        self._translations: dict[int, tuple[object, object]] = {}
        self.outcome = self._core if isinstance(self._core, str) else ALIKE
        cluster.observe(self)

    def started(
        self, server: Server, effects: Sequence[Effect], disk: Image, applied: LogIndex
    ) -> None:
        if self.outcome == ALIKE:
            log = disk.log
            stored = disk.vote, disk.snapshot, log.base, log.between(0, log.last_index), applied
            arguments = server.id, server.boot, server.limits, *stored
            # An observer is not told the effects of the first start.
            told = effects if server.boot > 1 else None
            self._compare(self._core.recover, (), arguments, server, told)

    def stepped(self, old: Server, event: Event, new: Server, effects: Sequence[Effect]) -> None:
        if self.outcome == ALIKE:
            self._compare(self._core.step, (self._twins[old.id],), (event,), new, effects)

    def written(self, node: NodeId, disk: Image) -> None:
        """Do nothing, because equal writes give equal disks."""

    def _compare(
        self,
        function: Callable[..., Any],
        twin: tuple[Any, ...],
        arguments: tuple[Any, ...],
        server: Server,
        effects: Sequence[Effect] | None,
    ) -> None:
        try:
            arguments, actual = self._translated((arguments, tuple(effects or ())))
        except (AttributeError, KeyError, TypeError, ValueError):  # it may be new, or only renamed
            self.outcome = INCOMPARABLE
            return
        try:
            self._twins[server.id], expected = function(*twin, *arguments)
        except Exception:  # noqa: BLE001 - the change may be the repair of this very error
            self.outcome = DIFFERENT
            return
        is_alike = effects is None or actual == tuple(expected)
        if not is_alike or _standing(server) != _standing(self._twins[server.id]):
            self.outcome = DIFFERENT

    def _translated(self, value: Any) -> Any:
        """Return *value* in the committed core's classes. Fields that they lack are left out."""
        kind = type(value)
        if kind is tuple:
            return tuple([one if type(one) in _PLAIN else self._translated(one) for one in value])
        # Keeping the value keeps its id unique.
        known = self._translations.get(id(value))
        if known is None:
            known = value, _translator(kind, self._core)(value, self._translated)
            self._translations[id(value)] = known
        return known[1]


@cache
def _translator(kind: type, core: ModuleType) -> Callable[[Any, Callable[[Any], Any]], Any]:
    """Return a function that translates a *kind* to *core*, given one that translates a tuple."""
    if not (is_dataclass(kind) or issubclass(kind, Enum)):
        return lambda value, _: value
    old = getattr(core, kind.__name__)
    if issubclass(kind, Enum):
        return lambda value, _: old[value.name]
    names = [field.name for field in fields(old) if field.init]

    def translate(value: Any, translate_parts: Callable[[Any], Any]) -> Any:
        parts = translate_parts(tuple([getattr(value, name) for name in names]))
        return old(**dict(zip(names, parts, strict=True)))

    return translate


def _standing(server: Any) -> tuple[object, ...]:
    """Return the state that can be damage before any effect shows it."""
    lease = getattr(server.role, "lease", None)
    return type(server.role).__name__, server.commit_index, getattr(lease, "held", False)
