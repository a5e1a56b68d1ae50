"""Bugs in how a leader runs the commands of a class, and in how their changes are applied."""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Meeting

LEADER, BATCHES = "node.classes.leader.runner", "node.classes.leader.batches"
DEPOSED = "a leader is cut off amid draws, and leads again"

# fmt: off
BUGS = [
    bug("deposed-leader-keeps-its-object", Meeting("right-result", DEPOSED),
        patch(LEADER, "self._proposed = change, draft.target", "self._kept = draft.target"),
        patch(LEADER, "self._kept = target if change == proposed else None", "pass")),
    bug("batch-begins-before-the-log-is-applied", Meeting("no-crash", DEPOSED),
        patch("node.runtime.requests.batches", "return is_applied and not", "return not")),
    bug("batch-ignores-its-own-sessions", Meeting("right-result", DEPOSED),
        patch(LEADER, "self.used.get(session) or ", "")),
    bug("batch-ignores-its-own-rows", Meeting("state-matches", DEPOSED),
        patch("node.classes.table_rows", "if key in self._earlier:", "if False:")),
    bug("failed-command-keeps-its-attributes", Meeting("failed-never", DEPOSED),
        patch(LEADER, "            self._take_back(draft)\n            return outcome",
              "            return outcome")),
    bug("unfinished-batch-keeps-its-parts", Meeting("no-crash", DEPOSED),
        patch(BATCHES, "*self._staged[: part.earlier]", "*self._staged")),
    bug("parts-of-a-batch-are-not-saved",
        Meeting("no-crash", "members die between the parts of a change"),
        patch(BATCHES, "in enumerate(self._staged)}", "in enumerate([])}")),
]
# fmt: on
