"""The handler for etcd's Watch service, which streams changes to the client.

Clients treat each HTTP chunk as one message, so every message is sent in a single chunk, however
large it is. A watch gets all changes of a log entry in the same message. A client that resumes
after the last message that it received therefore misses nothing.

One request may create several watches. The stream reads the changes to the keys of all of them, and
sends each watch the changes that match it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import aclosing
from functools import partial
from itertools import count
from typing import Final

import anyio
import anyio.lowlevel
import msgspec

from huffleraft.core.types import LogIndex
from huffleraft.errors import HistoryGone, NoLeader
from huffleraft.node.http.change_streams import ChangeStreams, estimate_size, require_within
from huffleraft.node.http.etcd.decoding import decode_all
from huffleraft.node.http.etcd.messages import Message, WatchRequest, message
from huffleraft.node.http.etcd.node import TIMEOUT_SECONDS, EtcdNode
from huffleraft.node.http.etcd.refusals import JSON, Code, Refusal, to_refusal
from huffleraft.node.http.etcd.watchers import Watcher, build_events, cover, parse_keys
from huffleraft.node.http.limits import UNCOUNTED_BYTES
from huffleraft.node.http.messages import Piece, Pieces, Request, Response, reservation
from huffleraft.node.http.problems import RETRY_MS
from huffleraft.node.kv.changes import Change
from huffleraft.node.kv.watching import Watch

TICK_SECONDS: Final = 10.0
"""The seconds between a stream's progress notifications, and between its checks for a leader.

The client must opt in to the notifications and to the checks separately.
"""

_NO_ID: Final = -1
"""The `watch_id` of a message that does not belong to any watch."""

_REQUIRE_LEADER: Final = (b"grpc-metadata-hasleader", b"true")


class EtcdWatches:
    """Starts the etcd watch streams of one node."""

    def __init__(self, node: EtcdNode, streams: ChangeStreams) -> None:
        self._node = node
        self._streams = streams

    async def begin(self, request: Request) -> Response:
        """Return the streaming response to a watch request. Raise Refusal or the store's errors."""
        requests = decode_all(WatchRequest, request)
        if not requests or WatchRequest() in requests:
            why = "the body needs a create_request, a cancel_request or a progress_request"
            raise Refusal(Code.INVALID_ARGUMENT, why)
        creates = [one.create_request for one in requests if one.create_request is not None]
        for create in creates:
            require_within(parse_keys(create), request.prefix)
        self._streams.require_capacity()
        api = self._node.api
        # A watch with a start revision needs no leader. A watch without one starts at the current
        # commit index, which the node can learn only through the leader.
        from_now = any(create.start_revision <= 0 for create in creates)
        now = await api.patient.watch_from(
            None if from_now else api.applied, timeout=TIMEOUT_SECONDS
        )
        stream = _Stream(self._node, now, needs_leader=_REQUIRE_LEADER in request.headers)
        for one in requests:
            stream.handle(one)
        if stream.lacks_leader():
            raise NoLeader(RETRY_MS)
        return Response(200, (JSON,), pieces=stream.run(self._streams), prefix=stream.find_prefix())


