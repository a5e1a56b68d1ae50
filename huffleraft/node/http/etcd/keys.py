"""The handlers for etcd's KV service: range, put, deleterange and txn.

An etcd revision is a Raft log index here. The revision of a write is the index of its log entry,
which also becomes the `mod_revision` of the keys that it writes. The revision of a read is the
index of the last entry that had been applied.
"""

from __future__ import annotations

import anyio

from huffleraft.core.types import LogIndex
from huffleraft.node.http.change_streams import require_within
from huffleraft.node.http.etcd import ranges
from huffleraft.node.http.etcd.decoding import decode
from huffleraft.node.http.etcd.messages import (
    DeleteRangeRequest,
    Message,
    PutRequest,
    RangeRequest,
    TxnRequest,
)
from huffleraft.node.http.etcd.node import Deadline, EtcdNode
from huffleraft.node.http.etcd.refusals import TOO_LARGE, Code, Refusal
from huffleraft.node.http.etcd.transactions import (
    TxnResponse,
    build_delete_response,
    build_put_response,
    convert_delete,
    convert_put,
    convert_transaction,
    find_earlier_reads,
)
from huffleraft.node.http.messages import Request
from huffleraft.node.kv.limits import READ_BYTES_MAX
from huffleraft.node.machine.ranges import Range


class EtcdKeys:
    """The handlers for the routes under `/v3/kv`. They raise Refusal or the store's errors."""

    def __init__(self, node: EtcdNode) -> None:
        self._node = node

    async def range(self, request: Request) -> Message:
        """Read a key or a range of keys. All keys are read at the same revision."""
        body = decode(RangeRequest, request)
        revision, chosen = await self._read(body, request, Deadline())
        return {"header": self._node.header(revision), **await ranges.render(body, chosen)}

    async def put(self, request: Request) -> Message:
        """Set one key."""
        done = await self._node.do(request, convert_put(decode(PutRequest, request)))
        return {"header": self._node.header(done.index), **build_put_response(done.steps[0])}

    async def delete(self, request: Request) -> Message:
        """Delete a key or a range of keys."""
        body = decode(DeleteRangeRequest, request)
        done = await self._node.do(request, convert_delete(body))
        return {"header": self._node.header(done.index), **build_delete_response(done.steps[0])}

    async def txn(self, request: Request) -> Message:
        """Run a transaction."""
        body, deadline = decode(TxnRequest, request), Deadline()
        transaction = convert_transaction(body)
        earlier: dict[RangeRequest, ranges.Chosen] = {}
        size = 0
        for read in find_earlier_reads(body):
            _, earlier[read] = await self._read(read, request, deadline)
            size += sum(len(one.key) + len(one.value or b"") for one in earlier[read].keys)
            if size > READ_BYTES_MAX:
                detail = f"the reads at a specific revision exceed {READ_BYTES_MAX >> 20} MiB"
                raise Refusal(Code.INVALID_ARGUMENT, TOO_LARGE, detail)
        done = await self._node.run(request, transaction, deadline)
        response = await TxnResponse(done.index, earlier).build(body, done.succeeded, done.steps)
        return {"header": self._node.header(done.index), **response}

    async def _read(
        self, body: RangeRequest, request: Request, deadline: Deadline
    ) -> tuple[LogIndex, ranges.Chosen]:
        """Read a range, on behalf of *request*. Return the revision and the keys."""
        first, end = ranges.bounds(body.key, body.range_end)
        ranges.check_sorting(body)
        keys = Range.between(first, end)
        require_within(keys, request.prefix)
        if body.range_end:
            await self._node.admit(request, keys, deadline)
        if body.serializable:
            await self._node.require_caught_up()
        outcome = await self._node.api.patient.select(
            first,
            end,
            limit=ranges.limit_in_key_order(body),
            values=ranges.needs_values(body),
            timeout=deadline.seconds_left(),
            consistency="stale" if body.serializable else "linearizable",
        )
        if body.revision > 0:
            await self._require_unchanged(keys, body.revision, outcome.index)
        return outcome.index, ranges.choose(body, outcome.result.keys, outcome.result.count)

    async def _require_unchanged(self, keys: Range, revision: LogIndex, now: LogIndex) -> None:
        """Raise Refusal or HistoryGone if *keys* may have changed between *revision* and *now*."""
        if revision > now:
            why = "etcdserver: mvcc: required revision is a future revision"
            raise Refusal(Code.OUT_OF_RANGE, why)
        with self._node.api.watching(keys, revision) as watch, anyio.move_on_after(0):
            if (await watch.next())[0].index <= now:
                why = "etcdserver: mvcc: required revision has been compacted"
                raise Refusal(Code.OUT_OF_RANGE, why)
