"""Bugs in the key-value store: ranges, pages, leases, locks and watches."""

from tests.bugs.known_bugs.bug import SeenIn, bug, patch
from tests.bugs.known_bugs.checks import Searched

BUGS = (
    bug("V08", "a revoke is answered before its keys are gone",
        Searched("nodes", "RevokedKeysAreGone", 2),
        patch("node.service.coordination",
              "await machine.wait_for_end(lease, result.index)", "pass")),
    bug("V15", "a free lock goes to the next caller instead of the first waiter",
        Searched("alone", "ResultIsTheModels"),
        patch("node.kv.lease_steps", " and self._first_waiter(key) in (None, lease)", "")),
    bug("V24", "the next waiter is not woken when the first one leaves the queue",
        Searched("nodes", "TheFirstWaiterWakes", 4),
        patch("node.kv.lease_waits", "        for key in locks:\n", "        for key in ():\n")),
    bug("V29", "a restarted node accepts a response meant for its previous incarnation",
        Searched("nodes", "AnswerIsItsOwn"),
        patch("node.runtime.requests.forwarding", "context.server.boot << _BOOT_BITS", "0")),
    bug("V30", "a lease lasts twice its TTL", Searched("nodes", "LeaseExpiresPromptly"),
        patch("node.kv.lease_deadlines", "self._time + seconds)", "self._time + 2 * seconds)")),
    bug("V31", "a leader renews a lease without confirming its leadership",
        SeenIn("etcd issue 15247"), Searched("nodes", "LeaseNeverExpiresEarly"),
        patch("node.service.coordination", "forward=self._forward, of_leader=True",
              'consistency="stale"')),
    bug("V32", "a deposed leader can still expire a lease", SeenIn("etcd issue 12528"),
        Searched("alone", "LeasesAreTheModels", 2),
        patch("node.kv.branches", "if term not in (None, self._term):", "if False:")),
    bug("V33", "a key that moved to another lease is deleted with the first",
        SeenIn("etcd issue 6102"), Searched("alone", "AnswerIsTheModels"),
        patch("node.kv.workspace", "            if old_lease:\n",
              "            if old_lease and not new_lease:\n")),
    bug("V34", "a watch that starts just before the retained history skips a change",
        SeenIn("etcd issue 18089"), Searched("alone", "ChangesAreTheModels"),
        patch("node.kv.watching", "if self._after + 1 < history.first:",
              "if self._after + 2 < history.first:")),
)  # fmt: skip
