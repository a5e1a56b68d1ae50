"""Encode and decode the arguments of a replicated method, by the annotations of its parameters."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Collection, Mapping, Sequence
from copy import deepcopy
from functools import cached_property, partial
from types import GenericAlias
from typing import Any, Final, NoReturn

import msgspec

from huffleraft.errors import BadRequest, ConfigurationInvalid
from huffleraft.machine.methods import At
from huffleraft.node.classes.failures import is_outcome
from huffleraft.node.classes.values.arrival import ValueChanged, require_equal
from huffleraft.node.classes.values.columns import SCALARS
from huffleraft.node.classes.values.defaults import with_needed_tags
from huffleraft.node.classes.values.differences import differences
from huffleraft.node.classes.values.encoding import BATCHES_SINCE, encode
from huffleraft.node.classes.values.hooks import (
    decode_array,
    decode_json,
    decode_untyped,
    is_encodable,
    new_decoder,
    new_encoder,
)
from huffleraft.node.classes.values.json import json_for, unknown_in_json
from huffleraft.node.classes.values.losses import UNKNOWN, encodes_to, fields_with
from huffleraft.node.classes.values.replayed import unknown_fields
from huffleraft.node.classes.values.schema import Schema
from huffleraft.node.codec.fields import UNREADABLE

_encode_arguments: Final = new_encoder(for_arguments=True)


class Parameters:
    """The parameters of *function*, which has these type *hints*. Raises ConfigurationInvalid.

    An argument may have the fields that are *removed*. The calls of a method that *is_replayed* go
    into the log, so they must have all arguments.
    """

    def __init__(
        self,
        function: Callable[..., Any],
        hints: Mapping[str, Any],
        removed: Collection[str],
        *,
        is_replayed: bool,
    ) -> None:
        self._removed, self._is_replayed = removed, is_replayed
        self.name = function.__name__
        signature = inspect.signature(function)
        taken = list(signature.parameters.values())[1:]
        self._at = next((one.name for one in taken if hints.get(one.name) is At), None)
        taken = [one for one in taken if one.name != self._at]
        if any(one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD) for one in taken):
            raise ConfigurationInvalid(
                f"{function.__qualname__} takes *args or **kwargs; give each parameter a name"
            )
        self._signature = signature.replace(parameters=taken)
        self.parameters = {one.name: hints.get(one.name, Any) for one in taken}
        """The annotation of each parameter, by name, without `self` and the `At` parameter."""
        self._defaults = {one.name: one.default for one in taken if one.default is not one.empty}
        members = [(one.name, self.parameters[one.name], _as_field(one)) for one in taken]
        define = partial(
            msgspec.defstruct, self.name, members, kw_only=True, forbid_unknown_fields=True
        )
        self._by_name, self._by_position = define(), define(array_like=True)
        self._decode = new_decoder(self._by_position)
        self._decode_as_before_9 = msgspec.msgpack.Decoder(self._by_position).decode
        self._schema = Schema(GenericAlias(tuple, tuple(self.parameters.values())))
        self._schemas = {it: Schema(hint) for it, hint in self.parameters.items()}
        self.models = self._schema.models
        """The pydantic models among the parameters."""

    # Sending arguments.

    def in_order(self, arguments: Sequence[Any], named: Mapping[str, Any]) -> tuple[Any, ...]:
        """Return the arguments of a call by position, with its defaults filled in.

        They end before a trailing default that cannot be sent, which the leader fills in. Raises
        BadRequest for any other such default, and TypeError if they do not fit the signature.
        """
        return self._completed(self._signature.bind(*arguments, **named).arguments)

    def _completed(self, given: Mapping[str, Any]) -> tuple[Any, ...]:
        values, left = [], len(given)
        for name in self.parameters:
            if name in given:
                left -= 1
            elif isinstance(why := self._packed_defaults[name], Exception):
                if left or self._is_replayed:
                    raise self._bad_default(name, why)
                break
            values.append(given[name] if name in given else self._defaults[name])
        return tuple(values)

    @cached_property
    def _packed_defaults(self) -> dict[str, bytes | Exception]:
        """Each default as `pack` encodes it, or else why it cannot be sent."""
        found: dict[str, bytes | Exception] = {}
        for name, default in self._defaults.items():
            try:
                found[name] = with_needed_tags(partial(self._packed, name), default)
            except Exception as error:  # noqa: BLE001  # a user's validator may raise anything
                found[name] = error
        return found

    def _ignores(self, field: str) -> bool:
        return self._is_replayed or field in self._removed

    def to_json(self, arguments: Sequence[Any], named: Mapping[str, Any]) -> bytes:
        """Return the body of a client's call. Raises BadRequest and TypeError, like `pack`.

        It ends with the last argument that is given, because an older version of the class may
        lack the other parameters.
        """
        given = self._signature.bind(*arguments, **named).arguments
        parts: dict[str, bytes] = {}
        for name, value in zip(self.parameters, self._completed(given), strict=False):
            if given.keys() <= parts.keys():
                break
            try:
                parts[name] = json_for(
                    value, self._schemas[name], name, partial(self._received, name)
                )
            except Exception as error:
                if name not in given:
                    raise self._bad_default(name, error) from None
                if type(error) is TypeError:
                    raise
                raise BadRequest(f"an argument of {self.name} cannot be sent: {error}") from None
        return b"[" + b",".join(parts.values()) + b"]"

    def pack(self, arguments: tuple[Any, ...]) -> bytes:
        """Encode the positional *arguments* of a call.

        Raises BadRequest if they do not fit the parameters or would arrive changed, and TypeError
        if one cannot be encoded.
        """
        parts = []
        for name, value in zip(self.parameters, arguments, strict=False):
            try:
                parts.append(with_needed_tags(partial(self._packed, name), value))
            except BaseException as error:
                if type(error) is TypeError and not is_encodable(value):
                    raise
                self._refuse(error, name)
        return encode([*map(msgspec.Raw, parts), *arguments[len(parts) :]])

    def _packed(self, name: str, value: Any) -> bytes:
        """Encode the argument *name*. Raise an error unless the method would get that *value*."""
        schema, packed = self._schemas[name], _encode_arguments(value)
        if type(value) is schema.hint in SCALARS:
            return packed
        arrived = schema.read(packed)
        if not (schema.fits_exactly(value) and value == arrived):
            require_equal(value, arrived, schema.hint, name, self._ignores)
        # The leader refuses the aliases and further keys of a dict that stands for a record.
        if schema.lacks_defaults or _unknown_in(packed, arrived, ()):
            packed = _encode_arguments(arrived)
            require_equal(arrived, schema.read(packed), schema.hint, name)
        return packed

    def _received(self, name: str, value: Any) -> Any:
        return self._schemas[name].read(with_needed_tags(partial(self._packed, name), value))

    def _bad_default(self, name: str, why: Exception) -> BadRequest:
        return self._invalid_arguments(
            f"the default of {name} cannot be sent ({why}); pass {name}, or make its default fit "
            "its annotation"
        )

    def _refuse(self, error: BaseException, name: str = "") -> NoReturn:
        """Raise BadRequest for an *error* in converting arguments, as from a user's validator."""
        if isinstance(error, BadRequest) or not is_outcome(error, is_replayed=False):
            raise error
        why = (
            error if isinstance(error, (ValueChanged, OverflowError, *UNREADABLE)) else repr(error)
        )
        raise self._invalid_arguments(f"{name}: {why}" if name else why) from None

    def count_needed(self, packed: bytes) -> int:
        """Return the number of arguments in *packed*, not counting trailing default values."""
        if not self._defaults:
            return len(self.parameters)
        defaults = map(self._packed_defaults.get, self.parameters)
        pairs = enumerate(zip(decode_array(packed), defaults, strict=False), 1)
        return max((n for n, (one, default) in pairs if bytes(one) != default), default=0)

    # Receiving arguments.

    def pack_json(self, body: bytes, *, is_strict: bool = False) -> bytes:
        """Convert JSON arguments, given as an array or as an object, to the encoding of `pack`.

        Raises BadRequest if they do not fit the parameters. A caller that *is_strict* has the
        class, so an unknown field is one of a later version, and must not be ignored.
        """
        body = body or b"[]"
        try:
            is_named = body.lstrip()[:1] == b"{"
            decoded = decode_json(body, self._by_name if is_named else self._by_position)
            sent: Any = msgspec.json.decode(body, type=list[msgspec.Raw] | dict[str, msgspec.Raw])
            sent = sent if is_named else dict(zip(self.parameters, sent, strict=False))
            given = {it: self._schemas[it].completed(getattr(decoded, it)) for it in sent}
            for name, value in given.items() if is_strict else ():
                self._require_none(unknown_in_json(bytes(sent[name]), value, self._removed))
        except BaseException as error:  # noqa: BLE001
            self._refuse(error)
        return self.pack(self._completed(given))

    def unpack(
        self, packed: bytes, level: int = BATCHES_SINCE, *, is_replayed: bool = False
    ) -> dict[str, Any]:
        """Decode the arguments in *packed*, and return them by name. Raises BadRequest."""
        decode = self._decode if level >= BATCHES_SINCE else self._decode_as_before_9
        try:
            unpacked = msgspec.structs.asdict(decode(packed))
            return unpacked if is_replayed else self._schema.completed(unpacked)
        except UNREADABLE as error:
            raise self._invalid_arguments(error) from None

    def arguments_of(
        self, packed: bytes, needed: int | None, level: int, *, is_replayed: bool
    ) -> dict[str, Any]:
        """Decode the arguments of a call, which another version of the class may have encoded.

        An argument that the method has no parameter for is dropped, unless it is among the first
        *needed*. An unknown field inside an argument is dropped if the class has removed it.
        Otherwise this raises BadRequest. So does any other exception, unless the call
        *is_replayed*. Below cluster version 5, *needed* is None, and fields are not checked.
        """
        try:
            if needed is None:
                return self.unpack(packed, level, is_replayed=is_replayed)
            packed = self._without_unknown_arguments(packed, needed)
            unpacked = self.unpack(packed, level, is_replayed=is_replayed)
            values = tuple(unpacked.values())
            if is_replayed:
                unknown = unknown_fields(self._schema, packed, values).difference(self._removed)
            else:
                unknown = _unknown_in(packed, values, self._removed)
        except BaseException as error:
            if is_replayed:
                raise
            self._refuse(error)
        self._require_none(unknown)
        return unpacked

    def _require_none(self, unknown: set[str]) -> None:
        if unknown:
            raise self._invalid_arguments(f"there is no field {', '.join(sorted(unknown))}")

    def _without_unknown_arguments(self, packed: bytes, needed: int) -> bytes:
        try:
            arguments = decode_array(packed)
        except UNREADABLE as error:
            raise self._invalid_arguments(error) from None
        if needed <= len(self.parameters) < len(arguments):
            return encode(arguments[: len(self.parameters)])
        return packed

    def _invalid_arguments(self, error: BaseException | str) -> BadRequest:
        return BadRequest(f"{self.name} was called with invalid arguments: {error}")


def _unknown_in(packed: bytes, values: Any, removed: Collection[str]) -> set[str]:
    """Return the fields of the *packed* arguments that their decoded *values* lack."""
    if encodes_to(packed, values, _encode_arguments):
        return set()
    return fields_with(UNKNOWN, differences(decode_untyped(packed), values), removed)


def _as_field(parameter: inspect.Parameter) -> Any:
    """Return the default of *parameter* for a Struct. Each call gets a copy of a mutable one."""
    default = parameter.default
    is_mutable = isinstance(default, msgspec.Struct) and not default.__struct_config__.frozen
    if is_mutable or type(default) in (list, dict, set, bytearray):
        return msgspec.field(default_factory=partial(deepcopy, default))
    return msgspec.NODEFAULT if default is parameter.empty else default
