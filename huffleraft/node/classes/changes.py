"""The renames and removals that a replicated class declares. See docs/embed/changing-a-class.md."""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from huffleraft.errors import ConfigurationInvalid, MachineMismatch
from huffleraft.shipped import page_path

_log = logging.getLogger("huffleraft.node")


@dataclass(eq=False)
class ClassMismatch(MachineMismatch):
    """The class on this node is incompatible with the stored state or with a logged command."""

    why: str

    def __str__(self) -> str:
        return f"{self.why}; see {page_path('embed/changing-a-class.md')}"


class Changes:
    """The `__stored_as__` and `__removed__` declarations of the replicated class *kind*."""

    def __init__(self, kind: type) -> None:
        """Raise ConfigurationInvalid if either declaration is malformed."""
        self._name = kind.__name__
        stored_as, removed = getattr(kind, "__stored_as__", {}), getattr(kind, "__removed__", ())
        if not (isinstance(stored_as, Mapping) and _are_names([*stored_as, *stored_as.values()])):
            raise ConfigurationInvalid(
                f'{self._name}.__stored_as__ must be a dict such as {{"new_name": "old_name"}}'
            )
        is_collection = isinstance(removed, Collection) and not isinstance(removed, str)
        if not (is_collection and _are_names(removed)):
            raise ConfigurationInvalid(
                f'{self._name}.__removed__ must be a set such as {{"attribute", "Order.field"}}'
            )
        self._stored_as: Mapping[str, str] = stored_as
        self.removed: frozenset[str] = frozenset(removed)
        """The stored names of the removed attributes, tables and fields.

        A field is written as `Class.field`.
        """

    def stored_name(self, attribute: str) -> str:
        """Return the name that *attribute* is stored under."""
        return self._stored_as.get(attribute, attribute)

    def stored_names(self, attributes: Collection[str]) -> dict[str, str]:
        """Map *attributes* to the names they are stored under. Raises ConfigurationInvalid."""
        names = {one: self.stored_name(one) for one in attributes}
        for attribute in self._stored_as.keys() - names.keys():
            raise ConfigurationInvalid(
                f"{self._name}.__stored_as__ names {attribute}, which is not an attribute; its "
                "keys are the new names"
            )
        taken = set(self.removed)
        for attribute, name in names.items():
            if name in taken:
                raise ConfigurationInvalid(
                    f"{self._name}.{attribute} would be stored as {name}, which another attribute "
                    "or __removed__ already uses"
                )
            taken.add(name)
        return names

    def mismatch(self, why: str) -> ClassMismatch:
        """Return the error that stops a node whose class does not fit the data or the log."""
        return ClassMismatch(self._name, self._name, why)

    def unreadable(self, what: str, error: Exception) -> ClassMismatch:
        """Return a ClassMismatch which says that loading *what* failed with *error*."""
        return self.mismatch(
            f"{self._name} cannot load {what}: {type(error).__name__}: {error}; start the node "
            "with a class that can"
        )

    def report_unknown(self, names: Iterable[str], where: str, *, refuse: bool) -> None:
        """Report *names*, which are stored but which the class does not declare.

        Names that the class lists in `__removed__` are ignored. For the other names, raise
        ClassMismatch if *refuse* is true, and log a warning if it is false.
        """
        unknown = sorted(set(names) - self.removed)
        if not unknown:
            return
        error = self.mismatch(
            f"{where} has {', '.join(unknown)}, which this version of {self._name} does not "
            "declare; declare it, or list it in __stored_as__ or __removed__"
        )
        if refuse:
            raise error
        _log.warning("%s", error)


def _are_names(names: Iterable[object]) -> bool:
    return all(isinstance(one, str) and one.replace(".", "").isidentifier() for one in names)
