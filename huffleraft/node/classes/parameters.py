"""Encode and decode the arguments of a replicated method, by the annotations of its parameters."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from types import GenericAlias
from typing import Any, Final, NoReturn

import msgspec

from huffleraft.errors import BadRequest, ConfigurationInvalid
from huffleraft.machine.methods import At
from huffleraft.node.classes.failures import is_outcome
from huffleraft.node.classes.values.arrival import ValueChanged, require_equal
from huffleraft.node.classes.values.columns import SCALARS
from huffleraft.node.classes.values.encoding import BATCHES_SINCE, decode_array, encode
from huffleraft.node.classes.values.hooks import decode_json, new_decoder, new_encoder
from huffleraft.node.classes.values.json import encode_json, missing_keys
from huffleraft.node.classes.values.losses import dropped_fields
from huffleraft.node.classes.values.schema import Schema
from huffleraft.node.codec.fields import UNREADABLE

_encode_arguments: Final = new_encoder(for_arguments=True)


class Parameters:
    """The parameters of *function*, which has these type *hints*. Raises ConfigurationInvalid."""

    def __init__(self, function: Callable[..., Any], hints: Mapping[str, Any]) -> None:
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
        self._schema = Schema(GenericAlias(tuple, tuple(self.parameters.values())))
        self._schemas = {it: Schema(hint) for it, hint in self.parameters.items()}
        self.models = self._schema.models
        """The pydantic models among the parameters."""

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

        Raises BadRequest if they do not fit the parameters or would arrive changed, and TypeError
        if one cannot be encoded.
        """
        try:
            packed = _encode_arguments(arguments)
        except OverflowError as error:  # An integer needs more than 64 bits.
            raise self._invalid_arguments(error) from None
        try:
            unpacked = tuple(self.unpack(packed).values())
            if SCALARS.issuperset(map(type, arguments)) and unpacked == arguments:
                return packed
            self._require_arrival(arguments, unpacked)
            # A dict that stands for a record may have aliases or further keys, which no node needs.
            if dropped_fields(self._schema, packed, unpacked, ()):
                packed = _encode_arguments(unpacked)
                self._require_arrival(unpacked, tuple(self.unpack(packed).values()))
        except BaseException as error:  # noqa: BLE001
            self._refuse(error)
        return packed

    def _require_arrival(self, sent: Sequence[Any], arrived: Sequence[Any]) -> None:
        for (name, schema), one, other in zip(self._schemas.items(), sent, arrived, strict=False):
            if not (schema.fits_exactly(one) and one == other):
                require_equal(one, other, name, is_annotated=not schema.has_any)

    def _refuse(self, error: BaseException) -> NoReturn:
        """Raise BadRequest for an *error* in converting arguments, as from a user's validator."""
        if isinstance(error, BadRequest) or not is_outcome(error, is_replayed=False):
            raise error
        is_explained = isinstance(error, (ValueChanged, *UNREADABLE))
        raise self._invalid_arguments(error if is_explained else repr(error)) from None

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
        return self.pack(self._arguments_in_json(body))

    def require_known_fields(self, body: bytes, removed: frozenset[str]) -> None:
        """Raise BadRequest if the JSON arguments in *body* have a field that would be ignored.

        A field may be ignored if it is listed in *removed*.
        """
        if self._schema.has_records:
            try:
                kept = encode_json(self._arguments_in_json(body))
                unknown = set(missing_keys(msgspec.json.decode(body), msgspec.json.decode(kept)))
            except BaseException as error:  # noqa: BLE001
                self._refuse(error)
            if unknown := unknown.difference(one.partition(".")[2] for one in removed):
                raise self._invalid_arguments(f"there is no field {', '.join(sorted(unknown))}")

    def require_json_keeps(self, arguments: Sequence[Any], body: bytes) -> None:
        """Raise ValueChanged if a node would decode the JSON *body* to other *arguments*."""
        with suppress(BadRequest):  # The node refuses them too, and says why.
            self._require_arrival(arguments, self._arguments_in_json(body))

    def _arguments_in_json(self, body: bytes) -> tuple[Any, ...]:
        kind = self._by_name if body.lstrip()[:1] == b"{" else self._by_position
        try:
            return msgspec.structs.astuple(decode_json(body or b"[]", kind))
        except BaseException as error:  # noqa: BLE001
            self._refuse(error)

    def unpack(self, packed: bytes, level: int = BATCHES_SINCE) -> dict[str, Any]:
        """Decode the arguments in *packed*, and return them by name. Raises BadRequest."""
        decode = self._decode if level >= BATCHES_SINCE else self._decode_as_before_9
        try:
            return msgspec.structs.asdict(decode(packed))
        except UNREADABLE as error:
            raise self._invalid_arguments(error) from None

    def arguments_of(
        self,
        packed: bytes,
        needed: int | None,
        removed: frozenset[str],
        level: int,
        *,
        is_replayed: bool,
    ) -> dict[str, Any]:
        """Decode the arguments of a call, which another version of the class may have encoded.

        An argument that the method has no parameter for is dropped, unless it is among the first
        *needed*. An unknown field inside an argument is dropped if it is listed in *removed*.
        Otherwise this raises BadRequest. So does any other exception, unless the call
        *is_replayed*. Below cluster version 5, *needed* is None, and fields are not checked.
        """
        try:
            if needed is None:
                return self.unpack(packed, level)
            packed = self._without_unknown_arguments(packed, needed)
            unpacked = self.unpack(packed, level)
            values = tuple(unpacked.values())
            if is_replayed:
                unknown = self._schema.unknown_fields(packed, values) - removed
            else:
                unknown = dropped_fields(self._schema, packed, values, removed)
        except BaseException as error:
            if is_replayed:
                raise
            self._refuse(error)
        if unknown:
            raise self._invalid_arguments(f"there is no field {', '.join(sorted(unknown))}")
        return unpacked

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
