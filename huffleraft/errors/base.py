"""The base classes of huffleraft's errors."""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import ClassVar

from huffleraft.errors.exits import Exit
from huffleraft.shipped import DOCS


class HuffleraftError(Exception):
    """The base class of all errors that huffleraft raises."""

    code: str = "error"
    definite: bool = True
    exits_as: ClassVar[Exit] = Exit.OTHER
    exit_code: int = exits_as.code

    def __init_subclass__(cls, **options: object) -> None:
        super().__init_subclass__(**options)
        if isinstance(row := vars(cls).get("exits_as"), Exit):
            cls.exit_code = row.code


class StructuredError(HuffleraftError):
    """An error that is a dataclass. Its fields are also in `args`, so that it can be pickled."""

    template: ClassVar[str]
    """The message, as a format string that can use the fields.

    Unused if `__str__` is overridden.
    """

    def __post_init__(self) -> None:
        self.args = tuple(getattr(self, one.name) for one in fields(self))  # type: ignore[arg-type]  # every subclass is a dataclass

    def __str__(self) -> str:
        # A template names a page as a checkout does, but the reader may have only the package.
        template = self.template.replace(" docs/", " {_manual}/")
        return template.format_map(vars(self) | {"_manual": DOCS})


@dataclass(eq=False)
class PlainError(StructuredError):
    """An error whose whole message is supplied by the code that raises it."""

    why: str
    template = "{why}"
