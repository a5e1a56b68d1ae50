"""Bugs in the tables of a class, and in the ordered rows below them."""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Meeting, Searched

ROWS, LISTINGS = "node.classes.table_rows", "node.classes.listings"
DICT = Searched("tables", "TableIsADict")

# fmt: off
BUGS = [
    bug("scan-skips-the-keys-that-extend-a-key", Searched("alone", "MachinesAgree", 3),
        patch("node.store.keyspace", 'batch[-1][0] + b"\\0"', 'batch[-1][0] + b"\\xff"')),
    bug("call-reads-a-row-that-its-batch-has-deleted", DICT,
        Meeting("right-result", "a leader is cut off amid draws, and leads again"),
        patch(ROWS, "if key in self._earlier:", "if self._earlier.get(key):")),
    bug("listing-prefers-earlier-calls-to-its-own", DICT,
        patch(ROWS, "{**self._earlier, **self.changed}", "{**self.changed, **self._earlier}")),
    bug("query-lists-without-the-rows-flushed-meanwhile", Searched("tables", "TableIsADict", 7),
        patch(ROWS, "{**self._fetched.flushed, **self._memtable", "{**self._memtable")),
    bug("deleted-value-is-still-held", DICT,
        patch(ROWS, "        self._held.pop(key, None)\n", "")),
    bug("loop-skips-a-row-that-it-has-overwritten", DICT,
        patch(LISTINGS, "                self._added_at.pop(key, None)\n", "")),
    bug("snapshot-keeps-the-heads-of-tables", DICT,
        patch("node.classes.leader.machine", "self._pieces, self._heads = pieces, Heads()",
              "self._pieces = pieces")),
    bug("snapshot-keeps-the-order-of-keys", Searched("tables", "crashed"),
        patch("node.store.memory", "        self._order = None\n", "")),
]
# fmt: on
