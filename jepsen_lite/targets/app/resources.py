"""A kind of object that the application stores: how to create one, and how to fetch it."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final
from urllib.parse import quote, urlsplit

from jepsen_lite.checkers.objects import State
from jepsen_lite.targets.app.http import FORM, JSON, Call, Response

_PLACEHOLDER: Final = re.compile(r"\{([^{}]+)\}")
_TRUE: Final = (True, "1", "true", "True")
"""SQLite has 1, which equals True, and Redis has only strings."""


class UnusableError(Exception):
    """A resource cannot be used. The argument says why."""


@dataclass(frozen=True, slots=True)
class Resource:
    """The objects of *name*. *create* returns the request for an object with a given marker.

    *fetch* is the path of an object. Its placeholders name fields of the response to *create*.
    """

    name: str
    create: Callable[[int], Call]
    fetch: str
    until: str | None = None
    """What a finished object says."""

    @classmethod
    def parse(cls, create: str, fetch: str, until: str | None) -> Resource:
        """Return the resource that a user has written down. Raise ValueError."""
        found = re.fullmatch(r"\s*([A-Z]+)\s+(/\S*)\s*(.*?)\s*", create, re.DOTALL)
        if found is None or "$N" not in create:
            raise ValueError(
                "create must be a method, a path and a body, with $N for the object's marker, as "
                """in 'POST /orders {"number": $N}'; single quotes keep $N from the shell"""
            )
        if not (fetch.startswith("/") and ("$N" in fetch or _PLACEHOLDER.search(fetch))):
            raise ValueError("fetch must be the path of one object, such as '/orders/{id}'")
        method, path, body = found.groups()
        media = JSON if body.startswith(("{", "[")) else FORM

        def call(marker: int) -> Call:
            number = str(marker)
            return Call(method, path.replace("$N", number), body.replace("$N", number), media)

        return cls(path, call, fetch, until)

    def path_of(self, marker: int, created: Response) -> str:
        """Return the path of the object that was *created*. Raise UnusableError."""

        def fill(placeholder: re.Match[str]) -> str:
            name = placeholder[1]
            last_word = re.sub(r".*(?:_|(?=[A-Z]))", "", name).lower()
            in_location = urlsplit(created.location).path.rstrip("/").rpartition("/")[2]
            if not (value := created.field(name, last_word, "id", "_id", "pk") or in_location):
                raise UnusableError(f"the response to a new object has no field {name}")
            return quote(value, safe="")

        return _PLACEHOLDER.sub(fill, self.fetch).replace("$N", str(marker))

    def state_of(self, marker: int, fetched: Response) -> State:
        """Return what the successful response *fetched* says about the object with *marker*."""
        if not re.search(rf"(?<!\d){marker}(?!\d)", fetched.text):
            return State.OTHER
        return State.PRESENT if self._is_finished(fetched) else State.UNFINISHED

    def _is_finished(self, fetched: Response) -> bool:
        if (word := self.until) is None:
            return True
        if fields := list(fetched.fields()):  # The text would also match `"confirmed": false`.
            return any(value == word or (name == word and value in _TRUE) for name, value in fields)
        return bool(re.search(rf"(?<!\w){re.escape(word)}(?!\w)", fetched.text))
