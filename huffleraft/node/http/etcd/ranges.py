"""Interpret an etcd range request: its bounds, filters, sort order and limit."""

from __future__ import annotations

from collections.abc import Sequence
from operator import attrgetter
from typing import Final, Literal, NamedTuple, TypeAlias

import anyio.lowlevel
import msgspec

from huffleraft.errors import InvalidKey
from huffleraft.node.http.etcd.messages import (
    EtcdKeyValue,
    Message,
    RangeRequest,
    key_value,
    message,
    parse_enum,
    parse_key,
)
from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.limits import BOUND_BYTES_MAX
from huffleraft.node.kv.transactions import Get
from huffleraft.node.machine.limits import INTEGER_MAX

_Field: TypeAlias = Literal["key", "version", "created", "index", "value"]

_ORDERS: Final = ("NONE", "ASCEND", "DESCEND")
_FIELDS: Final[dict[str, _Field]] = {
    "KEY": "key",
    "VERSION": "version",
    "CREATE": "created",
    "MOD": "index",
    "VALUE": "value",
}
"""Maps each of etcd's sort targets to the corresponding field of `KeyValue`."""

_RENDERED_AT_ONCE: Final = 1_000
"""How many keys to add to a response before letting other tasks run."""


def bounds(key: bytes, range_end: bytes) -> tuple[bytes, bytes]:
    """Convert etcd's `key` and `range_end` to an inclusive start and an exclusive end.

    An empty end in the result means no upper bound. Raise Refusal or InvalidKey if the key or the
    range is invalid.
    """
    if max(len(key), len(range_end)) > BOUND_BYTES_MAX:
        raise InvalidKey(f"a key or range_end has more than {BOUND_BYTES_MAX} bytes")
    if not range_end or not key:
        first = parse_key(key).encode()
        return first, first + b"\0"
    return key, b"" if range_end == b"\0" else range_end


def needs_values(request: RangeRequest) -> bool:
    """Return whether the values must be read, either to return them or to sort by them."""
    return not request.count_only and (_sort_field(request) == "value" or not request.keys_only)


def limit_in_key_order(request: RangeRequest) -> int:
    """Return how many keys to read from the start of the range. 0 means the whole range."""
    if request.count_only:
        return 1
    if request.limit <= 0 or _is_filtered(request) or _sorts_whole_range(request):
        return 0
    # Given a sort target but no sort order, etcd reads limit + 1 keys and sorts only those.
    return request.limit if _sort_field(request) == "key" else min(request.limit + 1, INTEGER_MAX)


def limit_get(get: Get, request: RangeRequest) -> Get:
    """Return a copy of *get* that reads only the keys that the response needs."""
    limit = limit_in_key_order(request)
    if limit or request.limit <= 0 or _is_filtered(request):
        return msgspec.structs.replace(get, limit=limit)
    return msgspec.structs.replace(
        get, limit=request.limit, order=_sort_field(request), descending=_is_descending(request)
    )


class Chosen(NamedTuple):
    """The result of a range request.

    - `keys`: the keys to return.
    - `more`: whether the request's limit cut off any keys.
    - `total`: the number of keys in the range.
    """

    keys: Sequence[KeyValue]
    more: bool
    total: int


def choose(request: RangeRequest, found: Sequence[KeyValue], total: int) -> Chosen:
    """Filter, sort and limit the keys in *found*. *total* is the number of keys in the range."""
    if request.count_only:
        return Chosen((), more=False, total=total)
    matching = total
    if _is_filtered(request):
        found = [one for one in found if _is_wanted(request, one)]
        matching = len(found)
    elif needed := limit_in_key_order(request):
        found = found[:needed]
    found = sorted(found, key=attrgetter(_sort_field(request)), reverse=_is_descending(request))
    limit = request.limit if request.limit > 0 else matching
    return Chosen(found[:limit], more=matching > limit, total=total)


async def render(request: RangeRequest, chosen: Chosen) -> Message:
    """Build the response to a range request, without its header."""
    kvs: list[EtcdKeyValue] = []
    for start in range(0, len(chosen.keys), _RENDERED_AT_ONCE):
        if len(chosen.keys) > _RENDERED_AT_ONCE:
            await anyio.lowlevel.checkpoint()
        part = chosen.keys[start : start + _RENDERED_AT_ONCE]
        kvs += [key_value(one, with_value=not request.keys_only) for one in part]
    return message(kvs=kvs, more=chosen.more, count=chosen.total)


def check_sorting(request: RangeRequest) -> None:
    """Raise Refusal if the sort order or the sort target is unknown."""
    parse_enum(_ORDERS, request.sort_order)
    parse_enum(tuple(_FIELDS), request.sort_target)


def _sort_field(request: RangeRequest) -> _Field:
    return _FIELDS[parse_enum(tuple(_FIELDS), request.sort_target)]


def _is_descending(request: RangeRequest) -> bool:
    return parse_enum(_ORDERS, request.sort_order) == "DESCEND"


def _sorts_whole_range(request: RangeRequest) -> bool:
    order = parse_enum(_ORDERS, request.sort_order)
    return order == "DESCEND" or (order == "ASCEND" and _sort_field(request) != "key")


def _is_filtered(request: RangeRequest) -> bool:
    return any(
        (
            request.min_mod_revision,
            request.max_mod_revision,
            request.min_create_revision,
            request.max_create_revision,
        )
    )


def _is_wanted(request: RangeRequest, one: KeyValue) -> bool:
    return request.min_mod_revision <= one.index <= (
        request.max_mod_revision or one.index
    ) and request.min_create_revision <= one.created <= (request.max_create_revision or one.created)
