"""Mark the methods of a class as replicated, and encode their arguments and results.

    class Counter:
        total = 0

        @command
        def add(self, amount: int) -> int:
            self.total += amount
            return self.total

        @query
        def read(self) -> int:
            return self.total

A command may change the object, and a query only reads it. To get its log index and the time, a
method can declare a parameter `at: At = At.FILLED_IN`.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping, Sequence
from functools import cached_property
from types import GenericAlias
from typing import Any, ClassVar, Final, TypeVar, get_origin, get_type_hints

import msgspec

from huffleraft.errors import BadRequest, ConfigurationInvalid, MethodRaised
from huffleraft.machine.methods import At
from huffleraft.node.classes.encoding import (
    BATCHES_SINCE,
    STRICT_SINCE,
    decode_array,
    encode,
    encode_as_before_9,
    encode_at_level_4,
    encode_canonical,
)
from huffleraft.node.classes.hooks import decode_json, new_decoder, new_encoder
from huffleraft.node.classes.json import encode_json
from huffleraft.node.classes.schema import Schema
from huffleraft.node.codec.fields import MACHINE_LENGTH_MAX, UNREADABLE

F = TypeVar("F", bound=Callable[..., Any])

_MARK: Final = "__huffleraft__"
_COMMAND: Final = "command"
_QUERY: Final = "query"

_encode_arguments: Final = new_encoder(for_arguments=True)

_DEFERRED: Final = (
    inspect.iscoroutinefunction,
    inspect.isgeneratorfunction,
    inspect.isasyncgenfunction,
)
"""Predicates that detect async functions and generators.

