"""The data of a `Replica`'s snapshots: taking, sending and receiving it.  Chapter 5

The core knows only a snapshot's index, term and configuration. The data is either bytes in memory,
which go into the journal, or a file that the journal names. The core learns of a snapshot in a file
only once the file is durable, so no write of the journal ever waits for one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import partial
from typing import Final

from huffleraft import core
from huffleraft.core import InstallSnapshotRequest, LogIndex, NodeId, Term
from huffleraft.driver.disk import DiskImage, SnapshotFile
from huffleraft.driver.driver import Driver
from huffleraft.driver.replica.packets import Body, ChunkReceived, SnapshotChunk
from huffleraft.driver.replica.snapshots.downloads import BACKLOG_BYTES, Download
from huffleraft.driver.replica.snapshots.drafts import close
from huffleraft.driver.replica.snapshots.file_store import FileStore
from huffleraft.driver.replica.snapshots.readers import FileReader, MemoryReader
from huffleraft.driver.replica.snapshots.saves import Saves
from huffleraft.driver.replica.snapshots.snapshot_tasks import SnapshotFailed
from huffleraft.driver.replica.snapshots.uploads import Upload
from huffleraft.driver.timers import NEVER

_TRAILING_BYTES_STORED: Final = 4 << 20


class Snapshots:
    """The data of one server's snapshot, and its transfers to and from peers.

    *store* is None if the data is kept in memory. *is_new* means that there was no journal. Call
    `Driver.tick` before any method that takes *now*, and do not call those after a halt.
    """

    def __init__(
        self,
        driver: Driver,
        disk: DiskImage,
        store: FileStore | None,
        send: Callable[[NodeId, Body], None],
        *,
        is_new: bool,
    ) -> None:
        self._driver, self._store, self._send = driver, store, send
        self.restoring: list[SnapshotFile] = []
        """The files that the state machine has yet to restore."""
        file = None
        if store:
            file = store.prepare(
                driver, disk, self.restoring, is_new=is_new, migrated=self._migrated
            )
        self.data: bytes | SnapshotFile = file or disk.snapshot_data
        """The data that belongs to the server's current snapshot."""
        self.needs_image = False
        """Whether the journal must be replaced, because it names a file that has been replaced."""
        self._journaled = [self.data] if file else []  # what the journal on the disk may name
        self._uploads: dict[NodeId, tuple[Upload, MemoryReader | FileReader]] = {}
        self._unreadable: str | None = None  # the last file that was reported as unreadable
        self._intact_at = -NEVER  # when a file last passed a check, or a transfer succeeded
        self._download: Download | None = None
        self._installed: ChunkReceived | None = None
        self._saves = Saves(store, self._saved, self._found_intact) if store else None
        self._memory: MemoryReader | None = None  # shared, so that the data is hashed only once
        # For each peer: the term and index of the last snapshot that it has received.
        self._completed: dict[NodeId, tuple[Term, LogIndex]] = {}

    @property
    def saving(self) -> LogIndex | None:
        """The index of the host's snapshot that is being saved, or None."""
        current = self._saves.current if self._saves and self._driver.halted is None else None
        return current[0] if current else None

    @property
    def deadline(self) -> float:
        """The time at which `tick` must be called next."""
        if not self._uploads:
            return NEVER
        return min(upload.deadline for upload, _ in self._uploads.values())

    def tick(self, now: float) -> None:
        """Send the chunks that are due, and drop the transfers and files that are of no use."""
        if self._download and not self._is_needed(self._download.request):
            self._download = None
        if self._uploads:
            for peer in list(self._uploads):
                self._continue_upload(peer, now)
        if self._store and len(self._store.files) > isinstance(self.data, SnapshotFile):
            self._store.keep_only(self._needed_files())

    def close(self) -> None:
        """Abandon all work, because the server has halted."""
        self._uploads, self._download = {}, None
        if self._saves and self._store:
            self._saves.abandon()
            self._store.close()

    def _deliver(self, event: core.Event, data: bytes | SnapshotFile, now: float) -> None:
        """Deliver *event*, and keep *data* if the server adopts the event's snapshot."""
        before = self._driver.server.snapshot
        self._driver.handle(event, now)
        if self._driver.server.snapshot != before:
            self.data, self._memory = data, None

    @property
    def _index(self) -> LogIndex:
        snapshot = self._driver.server.snapshot
        return snapshot.last_included_index if snapshot else 0

    # The journal.

    def image(self, cluster: str) -> DiskImage:
        """Return the contents for a new journal. Call `image_written` once they are durable."""
        server, self.needs_image = self._driver.server, False
        image = DiskImage(server.id, server.boot, server.vote, server.snapshot, self._stored_log())
        if isinstance(self.data, SnapshotFile):
            self._journaled.append(self.data)
            return replace(image, snapshot_file=self.data, cluster=cluster)
        return replace(image, snapshot_data=self.data, cluster=cluster)

    def image_written(self) -> None:
        """Release the file that the previous journal named."""
        del self._journaled[:-1]
        if self._store:
            self._store.is_boot_durable = True

    def _stored_log(self) -> core.Log:
        """Return the log without most of the entries that are kept only for lagging peers.

        Appends wait while the journal is replaced, so the new journal must be small.
        """
        server, index = self._driver.server, self._index
        log, room = server.log, server.limits.trailing_bytes
        if self._store:
            room = min(room, _TRAILING_BYTES_STORED)
        base = max(index - server.limits.trailing_entries, log.base.index)
        while log.bytes_between(base + 1, index) > room:
            base += 1
        if base == log.base.index:
            return log
        term = log.term_at(base)
        assert term is not None, "the snapshot's last entry is in the log"
        return log.compacted(core.EntryId(term, base))

    def _needed_files(self) -> set[str]:
        download = self._download and self._download.draft
        readers = (reader for _, reader in self._uploads.values())
        users = (self.data, *self._journaled, *self.restoring, download, *readers)
        return {getattr(user, "name", None) or "" for user in users}

    def _migrated(self, _data: bytes, error: str | None, now: float) -> None:
        if error is not None:
            self._halt(f"the journal's snapshot could not be moved to a file: {error}", now)

    def _halt(self, reason: str, now: float) -> None:
        self._driver.handle(core.StorageFailed(reason), now)
        self.close()

    # The host's snapshots.

    def take(self, data: bytes | Iterable[bytes], index: LogIndex, now: float) -> None:
        """Make *data* the snapshot at *index*, unless an intact one is at least as new."""
        if self._saves is None:
            assert isinstance(data, bytes), "Replica checks the type"
            self._deliver(core.SnapshotTaken(index), data, now)
            return
        source = (data,) if isinstance(data, bytes) else data
        if index > self._index:
            self._saves.add(index, source)
        elif index == self._index and isinstance(self.data, SnapshotFile):
            self._saves.repair(index, source, self.data)
        else:
            close(source)

    def _saved(self, index: LogIndex, file: SnapshotFile, now: float) -> None:
        if index == self._index:  # nothing changes for the core, so it asks for no write
            self.data, self.needs_image = file, True
        else:
            self._deliver(core.SnapshotTaken(index), file, now)

    # The receiver.

    def receive_chunk(self, chunk: SnapshotChunk, now: float) -> None:
        """Store and acknowledge *chunk*, and install the snapshot once it is complete (IS.2-4)."""
        request = chunk.request
        if not self._is_needed(request):
            # The core does not install a stale snapshot, so it can answer without the data.
            self._driver.handle(core.Received(request), now)
            self._acknowledge(chunk, chunk.size, chunk.offset)
            return
        download = self._download
        if download is None or _supersedes(chunk, download):
            if download and download.received == download.size:
                return  # it is installed as soon as it is durable, which may be all that we need
            index = request.snapshot.last_included_index
            draft = self._store.create(index, chunk.size) if self._store else None
            download = self._download = Download(chunk, draft)
        if _identify(request) != _identify(download.request) or not download.matches(chunk):
            self._acknowledge(chunk, 0, chunk.offset)
            return
        download.request = request
        download.add(chunk)
        self._write(download)
        if download.draft is None and download.received == download.size:
            self._install(download, b"".join(download.parts), chunk.offset, now)
        elif chunk.data and (download.backlog > BACKLOG_BYTES or download.received == chunk.size):
            download.unanswered = chunk.offset
        elif download.size:
            # The last byte is acknowledged only when the snapshot is installed.
            self._acknowledge(download, min(download.received, download.size - 1), chunk.offset)

    def _is_needed(self, request: InstallSnapshotRequest) -> bool:
        (term, index), server = _identify(request), self._driver.server
        return term >= server.current_term and index > server.commit_index

    def _write(self, download: Download) -> None:
        has_work = download.parts or download.size == 0
        if self._store and download.draft and has_work and not download.is_writing:
            parts, download.parts, download.is_writing = download.parts, [], True
            self._store.write(download.draft, parts, partial(self._written, download))

    def _written(self, download: Download, _data: bytes, error: str | None, now: float) -> None:
        if download is not self._download or download.draft is None:
            return
        if error is not None:
            self._halt(f"the leader's snapshot could not be stored: {error}", now)
            return
        download.stored, download.is_writing = download.draft.size, False
        if download.stored == download.size:
            self._install(download, download.draft.finished(), download.unanswered or 0, now)
            return
        self._write(download)
        if download.unanswered is not None and download.received < download.size:
            self._acknowledge(download, download.received, download.unanswered)
            download.unanswered = None

    def _install(
        self, download: Download, data: bytes | SnapshotFile, offset: int, now: float
    ) -> None:
        self._download = None
        if not download.is_intact:
            self._acknowledge(download, 0, offset)
            reason = f"the snapshot from {download.request.source} does not match its SHA-256"
            self._report(download.request, f"{reason}, so it is requested again")
            return
        self._deliver(core.Received(download.request), data, now)
        self._installed = self._acknowledge(download, download.size, offset)
        if self._saves and self.data is data:  # it is newer than anything that the host has applied
            self._saves.abandon()

    def _acknowledge(
        self, of: SnapshotChunk | Download, received: int, offset: int
    ) -> ChunkReceived:
        term, index = _identify(of.request)
        ack = ChunkReceived(self._driver.server.id, term, index, received, offset, of.digest)
        self._send(of.request.source, ack)
        return ack

    def sign_of_life(self) -> ChunkReceived | None:
        """Return the acknowledgement of the last chunk, while its snapshot is not durable.

        Repeating it shows the leader that this member is alive.
        """
        if self._installed and self._installed.index <= self._driver.server.disk.snapshot_index:
            self._installed = None
        return self._installed

    def _report(self, request: InstallSnapshotRequest, reason: str) -> None:
        if self._store:  # other hosts do not expect this result
            self._store.report(SnapshotFailed(request.snapshot.last_included_index, reason))

    # The leader.

    def start_upload(self, peer: NodeId, request: InstallSnapshotRequest, now: float) -> None:
        """Start sending the snapshot in *request* to *peer*. End any earlier transfer to *peer*."""
        if peer in self._uploads:
            self._end_upload(peer, now, ok=False)
        reader: MemoryReader | FileReader
        if isinstance(self.data, SnapshotFile):
            assert self._store, "a file is always in a store"
            reader = FileReader(self.data, self._store)
        else:
            reader = self._memory = self._memory or MemoryReader(self.data)
        driver = self._driver
        upload = Upload(request, reader.size, driver.server.limits, driver.timing, now)
        self._uploads[peer] = upload, reader
        if request.snapshot == driver.server.snapshot:
            self._continue_upload(peer, now)
        else:  # a newer snapshot was taken while this one waited for a write
            self._end_upload(peer, now, ok=False)

    def receive_ack(self, ack: ChunkReceived, now: float) -> None:
        """Take note of *ack*. The next `tick` sends the chunks that it makes room for."""
        if ack.source not in self._uploads:
            if self._is_storing(ack):
                self._driver.snapshot_advanced(ack.source)
            return
        upload, reader = self._uploads[ack.source]
        if (ack.term, ack.index) != _identify(upload.request):
            return
        if ack.digest in (b"", reader.digest):
            before = upload.received
            upload.acknowledge(ack, now)
            if upload.has_begun and upload.received > before:
                self._driver.snapshot_advanced(ack.source)
            if upload.is_complete:
                self._found_intact(now)
                self._completed[ack.source] = ack.term, ack.index
                self._end_upload(ack.source, now, ok=True)

    def _is_storing(self, ack: ChunkReceived) -> bool:
        """Return whether *ack* is a `sign_of_life`, and not from a transfer that failed."""
        term, index = self._completed.get(ack.source, (0, 0))
        return ack.term == term and ack.index <= index

    def _continue_upload(self, peer: NodeId, now: float) -> None:
        (upload, reader), server = self._uploads[peer], self._driver.server
        term, index = _identify(upload.request)
        is_leader = server.leader == server.id and server.current_term == term
        # Without the entries that follow this snapshot, the peer would need another one anyway.
        is_over = not is_leader or index < server.log.base.index or upload.has_stalled(now)
        if reader.failure:
            time, error = reader.failure
            is_over |= now - time >= self._driver.timing.election_max  # pause before a retry
            if time > self._intact_at:
                self._report_unreadable(peer, error)
        if is_over:
            self._end_upload(peer, now, ok=False)
            return
        if not upload.is_probing:
            reader.prefetch(upload.received, upload.window)
        for chunk in upload.chunks(reader.read, now):
            self._send(peer, replace(chunk, digest=reader.digest))

    def _found_intact(self, now: float) -> None:
        """Treat earlier read errors as past, so that the next one is reported again."""
        self._intact_at, self._unreadable = now, None

    def _report_unreadable(self, peer: NodeId, error: str) -> None:
        upload, reader = self._uploads[peer]
        if reader.name == getattr(self.data, "name", None) != self._unreadable:
            self._unreadable = reader.name
            reason = f"the snapshot cannot be sent to {peer}, so take a new one: {error}"
            self._report(upload.request, reason)

    def _end_upload(self, peer: NodeId, now: float, *, ok: bool) -> None:
        del self._uploads[peer]
        self._driver.handle(core.SnapshotSent(peer, ok), now)


def _supersedes(chunk: SnapshotChunk, download: Download) -> bool:
    """Return whether *chunk* is of a later snapshot, or of a file that replaces a lost one.

    Hashes have no order. But every transfer starts with a probe, so late data displaces nothing.
    """
    if _identify(chunk.request) == _identify(download.request):
        return bool(chunk.digest) and not chunk.data and not download.matches(chunk)
    return _identify(chunk.request) > _identify(download.request)


def _identify(request: InstallSnapshotRequest) -> tuple[Term, LogIndex]:
    """Return a key that identifies the data of the snapshot in *request*, unless it was replaced.

    The index alone is not enough, because two leaders may serialize the same state differently.
    """
    return request.term, request.snapshot.last_included_index
