"""A loop over a table visits what one over a sorted copy would, apart from the rows it deleted."""

from itertools import islice

import msgspec
import pytest

from huffleraft import Table, command, query
from huffleraft.node.classes.listings import Listing
from tests.huffleraft.node.classes.replica import Replica, call, for_many_seeds

KEYS = [letter + digit for letter in "abä" for digit in "0123"]
Edits = list[list[tuple[str, bool]]]


class Store:
    before: Table[int]
    rows: Table[int]

    @command
    def loop(self, prefix: str, after: str | None, edits: Edits) -> list[str]:
        """Make the first *edits*, and then the next for each key, until there are no more."""
        self.before["k"] = 0
        _edit(self.rows, edits[0])
        visited = []
        for changes, key in zip(edits[1:], self.rows.keys_from(prefix, after=after), strict=False):
            visited.append(key)
            _edit(self.rows, changes)
        return [*visited, *islice(self.rows, 1)]

    @query
    def page(self, prefix: str, after: str | None, most: int) -> list[str]:
        return list(islice(self.rows.keys_from(prefix, after=after), most))


def _edit(rows, changes):
    for key, exists in changes:
        if exists:
            rows[key] = 1
        else:
            rows.pop(key, None)


def listed(rows, prefix, after):
    return sorted(key for key in rows if key.startswith(prefix) and key > (after or ""))


def loop(rows, prefix, after, edits):
    _edit(rows, edits[0])
    visited, left = [], listed(rows, prefix, after)
    for changes in edits[1:]:
        if left:
            visited.append(left.pop(0))
            _edit(rows, changes)
            left = [key for key in left if (key, False) not in changes]
    return visited + sorted(rows)[:1]


@pytest.mark.parametrize("count", [3, pytest.param(60, marks=pytest.mark.long)])
def test_loops_that_share_a_batch_or_follow_a_flush(count, monkeypatch, request):
    monkeypatch.setattr(Listing, "page_size", (2, 1 << 20))

    async def check(random):
        replica, rows = await Replica.open(Store, on_leader=True), {}

        def where():
            return random.choice(["", "", "a", "ä"]), random.choice([None, random.choice(KEYS)])

        def edits():
            return [
                (random.choice(KEYS), random.random() < 0.5) for _ in range(random.randrange(4))
            ]

        for _ in range(25):
            calls = [
                (*where(), [edits() for _ in range(random.choice([1, 2, 8]))])
                for _ in range(random.choice([1, 3]))
            ]
            results = await replica.lead([call(Store, "loop", *one) for one in calls])
            for one, result in zip(calls, results, strict=True):
                assert msgspec.msgpack.decode(result.value) == loop(rows, *one), one
            asked, most = where(), random.choice([1, 3, 20])
            found = await replica.call("page", *asked, most)
            assert msgspec.msgpack.decode(found.value) == listed(rows, *asked)[:most]
            if random.random() < 0.5:
                await random.choice([replica.machine.flush, replica.restart, replica.start])()

    for_many_seeds(check, count, request.node.nodeid)
