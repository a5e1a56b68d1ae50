"""The encoding of commands, queries and results: a version byte, then a MessagePack array.

To save space, the array holds a type tag and the fields in order, without their names. The version
byte comes first so that a reader can reject an unknown format before it parses anything.
"""

from __future__ import annotations

from typing import Annotated, Final, Generic, TypeAlias, TypeVar

import msgspec

from huffleraft.errors import FrameInvalid
from huffleraft.node.codec.fields import UNREADABLE
from huffleraft.node.machine.limits import FORMAT_VERSION, INTEGER_MAX

T = TypeVar("T")

Positive: TypeAlias = Annotated[int, msgspec.Meta(ge=1, le=INTEGER_MAX)]
"""An integer from 1 up: a sequence number, a version, or the index of an existing entry."""

Index: TypeAlias = Annotated[int, msgspec.Meta(ge=0, le=INTEGER_MAX)]
"""A log index, where 0 is the position before the first entry."""

_ENCODER = msgspec.msgpack.Encoder()
_VERSION: Final = bytes([FORMAT_VERSION])


class Record(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, gc=False):
    """A value that is encoded as an array of its fields. Decoding rejects extra fields.

    Records contain no reference cycles, so the garbage collector does not track them.
    """


def encode(value: Record) -> bytes:
    """Return the format version byte, followed by *value* in MessagePack."""
    return _VERSION + _ENCODER.encode(value)


class Format(Generic[T]):
    """A decoder for the record types in *union*. *noun* names a record in error messages."""

    __slots__ = ("_decode", "_noun")

    def __init__(self, noun: str, union: object) -> None:
        self._noun = noun
        self._decode: msgspec.msgpack.Decoder[T] = msgspec.msgpack.Decoder(union)

    def decode(self, data: bytes) -> T:
        """Decode *data*. Raise FrameInvalid unless it is exactly one valid record.

        Do not reword the error messages, or add msgspec's message to them. The message becomes part
        of the replicated result of an invalid command, so the text must be the same on every node
        and with every library version.
        """
        if data[:1] != _VERSION:
            found = f"version {data[0]}" if data else "no bytes"
            raise FrameInvalid(
                f"a {self._noun} of format version {FORMAT_VERSION} was expected, not {found}; "
                "send it with a program of this version"
            )
        try:
            return self._decode.decode(memoryview(data)[1:])
        except UNREADABLE:
            raise FrameInvalid(
                f"a {self._noun} of format version {FORMAT_VERSION} is damaged or beyond its "
                "limits; send it again, whole"
            ) from None
