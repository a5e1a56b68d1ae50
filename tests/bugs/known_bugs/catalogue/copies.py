"""Bugs in the copies that a node makes of its state while flushes go on."""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Searched, UnitTest

FROZEN, SAVED = "node.store.snapshots.frozen", "node.store.snapshots.saved"
KEYS = "sorted(map(key_bytes, changes.rows))"
SAME = Searched("alone", "CopiesAreTheSame")

# fmt: off
BUGS = [
    bug("copy-has-a-changed-row", SAME,
        patch(FROZEN, KEYS, "sorted(key_bytes(key) for key, row in changes.rows.items()"
              " if not row or row.version == 1)")),
    bug("copy-lacks-a-deleted-row", SAME,
        patch(FROZEN, KEYS, "sorted(key_bytes(key) for key, row in changes.rows.items() if row)")),
    bug("copy-has-a-new-row", SAME,
        patch(SAVED, "        self.save(dict.fromkeys(keys))\n", "")),
    bug("copy-has-a-changed-session", SAME, Searched("nodes", "NothingIsDamaged", 2),
        patch(FROZEN, "sorted(changes.sessions)", "[]")),
    bug("copy-has-the-table-row-of-a-deferred-key", SAME,
        patch(FROZEN, "if saved is self._saved[0]:", "if False:")),
    bug("copy-has-the-latest-saved-row", SAME,
        patch(SAVED, '"OR IGNORE"', '"OR REPLACE"')),
    bug("flush-does-not-wait-for-the-last-step-of-saving", SAME,
        patch(FROZEN, "if not any(keys):", "if True:")),
    bug("copy-goes-on-after-a-full-disk", SAME,
        patch(FROZEN, "while self._full is None:", "while True:")),
    bug("restore-does-not-wait-for-a-copy", SAME,
        patch("node.machine.flushing", "self._copying, self._flushing:", "self._flushing:"),
        patch("node.store.snapshots.store", "self._copying, self._receiving:", "self._receiving:")),
    bug("hash-lets-a-flush-in-before-it-begins",
        UnitTest("node/kv/test_hash_at_an_index.py", "until_the_rows_are_frozen"),
        patch("node.machine.flushing", "self._rows.digest(held.close)",
              "self._rows.digest(held.close() or held.close)")),
    bug("start-keeps-the-saved-rows", Searched("alone", "NothingIsKept"),
        patch("node.store.recovery", "        saved.drop_all(connection)\n", "")),
]
# fmt: on
