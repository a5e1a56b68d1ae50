"""One version of a user's class: how to create, save, load and call its objects."""

from __future__ import annotations

import logging
import signal
from contextlib import suppress
from traceback import walk_tb
from typing import Any, NoReturn

import msgspec

from huffleraft.errors import BadRequest, ConfigurationInvalid, StateNotSaved
from huffleraft.machine.methods import At
from huffleraft.node.classes.attributes import Attributes, saved_names
from huffleraft.node.classes.changes import Changes
from huffleraft.node.classes.encoding import BATCHES_SINCE, STRICT_SINCE
from huffleraft.node.classes.messages import (
    Call,
    Outcome,
    Raised,
    Returned,
    StrictCall,
    with_message,
)
from huffleraft.node.classes.methods import methods_of, name_of
from huffleraft.node.classes.placement import EVERY_NODE, choice_of
from huffleraft.node.classes.repairs import visible_types
from huffleraft.node.classes.row_format import RowFormat
from huffleraft.node.classes.running_call import RUNNING, fill_in_at
from huffleraft.node.classes.schema import fingerprint
from huffleraft.node.classes.table_rows import RowsMissing, TableRows
from huffleraft.node.classes.tables import Table, find_tables, has_attributes

_log = logging.getLogger("huffleraft.node")


class Definition:
    """The class *kind*, as one node runs it. Raises ConfigurationInvalid if it cannot."""

    def __init__(self, kind: type) -> None:
        fill_in_at(kind)
        self.name = name_of(kind)
        self.methods = methods_of(kind)
        self.changes = Changes(kind)
        self.choice = choice_of(kind)
        """Where the class has asked to run its commands, or None if it has not."""
        self.rows = TableRows()
        try:
            self.attributes = self._inspect_state(kind)
            """None if the class has only tables, or has its own `save` and `load` methods."""
            sample = self.new()
        except ConfigurationInvalid:
            raise
        except Exception as error:
            raise ConfigurationInvalid(f"cannot create a {self.name} object: {error}") from error
        self.fingerprint = fingerprint(sorted(getattr(sample, "__dict__", ())))
        """A hash of the names of a new object's attributes."""
        self._schemas = {it: one.schema for it, one in self.tables.items()}
        self._schemas |= self.attributes.schemas if self.attributes else {}
        described = [f"{it}:{one.fingerprint}" for it, one in sorted(self._schemas.items())]
        names = self.attributes.initial_names if self.attributes else []
        self.version = fingerprint([self.fingerprint, *names, *described])
        """A hash of the structure of the state, which tells versions of the class apart."""

    def _inspect_state(self, kind: type) -> Attributes | None:
        hints = find_tables(kind)
        self.has_attributes = not hints or has_attributes(kind)
        self.tables = {
            it: RowFormat(self.changes.stored_name(it), hint, self.changes, visible_types(kind))
            for it, hint in hints.items()
        }
        self._tables = {it: Table[Any](one, self.rows) for it, one in self.tables.items()}
        if hints and self.has_attributes and self.choice == EVERY_NODE:
            raise ConfigurationInvalid(
                f"{self.name} has both tables and other attributes, so its commands must run on "
                "the leader, which can take back a failed one; delete its __runs_on__"
            )
        members: dict[str, Any] = {"__setattr__": _refuse_attribute}
        if self.has_attributes:
            members = {it: property(lambda _, one=one: one) for it, one in self._tables.items()}  # type: ignore[misc]
        self.kind = subclass_of(kind, members) if hints else kind
        if self.has_attributes and not (hasattr(kind, "save") and hasattr(kind, "load")):
            return Attributes(self.kind, self.changes, hints)
        if hints:
            self.changes.stored_names(hints)  # checks `__stored_as__`
        return None

    def require_decodable(self) -> None:
        """Raise ConfigurationInvalid if an annotation shows that a state could not be saved."""
        for attribute, schema in self._schemas.items():
            for hint in schema.unsupported:
                raise ConfigurationInvalid(
                    f"{self.name}.{attribute} cannot be saved, because its annotation has "
                    f"{getattr(hint, '__name__', hint)}; use a dataclass or a standard type "
                    "instead, or give the class save and load methods"
                )

    # Creating, saving and loading.

    def new(self) -> Any:
        """Create an object of the class, in its initial state."""
        if self.attributes is not None:
            return self.attributes.new()
        one = self.kind()
        if not self.has_attributes:
            vars(one).update(self._tables)
        return one

    def save(self, one: Any, level: int) -> bytes:
        """Encode the object *one*, without its tables. Raises StateNotSaved."""
        if self.attributes is not None:
            return self.attributes.save(one, level)
        try:
            return bytes(one.save()) if self.has_attributes else b""
        except Exception as error:
            raise StateNotSaved(self.name, f"{type(error).__name__}: {error}") from error

    def load(self, saved: bytes, *, drops_unknown: bool = False) -> Any:
        """Return a new object with the *saved* state. See `Attributes.load`."""
        one = self.new()
        if self.tables and not saved:
            return one
        if self.attributes is not None:
            self.attributes.load(one, saved, drops_unknown=drops_unknown)
        elif self.has_attributes:
            try:
                one.load(saved)
            except Exception as error:
                raise self.changes.unreadable("its saved state", error) from error
        elif not drops_unknown:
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
        *,
        is_command: bool,
        is_replayed: bool = False,
    ) -> Outcome:
        """Call a method of the object *one*, and return its result or its exception.

        Raises BadRequest if the class has no such method, or the arguments do not fit. If the call
        *is_replayed* on every node, an exception that the others might not get is raised too.
        """
        method = self.methods.get(call.method)
        if method is None or method.is_command is not is_command:
            kind = "command" if is_command else "query"
            raise BadRequest(f"{self.name} has no {kind} {call.method!a}")
        if isinstance(call, StrictCall):
            removed = self.changes.removed
            arguments = method.unpack_strictly(call.arguments, call.needed, removed, level)
        else:
            arguments = method.unpack(call.arguments, level)
        token = RUNNING.set(at if level >= BATCHES_SINCE else At.FILLED_IN)
        try:
            result = method.run(one, arguments, at, level)
            self.rows.finish()
            return Returned(result, at.index)
        except BaseException as error:
            if not is_outcome(error, level, is_replayed=is_replayed):
                raise
            _log.debug("%s.%s raised", self.name, call.method, exc_info=error)
            if level >= STRICT_SINCE:
                return with_message(error, at.index)
            return Raised(type(error).__name__, at.index)
        finally:
            RUNNING.reset(token)


