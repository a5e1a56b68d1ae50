"""Variants of click's parameter types."""

from __future__ import annotations

import math
from enum import StrEnum
from typing import Any

import click


class EnumChoice(click.Choice[StrEnum]):
    """A member of an enumeration, which the user gives by its value instead of its name."""

    def normalize_choice(self, choice: object, ctx: click.Context | None) -> str:  # noqa: ARG002
        """Return *choice* as the user types it."""
        return str(choice)


class NumberRange(click.FloatRange):
    """A number within bounds. Click's own range lets `nan` through."""

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        """Return *value* as a number, or fail with a usage error."""
        number = super().convert(value, param, ctx)
        if math.isnan(number):
            self.fail(f"{value!r} is not a number.", param, ctx)
        return number
