"""A kind of object that the application stores: how to create one, and how to recognize it."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Self
from urllib.parse import quote, unquote, urljoin, urlsplit

from jepsen_lite.checkers.objects import State
from jepsen_lite.targets.app.changes import Change, Template
from jepsen_lite.targets.app.fields import Place, count, leaves, name_of, places_of
from jepsen_lite.targets.app.http import Call, Response

PLACEHOLDER: Final = re.compile(r"\{([^{}]+)\}")

_TRUE: Final = ("true", "True", "1")
"""SQLite has 1, and Redis has only strings."""


@dataclass(frozen=True, slots=True)
class Until:
    """The option *text*, which says what a finished object looks like."""

    text: str

    @property
    def place(self) -> Place | None:
        """The field that it names, if any."""
        name, equals, _ = self.text.partition("=")
        return tuple(name.strip().split(".")) if equals else None

    def values_in(self, fetched: Response) -> list[str]:
        """Return what *fetched* has in the field, as the user would write it."""
        found = (value for place, value in leaves(fetched.data) if place == self.place)
        return [value if isinstance(value, str) else json.dumps(value) for value in found]

    def is_met(self, fetched: Response) -> bool:
        """Return whether *fetched* is finished. Only a body that is not JSON can have a word."""
        if not isinstance(fetched.data, dict | list):
            return bool(re.search(rf"(?<!\w){re.escape(self.text)}(?!\w)", fetched.text))
        wanted, values = self.text.partition("=")[2].strip(), self.values_in(fetched)
        return bool(values) and set(values) <= set(_TRUE if wanted == "true" else [wanted])


@dataclass(frozen=True, slots=True)
class Resource:
    """The objects of *name*. *create* returns the request for an object with a given marker.

    *fetch* is the path of an object, with placeholders. The experiments find out the fields from
    `id_source` on.
    """

    name: str
    create: Callable[[int], Call]
    fetch: str
    templates: tuple[Template, ...] = ()
    key_header: str = ""
    """The header for an idempotency key, if the description declares one."""
    create_in_full: Callable[[int], Call] | None = None
    """A `create` with the optional fields, because a server may need more than it declares."""
    id_source: Place = ()
    """The key in `paths` that leads to the object."""
    echoes: int = 0
    """How often a response has the marker just because the path has it."""
    kept: frozenset[Place] = frozenset()
    """The fields that were sent with the marker, and came back with it."""
    until: Until | None = None
    changes: tuple[Change, ...] = ()
    """The updates and deletions that work alone."""

    @classmethod
    def parse(cls, create: str, fetch: str) -> Self:
        """Return the resource that a user has written down. Raise ValueError."""
        if (written := Call.parse(create)) is None or "$N" not in create:
            raise ValueError(
                "create must be a method, a path and a body, with $N for the object's marker, as "
                """in 'POST /orders {"number": $N}'; single quotes keep $N from the shell"""
            )
        if not (fetch.startswith("/") and ("$N" in fetch or PLACEHOLDER.search(fetch))):
            raise ValueError("fetch must be the path of one object, such as '/orders/{id}'")

        def call(marker: int) -> Call:
            path, body = (text.replace("$N", str(marker)) for text in (written.path, written.body))
            return written._replace(path=path, body=body)

        return cls(written.path.partition("?")[0], call, fetch)

    @property
    def creation(self) -> str:
        """The name of the request that creates an object."""
        return f"{self.create(0).method} {self.name}"

    def kind_of(self, change: Change | Template) -> str:
        """Return the name of the requests of *change*."""
        return f"{change.method} {self.fetch.partition('?')[0]}"

    def paths(self, marker: int, created: Response) -> dict[Place, str]:
        """Return each path at which the *created* object may be, the likeliest first."""
        call, fetch = self.create(marker), self.fetch.replace("$N", str(marker))
        if not (names := PLACEHOLDER.findall(fetch)):
            return {(): fetch}
        location = urlsplit(urljoin(call.path, created.location)).path if created.location else ""
        values: dict[Place, object] = {("location", "id"): _end_of(location)} if location else {}
        for source, data in (("response", created.data), ("request", call.data)):
            for place, value in leaves(data):
                if type(value) in {str, int} and value != "":
                    is_link = source == "response" and re.match("/|https?://", str(value))
                    values.setdefault((source, *place), _end_of(value) if is_link else value)

        def ranked(name: str) -> list[Place]:
            return sorted(values, key=lambda place: _rank(place, name_of((name,))))

        def fill(template: str, name: str, place: Place) -> str:
            return template.replace(f"{{{name}}}", quote(str(values[place]), safe=""))

        for name in names[:-1] if values else ():
            fetch = fill(fetch, name, ranked(name)[0])
        paths = {place: fill(fetch, names[-1], place) for place in ranked(names[-1])}
        return paths | ({("location",): location} if location else {})

    def state_of(self, marker: int, fetched: Response) -> State:
        """Return what *fetched*, a 200 or a sign of absence, says of the object with *marker*."""
        if fetched.status in {202, 204, 404, 410}:
            return State.UNFINISHED if fetched.status == 202 else State.MISSING
        if not self.shows(marker, fetched, self.kept):
            return State.OTHER if fetched.is_whole else State.UNCLEAR
        return State.PRESENT if not self.until or self.until.is_met(fetched) else State.UNFINISHED

    def shows(self, marker: int, fetched: Response, at: frozenset[Place] = frozenset()) -> bool:
        """Return whether *fetched* has an object's own *marker*, and has it *at* these places."""
        is_there = fetched.status == 200 and count(marker, fetched.text) > self.echoes
        return is_there and at.issubset(places_of(marker, fetched.data))


def _end_of(link: str) -> str:
    return unquote(link.partition("?")[0].rstrip("/").rpartition("/")[2])


def _rank(place: Place, wanted: str) -> tuple[bool, bool, bool, bool]:
    """Sort first the field that the path names, then `Location`, and then other ids."""
    name = name_of(place)
    is_named = name == wanted and (wanted != "id" or place[0] == "location")
    is_like_id = wanted.endswith(name) or name.endswith(("id", "pk", "url", "href", "self"))
    return place[0] == "request", not is_named, place[0] != "location", not is_like_id


@dataclass(frozen=True, slots=True)
class Created:
    """An object of *resource* that the application has acknowledged with *response*."""

    resource: Resource
    marker: int
    path: str
    response: Response
    twin: str | None = None
    """The path that a second request with the same idempotency key got, if that differs."""

    @property
    def shown_path(self) -> str:
        """The path without its query, which may have a secret."""
        return self.path.partition("?")[0]

    @property
    def may_be_late(self) -> bool:
        """Whether the object may take its time."""
        return self.response.status == 202 or self.resource.until is not None
