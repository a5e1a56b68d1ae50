"""Convert etcd transactions to the store's transactions, and their results to etcd responses."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, Literal

import msgspec

from huffleraft.node.http.etcd import ranges
from huffleraft.node.http.etcd.messages import (
    Comparison,
    DeleteRangeRequest,
    Message,
    Operation,
    PutRequest,
    RangeRequest,
    TxnRequest,
    key_value,
    message,
    parse_enum,
    parse_key,
)
from huffleraft.node.http.etcd.refusals import TOO_MANY_OPERATIONS, Code, Refusal
from huffleraft.node.kv.limits import STEPS_MAX
from huffleraft.node.kv.transactions import (
    Compare,
    Delete,
    Done,
    Get,
    Put,
    Step,
    Transaction,
)
from huffleraft.node.machine.limits import INTEGER_MAX
from huffleraft.node.machine.ranges import Range

_RESULTS: Final[dict[str, Literal["=", "!=", "<", ">"]]] = {
    "EQUAL": "=",
    "GREATER": ">",
    "LESS": "<",
    "NOT_EQUAL": "!=",
}
_TARGETS: Final = ("VERSION", "CREATE", "MOD", "VALUE", "LEASE")


def convert_transaction(request: TxnRequest) -> Transaction:
    """Convert an etcd transaction to a `Transaction`.

    The result omits the reads that ask for a specific revision; see `find_earlier_reads`. Raise
    Refusal if the request is invalid.
    """
    if sum(1 for _ in _walk(request)) > STEPS_MAX:
        raise Refusal(Code.INVALID_ARGUMENT, TOO_MANY_OPERATIONS)
    made = _transaction(request)
    _require_no_overlap(made.then)
    _require_no_overlap(made.otherwise)
    return made


def find_earlier_reads(request: TxnRequest) -> list[RangeRequest]:
    """Return the transaction's range requests that ask for a specific revision.

    Such a read can fail, and the transaction must then have no effect. The caller therefore runs
    these reads before the transaction. This is safe because past revisions do not change.
    """
    reads = (_as_earlier_read(one) for one in _walk(request) if isinstance(one, Operation))
    return [read for read in reads if read is not None]


def _as_earlier_read(request: Operation) -> RangeRequest | None:
    read = request.request_range
    return read if read is not None and read.revision > 0 else None


def _walk(request: TxnRequest) -> Iterator[Comparison | Operation]:
    """Yield all conditions and operations, including nested ones."""
    yield from request.compare
    for operation in (*request.success, *request.failure):
        yield operation
        if operation.request_txn is not None:
            yield from _walk(operation.request_txn)


def _transaction(request: TxnRequest) -> Transaction:
    for operation in (*request.success, *request.failure):
        if sum(one is not None for one in msgspec.structs.astuple(operation)) > 1:
            why = "an operation contains several requests; put each request in its own operation"
            raise Refusal(Code.INVALID_ARGUMENT, why)
    then, otherwise = (
        tuple(_step(one) for one in branch if _as_earlier_read(one) is None)
        for branch in (request.success, request.failure)
    )
    return Transaction(tuple(map(_compare, request.compare)), then, otherwise)


def _compare(request: Comparison) -> Compare:
    is_ = _RESULTS[parse_enum(tuple(_RESULTS), request.result)]
    key, keys = _keys(request)
    match parse_enum(_TARGETS, request.target):
        case "VERSION":
            compare = Compare(key, range=keys, of="version", is_=is_, to=request.version)
        case "CREATE":
            compare = Compare(key, range=keys, of="created", is_=is_, to=request.create_revision)
        case "MOD":
            compare = Compare(key, range=keys, of="index", is_=is_, to=request.mod_revision)
        case "LEASE":
            return Compare(key, range=keys, of="lease", is_=is_, to=request.lease)
        case _:
            return Compare(key, range=keys, of="value", is_=is_, to=request.value)
    if isinstance(compare.to, int) and compare.to < 0:
        # The store rejects a comparison with a negative number. Versions and revisions are never
        # negative, so such a condition has the same result for every key. Replace it with a
        # condition that is always true (below INTEGER_MAX) or always false (below 0).
        holds = is_ in (">", "!=")
        return msgspec.structs.replace(compare, is_="<", to=INTEGER_MAX if holds else 0)
    return compare


def _keys(
    request: Comparison | RangeRequest | DeleteRangeRequest,
) -> tuple[str | None, tuple[bytes, bytes] | None]:
    """Return (key, None) if the request is for a single key, or (None, bounds) for a range."""
    if request.range_end and request.key:
        return None, ranges.bounds(request.key, request.range_end)
    return parse_key(request.key), None


def _step(request: Operation) -> Step:
    match request:
        case Operation(request_range=RangeRequest() as read):
            # Check the sort options now. Once the transaction has run, it is too late to reject it.
            ranges.check_sorting(read)
            key, keys = _keys(read)
            get = Get(key, range=keys, values=ranges.needs_values(read))
            return ranges.limit_get(get, read)
        case Operation(request_put=PutRequest() as put):
            return convert_put(put)
        case Operation(request_delete_range=DeleteRangeRequest() as delete):
            return convert_delete(delete)
        case Operation(request_txn=TxnRequest() as inside):
            return _transaction(inside)
        case _:
            raise Refusal(Code.INVALID_ARGUMENT, "etcdserver: key not found")


def convert_put(request: PutRequest) -> Put:
    """Convert an etcd put request to a `Put` step. Raise Refusal if it is invalid."""
    if request.ignore_value and request.value:
        raise Refusal(Code.INVALID_ARGUMENT, "etcdserver: value is provided")
    if request.ignore_lease and request.lease:
        raise Refusal(Code.INVALID_ARGUMENT, "etcdserver: lease is provided")
    return Put(
        parse_key(request.key),
        None if request.ignore_value else request.value,
        None if request.ignore_lease else request.lease,
        previous=request.prev_kv,
    )


def convert_delete(request: DeleteRangeRequest) -> Delete:
    """Convert an etcd delete request to a `Delete` step. Raise Refusal if it is invalid."""
    key, keys = _keys(request)
    return Delete(key, range=keys, previous=request.prev_kv)


# All changes in a transaction share one revision, so etcd does not let it change a key twice.


def _require_no_overlap(steps: Sequence[Step]) -> tuple[set[str], list[Range]]:
    """Return the keys that *steps* put and the ranges that they delete.

    Raise Refusal if a key is put twice, or is both put and deleted. For compatibility, the overlap
    is accepted in the two cases in which etcd fails to detect it:

    - The deleted range has no upper bound.
    - One nested transaction puts the key, and a later nested transaction deletes it.
    """
    put: set[str] = set()
    deletes: list[Range]
    deleted = [keys for step in steps for keys in _deleted_by(step)]
    for step in sorted(steps, key=lambda step: isinstance(step, Put)):
        match step:
            case Put(key=key):
                puts, deletes = {key}, []
            case Transaction(then=then, otherwise=otherwise):
                (puts, deletes), (more, others) = (
                    _require_no_overlap(then),
                    _require_no_overlap(otherwise),
                )
                puts, deletes = puts | more, deletes + others
            case _:
                continue
        if puts & put or any(keys.holds(key) for keys in deleted for key in puts):
            raise Refusal(Code.INVALID_ARGUMENT, "etcdserver: duplicate key given in txn request")
        put |= puts
        deleted += deletes
    return put, deleted


def _deleted_by(step: Step) -> list[Range]:
    match step:
        case Delete(key=str(key)):
            return [Range.of_key(key)]
        case Delete(range=(_, bytes(end)), keys=Range() as keys) if end:
            return [keys]
        case _:
            return []


# Building responses.


class TxnResponse:
    """Builds the response to a transaction that ran at *revision*.

    *earlier* holds the results of the reads that `find_earlier_reads` took out of the transaction.
    """

    def __init__(self, revision: int, earlier: Mapping[RangeRequest, ranges.Chosen]) -> None:
        self._header = message(revision=revision)
        self._earlier = earlier

    async def build(self, request: TxnRequest, succeeded: bool, done: Sequence[Done]) -> Message:
        """Build the response to a transaction from its steps' results, without the header."""
        results = iter(done)
        operations = request.success if succeeded else request.failure
        responses = [await self._build_one(operation, results) for operation in operations]
        return message(succeeded=succeeded, responses=responses)

    async def _build_one(self, request: Operation, results: Iterator[Done]) -> Message:
        if (read := _as_earlier_read(request)) is not None:
            return self._wrap("response_range", await ranges.render(read, self._earlier[read]))
        done = next(results)
        match request:
            case Operation(request_range=RangeRequest() as read):
                chosen = ranges.choose(read, done.keys, done.count)
                return self._wrap("response_range", await ranges.render(read, chosen))
            case Operation(request_put=PutRequest()):
                return self._wrap("response_put", build_put_response(done))
            case Operation(request_delete_range=DeleteRangeRequest()):
                return self._wrap("response_delete_range", build_delete_response(done))
            case _:
                assert request.request_txn is not None, "an empty operation is refused earlier"
                inside = await self.build(request.request_txn, done.succeeded is True, done.steps)
                return {"response_txn": {"header": {}, **inside}}

    def _wrap(self, name: str, fields: Message) -> Message:
        return {name: {"header": self._header, **fields}}


def build_put_response(done: Done) -> Message:
    """Build the response to a put, without its header."""
    return message(prev_kv=key_value(done.keys[0]) if done.keys else None)


def build_delete_response(done: Done) -> Message:
    """Build the response to a delete, without its header."""
    return message(deleted=done.count, prev_kvs=[key_value(one) for one in done.keys])
