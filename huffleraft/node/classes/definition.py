"""One version of a user's class: how to create, save, load and call its objects."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import suppress
from copy import deepcopy
from typing import Any, NoReturn

import msgspec

from huffleraft.errors import BadRequest, StateNotSaved
from huffleraft.machine.methods import At
from huffleraft.node.classes.changes import Changes
from huffleraft.node.classes.class_body import mutable_defaults
from huffleraft.node.classes.failures import is_outcome
from huffleraft.node.classes.messages import (
    Call,
    Outcome,
    Raised,
    Returned,
    StrictCall,
    with_message,
)
from huffleraft.node.classes.methods import Method, methods_of, name_of
from huffleraft.node.classes.placement import EVERY_NODE, choice_of
from huffleraft.node.classes.problems import CANNOT_CREATE, Problems, advice_on
from huffleraft.node.classes.running_call import RUNNING, fill_in_at
from huffleraft.node.classes.table_rows import TableRows
from huffleraft.node.classes.tables import Table, find_tables, has_attributes
from huffleraft.node.classes.values.attributes import Attributes, Holder, saved_names
from huffleraft.node.classes.values.encoding import BATCHES_SINCE, STRICT_SINCE
from huffleraft.node.classes.values.extras import is_cache, why_lost
from huffleraft.node.classes.values.hints import describe_limits
from huffleraft.node.classes.values.losses import Purpose
from huffleraft.node.classes.values.models import has_usual_validate
from huffleraft.node.classes.values.repairs import visible_types
from huffleraft.node.classes.values.row_format import RowFormat
from huffleraft.node.classes.values.schema import fingerprint

_log = logging.getLogger("huffleraft.node")


class Definition:
    """The class *kind*, as one node runs it. Raises ConfigurationInvalid if it cannot."""

    attributes: Attributes | None = None
    """None if the class has only tables, or has its own `save` and `load` methods."""

    def __init__(self, kind: type) -> None:
        fill_in_at(kind)
        problems = Problems()
        self.kind, self.name, self.changes = kind, kind.__name__, Changes(object)
        self.methods: dict[str, Method] = {}
        self.choice: str | None = None
        """Where the class has asked to run its commands, or None if it has not."""
        with problems.noting():
            self.name = name_of(kind)
        with problems.noting():
            self.changes = Changes(kind)
        with problems.noting():
            self.choice = choice_of(kind)
        with problems.noting():
            self.methods = methods_of(kind)
        self._rows: TableRows | None = None
        """The rows of the call that is running."""
        self._defaults = mutable_defaults(kind, problems)
        self.tables: dict[str, RowFormat] = {}
        with problems.noting(CANNOT_CREATE.replace("NAME", self.name)):
            self._inspect_state(kind, problems)
            sample = self.new()
        self._schemas = {it: one.schema for it, one in self.tables.items()}
        self._schemas |= self.attributes.schemas if self.attributes else {}
        if self.choice == EVERY_NODE:
            problems += self._unreplayable_models()
        if problems:  # These alone stop only a node of cluster version 9.
            problems += self._undecodable()
        problems.require_none()
        self.fingerprint = fingerprint(sorted(getattr(sample, "__dict__", ())))
        """A hash of the names of a new object's attributes."""
        described = [f"{it}:{one.fingerprint}" for it, one in sorted(self._schemas.items())]
        names = self.attributes.initial_names if self.attributes else []
        for _, schema in sorted(self._schemas.items()):
            described += describe_limits(schema.hint, [])
        self.version = fingerprint([self.fingerprint, *names, *described])
        """A hash of what the state may hold, which tells versions of the class apart."""

    def _inspect_state(self, kind: type, problems: Problems) -> None:
        hints, types = find_tables(kind), visible_types(kind)
        for name, hint in hints.items():
            with problems.noting():
                stored = self.changes.stored_name(name)
                self.tables[name] = RowFormat(stored, hint, self.changes, types)
        self.has_attributes = not hints or has_attributes(kind)
        self._tables = {it: Table[Any](one, self._running_rows) for it, one in self.tables.items()}
        if hints and self.has_attributes and self.choice == EVERY_NODE:
            problems.append(
                f"{self.name} has both tables and other attributes, so its commands must run on "
                "the leader, which can take back a failed one; delete its __runs_on__"
            )
        members: dict[str, Any] = {"__setattr__": _refuse_attribute}
        if self.has_attributes:
            members = {it: property(lambda _, one=one: one) for it, one in self._tables.items()}  # type: ignore[misc]
        self.kind = subclass_of(kind, members) if hints else kind
        if self.has_attributes and not (hasattr(kind, "save") and hasattr(kind, "load")):
            self.attributes = Attributes(self.kind, self.changes, hints, problems)
        elif hints:
            self.changes.stored_names(hints)  # checks `__stored_as__`

    def _running_rows(self) -> TableRows:
        if self._rows is None:
            raise RuntimeError("a table can be used only during a command or a query")
        return self._rows

    def _unreplayable_models(self) -> Iterator[str]:
        """Name the models that a call on every node has never been able to decode."""
        commands = (one for one in self.methods.values() if one.is_command)
        used = [one.models for one in commands] + [one.models for one in self._schemas.values()]
        for model in (one for models in used for one in models if not has_usual_validate(one)):
            yield (
                f"{model.__name__} has its own model_validate, so the commands of {self.name} must "
                "run on the leader; delete its __runs_on__"
            )

    def require_decodable(self) -> None:
        """Raise ConfigurationInvalid if an annotation shows that a state could not be saved."""
        Problems(self._undecodable()).require_none()

    def _undecodable(self) -> Iterator[str]:
        for attribute, schema in self._schemas.items():
            for hint in schema.unsupported:
                yield (
                    f"{self.name}.{attribute} cannot be saved, because its annotation has "
                    f"{getattr(hint, '__name__', hint)}; {advice_on(hint, self.kind)}"
                )

    # Creating, saving and loading.

    def new(self) -> Any:
        """Create an object of the class, in its initial state."""
        if self.attributes is not None:
            return self.attributes.new()
        one = self.kind()
        if not self.has_attributes:
            vars(one).update(self._tables)
        for name, default in self._defaults.items():
            if getattr(one, name, None) is default:
                object.__setattr__(one, name, deepcopy(default))
        return one

    def save(self, one: Any, level: int, holder: Holder = Holder.EVERY_NODE) -> bytes:
        """Encode the object *one*, without its tables. See `Attributes.save`."""
        if self.attributes is not None:
            return self.attributes.save(one, level, holder)
        try:
            return bytes(one.save()) if self.has_attributes else b""
        except Exception as error:
            raise StateNotSaved(self.name, f"{type(error).__name__}: {error}") from error

    def load(self, saved: bytes, purpose: Purpose = Purpose.REPLAY) -> Any:
        """Return a new object with the *saved* state. See `Attributes.load`."""
        one = self.new()
        if self.tables and not saved:
            return one
        if self.attributes is not None:
            self.attributes.load(one, saved, purpose)
        elif self.has_attributes:
            try:
                one.load(saved)
            except Exception as error:
                raise self.changes.unreadable("its saved state", error) from error
        elif purpose is not Purpose.QUERY:
            self._require_removed(saved)
        return one

    def _require_removed(self, saved: bytes) -> None:
        """Raise ClassMismatch if this class, which has only tables, would overwrite *saved*."""
        names = {"what its save method returned"}
        with suppress(msgspec.MsgspecError):
            names = set(saved_names(saved)) - self.changes.removed
        if names:
            raise self.changes.mismatch(
                f"{self.name} has only tables, but its stored state is not in tables "
                f"({', '.join(sorted(names))}); start the node with the previous class"
            )

    # Calling.

    def call(
        self,
        one: Any,
        call: Call,
        at: At,
        level: int,
        rows: TableRows | None = None,
        *,
        is_command: bool,
        is_replayed: bool = False,
    ) -> Outcome:
        """Call a method of the object *one*, and return its result or its exception.

        A class with tables needs their *rows*.

        Raises BadRequest if the class has no such method, or the arguments do not fit. If the call
        *is_replayed* on every node, an exception that the others might not get is raised too.
        """
        method = self.methods.get(call.method)
        if method is None or method.is_command is not is_command:
            kind = "command" if is_command else "query"
            raise BadRequest(f"{self.name} has no {kind} {call.method!a}")
        needed = call.needed if isinstance(call, StrictCall) else None
        arguments = method.arguments_of(call.arguments, needed, level, is_replayed=is_replayed)
        self._rows = rows
        token = RUNNING.set(at if level >= BATCHES_SINCE else At.FILLED_IN)
        has_returned = False
        try:
            returned = method.run(one, arguments, at)
            has_returned = True
            result = method.pack_result(returned, level, is_replayed=is_replayed)
            if is_command and not (is_replayed or self.has_attributes):
                self._require_only_caches(one)
            if rows is not None:
                rows.finish()
            return Returned(result, at.index)
        except BaseException as error:
            if not is_outcome(error, level, is_replayed=is_replayed):
                raise
            _log.debug("%s.%s raised", self.name, call.method, exc_info=error)
            if level >= STRICT_SINCE:
                return with_message(error, at.index, has_returned=has_returned)
            return Raised(type(error).__name__, at.index)
        finally:
            RUNNING.reset(token)
            self._rows = None

    def _require_only_caches(self, one: Any) -> None:
        """Raise StateNotSaved if a command has left state on *one*, which stores only tables."""
        for name in sorted(vars(one).keys() - self._tables.keys()):
            if not is_cache(one, name):
                raise StateNotSaved(self.name, why_lost(self.kind, name))


class _Unannounced:
    """Keeps a subclass from the user's `__init_subclass__`, which may need arguments."""

    __slots__ = ()

    def __init_subclass__(cls) -> None:
        pass


def subclass_of(kind: type, members: dict[str, Any]) -> type:
    """Return a subclass of *kind* that has the same name, and these further *members*."""
    bases = (kind,) if issubclass(kind, _Unannounced) else (_Unannounced, kind)
    return type(kind.__name__, bases, {"__module__": kind.__module__, **members})


def _refuse_attribute(target: object, name: str, value: object) -> NoReturn:
    del target, value
    raise TypeError(f"cannot set {name}, which the class does not annotate beside its tables")
