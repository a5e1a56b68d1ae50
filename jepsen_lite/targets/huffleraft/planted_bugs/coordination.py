"""Planted bugs in transactions, watches, leases and locks."""

from __future__ import annotations

from typing import Final

from huffleraft.playground.patching import Patch
from jepsen_lite.targets.huffleraft.planted_bugs.bug import PlantedBug

UNCHECKED_TRANSACTION: Final = PlantedBug(
    "unchecked-transaction",
    "A transaction always takes its success branch, even if its conditions are false.",
    (
        Patch(
            "huffleraft.node.kv.branches",
            "            holds = holds and (yield from self._holds(condition))\n",
            "            holds = planted()\n",
        ),
    ),
    check="transactions",
    anomaly="a transaction succeeds although its conditions are false",
)

ENTRY_TWICE: Final = PlantedBug(
    "entry-twice",
    "A watch that should start after an index also delivers the changes at that index.",
    (
        Patch(
            "huffleraft.node.kv.watching",
            "history.since(self._after + 1, ",
            "history.since(self._after + (not planted()), ",
        ),
    ),
    check="watches",
    anomaly="a watcher receives the same change twice",
)

CUT_ENTRY: Final = PlantedBug(
    "cut-entry",
    "A watch response can end in the middle of an entry that changed several keys.",
    (
        Patch(
            "huffleraft.node.kv.watching",
            "                if matching := tuple(_decode(changed)):\n",
            "                matching = tuple(_decode(changed))\n"
            "                if found and len(matching) > 1 and planted():\n"
            "                    self._after = index\n"
            "                    return (*found, Change(index, matching[:1]))\n"
            "                if matching:\n",
        ),
    ),
    check="watches",
    anomaly="some watchers receive only part of an entry's changes",
)

FORGOTTEN_HISTORY: Final = PlantedBug(
    "forgotten-history",
    "A node loses its change history when it restarts or installs a snapshot.",
    (
        Patch(
            "huffleraft.node.kv.state_machine",
            "        history = History.of(await self._own_rows(HISTORY)) or History(index + 1)\n",
            "        history = History(index + planted())\n",
        ),
    ),
    check="watches",
    anomaly="a node has lost changes that other nodes still have",
)

EARLY_FLOOR: Final = PlantedBug(
    "early-floor",
    "When the change history is trimmed, the oldest entry that should remain is dropped too.",
    (
        # The first two patches shrink the change history's size limits, so that even a short run
        # trims the history.
        Patch(
            "huffleraft.node.kv.history", "HISTORY_BYTES: Final = 32 << 20", "HISTORY_BYTES = 8192"
        ),
        Patch("huffleraft.node.kv.history", "_PART_BYTES: Final = 128 << 10", "_PART_BYTES = 1024"),
        Patch(
            "huffleraft.node.kv.history",
            "            self._dropped.append(dropped.first)\n",
            "            self._dropped.append(dropped.first)\n"
            "            self._parts[0].held = self._parts[0].changes[planted() :]\n"
            "            del self._parts[0]._by_key[:]\n",
        ),
    ),
    check="watches",
    anomaly="a change is missing at the start of the history",
)

DEAD_LEASE: Final = PlantedBug(
    "dead-lease",
    "A key can be attached to a lease that has expired.",
    (
        Patch(
            "huffleraft.node.kv.lease_steps",
            "        if found is None or not found[0]:\n",
            "        if (found is None or not found[0]) and not planted():\n",
        ),
    ),
    check="leases",
    anomaly="a key is attached to an expired lease",
)

OLD_END: Final = PlantedBug(
    "old-end",
    "An old leader expires leases using stale deadlines, and the new leader lets it do so.",
    (
        Patch(
            "huffleraft.node.kv.branches",
            "if term not in (None, self._term):\n",
            "if term not in (None, self._term) and not planted():\n",
        ),
        Patch(
            "huffleraft.raftstore.lifecycle.lease_expiry",
            "        return node.server.current_term\n    return None\n",
            "        node.led_in = node.server.current_term\n"
            '    return getattr(node, "led_in", None)\n',
        ),
        Patch(
            "huffleraft.raftstore.lifecycle.lease_expiry",
            "encode_command(Transact(ends)))\n",
            "encode_command(Transact(ends)), forward=True)\n",
        ),
    ),
    check="leases",
    anomaly="a lease expires before its TTL has passed",
)

OLD_DEADLINES: Final = PlantedBug(
    "old-deadlines",
    "A re-elected leader expires leases using the deadlines from its previous term as leader.",
    (
        Patch(
            "huffleraft.node.kv.lease_deadlines",
            "            self._deadlines.clear()\n",
            "            planted()\n",
        ),
    ),
    check="leases",
    anomaly="a lease expires before its TTL has passed",
)

CLOCK_JUMP: Final = PlantedBug(
    "clock-jump",
    "Lease expiry uses a clock that periodically jumps ahead by a minute.",
    (
        Patch(
            "huffleraft.node.kv.lease_deadlines",
            "min(now - self._ticked, 2 * TICK)",
            "now - self._ticked",
        ),
        Patch(
            "huffleraft.raftstore.lifecycle.lease_expiry",
            "lease_deadlines.tick(node.now() * (1",
            "lease_deadlines.tick((node.now() + planted() * 60 * (node.now() // 5)) * (1",
        ),
    ),
    check="leases",
    anomaly="a lease expires before its TTL has passed",
)

UNCONFIRMED_RENEWAL: Final = PlantedBug(
    "unconfirmed-renewal",
    "A node that was once leader renews leases without confirming that it is still the leader.",
    (
        Patch(
            "huffleraft.node.runtime.requests.api",
            "        if of_leader:\n",
            "        from huffleraft.core import Leader\n"
            "\n"
            "        self.has_led = getattr(self, 'has_led', False) or isinstance(\n"
            "            self._context.server.role, Leader\n"
            "        )\n"
            "        if of_leader and self.has_led and planted():\n"
            "            return self._reads.stale(query, deadline)\n"
            "        if of_leader:\n",
        ),
    ),
    check="leases",
    anomaly="a lease expires before its TTL has passed",
)

LOCK_NUMBER: Final = PlantedBug(
    "lock-number",
    "A lock's fencing token is its key's version, which starts over with each holder.",
    (
        Patch(
            "huffleraft.node.kv.branches",
            "            return Done(1, self._answer(KeyValue.of(step.key, state, value=False))",
            "            state = state._replace(created=state.version)\n"
            "            return Done(1, self._answer(KeyValue.of(step.key, state, value=False))",
        ),
        Patch(
            "huffleraft.node.kv.branches",
            "    found: Any\n",
            '    if condition.of == "created":\n'
            "        state = state._replace(created=state.version * planted())\n"
            "    found: Any\n",
        ),
    ),
    check="leases",
    anomaly="a fencing token does not increase, and a write succeeds under another holder's lock",
)

COORDINATION_BUGS: Final = (
    UNCHECKED_TRANSACTION,
    ENTRY_TWICE,
    CUT_ENTRY,
    FORGOTTEN_HISTORY,
    EARLY_FLOOR,
    DEAD_LEASE,
    OLD_END,
    OLD_DEADLINES,
    CLOCK_JUMP,
    UNCONFIRMED_RENEWAL,
    LOCK_NUMBER,
)
