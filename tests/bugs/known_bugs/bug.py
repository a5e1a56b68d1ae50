"""The `Bug` class, and the helper functions for writing entries in the catalogue of bugs."""

from dataclasses import dataclass

from huffleraft.playground import bugs
from huffleraft.playground.patching import Patch
from tests.bugs.known_bugs.checks import Check


@dataclass(frozen=True, slots=True)
class SeenIn:
    """The public report or the paper that describes a bug. It only informs the reader."""

    source: str


@dataclass(frozen=True, slots=True)
class Bug:
    """A change to the source code, and the checks that must catch it."""

    name: str
    about: str
    checks: tuple[Check, ...]
    patches: tuple[Patch, ...]


def bug(name: str, *parts: str | SeenIn | Check | Patch) -> Bug:
    """Build a `Bug` from *parts*: its checks, its patches, and any description or origin."""
    about = next((part for part in parts if isinstance(part, str)), name.replace("-", " "))
    checks = tuple(part for part in parts if isinstance(part, Check))
    return Bug(name, about, checks, tuple(part for part in parts if isinstance(part, Patch)))


def patch(module: str, old: str, new: str) -> Patch:
    """Return a patch that replaces *old* with *new* in a module of `huffleraft`."""
    return Patch(f"huffleraft.{module}", old, new)


def core(module: str, old: str, new: str) -> Patch:
    """Return a patch that replaces *old* with *new* in a module of `huffleraft.core`."""
    return patch(f"core.{module}", old, new)


def playground(name: str) -> tuple[Patch, ...]:
    """Return the patches of one of the bugs that ship in `huffleraft.playground`."""
    return bugs.BUGS[name].patches
