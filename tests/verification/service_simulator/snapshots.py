"""Makes snapshot transfers long enough for a fault to meet them, and counts those that break."""

import math
from collections import defaultdict
from contextlib import suppress

from huffleraft import HuffleraftError
from huffleraft.core import Installing
from tests.verification.service_simulator import internals
from tests.verification.service_simulator.conditions import Condition
from tests.verification.service_simulator.replicated import Counters

_CHUNK_BYTES = 500
_CHUNKS_ON_LONG_LINKS = 10
"""On a long link, a chunk is a share of the snapshot, because small ones would be too slow."""


class Snapshots:
    def __init__(self, world):
        self._world = world
        self._first_offsets = {}
        """Where each stream began."""
        self._unfinished = set()
        """The streams that have advanced, but have not delivered their last byte."""
        self.receiver = None
        """The id of the member that has last received a whole snapshot."""
        self._received_at = defaultdict(lambda: -math.inf)
        """When each member has last received a whole snapshot, by its id."""
        self.on_chunk = []
        """Functions that get a receiver's id and its share of the bytes, when it takes a chunk."""

    def start(self):
        internals.observe_snapshot_chunks(self._heard)
        internals.set_snapshot_chunks(_CHUNK_BYTES)

    def _heard(self, stream, acknowledged, size):
        if stream not in self._first_offsets:
            self._first_offsets[stream] = acknowledged
            self._world.counts["snapshot: resumed"] += acknowledged > 0
            if self._world.environment.round_trip >= 0.01:
                internals.set_snapshot_chunks(max(_CHUNK_BYTES, size // _CHUNKS_ON_LONG_LINKS))
        elif acknowledged == size:
            self._unfinished.discard(stream)
            self.receiver = stream.peer
            self._received_at[stream.peer] = self._world.now
        elif acknowledged > self._first_offsets[stream]:
            self._unfinished.add(stream)
            for listener in self.on_chunk:
                listener(stream.peer, acknowledged / size)

    def was_needed_by(self, member_id, since):
        """Whether the member is receiving a snapshot, or has received one since then."""
        leader = self._world.cluster.leader
        row = leader and dict(leader.process.api.server.role.progress).get(member_id)
        is_receiving = bool(row) and isinstance(row.mode, Installing)
        return is_receiving or self._received_at[member_id] >= since

    def count(self):
        """Call this at the end of a run."""
        counts, is_far = self._world.counts, self._world.environment.latency > 0
        counts["snapshot: interrupted"] = len(self._unfinished)
        counts["runs that interrupt a snapshot"] = int(bool(self._unfinished))
        counts["runs that interrupt a snapshot on long links"] = int(
            is_far and bool(self._unfinished)
        )

    async def outrun(self):
        """Write while a member has a fault, until it needs a snapshot when it returns."""
        world, cluster = self._world, self._world.cluster
        while not world.is_ending:
            leader, ended = cluster.leader, world.conditions.ended
            away = [one for one in cluster.open if ended(Condition.FAULT, of=one) > world.now]
            if leader and leader not in away:
                api = leader.process.api
                base = api.server.log.base.index
                if any(one.process.api.server.log.last_index >= base for one in away):
                    for _ in range(world.environment.snapshot_entries):
                        world.spawn(self._write(api), leader.process.life)
            await world.sleep(0.3)

    async def _write(self, api):
        """Change what the watches and waits on the absent member are waiting for."""
        with suppress(HuffleraftError):
            if self._world.environment.has_class:
                await api.call(Counters.add, "probe")
            else:
                await api.set("k/outrun", b"")
