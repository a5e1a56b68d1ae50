"""A model of release 0.3.0, whose clusters leave journals without identities for later ones."""

from itertools import count

from huffleraft import core
from huffleraft.driver import (
    ApplyCommand,
    DiskImage,
    Driver,
    Write,
    decode_journal,
    encode_image,
)
from huffleraft.driver.replica.frames import frame, unframe
from huffleraft.driver.replica.packets import ChunkReceived, SnapshotChunk
from huffleraft.driver.replica.values import decode, encode

PACKET = tuple[str, str, str, SnapshotChunk | ChunkReceived | core.Message]


class EarlierRelease:
    """Release 0.3.0, without snapshots. A member's address is its id."""

    def __init__(self, name, journal, now, members, **options):
        del options["snapshot_files"], options["new_identity"]
        disk = decode_journal(journal) if journal else DiskImage.new(name, members)
        self.disk = disk.next_boot()
        self._driver, self.refs = Driver(self.disk, now, **options), count(1)
        self.tick = self._driver.tick

    @property
    def server(self):
        return self._driver.server

    @property
    def deadline(self):
        return self._driver.deadline

    def receive(self, data, now):
        if data[2] == 1:  # the packets of an upgraded member have a later format
            *_, body = decode(PACKET, unframe(data))
            self._driver.handle(core.Received(body), now)

    def propose(self, command, now):
        self._driver.handle(core.ClientRequested(((ref := next(self.refs), command),)), now)
        return ref

    def change_members(self, now, *, add, promote, demote, remove):
        members = (tuple((node, add[node]) for node in nodes) for nodes in (promote, demote))
        self._driver.handle(core.ConfigurationRequested(ref := next(self.refs), *members), now)
        return ref

    def transfer_leadership(self, to, now):
        self._driver.handle(core.TransferRequested(next(self.refs), to), now)

    def next_write(self):
        if (batch := self._driver.next_batch()) is None:
            return None
        self.batch = batch
        self.disk = self.disk.after(*self.batch.writes)
        return Write(encode_image(self.disk), replaces=True, number=self.batch.writes[-1].write)

    def written(self, _write, now):
        self._driver.written(self.batch)
        self._driver.tick(now)

    def snapshot_tasks(self):
        return ()

    def outgoing(self):
        for send in self._driver.outgoing():
            if isinstance(send, core.Send):
                yield send.to, frame(encode(PACKET, ("", send.to, self.server.id, send.message)))

    def results(self):
        for result in self._driver.results():
            yield result
            for entry in getattr(result, "entries", ()):
                if isinstance(entry.payload, bytes):
                    yield ApplyCommand(entry.payload, entry.index, None)
