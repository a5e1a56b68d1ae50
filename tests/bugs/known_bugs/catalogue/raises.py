"""Bugs in how an old cluster raises its version."""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Searched

UPGRADE = "node.runtime.automatic_upgrade"

# fmt: off
BUGS = [
    bug("raise-ignores-a-different-state", Searched("raises", "raise-waits"),
        patch(UPGRADE, "self._note(self._check.difference())", "pass")),
    bug("old-cluster-logs-commands", Searched("raises", "raise-waits"),
        patch("node.runtime.main_loop", " or self.upgrade.holds_commands:", ":")),
]
# fmt: on
