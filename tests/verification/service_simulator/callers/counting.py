"""Calls whose results a model predicts exactly: each loop has its own key, and counts its writes.

A loop takes a new key after any error. A write that definitely failed must then never show up.
"""

import asyncio
from collections import Counter, defaultdict
from functools import partial
from itertools import count

from huffleraft import HuffleraftError
from huffleraft.errors import MethodRaised, SequencePassed, TooStale, TransactionRefused
from huffleraft.node.kv.transactions import Transaction
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.raftstore import Add, Compare, End, Grant, Put
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.replicated import Counters

_WRITES = ("set", "cas", "add", "transact", "once", "command", "raising", "short_wait")
_READS = ("get", "page", "scan", "query", "read", "met_wait")
_OTHERS = ("stale_get", "stale_read", "delete", "refused", "changes", "revoke")


class Counting:
    def __init__(self, world, calls):
        self._world, self._timed, self._errors = world, calls.timed, calls.errors
        self._keys = (f"k/{number}/" for number in count())
        self._most, self._least = Counter(), Counter()
        """For each key, how many writes may have taken effect, and how many are known to have."""
        self._acknowledged = defaultdict(list)
        """For each key, when each write returned."""
        self._failed = set()
        self._seen = Counter()
        """For each node and key, the most writes that the node's own copy has shown."""
        self._latest = "k/none/"
        self.kinds = {kind: getattr(self, f"_{kind}") for kind in (*_WRITES, *_READS, *_OTHERS)}
        self.kinds |= {kind: partial(self._write, self.kinds[kind]) for kind in _WRITES}
        self.kinds |= {kind: partial(self._check_read, self.kinds[kind]) for kind in _READS}

    async def check_all(self, process):
        """Compare the whole state of a node with the model."""
        if self._world.environment.has_class:
            found = await process.api.call(Counters.read_all)
        else:
            found = {one.key: one.version async for one in process.api.scan("k/")}
        for key in self._most:
            self._require_between(key, self._least[key], found.get(key, 0))

    def _require_between(self, key, least, found):
        text = f"{key} shows {found} writes, and not from {least} to {self._most[key]}"
        check = "failed-never" if key in self._failed else "at-most-once"
        self._world.require(found <= self._most[key], check, text)
        self._world.require(found >= least, "right-result", text)

    async def _write(self, call, caller):
        key, caller.key = caller.key or next(self._keys), None
        number = self._most[key] = self._most[key] + 1
        try:
            result = await call(caller, key, number)
        except HuffleraftError as error:
            if error.definite:
                self._most[key] -= 1
                self._failed.add(key)
            raise
        assert result == number, f"write {number} of {key} returned {result}"
        self._acknowledged[key].append(self._world.now)
        self._least[key], caller.key, self._latest = number, key, key

    async def _choose_key(self, caller):
        """Return any key, or the latest. A reader also writes, so it has something to read."""
        if caller.rng.random() < 0.2:
            await self.kinds["command" if self._world.environment.has_class else "set"](caller)
        return caller.rng.choice([self._latest, caller.rng.choice([self._latest, *self._most])])

    async def _check_read(self, call, caller):
        key = await self._choose_key(caller)
        least = self._least[key]
        found = await call(caller, key)
        self._require_between(key, least, found)
        self._least[key] = max(self._least[key], found)

    def _consistency(self, caller):
        return caller.rng.choice(
            ["linearizable", *["lease"] * 3 * self._world.environment.lease_reads]
        )

    # Each write and each read returns how often its key has been written.

    async def _set(self, caller, key, number):
        written = await self._timed(caller, caller.api.set, key, b"%d" % number)
        self._world.log.acknowledge(written.index)
        return written.version

    async def _cas(self, caller, key, number):
        old = b"%d" % (number - 1) if number > 1 else None
        return await self._timed(caller, caller.api.cas, key, old, b"%d" % number) and number

    async def _add(self, caller, key, _):
        return await self._timed(caller, caller.api.add, key)

    async def _transact(self, caller, key, number):
        put, is_next = Put(key, b"%d" % number), Compare(key, of="version", to=number - 1)
        return await self._timed(caller, caller.api.transact, put, when=[is_next]) and number

    async def _once(self, caller, key, number):
        """Send a write several times with one stamp, and then with the stamp before it."""
        session, caller.session = caller.session or await caller.api.register_session(), None
        caller.sequence += 1
        send, results, unknown = self._stamped(caller, key, number), [], None
        for _ in range(3):
            try:
                results.append(await send(session=SessionStamp(session, caller.sequence)))
            except HuffleraftError as error:
                if error.definite and not (results or unknown):
                    raise
                unknown = unknown or error
        if unknown and not results:
            raise unknown
        if unknown:
            self._errors.check("once", caller, unknown)
        assert len(set(results)) == 1, f"one write of {key} returned {results}"
        if caller.sequence > 1 and caller.rng.random() < 0.2:
            try:
                await send(session=SessionStamp(session, caller.sequence - 1))
            except HuffleraftError as error:
                self._world.counts["error: sequence-passed"] += isinstance(error, SequencePassed)
            else:
                raise AssertionError(f"a write of {key} with an old stamp succeeded")
        caller.session = session
        return results[0]

    def _stamped(self, caller, key, number):
        api, new, old = caller.api, b"%d" % number, b"%d" % (number - 1) if number > 1 else None
        kind = caller.rng.choice(["add", "set", "cas"])

        async def send(session):
            if self._world.environment.has_class:
                return await api.call_once(session, Counters.add, key)
            if kind == "add":
                return await api.add(key, session=session)
            if kind == "set":
                return (await api.set(key, new, session=session)).version
            return bool(await api.cas(key, old, new, session=session)) and number

        return send

    async def _command(self, caller, key, _):
        method = caller.rng.choice([Counters.add, "add"])
        if caller.rng.random() < 0.3:
            return await caller.api.call(method, key=key)
        return await caller.api.call(method, key)

    async def _raising(self, caller, key, _):
        try:
            await caller.api.call(Counters.add_and_raise, key)
        except MethodRaised as error:
            if excuses.error_has_no_message(self._world, error):
                return self._most[key]
            return int(error.message)

    async def _short_wait(self, caller, key, number):
        async def wait():
            try:
                found = await api.wait_for(Counters.read, key, until=lambda found: found >= number)
            except HuffleraftError:
                is_excused = excuses.node_is_leaving(self._world, caller.process)
                assert is_excused, "a wait without a timeout has failed"
                return number
            self._seen[api, key] = found
            return found

        api, waiting = caller.api, asyncio.create_task(wait())
        try:
            await api.call(Counters.add, key)
            return await waiting
        finally:
            waiting.cancel()

    async def _get(self, caller, key):
        found = await self._timed(
            caller, caller.api.get, key, consistency=self._consistency(caller)
        )
        return int(found.value) if found else 0

    async def _page(self, caller, key):
        options = {"values": True, "limit": 2, "consistency": self._consistency(caller)}
        page = await self._timed(caller, caller.api.page, key, **options)
        return sum(int(one.value) for one in page.keys)

    async def _scan(self, caller, key):
        prefix = key[:3]
        known = {one for one in +self._least if one.startswith(prefix)}
        names = [one async for one in caller.api.keys(prefix)]
        assert names == sorted({*names, *known}), f"a listing has {names}, and not {sorted(known)}"
        return sum([int(one.value) async for one in caller.api.scan(prefix) if one.key == key])

    async def _query(self, caller, key):
        return await caller.api.call(Counters.read, key)

    async def _read(self, caller, key):
        consistency = self._consistency(caller)
        return await self._timed(caller, caller.api.read, "read", key, consistency=consistency)

    async def _met_wait(self, caller, key):
        return await caller.api.wait_for(Counters.read, key, until=lambda _: True)

    # The other calls check their own results.

    async def _stale_read(self, caller):
        api, key = caller.api, await self._choose_key(caller)
        least = self._seen[api, key]
        self._seen[api, key] = await api.read(Counters.read, key, consistency="stale")
        self._require_between(key, least, self._seen[api, key])

    async def _stale_get(self, caller):
        world, environment = self._world, self._world.environment
        key, seconds = (
            await self._choose_key(caller),
            caller.rng.choice([0.5, 2]) * environment.pace,
        )
        began = world.now
        try:
            options = {"consistency": "stale", "max_staleness": seconds}
            found = await self._timed(caller, caller.api.get, key, **options)
        except TooStale:
            is_excused = excuses.staleness_limit_is_small(
                world, seconds
            ) or excuses.event_makes_a_node_stale(world, caller.life, began)
            assert is_excused, f"the node claims to be more than {seconds} s behind"
            return
        shown, fresh = found.version or 0, began - 1.1 * seconds - 0.01
        missed = [at for at in self._acknowledged[key][shown:] if at < fresh]
        transit = 2 * environment.round_trip
        if missed and excuses.of_stale_state(world, caller.life, missed[0], fresh, transit):
            missed = []
        self._require_between(key, shown + len(missed), shown)

    async def _delete(self, caller):
        api, key = caller.api, f"other/{next(self._keys)}"
        await api.transact(Put(key, b""), Put(f"{key}more", b""))
        await api.delete(key)
        assert await api.delete_prefix(key) == 1, f"not exactly one key was left under {key}"

    async def _revoke(self, caller):
        """End a lease that has more keys than one entry deletes under small limits."""
        api, prefix = caller.api, f"other/{next(self._keys)}"
        lease, keys = caller.rng.randrange(1 << 40, 1 << 50), [prefix + one for one in "abcdef"]
        await api.transact(Grant(600, lease), *(Put(key, b"", lease) for key in keys))
        detached = keys.pop()
        await caller.rng.choice([api.set, lambda *put: api.transact(Put(*put))])(detached, b"")
        await api.transact(caller.rng.choice([End(lease), Transaction(then=(End(lease),))]))
        left = [key for key in keys if self._world.log.current(key).value is not None]
        assert not left, f"a revoked lease still has {left}"
        assert self._world.log.current(detached).value == b"", f"{detached} went with its old lease"
        assert await api.renew(lease) is None, "a revoked lease was renewed"

    async def _refused(self, caller):
        key = caller.key = caller.key or next(self._keys)
        self._most[key] = 0
        self._failed.add(key)
        try:
            await caller.api.transact(Put(key, b"1"), Put("text", b"no number"), Add("text"))
        except TransactionRefused:
            return
        raise AssertionError("a transaction added to a text")

    async def _changes(self, caller):
        is_new = caller.key is None
        await self.kinds["set"](caller)
        log, key = self._world.log, caller.key
        after = 0 if is_new else log.current(key).index - 1
        try:
            found, index = await caller.api.changes(key, after=after)
        except HuffleraftError as error:
            if error.code == "history-gone" and excuses.history_is_gone(self._world, after):
                return
            raise
        assert found == (log.next_change(after, key.__eq__),), f"{key} has the changes {found}"
        assert index > after, f"the changes of {key} go on after {index}"
