"""Errors that prevent the TLA+ specification from being checked."""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.errors.base import StructuredError


@dataclass(eq=False)
class CheckerMissing(StructuredError):
    """TLC cannot run because *what* is missing. *remedy* says how to install it."""

    code = "checker-missing"
    what: str
    remedy: str
    template = "TLC, the TLA+ model checker, cannot run without {what}; {remedy}"


@dataclass(eq=False)
class SpecificationMissing(StructuredError):
    """The TLA+ specification was not found in any of *places*."""

    code = "specification-missing"
    places: tuple[str, ...]

    def __str__(self) -> str:
        return (
            f"there is no specification in {' or '.join(self.places)}; run this in a checkout of "
            "huffleraft, or give the directory of the TLA+ modules with --spec DIR"
        )


@dataclass(eq=False)
class SpecificationWrong(StructuredError):
    """A file of the specification is invalid, or a trace cannot be judged. *what* says why."""

    code = "specification-wrong"
    file: str
    what: str
    template = "{file} cannot be checked: {what}"
