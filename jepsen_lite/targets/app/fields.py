"""Name the fields of a JSON value, and find a marker in them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, TypeAlias

Place: TypeAlias = tuple[str, ...]
"""The names that lead to a field. The items of a list share the list's place."""


def leaves(value: object, *, in_lists: bool = True) -> Iterator[tuple[Place, Any]]:
    """Yield each field of *value* that has no fields of its own, the outer ones first."""
    pending: list[tuple[Place, object]] = [((), value)]
    for place, one in pending:
        if isinstance(one, dict):
            pending += (((*place, name), inner) for name, inner in one.items())
        elif not isinstance(one, list):
            yield place, one
        elif in_lists:
            pending += ((place, item) for item in one)


def put(body: dict[str, Any], place: Place, value: object) -> None:
    """Set the field at *place* in *body*, and create the objects that lead to it."""
    for name in place[:-1]:
        body = body.setdefault(name, {})
    body[place[-1]] = value


def count(marker: int, value: object) -> int:
    """Return how often the text of *value* has *marker* as a whole number."""
    return len(re.findall(rf"(?<!\d){marker}(?!\d)", str(value)))


def places_of(marker: int, value: object) -> list[Place]:
    """Return the places in *value* that have *marker*, the outer ones first."""
    return [place for place, one in leaves(value) if count(marker, one)]


def name_of(place: Place) -> str:
    """Return the last name of *place*, in a form that is equal for `noteId` and `note_id`."""
    return "".join(place[-1:]).replace("_", "").lower()
