"""Bugs in how the state machine caches and flushes its rows and sessions."""

from tests.bugs.known_bugs.bug import SeenIn, bug, patch
from tests.bugs.known_bugs.checks import Searched

BUGS = (
    bug("N61", "an install keeps the old sessions in memory",
        Searched("alone", "SessionsAreTheModels"),
        patch("node.machine.flushing",
              "                self._sessions = Sessions(sessions)\n", "")),
    bug("N65", "entries applied during a flush count as flushed",
        SeenIn("etcd 3.5, consistent index"), Searched("alone", "FlushedIsDurable", 2),
        patch("node.machine.flushing", "        self._flushed_index = changes.last_applied\n",
              "        self._flushed_index = self._last_applied\n")),
    bug("N66", "a session's last write is executed again when it is retried",
        Searched("nodes", "AnswerIsTheModels"),
        patch("node.machine.transitions", "    if stamp.sequence > held.sequence:\n",
              "    if stamp.sequence >= held.sequence:\n")),
    bug("N72", "an install keeps the old watch history in memory",
        Searched("alone", "HistoryHasItsSize"),
        patch("node.kv.state_machine",
              "            self.watches.restart(history, self._last_applied)",
              "            pass")),
    bug("N77", "a page contains only flushed rows", Searched("alone", "AnswerIsTheModels"),
        patch("node.kv.state_machine", "merged_page(scan, disk, changed,",
              "merged_page(scan, disk, {},")),
)  # fmt: skip
