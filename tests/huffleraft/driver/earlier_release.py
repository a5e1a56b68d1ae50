"""Models of the replicas of releases 0.3.0 and 0.4.0, which read only packets of format 1."""

from itertools import count

from huffleraft import core
from huffleraft.driver import (
    ApplyCommand,
    DecodeError,
    DiskImage,
    Driver,
    Write,
    decode_journal,
    encode_image,
)
from huffleraft.driver.frames import frame, unframe
from huffleraft.driver.origins import find_origin
from huffleraft.driver.packets import ChunkReceived, SnapshotChunk
from huffleraft.driver.values import decode, encode

PACKET = tuple[str, str, str, SnapshotChunk | ChunkReceived | core.Message]


class EarlierRelease:
    """Release 0.3.0, without snapshots. A member's address is its id."""

    def __init__(self, name, journal, now, members, **options):
        del options["snapshot_files"], options["new_identity"]
        disk = decode_journal(journal) if journal else DiskImage.new(name, members)
        self.disk, self.origin = disk.next_boot(), find_origin(disk).number
        self._driver, self.refs, self.greetings = Driver(self.disk, now, **options), count(1), []
        self.tick = self._driver.tick

    @property
    def server(self):
        return self._driver.server

    @property
    def deadline(self):
        return self._driver.deadline

    def receive(self, data, now):
        try:
            *_, body = decode(PACKET, unframe(data))
        except DecodeError as error:
            raise AssertionError(f"an earlier release cannot read this packet: {error}") from None
        if isinstance(body, ChunkReceived):
            self.greeted(body)
        else:
            self._driver.handle(core.Received(body), now)

    def greeted(self, greeting):
        pass

    def propose(self, command, now):
        self._driver.handle(core.ClientRequested(((ref := next(self.refs), command),)), now)
        return ref

    def change_members(self, voters, now, learners=()):
        members = tuple(voters.items()), tuple(dict(learners).items())
        self._driver.handle(core.ConfigurationRequested(next(self.refs), *members), now)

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
        sends, self.greetings = [*self.greetings, *self._driver.outgoing()], []
        for send in sends:
            if isinstance(send, core.Send):
                yield send.to, frame(encode(PACKET, ("", send.to, self.server.id, send.message)))

    def results(self):
        for result in self._driver.results():
            yield result
            for entry in getattr(result, "entries", ()):
                if isinstance(entry.payload, bytes):
                    yield ApplyCommand(entry.payload, entry.index, None)


class ReleaseWithGreetings(EarlierRelease):
    """Release 0.4.0 at its worst: it states its origin when asked, but never refuses a peer."""

    def greeted(self, greeting):
        if greeting.offset:
            answer = ChunkReceived(self.server.id, 0, 0, self.origin, 0)
            self.greetings.append(core.Send(greeting.source, answer))
