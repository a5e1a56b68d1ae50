"""Encode a table of leaderships, as an array of [term, first index, token] triples."""

from __future__ import annotations

from typing import Annotated, TypeAlias

import msgspec

from huffleraft.driver.history import LEADERSHIPS_MAX, Leadership, Leaderships
from huffleraft.node.codec.fields import Number

LeadershipFields: TypeAlias = Annotated[
    tuple[tuple[Number, Number, Number], ...], msgspec.Meta(max_length=LEADERSHIPS_MAX)
]


def leadership_fields(table: Leaderships) -> LeadershipFields:
    """Convert *table* to triples that msgspec can encode."""
    return tuple((row.term, row.first_index, row.token) for row in table)


def build_leaderships(fields: LeadershipFields) -> Leaderships:
    """Build a table from the decoded *fields*."""
    return tuple(Leadership(*row) for row in fields)
