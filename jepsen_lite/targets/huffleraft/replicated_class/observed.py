"""Wrap a replicated class so that each method also reports when it ran, and on which state.

For each replicated method, such as `add`, the wrapper class has a method `observed_add` that takes
the call's number, and the same arguments as one JSON string. Each command leaves a `Mark` in the
replicated state, which the next call reports. Nodes load the wrapper as an attribute of this
module, under the name that `served_name` returns.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from contextlib import suppress
from hashlib import blake2b
from typing import Any, Final

import msgspec

from huffleraft.errors import StateNotSaved
from huffleraft.machine.methods import At
from huffleraft.node.classes.definition import Definition, subclass_of
from huffleraft.node.classes.failures import is_outcome
from huffleraft.node.classes.loading import class_named
from huffleraft.node.classes.methods import Method, command, query
from huffleraft.node.classes.placement import EVERY_NODE
from huffleraft.node.classes.tables import Table
from huffleraft.node.classes.values.encoding import encode
from huffleraft.node.codec import levels
from jepsen_lite.targets.huffleraft.replicated_class.records import Mark, Response

OBSERVED: Final = "observed_"
_CLASS: Final = "class_"

_MARK: Final = "jepsen_lite_mark"
_SAVED_MARK: Final = struct.Struct(">QQ")


def observed(kind: type) -> type:
    """Return a subclass of *kind* that has an `observed_` wrapper for each replicated method.

    It keeps the mark as *kind* keeps its state: in a table, in an attribute or in what it saves.
    """
    definition = Definition(kind)
    members: dict[str, Any] = {
        OBSERVED + name: _observed(definition, method)
        for name, method in definition.methods.items()
    }
    if definition.tables:
        members["__annotations__"] = {_MARK: Table[Mark]}
    else:
        members |= {"__annotations__": {_MARK: Mark}, _MARK: (0, 0)}
        if definition.attributes is None:
            members |= _saving_the_mark(kind)
    return subclass_of(kind, members)


def _saving_the_mark(kind: Any) -> dict[str, Callable[..., Any]]:
    def save(self: object) -> bytes:
        return _SAVED_MARK.pack(*getattr(self, _MARK)) + bytes(kind.save(self))

    def load(self: object, saved: bytes) -> None:
        kind.load(self, saved[_SAVED_MARK.size :])
        object.__setattr__(self, _MARK, _SAVED_MARK.unpack_from(saved))

    return {"save": save, "load": load}


def _observed(definition: Definition, method: Method) -> Callable[..., Any]:
    def call(self: object, number: int, arguments: str, at: At = At.FILLED_IN) -> str:
        taken = method.unpack(method.pack_json(arguments.encode()))
        holder = getattr(self, _MARK)
        mark = holder.get("", (0, 0)) if definition.tables else holder
        found, left, result, raised = _hash(definition, self), "", "", ""
        is_replayed = method.is_command and definition.choice == EVERY_NODE
        try:
            returned = method.run(self, taken, at)
            result = _as_text(method.pack_result(returned, levels.NEWEST, is_replayed=is_replayed))
        except BaseException as error:
            if not is_outcome(error, levels.NEWEST, is_replayed=is_replayed):
                raise
            raised = type(error).__name__
        if method.is_command:
            if definition.tables:
                holder[""] = mark[0] + 1, number
            else:
                object.__setattr__(self, _MARK, (mark[0] + 1, number))
            left = _hash(definition, self)
        response = Response(at.index, at.time, result, raised, at.timestamp, mark, found, left)
        text = msgspec.json.encode(response).decode()
        if raised:  # A session stores only the name of an exception, and a retry gets only that.
            raise type(text, (Exception,), {})
        return text

    call.__name__ = OBSERVED + method.name
    return command(call) if method.is_command else query(call)


def _hash(definition: Definition, one: object) -> str:
    """Return a hash of the attributes of *one* that a restart must not change, if there is one."""
    with suppress(StateNotSaved):
        if definition.attributes is not None:
            parts = sorted(definition.attributes.parts(one, levels.NEWEST).items())
            return blake2b(encode(parts), digest_size=8).hexdigest()
        # On the leader, a class's own `save` may give one state several forms.
        if definition.has_attributes and definition.choice == EVERY_NODE:
            return blake2b(definition.save(one, levels.NEWEST), digest_size=8).hexdigest()
    return ""


def _as_text(packed: bytes) -> str:
    result = msgspec.msgpack.decode(packed, ext_hook=lambda _, data: bytes(data))
    try:
        return msgspec.json.encode(result).decode()
    except TypeError:  # For example, JSON does not allow tuples as keys.
        return repr(result)


def served_name(name: str) -> str:
    """Return the `--machine` argument that makes a node load the wrapper for the class *name*.

    *name* has the form MODULE:CLASS.
    """
    return f"{__name__}:{_CLASS}{name.encode().hex()}"


def __getattr__(name: str) -> type:
    """Build the wrapper class when a node looks up a name that `served_name` returned."""
    if not name.startswith(_CLASS):
        raise AttributeError(name)
    return observed(class_named(bytes.fromhex(name.removeprefix(_CLASS)).decode()))
