"""Bugs in the runtime: ordering of writes and messages, timers, snapshots and counters."""

from tests.bugs.known_bugs.bug import SeenIn, bug, patch
from tests.bugs.known_bugs.checks import Progress

BUGS = (
    bug("N01", "writes queued during a disk write count as durable with it",
        patch("driver.driver", "durable = batch.writes[-1].write\n",
              "durable = (self._unwritten or batch.writes)[-1].write\n")),
    bug("N02", "a write is reported as durable when it starts",
        patch("node.runtime.log_writer", "                self._driver.written(batch)\n", ""),
        patch("node.runtime.log_writer", "            while batch := await self._next_batch():\n",
              "            while batch := await self._next_batch():\n"
              "                self._driver.written(batch)\n"
              "                self._notify()\n")),
    bug("N03", "a batch is skipped when the disk is full",
        patch("node.runtime.log_writer",
              "                await anyio.sleep(self._settings.storage_retry)\n",
              "                await anyio.sleep(self._settings.storage_retry)\n"
              "                return True\n")),
    bug("N04", "a message is sent one write too early",
        patch("driver.driver", "effect.after <= self._durable:",
              "effect.after <= self._durable + 1:")),
    bug("N05", "released messages still count as held",
        patch("driver.driver", "held, self._held = self._held, []\n",
              "held, self._held = self._held, []\n"
              "        self._max_held -= sum(send.after <= durable for send in held)\n")),
    bug("N06", "a cancelled timer fires",
        patch("driver.driver", "self._timers.cancel(effect.timer)", "pass")),
    bug("a-current-node-campaigns-late",
        patch("driver.driver", "        if not self._readiness.is_ready:\n            deadline =",
              "        if True:\n            deadline =")),
    bug("a-transfer-gives-up-on-a-slow-disk",
        patch("driver.driver", "if is_waiting := transfer_awaits_own_disk(self.server):",
              "if is_waiting := False:")),
    bug("N07", "a restarted timer keeps its old deadline",
        patch("driver.timers", "        self._deadlines[timer] = deadline\n",
              "        deadline = self._deadlines.setdefault(timer, deadline)\n")),
    bug("N08", "the wake-up is not moved to an earlier deadline",
        patch("node.runtime.clock", "        if due < self._due:\n",
              "        if self._due == NEVER:\n")),
    bug("N12", "a cancelled snapshot reader still counts as reading",
        patch("node.runtime.snapshots.copies",
              "        try:\n"
              "            yield kept\n"
              "        finally:\n"
              "            self._borrowers -= 1\n"
              "            self._wake()\n",
              "        yield kept\n        self._borrowers -= 1\n        self._wake()\n")),
    bug("N13", "a cancelled snapshot blocks flushes forever",
        patch("node.runtime.log_writer",
              "        try:\n"
              "            yield\n"
              "        finally:\n"
              "            self._flushes_held -= 1\n"
              "            self._wakeup.set()\n",
              "        yield\n        self._flushes_held -= 1\n        self._wakeup.set()\n")),
    bug("N14", "a read is answered before its index is applied",
        patch("node.runtime.host", "            if not isinstance(result, Halt):",
              "            if type(result).__name__ == 'ReadReady':\n"
              "                self._applier._answer(result, b'')\n"
              "            elif not isinstance(result, Halt):")),
    bug("N15", "a snapshot covers applied entries that are not flushed", SeenIn("etcd 3.5"),
        patch("node.runtime.main_loop", "context.snapshot_taken(flushed)",
              "context.snapshot_taken(context.machine.last_applied)")),
    bug("N17", "only one snapshot is ever taken",
        patch("node.runtime.snapshots.schedule",
              "        self._bytes_before = self._wanted[1]\n        self._wanted = None\n",
              "        self._entries = self._bytes = 1 << 60\n        self._wanted = None\n")),
    bug("N19", "a reply carries the previous entry's result",
        patch("node.runtime.applier", "results[at.index - first]",
              "results[max(0, at.index - first - 1)]")),
    bug("N20", "changes stay in memory with no time limit",
        patch("node.runtime.snapshots.schedule",
              "self.due = NEVER\n            self._asked = self._machine",
              "self.due = self._interval = NEVER\n            self._asked = self._machine")),
    bug("N21", "an install is acknowledged before it is durable",
        patch("node.runtime.snapshots.receiver",
              "        durable = self._context.server.disk.snapshot_index\n",
              "        durable = self._context.server.commit_index\n")),
    bug("N22", "a replaced snapshot stream also reports its end",
        patch("node.runtime.snapshots.sender",
              "        if self._streams.get(stream.peer) is not stream:\n"
              "            return\n"
              "        del self._streams[stream.peer]\n",
              "        self._streams.pop(stream.peer, None)\n")),
    bug("N24", "a lost connection ends stickiness to a leader that uses leases",
        patch("node.runtime.host", "may_hold_lease=leases", "may_hold_lease=False")),
    bug("N25", "a completed write releases messages that wait for the next one",
        patch("driver.driver", "<= durable else", "<= durable + 1 else")),
    bug("N82", "an install counts as done when the disk is full",
        patch("node.runtime.applier",
              "                    await anyio.sleep(self._settings.storage_retry)\n",
              "                    break\n")),
    bug("N83", "delayed acknowledgements are never released, so the loop spins",
        patch("node.runtime.main_loop", "        self._spare_acks.release_due(now)\n", "")),
    bug("N84", "a message is handled before expired timers",
        patch("driver.driver",
              "            self._catch_up()\n            if self.halted is None:\n",
              "            if self.halted is None:\n"),
        patch("node.runtime.main_loop", "host.tick()\n        self._take_messages()",
              "self._take_messages()")),
    bug("N85", "finished installs stay in a list forever",
        patch("node.runtime.snapshots.receiver",
              "                self._installing.remove(delivery)\n",
              "")),
    bug("N86", "a snapshot that the core rejected still waits to be restored",
        patch("node.runtime.snapshots.receiver",
              "        if delivery.staged:\n            self._unwanted = True\n",
              "        if delivery.staged:\n")),
    bug("a-newer-snapshot-ends-the-transfer", Progress("nodes", "QuorumMakesProgress", seed=5),
        patch("node.runtime.snapshots.sender", "stream.included >= server.log.base.index",
              "stream.included >= server.disk.snapshot_index")),
    bug("a-node-does-not-say-that-a-member-is-outrun",
        Progress("nodes", "QuorumMakesProgress", seed=19),
        patch("node.runtime.snapshots.obstacles", "self._outrun.add(peer)", "pass")),
)  # fmt: skip