class _Stream:
    """The watches of one request. *now* is the store's log index when the request arrived."""

    def __init__(self, node: EtcdNode, now: LogIndex, *, needs_leader: bool) -> None:
        self._node = node
        self._now = now
        self._needs_leader = needs_leader
        self._watchers: dict[int, Watcher] = {}
        self._replies: list[Piece] = []
        self._unused_ids = (number for number in count() if number not in self._watchers)
        self._owes_progress = False

    def handle(self, request: WatchRequest) -> None:
        """Handle one create, cancel or progress message. Raise Refusal if it is invalid."""
        if (create := request.create_request) is not None:
            watcher = Watcher(create, self._now)
            if create.range_end not in (b"", b"\0") and create.range_end <= (create.key or b"\0"):
                self._reject("mvcc: watcher range is empty")
            elif create.watch_id and create.watch_id in self._watchers:
                self._reject("mvcc: duplicate watch ID provided on the WatchStream")
            else:
                watch_id = create.watch_id or next(self._unused_ids)
                self._watchers[watch_id] = watcher
                self._replies.append(self._notice(self._now, watch_id, created=True))
        elif (cancel := request.cancel_request) is not None:
            if self._watchers.pop(cancel.watch_id, None) is not None:
                self._replies.append(self._notice(self._now, cancel.watch_id, canceled=True))
        else:
            self._owes_progress = True

    def _reject(self, reason: str) -> None:
        reply = self._notice(self._now, _NO_ID, created=True, canceled=True, cancel_reason=reason)
        self._replies.append(reply)

    def find_prefix(self) -> str | None:
        """Return the common prefix of all watched keys, or None if there are no watches."""
        return cover(self._watchers.values()).prefix if self._watchers else None

    def lacks_leader(self) -> bool:
        """Return whether the client requires a leader and this node does not know of one."""
        return self._needs_leader and self._node.api.members().leader is None

    async def run(self, streams: ChangeStreams) -> Pieces:
        """Yield the stream's messages until no watch is left."""
        for reply in self._replies:
            yield reply
        while watchers := self._watchers.values():
            ranges = frozenset(one.keys for one in watchers)
            with streams.watching(ranges, min(one.after for one in watchers)) as watch:
                watch.includes_previous = any(one.wants_previous for one in watchers)
                try:
                    async with aclosing(self._follow(watch)) as pieces:
                        async for piece in pieces:
                            yield piece
                            del piece  # see `Pieces`
                except HistoryGone as gone:
                    yield reservation(0)
                    for piece in self._cancel_compacted(watch.position, gone.first):
                        yield piece
                except NoLeader as error:
                    yield Piece(0, to_refusal(error).encode_for_stream)
                    return
        if self._owes_progress:
            yield self._notice(self._now, _NO_ID)

    async def _follow(self, watch: Watch) -> Pieces:
        """Yield event messages and progress notifications.

        Raise HistoryGone if changes that have not been sent yet were compacted. Raise NoLeader if
        the client requires a leader and this node does not know of one.
        """
        tick = anyio.current_time() + TICK_SECONDS
        while True:
            changes: tuple[Change, ...] = ()
            with anyio.move_on_after(0 if self._owes_progress else tick - anyio.current_time()):
                changes = await watch.next()
            if is_large := (size := estimate_size(changes)) > UNCOUNTED_BYTES:
                first, last = changes[0].index, changes[-1].index
                del changes
                yield reservation(size)
                changes = watch.read_again(first, last)
            # The watch may start at a future revision, so cap the revision at the applied index.
            revision = min(watch.position, self._node.api.applied)
            for watch_id, watcher in self._watchers.items():
                if changes:
                    await watch.wait_to_scan(changes)
                if selected := watcher.select(changes):
                    yield Piece(
                        estimate_size(selected), partial(self._render, revision, watch_id, selected)
                    )
                    del selected  # see `Pieces`
                await anyio.lowlevel.checkpoint()
            if is_large:
                yield reservation(0)  # perhaps no watch wanted these changes
            if self._owes_progress and revision >= self._now:
                self._owes_progress = False
                yield self._notice(revision, _NO_ID)
            if anyio.current_time() >= tick:
                if self.lacks_leader():
                    raise NoLeader(RETRY_MS)
                for watch_id, watcher in self._watchers.items():
                    if watcher.take_progress(revision):
                        yield self._notice(revision, watch_id)
                tick = anyio.current_time() + TICK_SECONDS

    def _cancel_compacted(self, sent: LogIndex, first: LogIndex) -> Iterator[Piece]:
        """Cancel each watch that still needs changes that compaction has removed.

        *first* is the oldest log index that is still in the history. The stream has sent all
        changes up to the log index *sent*.
        """
        for watch_id, watcher in list(self._watchers.items()):
            if max(watcher.after, sent) + 1 < first:
                del self._watchers[watch_id]
                yield self._notice(0, watch_id, canceled=True, compact_revision=first)

    def _notice(self, revision: LogIndex, watch_id: int, **fields: object) -> Piece:
        """Build a message that has no events, such as a progress or cancellation notice."""
        return Piece(0, partial(self._encode, revision, watch_id, fields))

    def _render(self, revision: LogIndex, watch_id: int, changes: Sequence[Change]) -> bytes:
        return self._encode(revision, watch_id, {"events": build_events(changes)})

    def _encode(self, revision: LogIndex, watch_id: int, fields: Message) -> bytes:
        result = message(header=self._node.header(revision), watch_id=watch_id, **fields)
        return msgspec.json.encode({"result": result}) + b"\n"
