"""Random operations on the tables of a replicated class, and a dict that predicts their results.

    assert operate(*tables, seed, COMMAND) == predict(*their_rows, seed, COMMAND)[0]

There are few keys, so calls meet on them. Some are the prefixes or the next neighbors of others.
"""

from collections import Counter, OrderedDict, deque
from collections.abc import MutableMapping
from contextlib import contextmanager
from copy import deepcopy
from dataclasses import dataclass, field
from itertools import islice
from random import Random
from unittest.mock import patch

from huffleraft.node.classes import table_rows
from huffleraft.node.classes.leader import machine
from huffleraft.node.classes.listings import Listing

KEYS = ("", "a", "a\0", "a/", "a/1", "a/2", "a0", "b", "b/1", "ä", "\uffff", "\U0010ffff!")
_PREFIXES = ("", "", "", "a", "a/", "b", "c", "\U0010ffff")

QUERY, COMMAND, REPLAYED = "query", "command", "command on every node"


@dataclass
class Crate:
    """A value that can be changed in place, and has the containers whose order is easily lost."""

    number: int
    last: deque[int] = field(default_factory=lambda: deque(maxlen=2))
    seen: Counter[int] = field(default_factory=Counter)
    used: OrderedDict[str, int] = field(default_factory=OrderedDict)

    def touch(self, number):
        self.last.append(number)
        self.seen[number % 3] += 1
        self.used[name := "xyz"[number % 3]] = number
        self.used.move_to_end(name)

    def __repr__(self):
        return f"Crate{self.number, self.last, dict(self.seen), list(self.used.items())}"


class Model(MutableMapping):
    """Makes the plain dict *rows* iterate as the manual says of a table."""

    def __init__(self, rows):
        self._rows, self._deleted = rows, []

    def __getitem__(self, key):
        return self._rows[key]

    def __setitem__(self, key, value):
        self._rows[key] = value

    def __delitem__(self, key):
        del self._rows[key]
        self._deleted.append(key)

    def __len__(self):
        return len(self._rows)

    def __iter__(self):
        return self.keys_from("")

    def keys_from(self, prefix, *, after=None):
        since = len(self._deleted)
        for key in sorted(self._rows):
            is_wanted = key.startswith(prefix) and (after is None or key > after)
            if is_wanted and key not in self._deleted[since:]:
                yield key


@contextmanager
def small_pages(seed, rows_max=table_rows.ROWS_MAX):
    """Make a listing take several reads, and let a query soon wait for the disk."""
    rng, initialize = Random(f"pages {seed}"), Listing.__init__
    rows = rng.choice([1, 1, 2, 16])
    with (
        patch.object(Listing, "__init__", lambda *given: initialize(*given, _page_rows=rows)),
        patch.object(machine, "_INTERRUPTIONS_MAX", rng.choice([2, 20])),
        patch.object(table_rows, "ROWS_MAX", rows_max),
    ):
        yield


def predict(numbers, crates, seed, kind):
    """Return what `operate` must return for tables with these rows, and the rows after it."""
    after = dict(numbers), deepcopy(crates)
    results = operate(*map(Model, after), seed, kind)
    # Once they are stored, two rows share no object.
    return results, after[0], {key: deepcopy(crate) for key, crate in after[1].items()}


def operate(numbers, crates, seed, kind):
    """Use a table of integers and one of `Crate`s, and describe each operation and its result."""
    rng, results = Random(seed), []
    operations = _READS if kind == QUERY else (*_READS, *_WRITES * 2)
    for _ in range(rng.choice([1, 1, 3, 8])):
        table, new = rng.choice([(numbers, int), (crates, Crate)])
        use, name = _Use(table, new, rng, kind), rng.choice(operations)
        try:
            result = getattr(use, name)()
        except KeyError:
            result = "KeyError"
        results.append(f"{name} of {use.key!r} in {new.__name__}: {result!r}")
    return results


def first_difference(found, expected):
    """Describe the first of the results that were *found* that is wrong, or return None."""
    pairs = zip(found, expected, strict=True)
    return next((f"{one}, but expected {right}" for one, right in pairs if one != right), None)


_READS = ("look_up", "get", "contains", "measure", "first", "page", "page", "items", "touch")
_WRITES = (
    *("store", "store", "store", "update", "fill", "default", "share", "touch", "touch"),
    *("delete", "delete", "pop", "pop_first", "pop_first", "clear", "loop", "loop"),
)


class _Use:
    """One operation on *table*, whose values are made by *new*."""

    def __init__(self, table, new, rng, kind):
        self._table, self._new, self._rng, self._kind = table, new, rng, kind
        self.key = rng.choice(KEYS)

    def _value(self):
        return self._new(self._rng.randrange(100))

    def _listing(self):
        after = None if self._kind == REPLAYED else self._rng.choice([None, self.key])
        return self._table.keys_from(self._rng.choice(_PREFIXES), after=after)

    def look_up(self):
        return self._table[self.key]

    def get(self):
        return self._table.get(self.key), self._table.get(self.key, "nothing")

    def contains(self):
        return self.key in self._table

    def measure(self):
        return len(self._table)

    def first(self):
        return bool(self._table), next(iter(self._table), None)

    def page(self):
        return list(islice(self._listing(), self._rng.choice([1, 3, None])))

    def items(self):
        return list(self._table.items())

    def touch(self):
        if self._new is Crate:
            self._table[self.key].touch(self._rng.randrange(100))
        return self._table[self.key]

    def store(self):
        self._table[self.key] = value = self._value()
        if self._new is Crate and self._rng.random() < 0.3:
            value.touch(0)

    def update(self):
        self._table.update({key: self._value() for key in self._rng.sample(KEYS, 4)})

    def fill(self):
        for key in KEYS[: self._rng.choice([0, 6, None])]:
            self._table.setdefault(key, self._value())

    def default(self):
        self._table.setdefault(self.key, self._value())
        return self.touch()

    def share(self):
        self._table[self._rng.choice(KEYS)] = self._table[self.key]
        return self.touch()

    def delete(self):
        del self._table[self.key]

    def pop(self):
        return self._table.pop(self.key, None)

    def pop_first(self):
        return [self._table.popitem() for _ in range(self._rng.choice([1, 3]))]

    def clear(self):
        self._table.clear()

    def loop(self):
        """Change the table within a loop. On every node, a loop has listed its keys beforehand."""
        table, rng, visited = self._table, self._rng, []
        for key in islice(self._listing(), rng.choice([2, None])):
            visited.append(key)
            for _ in range(rng.randrange(3)):
                other = rng.choice(KEYS)
                if rng.random() < 0.5:
                    table[other] = self._value()
                else:
                    table.pop(key if self._kind == REPLAYED else rng.choice([key, other]), None)
        return visited
