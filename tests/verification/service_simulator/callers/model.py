"""Operations with random arguments on a few private keys, compared with a dictionary.

After an unknown outcome, a loop goes on with new keys.
"""

from collections import defaultdict
from itertools import count

from huffleraft import HuffleraftError
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.raftstore import Compare, Delete, Get, Put

_NAMES = ("a", "b +&", "é%/?")
_VALUES = (b"", b"7", b"-12", b"\0\xff+")


class Model:
    def __init__(self, world, calls):
        self._world, self._timed = world, calls.timed
        self._prefixes = (f"m{number}/" for number in count())
        self._values = defaultdict(dict)
        """For each prefix whose keys are known exactly, their values."""
        self.kinds = {"model": self._call}

    def check_all(self):
        for prefix in self._values:
            self._compare(prefix)

    def _compare(self, prefix):
        states = (self._world.log.current(prefix + name) for name in _NAMES)
        found = {one.key: one.value for one in states if one.value is not None}
        text = f"the keys are {found} instead of {self._values[prefix]}"
        self._world.require(found == self._values[prefix], "right-result", text)

    async def _call(self, caller):
        prefix, rng = caller.key or next(self._prefixes), caller.rng
        self._compare(prefix)
        values, caller.key = self._values.pop(prefix), None
        key = prefix + rng.choice(_NAMES)
        try:
            await (self._write if rng.random() < 0.6 else self._read)(caller, prefix, key, values)
        except HuffleraftError as error:
            if error.definite:
                self._values[prefix], caller.key = values, prefix
            raise
        self._values[prefix], caller.key = values, prefix
        self._compare(prefix)

    async def _write(self, caller, prefix, key, values):
        """Make a write. On a node, it may be repeated after another one, and must not undo that."""
        rng, options = caller.rng, {}
        if caller.process.site == "node" and rng.random() < 0.4:
            options["session"] = SessionStamp(await caller.api.register_session(), 1)
        draw = rng.choice([_set, _set, _delete, _cas, _add, _delete_prefix, _transact])
        (name, *arguments), more, is_right, changes = draw(rng, prefix, key, values)
        method = getattr(caller.api, name)
        result = await self._timed(caller, method, *arguments, **options, **more)
        assert is_right(result), f"{name}{arguments} returned {result} with {values}"
        for changed, value in changes.items():
            values[changed] = value
            if value is None:
                del values[changed]
        if hasattr(result, "version") and result:
            state = self._world.log.current(key)
            assert (result.index, result.version) == (state.index, state.version), result
        if options:
            assert not getattr(result, "replayed", False), result
            await caller.api.set(key, b"5")
            values[key] = b"5"
            again = await method(*arguments, **options, **more)
            assert is_right(again), f"repeating {name}{arguments} returned {again}"
            assert getattr(again, "replayed", True), again

    async def _read(self, caller, prefix, key, values):
        rng, api, log = caller.rng, caller.api, self._world.log
        if rng.random() < 0.4:
            found, state = await self._timed(caller, api.get, key), log.current(key)
            assert bool(found) == (key in values), f"{key} is {found} in {values}"
            expected = values.get(key), state.version, state.index
            assert not found or (found.value, found.version, found.index) == expected, found
            return
        after, limit, has_values = rng.choice(["", key]), rng.randint(1, 3), rng.random() < 0.5
        page = await self._timed(caller, api.page, prefix, after, limit=limit, values=has_values)
        rest = [(one, values[one] if has_values else None) for one in sorted(values) if one > after]
        listed = [(one.key, one.value) for one in page.keys]
        assert listed == rest[:limit], f"after {after!r}, {page} is not a page of {values}"
        # `next` need not be the last key of the page. It may be a later one that was deleted.
        is_deleted = page.next is not None and page.next not in values
        self._world.counts["page: continues after a deleted key"] += is_deleted
        later = [one for one in rest if page.next is not None and one[0] > page.next]
        assert later == rest[limit:], f"the pages after {page} skip or repeat a key of {values}"


# Each returns a call, its keyword arguments, a check of its result, and the new values.


def _set(rng, _prefix, key, _values):
    value = rng.choice(_VALUES)
    return ("set", key, value), {}, bool, {key: value}


def _delete(_rng, _prefix, key, values):
    existed = key in values
    return ("delete", key), {}, lambda one: getattr(one, "existed", existed) == existed, {key: None}


def _cas(rng, _prefix, key, values):
    current = values.get(key)
    old, new = rng.choice([current, None, b"", b"7"]), rng.choice(_VALUES)
    if old == current:
        return ("cas", key, old, new), {}, bool, {key: new}
    return ("cas", key, old, new), {}, lambda one: not one and one.current == current, {}


def _add(rng, prefix, key, values):
    if not values.get(key, b"0").lstrip(b"-").isdigit():
        return _set(rng, prefix, key, values)
    amount = rng.choice([-3, 0, 2])
    total = int(values.get(key, 0)) + amount
    return ("add", key, amount), {}, lambda one: one == total, {key: b"%d" % total}


def _delete_prefix(_rng, prefix, _key, values):
    size = len(values)
    return ("delete_prefix", prefix), {}, lambda one: one == size, dict.fromkeys(values)


def _transact(rng, _prefix, key, values):
    old, new = rng.choice(_VALUES[:2]), rng.choice(_VALUES)
    holds = values.get(key) == old
    options = {"when": [Compare(key, to=old)], "otherwise": [Put(key, new), Get(key)]}

    def is_right(done):
        return bool(done) == holds and (holds or done.steps[1].keys[0].value == new)

    return ("transact", Delete(key)), options, is_right, {key: None if holds else new}