class _Unannounced:
    """Keeps a subclass from the user's `__init_subclass__`, which may need arguments."""

    __slots__ = ()

    def __init_subclass__(cls) -> None:
        pass


def subclass_of(kind: type, members: dict[str, Any]) -> type:
    """Return a subclass of *kind* that has the same name, and these further *members*."""
    bases = (kind,) if issubclass(kind, _Unannounced) else (_Unannounced, kind)
    return type(kind.__name__, bases, {"__module__": kind.__module__, **members})


def is_outcome(error: BaseException, level: int, *, is_replayed: bool) -> bool:
    """Return whether *error* is the outcome of a call, and not a reason for the node to stop."""
    if isinstance(error, Exception):
        return not (is_replayed and is_local_failure(error))
    if is_replayed or level < BATCHES_SINCE or isinstance(error, RowsMissing | KeyboardInterrupt):
        return False
    # A library such as argparse raises SystemExit for bad input, which would stop one leader after
    # another. But a signal handler may have raised it too.
    handlers = {getattr(signal.getsignal(one), "__code__", None) for one in signal.valid_signals()}
    return handlers.isdisjoint(frame.f_code for frame, _ in walk_tb(error.__traceback__))


def is_local_failure(error: Exception) -> bool:
    """Return whether *error* is specific to this node, so that other nodes might not raise it.

    These errors count as local:

    - MemoryError and RecursionError.
    - An OSError that has an errno, which means that it came from the operating system. If the class
      itself raises `PermissionError("...")`, that error has no errno and is not local.
    """
    is_system_error = isinstance(error, OSError) and error.errno is not None
    return is_system_error or isinstance(error, MemoryError | RecursionError)


def _refuse_attribute(target: object, name: str, value: object) -> NoReturn:
    del target, value
    raise TypeError(f"cannot set {name}, which the class does not annotate beside its tables")
