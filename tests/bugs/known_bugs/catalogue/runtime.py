"""Bugs in the runtime: ordering of writes and messages, timers, snapshots and counters."""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Progress, control, promise

BUGS = (
    bug("N01", "writes queued during a disk write count as durable with it", promise("nodes"),
        patch("driver.driver", "durable = batch.writes[-1].write\n",
              "durable = (self._unwritten or batch.writes)[-1].write\n")),
    bug("N02", "a write is reported as durable when it starts", promise("nodes"),
        patch("runtime.log_writer", "                self._driver.written(batch)\n", ""),
        patch("runtime.log_writer", "            while batch := self._driver.next_batch():\n",
              "            while batch := self._driver.next_batch():\n"
              "                self._driver.written(batch)\n"
              "                self._notify()\n")),
    bug("N03", "a batch is skipped when the disk is full", promise("nodes"),
        patch("runtime.log_writer",
              "                await anyio.sleep(self._settings.storage_retry)\n",
              "                await anyio.sleep(self._settings.storage_retry)\n"
              "                return True\n")),
    bug("N04", "a message is sent one write too early", promise("nodes"),
        patch("driver.driver", "effect.after <= self._durable:",
              "effect.after <= self._durable + 1:")),
    bug("N05", "released messages still count as held", promise("nodes"),
        patch("driver.driver", "held, self._held = self._held, []\n",
              "held, self._held = self._held, []\n"
              "        self._max_held -= sum(send.after <= durable for send in held)\n")),
    bug("N06", "a cancelled timer fires", promise("nodes"),
        patch("driver.driver", "self._timers.cancel(effect.timer)", "pass")),
    bug("N07", "a restarted timer keeps its old deadline", promise("nodes"),
        patch("driver.timers", "        self._deadlines[timer] = deadline\n",
              "        deadline = self._deadlines.setdefault(timer, deadline)\n")),
    bug("N08", "the wake-up is not moved to an earlier deadline", promise("nodes"),
        patch("runtime.clock", "        if due < self._due:\n",
              "        if self._due == NEVER:\n")),
    bug("N12", "a cancelled snapshot reader still counts as reading", promise("nodes"),
        patch("runtime.snapshots.copies",
              "        try:\n"
              "            yield kept\n"
              "        finally:\n"
              "            self._borrowers -= 1\n"
              "            self._wake()\n",
              "        yield kept\n        self._borrowers -= 1\n        self._wake()\n")),
    bug("N13", "a cancelled snapshot blocks flushes forever", promise("nodes"),
        patch("runtime.log_writer",
              "        try:\n"
              "            yield\n"
              "        finally:\n"
              "            self._flushes_held -= 1\n"
              "            self._wakeup.set()\n",
              "        yield\n        self._flushes_held -= 1\n        self._wakeup.set()\n")),
    bug("N14", "a read is answered before its index is applied", promise("nodes"),
        patch("runtime.host", "            if not isinstance(result, Halt):",
              "            if type(result).__name__ == 'ReadReady':\n"
              "                self._applier._answer(result, b'')\n"
              "            elif not isinstance(result, Halt):")),
    bug("N15", "a snapshot covers applied entries that are not flushed",
        promise("nodes", source="etcd 3.5"),
        patch("runtime.main_loop", "            self.host.handle(SnapshotTaken(flushed))\n",
              "            self.host.handle(SnapshotTaken(context.machine.last_applied))\n")),
    bug("N17", "only one snapshot is ever taken", promise("nodes"),
        patch("runtime.snapshots.schedule",
              "        self._bytes_before = self._wanted[1]\n        self._wanted = None\n",
              "        self._entries = self._bytes = 1 << 60\n        self._wanted = None\n")),
    bug("N19", "a reply carries the previous entry's result", promise("nodes"),
        patch("runtime.applier", "self._results[index - self._first] if",
              "self._results[max(0, index - self._first - 1)] if")),
    bug("N20", "changes stay in memory with no time limit", promise("nodes"),
        patch("runtime.snapshots.schedule",
              "self.due = NEVER\n            self._asked = self._machine",
              "self.due = self._interval = NEVER\n            self._asked = self._machine")),
    bug("N21", "an install is acknowledged before it is durable", promise("nodes"),
        patch("runtime.snapshots.receiver",
              "        durable = self._context.server.disk.snapshot_index\n",
              "        durable = self._context.server.commit_index\n")),
    bug("N22", "a replaced snapshot stream also reports its end", promise("nodes"),
        patch("runtime.snapshots.sender",
              "        if self._streams.get(stream.peer) is not stream:\n"
              "            return\n"
              "        del self._streams[stream.peer]\n",
              "        self._streams.pop(stream.peer, None)\n")),
    bug("N24", "a lost connection ends stickiness to a leader that uses leases", promise("nodes"),
        patch("runtime.host", "may_hold_lease=leases", "may_hold_lease=False")),
    bug("N25", "a completed write releases messages that wait for the next one", promise("nodes"),
        patch("driver.driver", "<= durable else", "<= durable + 1 else")),
    bug("N82", "an install counts as done when the disk is full", promise("nodes"),
        patch("runtime.applier",
              "                    await anyio.sleep(self._settings.storage_retry)\n",
              "                    break\n")),
    bug("N83", "delayed acknowledgements are never released, so the loop spins", promise("nodes"),
        patch("runtime.main_loop", "        self._spare_acks.release_due(now)\n", "")),
    bug("N84", "a message is handled before expired timers", promise("nodes"),
        patch("driver.driver",
              "            self._catch_up()\n            if self.halted is None:\n",
              "            if self.halted is None:\n"),
        patch("runtime.main_loop", "host.tick()\n        self._take_messages()",
              "self._take_messages()")),
    bug("N85", "finished installs stay in a list forever", promise("nodes"),
        patch("runtime.snapshots.receiver", "                self._installing.remove(delivery)\n",
              "")),
    bug("N86", "a snapshot that the core rejected still waits to be restored", promise("nodes"),
        patch("runtime.snapshots.receiver", "            self._unwanted = True\n", "")),
    bug("N96", "a former leader's snapshot stream is received to its end",
        control("the core rejects the snapshot, which is then discarded", layers=("nodes",)),
        patch("runtime.snapshots.receiver",
              "            install.term < server.current_term or self",
              "            self")),
    bug("N91", "the main loop wakes up far too often",
        control("an idle iteration changes nothing", layers=("nodes",)),
        patch("runtime.clock", "_LONGEST_SLEEP = 1.0", "_LONGEST_SLEEP = 0.01"),
        patch("runtime.clock", "            now = self._clock.now()\n",
              "            self._wakeup.set()\n            now = self._clock.now()\n")),
    bug("a-newer-snapshot-ends-the-transfer", Progress("nodes", "QuorumMakesProgress", seed=5),
        patch("runtime.snapshots.sender", "stream.included >= server.log.base.index",
              "stream.included >= server.disk.snapshot_index")),
    bug("a-node-does-not-say-that-a-member-is-outrun",
        Progress("nodes", "QuorumMakesProgress", seed=19),
        patch("runtime.snapshots.obstacles", "self._outrun.add(peer)", "pass")),
)  # fmt: skip
