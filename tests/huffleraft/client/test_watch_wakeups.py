"""A node's watches against a plain list of changes, with every kind of event interleaved."""

import random
from contextlib import ExitStack

import anyio
import pytest

from huffleraft.node.kv import history, watching
from huffleraft.node.kv.history import History
from huffleraft.node.kv.watching import Watches
from huffleraft.node.machine.ranges import Range
from huffleraft.node.ports import Row

KEYS = ("a", "ab", "abc", "b", "c")


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("seed", range(6))
async def test_no_watch_sleeps_while_a_change_is_waiting(monkeypatch, seed):
    monkeypatch.setattr(watching, "_BATCH_BYTES", 8)
    monkeypatch.setattr(watching, "_SCANNED_KEYS", 3)
    monkeypatch.setattr(history, "_PART_BYTES", 1_000)
    monkeypatch.setattr(history, "_NEW_MAX", 4)
    rng = random.Random(seed)
    log, rows, readers, scopes = [], {}, [], []
    watches = Watches(History(1), lambda: len(log))

    def apply(*, by_snapshot):
        applied = len(log)
        for _ in range(rng.randrange(1, 12)):
            log.append(rng.sample(KEYS, rng.randrange(3)))
            changed = tuple((key, rng.choice([None, Row(b"v", 1, len(log))])) for key in log[-1])
            watches.history.add(len(log), changed)
            if not by_snapshot:
                watches.changed(len(log), changed)
        if by_snapshot:
            rows.update(watches.history.unsaved_rows())
            watches.restart(History.of(sorted(rows.items())) or History(1), applied)

    async def read(keys, after, seen):
        with watches.watch(keys, after) as watch:
            while True:
                with anyio.CancelScope() as scope:
                    scopes.append(scope)
                    changes = await watch.next()
                    seen += [(change.index, one.key) for change in changes for one in change.keys]
                assert seen == expected(keys, after, watch.position)
                await anyio.lowlevel.checkpoint()

    def expected(keys, after, until):
        entries = enumerate(log[after:until], after + 1)
        return [(index, key) for index, entry in entries for key in entry if keys.holds(key)]

    async with anyio.create_task_group() as tasks:
        for _ in range(60):
            match rng.randrange(5):
                case 0:
                    keys = rng.choice([Range.of_key, Range.of_prefix])(rng.choice(KEYS))
                    readers.append((keys, rng.randrange(len(log) + 10), []))
                    tasks.start_soon(read, *readers[-1])
                case 1 if scopes:
                    rng.choice(scopes[-5:]).cancel()
                case _:
                    apply(by_snapshot=rng.random() < 0.2)
            for _ in range(rng.randrange(3)):
                await anyio.lowlevel.checkpoint()
        await anyio.wait_all_tasks_blocked()
        for keys, after, seen in readers:
            assert seen == expected(keys, after, len(log))
        tasks.cancel_scope.cancel()


@pytest.mark.anyio
async def test_a_long_search_of_the_history_lets_other_tasks_run(monkeypatch):
    monkeypatch.setattr(watching, "_SCANNED_KEYS", 10)
    monkeypatch.setattr(history, "_PART_BYTES", 1)
    watches = Watches(History(1), lambda: 100)
    for index in range(1, 101):
        watches.history.add(index, (("busy", None),))
    with watches.watch(Range.of_key("quiet"), 0) as watch:
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(watch.next)
            while not watch.position:
                await anyio.lowlevel.checkpoint()
            assert watch.position < 100
            tasks.cancel_scope.cancel()
        assert watch.position == 100


class BusyNode:
    """The watches of a node in whose log the tests write."""

    def __init__(self):
        self.applied = 0
        self.watches = Watches(History(1), lambda: self.applied)

    def write(self, *keys, size=1):
        for key in keys:
            self.applied += 1
            changed = ((key, Row(bytes(size), 1, self.applied)),)
            self.watches.history.add(self.applied, changed)
            self.watches.changed(self.applied, changed)


QUIET = [
    Range.of_key("a"),
    Range.of_prefix("a/quiet"),
    Range.between(b"", b"a/"),
    frozenset({Range.of_key("a"), Range.of_key("z")}),
]


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("anyio_backend", ["asyncio"])
@pytest.mark.parametrize("is_poll", [False, True])
@pytest.mark.parametrize("keys", QUIET, ids=["key", "prefix", "range", "several"])
async def test_watches_keep_up_however_much_is_written_to_other_keys(keys, is_poll, anyio_backend):
    """Each iteration of the event loop has 200 other writes, and every second one a change."""
    node, count, seen = BusyNode(), 100, []
    key = "a/quiet" if keys == QUIET[1] else "a"

    async def follow(after=0):
        while True:
            with node.watches.watch(keys, after) as watch:
                while watch.position == after or not is_poll:
                    seen.extend(await watch.next())
            after = watch.position
            await anyio.lowlevel.checkpoint()

    async with anyio.create_task_group() as tasks:
        for _ in range(count):
            tasks.start_soon(follow)
        for turn in range(20):
            node.write(*[key] * (turn % 2), *[f"a/busy/{number}" for number in range(200)])
            await anyio.lowlevel.checkpoint()
        assert len(seen) >= 5 * count
        await anyio.wait_all_tasks_blocked()
        tasks.cancel_scope.cancel()
    assert len(seen) == 10 * count
    assert node.watches.history.work < node.applied + 10 * len(seen)


@pytest.mark.anyio
async def test_a_watch_that_has_read_its_changes_outlasts_the_history(monkeypatch):
    monkeypatch.setattr(history, "HISTORY_BYTES", 1 << 20)
    node = BusyNode()
    with node.watches.watch(Range.of_key("quiet"), 0) as watch:
        for _ in range(2):
            node.write("quiet", size=300_000)  # a full batch
            index = node.applied
            node.write("busy")
            assert [change.index for change in await watch.next()] == [index]
            node.write(*["busy"] * 8, size=300_000)
            assert watch.position == node.applied


@pytest.mark.anyio
async def test_watches_do_not_visit_each_other_and_leave_nothing_behind():
    class Unvisited(dict):
        __iter__ = keys = values = items = None

    watches = Watches(History(1), lambda: 0)
    watches._by_prefix, watches._all = Unvisited(), Unvisited()
    with ExitStack() as stack:
        for keys in QUIET * 2:
            stack.enter_context(watches.watch(keys, 0))
        assert len(watches) == 2 * len(QUIET)
    assert (watches._by_prefix, watches._lengths, watches.are_any) == ({}, {}, False)
