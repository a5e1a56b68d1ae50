"""The requests that update or delete one object."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from jepsen_lite.targets.app.fields import Place, count, leaves, name_of, put
from jepsen_lite.targets.app.http import JSON, Call, Response

METHODS: Final = ("PATCH", "PUT", "DELETE")

_MARKER_STEP: Final = 1_000_000


def marker_of_update(marker: int, turn: int) -> int:
    """Return what the first or second update of the object with *marker* writes."""
    return marker + (1 + turn) * _MARKER_STEP


def _empty(_marker: int) -> dict[str, Any]:
    return {}


@dataclass(frozen=True, slots=True)
class Template:
    """A *method* that an object's path may accept.

    For a marker, *least* returns the body with the required fields, and *most* that with all.
    """

    method: str
    media: str = JSON
    least: Callable[[int], Any] = _empty
    most: Callable[[int], Any] = _empty
    is_declared: bool = False
    """Whether the description has it."""
    is_conditional: bool = False
    """Whether the description gives it the header `If-Match`."""

    def fields(self, marker: int) -> list[Place]:
        """Return the fields that can hold a marker. A number may be an id, so it comes last."""
        every = leaves(self.most(marker), in_lists=False)
        marked = {place: value for place, value in every if place and count(marker, value)}
        return sorted(marked, key=lambda place: not isinstance(marked[place], str))


@dataclass(frozen=True, slots=True)
class Change:
    """The request of *template* that sets *field*, if any. The experiments find out the rest."""

    template: Template
    field: Place = ()
    shown_at: frozenset[Place] = frozenset()
    """Where the object shows the new value."""
    reads_first: bool = False
    """Whether it needs the object's version or `ETag`."""
    is_whole: bool = False
    is_guarded: bool = False
    """These two are those of `jepsen_lite.checkers.edits.Step`."""

    @property
    def method(self) -> str:
        """The HTTP method."""
        return self.template.method

    def call(self, path: str, marker: int, turn: int, known: Response) -> Call:
        """Return the request for the object at *path*. Other fields keep their *known* values."""
        tag = known.headers["ETag"] if self.reads_first else None
        call = Call(self.method, path)
        if self.field:
            body = self._unchanged_body(marker, known)
            put(body, self.field, self._value(marker, turn))
            call = Call.encode(self.method, path, self.template.media, body)
        return call._replace(headers=(("If-Match", tag),) if tag else ())

    def describe(self, path: str, marker: int, turn: int) -> str:
        """Return the request, with only the field that it changes."""
        if not self.field:
            return f"{self.method} {path}"
        body: dict[str, Any] = {}
        put(body, self.field, self._value(marker, turn))
        return f"{self.method} {path} {json.dumps(body)}"

    def _unchanged_body(self, marker: int, known: Response) -> Any:
        """Return the required fields. A PUT replaces the object, so it also has those *known*."""
        body, exact = self.template.least(marker), dict(leaves(known.data, in_lists=False))
        named = {name_of(place): value for place, value in reversed(exact.items())}
        places = [place for place, _ in leaves(body, in_lists=False)]
        if self.method == "PUT":
            every = leaves(self.template.most(marker), in_lists=False)
            places += (place for place, _ in every if place[:-1] == self.field[:-1])
        for place in places:
            if (value := exact.get(place, named.get(name_of(place)))) is not None:
                put(body, place, value)
        return body

    def _value(self, marker: int, turn: int) -> object:
        return dict(leaves(self.template.most(marker_of_update(marker, turn))))[self.field]


READ: Final = Change(Template("GET"))
"""The read that is sent beside a change."""
