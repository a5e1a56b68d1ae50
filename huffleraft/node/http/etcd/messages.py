"""The requests and responses of etcd's API, in the JSON form that its gRPC gateway uses.

In a response, bytes are in base64, 64-bit integers are strings, and a field that is zero, false or
empty is omitted. `decoding` describes the spellings that are accepted in requests.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from huffleraft.node.http.etcd.refusals import Code, Refusal
from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.limits import Value
from huffleraft.node.machine.limits import INTEGER_MAX

Int64: TypeAlias = Annotated[int, msgspec.Meta(ge=-INTEGER_MAX - 1, le=INTEGER_MAX)]
EnumValue: TypeAlias = Int64 | str
"""A protobuf enum value, given by its name or by its number."""

Message: TypeAlias = dict[str, object]


class RangeRequest(msgspec.Struct, frozen=True):
    """A request to read a key or a range of keys, with options to filter, sort and limit them."""

    key: bytes = b""
    range_end: bytes = b""
    limit: Int64 = 0
    revision: Int64 = 0
    sort_order: EnumValue = 0
    sort_target: EnumValue = 0
    serializable: bool = False
    keys_only: bool = False
    count_only: bool = False
    min_mod_revision: Int64 = 0
    max_mod_revision: Int64 = 0
    min_create_revision: Int64 = 0
    max_create_revision: Int64 = 0


class PutRequest(msgspec.Struct, frozen=True):
    """A request to set a key, optionally attaching it to a lease."""

    key: bytes = b""
    value: bytes = b""
    lease: Int64 = 0
    prev_kv: bool = False
    ignore_value: bool = False
    ignore_lease: bool = False


class DeleteRangeRequest(msgspec.Struct, frozen=True):
    """A request to delete a key or a range of keys."""

    key: bytes = b""
    range_end: bytes = b""
    prev_kv: bool = False


class Comparison(msgspec.Struct, frozen=True):
    """A condition of a transaction.

    *target* selects the attribute to compare, and the field for that attribute holds the operand.
    """

    key: bytes = b""
    range_end: bytes = b""
    result: EnumValue = 0
    target: EnumValue = 0
    version: Int64 = 0
    create_revision: Int64 = 0
    mod_revision: Int64 = 0
    value: Value = b""
    lease: Int64 = 0


class TxnRequest(msgspec.Struct, frozen=True):
    """A transaction: run *success* if all conditions in *compare* hold, or else run *failure*."""

    compare: tuple[Comparison, ...] = ()
    success: tuple[Operation, ...] = ()
    failure: tuple[Operation, ...] = ()


class Operation(msgspec.Struct, frozen=True):
    """One operation in a transaction. Exactly one field must be set."""

    request_range: RangeRequest | None = None
    request_put: PutRequest | None = None
    request_delete_range: DeleteRangeRequest | None = None
    request_txn: TxnRequest | None = None


class LeaseRequest(msgspec.Struct, frozen=True):
    """The body of any request to the Lease service. Each route uses only some of the fields."""

    ID: Int64 = 0
    TTL: Int64 = 0
    keys: bool = False


class Login(msgspec.Struct, frozen=True):
    """The user name and password in an authentication request."""

    name: str = ""
    password: str = ""


class WatchCreate(msgspec.Struct, frozen=True):
    """A request to watch a key or a range of keys, optionally from a given revision."""

    key: bytes = b""
    range_end: bytes = b""
    start_revision: Int64 = 0
    filters: tuple[EnumValue, ...] = ()
    prev_kv: bool = False
    progress_notify: bool = False
    watch_id: Int64 = 0


class WatchCancel(msgspec.Struct, frozen=True):
    """A request to cancel a watch that was created on the same stream."""

    watch_id: Int64 = 0


class WatchProgress(msgspec.Struct, frozen=True):
    """A request for one progress notification on a watch stream."""


class WatchRequest(msgspec.Struct, frozen=True):
    """A message from a client to a watch stream. One of the fields must be set."""

    create_request: WatchCreate | None = None
    cancel_request: WatchCancel | None = None
    progress_request: WatchProgress | None = None


def parse_enum(names: tuple[str, ...], value: EnumValue) -> str:
    """Return the name of an enum value given by name or number. Raise Refusal if it is unknown."""
    if isinstance(value, str) and value in names:
        return value
    if isinstance(value, int) and 0 <= value < len(names):
        return names[value]
    raise Refusal(Code.INVALID_ARGUMENT, f"{str(value)[:40]!r} is not one of {', '.join(names)}")


def parse_key(key: bytes) -> str:
    """Decode *key* as UTF-8. Raise Refusal if it is empty or is not valid UTF-8."""
    if not key:
        raise Refusal(Code.INVALID_ARGUMENT, "etcdserver: key is not provided")
    try:
        return key.decode()
    except UnicodeDecodeError:
        why = "the key is not valid UTF-8; unlike etcd, this server does not support binary keys"
        raise Refusal(Code.INVALID_ARGUMENT, why) from None


_EMPTY: Final[tuple[object, ...]] = (0, False, "", b"", (), [], None)


def message(**fields: object) -> Message:
    """Build a response message from *fields*. Omit empty fields, and turn integers into strings."""
    return {
        name: str(value) if type(value) is int else value
        for name, value in fields.items()
        if value not in _EMPTY
    }


class EtcdKeyValue(msgspec.Struct, omit_defaults=True, gc=False):
    """A key-value pair in a response.

    A response may have 100,000 of these, and a struct is much faster to build than a `message`
    dict.
    """

    key: bytes
    create_revision: str | None = None
    mod_revision: str | None = None
    version: str | None = None
    value: bytes | None = None
    lease: str | None = None


def key_value(one: KeyValue, *, with_value: bool = True) -> EtcdKeyValue:
    """Convert the store's `KeyValue` to the key-value message of an etcd response."""
    return EtcdKeyValue(
        one.key.encode(),
        str(one.created),
        str(one.index),
        str(one.version),
        one.value if with_value and one.value else None,
        str(one.lease) if one.lease else None,
    )