Calling such a function does not run its body, so it cannot be a replicated method.
"""


def is_constant(hint: Any) -> bool:
    """Return whether *hint* is ClassVar or Final, which excludes an attribute from the state."""
    return any(one in (ClassVar, Final) for one in (hint, get_origin(hint)))


def command(method: F) -> F:
    """Mark *method* as a command, which can change the state."""
    setattr(method, _MARK, _COMMAND)
    return method


def query(method: F) -> F:
    """Mark *method* as a read-only query.

    A query runs on a single node. That node's state must be recent enough for the consistency level
    that the caller requested.
    """
    setattr(method, _MARK, _QUERY)
    return method


class Method:
    """A command or query, whose annotations define how its arguments and result are encoded.

    A missing annotation is treated as `Any`.
    """

    def __init__(self, function: Callable[..., Any]) -> None:
        """Inspect the signature and the annotations of *function*.

        Raises BadRequest if *function* is neither a command nor a query. Raises
        ConfigurationInvalid if it cannot be called remotely, for example because it is async.
        """
        if not hasattr(function, _MARK):
            raise BadRequest(f"{function.__qualname__} is not decorated with @command or @query")
        self.name = function.__name__
        self.is_command = getattr(function, _MARK) == _COMMAND
        self._function = function
        if any(is_deferred(function) for is_deferred in _DEFERRED):
            raise ConfigurationInvalid(
                f"{function.__qualname__} is async or a generator; a replicated method must be a "
                "plain function"
            )
        hints = get_type_hints(function)
        signature = inspect.signature(function)
        taken = list(signature.parameters.values())[1:]
        self._at = next((one.name for one in taken if hints.get(one.name) is At), None)
        self.takes_at = self._at is not None
        taken = [one for one in taken if one.name != self._at]
        if any(one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD) for one in taken):
            raise ConfigurationInvalid(
                f"{function.__qualname__} takes *args or **kwargs; give each parameter a name"
            )
        self._signature = signature.replace(parameters=taken)
        self.parameters = {one.name: hints.get(one.name, Any) for one in taken}
        """The annotation of each parameter, by name, without `self` and the `At` parameter."""
        members = [
            (one.name, self.parameters[one.name])
            if one.default is one.empty
            else (one.name, self.parameters[one.name], one.default)
            for one in taken
        ]
        self._defaults = [one.default for one in taken]
        self._by_position = msgspec.defstruct(
            self.name, members, array_like=True, forbid_unknown_fields=True
        )
        self._by_name = msgspec.defstruct(self.name, members, forbid_unknown_fields=True)
        self._decode = new_decoder(self._by_position)
        self._decode_as_before_9 = msgspec.msgpack.Decoder(self._by_position).decode
        self._returns = hints.get("return", Any)
        self._result = Schema(self._returns)
        self._schema = Schema(GenericAlias(tuple, tuple(self.parameters.values())))
        self.needs_hooks = self._schema.needs_hooks
        """Whether a parameter has a type that nodes accept only from `BATCHES_SINCE` on."""

    @cached_property
    def _packed_defaults(self) -> list[bytes | None]:
        """Each parameter's default as `pack` encodes it, or None if it has no encodable default."""
        packed: list[bytes | None] = []
        for default in self._defaults:
            try:
                packed.append(_encode_arguments(default))
            # This also catches `Parameter.empty`, which means that there is no default.
            except (TypeError, OverflowError):
                packed.append(None)
        return packed

    def in_order(self, arguments: Sequence[Any], named: Mapping[str, Any]) -> tuple[Any, ...]:
        """Return all arguments of a call by position, with defaults filled in. Raises TypeError."""
        bound = self._signature.bind(*arguments, **named)
        bound.apply_defaults()
        return tuple(bound.arguments.values())

    def given(self, arguments: Sequence[Any], named: Mapping[str, Any]) -> tuple[Any, ...]:
        """Return a call's arguments in positional order, up to the last one that was passed.

        Raises TypeError if the arguments do not fit the method's signature.
        """
        given = self._signature.bind(*arguments, **named).arguments
        count = max((n for n, name in enumerate(self.parameters, 1) if name in given), default=0)
        return self.in_order(arguments, named)[:count]

    def pack(self, arguments: tuple[Any, ...]) -> bytes:
        """Encode the positional *arguments* of a call.

        Raises BadRequest if they do not fit the parameters, and TypeError if one cannot be encoded.
        """
        try:
            packed = _encode_arguments(arguments)
        except OverflowError as error:  # An integer needs more than 64 bits.
            raise self._invalid_arguments(error) from None
        unpacked = tuple(self.unpack(packed).values())
        # An argument may be an instance of a subclass of its annotated type. Drop the subclass's
        # extra fields, because no node would decode them.
        if self._schema.unknown_fields(packed, unpacked):
            return _encode_arguments(unpacked)
        return packed

    def count_needed(self, packed: bytes) -> int:
        """Return the number of arguments in *packed*, not counting trailing default values."""
        if not self._defaults or self._defaults[-1] is inspect.Parameter.empty:
            return len(self._defaults)
        pairs = enumerate(zip(decode_array(packed), self._packed_defaults, strict=False), 1)
        return max((n for n, (one, default) in pairs if bytes(one) != default), default=0)

    def pack_json(self, body: bytes) -> bytes:
        """Convert JSON arguments, given as an array or as an object, to the encoding of `pack`.

        Raises BadRequest if they do not fit the parameters.
        """
        kind = self._by_name if body.lstrip()[:1] == b"{" else self._by_position
        try:
            arguments = decode_json(body or b"[]", kind)
        except UNREADABLE as error:
            raise self._invalid_arguments(error) from None
        return self.pack(msgspec.structs.astuple(arguments))

    def unpack(self, packed: bytes, level: int = BATCHES_SINCE) -> dict[str, Any]:
        """Decode the arguments in *packed*, and return them by name. Raises BadRequest."""
        decode = self._decode if level >= BATCHES_SINCE else self._decode_as_before_9
        try:
            return msgspec.structs.asdict(decode(packed))
        except UNREADABLE as error:
            raise self._invalid_arguments(error) from None

    def unpack_strictly(
        self, packed: bytes, needed: int, removed: frozenset[str], level: int
    ) -> dict[str, Any]:
        """Decode arguments that another version of the class may have encoded.

        The method must have a parameter for each of the first *needed* arguments. A later argument
        is dropped if the method has no parameter for it. An unknown field inside an argument is
        dropped if it is listed in *removed*.

        Raises BadRequest if a needed argument has no parameter, or if an unknown field is not
        listed in *removed*.
        """
        try:
            arguments = decode_array(packed)
        except UNREADABLE as error:
            raise self._invalid_arguments(error) from None
        if needed <= len(self.parameters) < len(arguments):
            packed = encode(arguments[: len(self.parameters)])
        unpacked = self.unpack(packed, level)
        if unknown := self._schema.unknown_fields(packed, tuple(unpacked.values())) - removed:
            raise self._invalid_arguments(f"there is no field {', '.join(sorted(unknown))}")
        return unpacked

    def _invalid_arguments(self, error: Exception | str) -> BadRequest:
        return BadRequest(f"{self.name} was called with invalid arguments: {error}")

    def run(self, target: object, arguments: dict[str, Any], at: At, level: int) -> bytes:
        """Call the method on *target*, and encode its result for cluster version *level*."""
        if self._at is not None:
            arguments[self._at] = at
        result = self._function(target, **arguments)
        try:
            if level < BATCHES_SINCE:
                encode_as_before_9(result)
            if level >= STRICT_SINCE:
                return encode_canonical(result)
            return encode_at_level_4(result, self._returns)
        # Do not let a RecursionError escape. It would stop every node, and would do so again
        # whenever a node restarted and replayed this command.
        except RecursionError:
            raise ValueError("the result contains itself, or is nested too deeply") from None

    def result(self, packed: bytes) -> Any:
        """Decode the result in *packed*. Raises MethodRaised if it does not fit its annotation."""
        try:
            return self._result.decode(packed)
        except UNREADABLE as error:
            why = f"the result does not fit the method's return annotation: {error}"
            raise MethodRaised(self.name, "TypeError", why) from None

    def result_as_json(self, packed: bytes) -> bytes:
        """Convert the result in *packed* to JSON. Raises MethodRaised if that is impossible."""
        try:
            return encode_json(self.result(packed))
        except (TypeError, ValueError) as error:
            why = f"the result has no JSON form: {error}"
            raise MethodRaised(self.name, type(error).__name__, why) from None

    def result_in_json(self, body: bytes) -> Any:
        """Decode the method's result from the JSON *body* of a node's response."""
        return decode_json(body, self._returns)


def name_of(kind: type | None) -> str:
    """Return the name under which a cluster's configuration records the class *kind*.

    For None, which stands for the key-value store, the name is empty. Raises ConfigurationInvalid
    if the name is too long.
    """
    if kind is None:
        return ""
    if len(kind.__name__) > MACHINE_LENGTH_MAX:
        raise ConfigurationInvalid(
            f"the name of the class {kind.__name__[:40]}... has more than {MACHINE_LENGTH_MAX} "
            "characters; give it a shorter one"
        )
    return kind.__name__


def methods_of(kind: type) -> dict[str, Method]:
    """Return the commands and queries of the class *kind*, by name. Raises ConfigurationInvalid."""
    try:
        found = {
            name: Method(function)
            for name, function in inspect.getmembers(kind, inspect.isfunction)
            if hasattr(function, _MARK)
        }
    except (TypeError, NameError) as error:
        raise ConfigurationInvalid(
            f"an annotation of {kind.__name__}'s methods cannot be used: {error}"
        ) from None
    if not any(one.is_command for one in found.values()):
        raise ConfigurationInvalid(
            f"{kind.__name__} has no method marked as a command, so nothing could be replicated"
        )
    return found
