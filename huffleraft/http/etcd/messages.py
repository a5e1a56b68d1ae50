"""Requests and answers of etcd in JSON, as its gateway has them.

In a response, bytes are in base64, 64-bit integers are strings, and a field that is zero, false or
empty is left out. `decoding` describes how requests may be spelled.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from huffleraft.http.etcd.refusals import Code, Refusal
from huffleraft.kv.changes import KeyValue
from huffleraft.kv.limits import Value
from huffleraft.machine.limits import INTEGER_MAX

Int64: TypeAlias = Annotated[int, msgspec.Meta(ge=-INTEGER_MAX - 1, le=INTEGER_MAX)]
Named: TypeAlias = Int64 | str
"""One of several names, or its number among them."""

Message: TypeAlias = dict[str, object]


class RangeRequest(msgspec.Struct, frozen=True):
    """Which keys, and what of them in which order."""

    key: bytes = b""
    range_end: bytes = b""
    limit: Int64 = 0
    revision: Int64 = 0
    sort_order: Named = 0
    sort_target: Named = 0
    serializable: bool = False
    keys_only: bool = False
    count_only: bool = False
    min_mod_revision: Int64 = 0
    max_mod_revision: Int64 = 0
    min_create_revision: Int64 = 0
    max_create_revision: Int64 = 0


class PutRequest(msgspec.Struct, frozen=True):
    """A key and its value, perhaps with a lease."""

    key: bytes = b""
    value: bytes = b""
    lease: Int64 = 0
    prev_kv: bool = False
    ignore_value: bool = False
    ignore_lease: bool = False


class DeleteRangeRequest(msgspec.Struct, frozen=True):
    """Which keys."""

    key: bytes = b""
    range_end: bytes = b""
    prev_kv: bool = False


class Comparison(msgspec.Struct, frozen=True):
    """A condition; what is compared with stands in the field of its *target*."""

    key: bytes = b""
    range_end: bytes = b""
    result: Named = 0
    target: Named = 0
    version: Int64 = 0
    create_revision: Int64 = 0
    mod_revision: Int64 = 0
    value: Value = b""
    lease: Int64 = 0


class TxnRequest(msgspec.Struct, frozen=True):
    """Conditions, and what is done where they hold, and where not."""

    compare: tuple[Comparison, ...] = ()
    success: tuple[Operation, ...] = ()
    failure: tuple[Operation, ...] = ()


class Operation(msgspec.Struct, frozen=True):
    """One of these."""

    request_range: RangeRequest | None = None
    request_put: PutRequest | None = None
    request_delete_range: DeleteRangeRequest | None = None
    request_txn: TxnRequest | None = None


class LeaseRequest(msgspec.Struct, frozen=True):
    """All that is asked of leases."""

    ID: Int64 = 0
    TTL: Int64 = 0
    keys: bool = False


class Login(msgspec.Struct, frozen=True):
    """Who asks, and what shows that."""

    name: str = ""
    password: str = ""


class WatchCreate(msgspec.Struct, frozen=True):
    """Which keys are watched, and from where on."""

    key: bytes = b""
    range_end: bytes = b""
    start_revision: Int64 = 0
    filters: tuple[Named, ...] = ()
    prev_kv: bool = False
    progress_notify: bool = False
    watch_id: Int64 = 0


class WatchCancel(msgspec.Struct, frozen=True):
    """Cancels a watch of the same stream."""

    watch_id: Int64 = 0


class WatchProgress(msgspec.Struct, frozen=True):
    """Requests one progress message."""


class WatchRequest(msgspec.Struct, frozen=True):
    """A message to a watch stream. One field is set."""

    create_request: WatchCreate | None = None
    cancel_request: WatchCancel | None = None
    progress_request: WatchProgress | None = None


def one_of(names: tuple[str, ...], asked: Named) -> str:
    """Which of *names* is asked for.  Raises Refusal."""
    if isinstance(asked, str) and asked in names:
        return asked
    if isinstance(asked, int) and 0 <= asked < len(names):
        return names[asked]
    raise Refusal(Code.INVALID_ARGUMENT, f"{str(asked)[:40]!r} is not one of {', '.join(names)}")


def key_of(key: bytes) -> str:
    """*key* as text.  Raises Refusal."""
    if not key:
        raise Refusal(Code.INVALID_ARGUMENT, "etcdserver: key is not provided")
    try:
        return key.decode()
    except UnicodeDecodeError:
        why = "keys are UTF-8 here, and this one is not; encode it as text"
        raise Refusal(Code.INVALID_ARGUMENT, why) from None


_EMPTY: Final[tuple[object, ...]] = (0, False, "", b"", (), [], None)


def message(**fields: object) -> Message:
    """The *fields* that are not empty, in this order, with numbers as text."""
    return {
        name: str(value) if type(value) is int else value
        for name, value in fields.items()
        if value not in _EMPTY
    }


class EtcdKeyValue(msgspec.Struct, omit_defaults=True, gc=False):
    """A key in a response. A struct is much faster than `message`, and there may be 100,000."""

    key: bytes
    create_revision: str | None = None
    mod_revision: str | None = None
    version: str | None = None
    value: bytes | None = None
    lease: str | None = None


def key_value(one: KeyValue, *, with_value: bool = True) -> EtcdKeyValue:
    """A key, as it is."""
    return EtcdKeyValue(
        one.key.encode(),
        str(one.created),
        str(one.index),
        str(one.version),
        one.value if with_value and one.value else None,
        str(one.lease) if one.lease else None,
    )
