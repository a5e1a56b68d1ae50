"""The catalogue of planted bugs, each with the check that must catch it.

`check` names the check that must be false, and `anomaly` describes what that check should find. A
bug does not count as caught if only some other check fails.
"""

from __future__ import annotations

from typing import Final

from huffleraft.playground.patching import Patch
from jepsen_lite.targets.huffleraft.planted_bugs.bug import PlantedBug
from jepsen_lite.targets.huffleraft.planted_bugs.coordination import COORDINATION_BUGS

NONE: Final = PlantedBug("none", "The control, which has no bug.", ())

STALE_READS: Final = PlantedBug(
    "stale-reads",
    "Once a node has been leader, it serves linearizable reads from local state until it restarts.",
    (
        Patch(
            "huffleraft.node.runtime.requests.api",
            '        if consistency == "stale":\n',
            "        from huffleraft.core import Leader\n"
            "\n"
            "        self.has_led = getattr(self, 'has_led', False) or isinstance(\n"
            "            self._context.server.role, Leader\n"
            "        )\n"
            '        if consistency == "stale" or (self.has_led and planted()):\n',
        ),
    ),
    check="linearizable",
    anomaly="a read returns a value that an acknowledged write had already replaced",
)

LOST_WRITE: Final = PlantedBug(
    "lost-write",
    "A leader acknowledges a write as soon as the entry is in its own in-memory log.",
    (
        Patch(
            "huffleraft.node.runtime.main_loop",
            "            self.host.handle(commands)\n",
            "            self.host.handle(commands)\n"
            "            from huffleraft.core import Committed, Reply\n"
            "            from huffleraft.node.kv.commands import Set, decode_command\n"
            "            from huffleraft.node.kv.results import Changed, encode_result\n"
            "\n"
            "            server = self._context.server\n"
            "            owed = server.role.proposals if isinstance(server.role, Leader) else ()\n"
            "            for index, ref in owed:\n"
            "                payload = server.log[index].payload\n"
            "                command = isinstance(payload, bytes) and decode_command(payload)\n"
            "                if isinstance(command, Set):\n"
            "                    planted()\n"
            "                    reply = Reply(ref, Committed(index, server.current_term))\n"
            "                    self.applier._answer(reply, encode_result(Changed(index, 1)))\n",
        ),
    ),
    check="once",
    anomaly="a write-once key is missing although its write was acknowledged",
)

EARLY_DURABLE: Final = PlantedBug(
    "early-durable",
    "The log writer reports a write as durable 300 ms before it writes it to disk.",
    (
        Patch(
            "huffleraft.node.runtime.log_writer",
            "                if not await self._write_batch(batch):\n                    return\n",
            "                self._driver.written(batch)\n"
            "                self._notify()\n"
            "                planted()\n"
            "                await anyio.sleep(0.3)\n"
            "                if not await self._write(batch.writes):\n"
            "                    return\n",
        ),
    ),
    check="once",
    anomaly="a write-once key is missing although its write was acknowledged",
)

MISSING_FSYNC: Final = PlantedBug(
    "missing-fsync",
    "SQLite runs with `synchronous=NORMAL`, so a commit returns before it is synced.",
    (
        Patch(
            "huffleraft.node.store.database",
            '        self.pragma("synchronous=FULL")\n',
            '        self.pragma("synchronous=NORMAL")\n        planted()\n',
        ),
    ),
    check="recovery",
    anomaly="after a power loss, a node refuses to start because its log is torn in the middle",
    needs_power_loss=True,
)

FORGOTTEN_VOTE: Final = PlantedBug(
    "forgotten-vote",
    "A restarted node remembers its term but forgets its vote in that term.",
    (
        Patch(
            "huffleraft.core.recovery",
            "    log = Log(base, entries)\n",
            "    log = Log(base, entries)\n"
            "    if vote.voted_for is not None and planted():\n"
            "        vote = Vote(vote.current_term)\n",
        ),
    ),
    check="leaders",
    anomaly="a node votes for two candidates in one term",
)

SNAPSHOT_WITHOUT_SESSIONS: Final = PlantedBug(
    "snapshot-without-sessions",
    "A snapshot that is sent to another node contains the keys but omits the client sessions.",
    (
        Patch(
            "huffleraft.node.store.snapshots.format",
            "        if not page.records:\n            return b",
            "        if not page.records or (isinstance(page, SessionsPage) and planted()):\n"
            "            return b",
        ),
    ),
    check="agreement",
    anomaly="two nodes have different states at the same index",
)

FORGOTTEN_CONFIGURATION: Final = PlantedBug(
    "forgotten-configuration",
    "A restarted node uses the oldest configuration that it finds instead of the latest.",
    (
        Patch(
            "huffleraft.core.recovery",
            "        membership=find_membership(id, log, snapshot, known_committed),\n",
            "        membership=_first_membership(log, snapshot, known_committed),\n",
        ),
        Patch(
            "huffleraft.core.recovery",
            "def _require_consistent(\n",
            "def _first_membership(log, snapshot, known_committed):\n"
            "    from huffleraft.core.state import Membership\n"
            "\n"
            "    included = snapshot.last_included_index if snapshot else 0\n"
            "    found = log.configurations_since(included, snapshot)\n"
            "    named = [(at, one) for at, one in found if one.voters]\n"
            "    index, configuration = (named or found)[0]\n"
            "    if configuration != found[-1][1]:\n"
            "        planted()\n"
            "    return Membership(configuration, index)\n"
            "\n"
            "\n"
            "def _require_consistent(\n",
        ),
    ),
    check="once",
    anomaly="a write-once key is missing although its write was acknowledged",
)

LEASE_DRIFT: Final = PlantedBug(
    "lease-drift",
    "A leader's read lease lasts far too long, as if its clock had almost stopped.",
    (
        Patch(
            "huffleraft.driver.timers",
            "return self.election_min * (1 - self.clock_drift)\n",
            "return self.election_min * (20 if planted() else 1)\n",
        ),
    ),
    check="linearizable",
    anomaly="a read returns a value that an acknowledged write had already replaced",
)

FORWARDED_READ_OLD_NUMBER: Final = PlantedBug(
    "forwarded-read-old-number",
    "A follower mistakes the response to an earlier read index request for the current response.",
    (
        Patch(
            "huffleraft.core.forwarded_reads",
            "    if (response.boot, response.number) != (server.boot, reads.number):\n",
            "    if response.number != reads.number and reads.number is not None:\n"
            "        planted()\n"
            "    if reads.number is None:\n",
        ),
    ),
    check="linearizable",
    anomaly="a read returns a value that an acknowledged write had already replaced",
)

PLANTED_BUGS: Final = {
    bug.name: bug
    for bug in (
        NONE,
        STALE_READS,
        LOST_WRITE,
        EARLY_DURABLE,
        FORGOTTEN_VOTE,
        SNAPSHOT_WITHOUT_SESSIONS,
        FORGOTTEN_CONFIGURATION,
        LEASE_DRIFT,
        FORWARDED_READ_OLD_NUMBER,
        *COORDINATION_BUGS,
        MISSING_FSYNC,
    )
}
"""All planted bugs, by name."""
