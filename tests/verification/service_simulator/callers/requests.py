"""A workload of reads and writes, sent in bursts so that the client pipelines them.

Some requests are cancelled. Every value is unique, so a response that is matched to the wrong
request is detected.
"""

import asyncio

from huffleraft.client import Add, Get, OperationFailed, Put
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.callers.client_machines import (
    ClientMachine,
    any_duration,
    cancel_after,
    with_new_clients,
)

KEYS = ("data/a/1", "data/a/2", "data/b/1", "data/b/2", "data/b/3", "data/rare")
_WEIGHTS = (10, 10, 10, 10, 10, 1)
_COUNTER = "data/count"


class Requests:
    def __init__(self, world):
        self._world = world
        self._written = set()
        self._refused = set()
        """The values of writes that definitely had no effect."""
        world.log.listeners.append(self._check_change)

    def start(self, rng):
        ClientMachine(self._world, [self.bursts])
        ClientMachine(self._world, [with_new_clients(self._world, self._burst)])
        total = max(
            rng.choice([0.4, 1]) * self._world.environment.timeout, self._world.environment.prompt
        )
        ClientMachine(self._world, [self.bursts], total=total, sessions=rng.random() < 0.5)

    async def bursts(self, client, rng):
        """Send bursts of requests forever, with pauses that would expose a lost wakeup."""
        while True:
            await self._burst(client, rng)

    async def _burst(self, client, rng):
        count = rng.choice([1, 2, 6, 14]) if rng.random() < self._world.activity else 0
        await asyncio.gather(*(self._maybe_cancelled(client, rng) for _ in range(count)))
        if await self._world.rest(rng.choice([0, 0.1, 0.5, 4, 4]) * rng.random()):
            await self._world.approach(rng)

    async def floods(self, client, rng):
        """Alternate between about a hundred writes at full speed and a pause."""

        async def write():
            for _ in range(rng.randint(3, 9)):
                await self.request(client, rng, self._set)

        while True:
            await self._world.sleep(rng.uniform(2, 8))
            if self._world.activity == 1:
                await asyncio.gather(*(write() for _ in range(16)))

    async def _maybe_cancelled(self, client, rng):
        if rng.random() < 0.15:
            await cancel_after(rng, any_duration(rng, 0.001, 0.1), self.request(client, rng))
        else:
            await self.request(client, rng)

    async def request(self, client, rng, operation=None):
        """Make one request and check its answer."""
        world = self._world
        operations = [self._get, self._get, self._set, self._set, self._cas, self._delete]
        operation = operation or rng.choice([*operations, self._stale_get, self._transact])
        key = rng.choices(KEYS, _WEIGHTS)[0]
        value, began, life = world.unique(key), world.now, NODE.get()
        try:
            outcome = await operation(client, key, value)
        except OperationFailed as error:
            kind = "definite failure" if error.definite else "unknown outcome"
            world.counts[f"request: {kind}"] += 1
            is_excused = excuses.write_meets_a_leaving_node(
                world, client, error, began
            ) or excuses.of_error(world, life, error, began)
            world.require(is_excused, "requests-prompt", f"without a fault, {error}")
            if error.definite:
                self._refuse(value)
        except asyncio.CancelledError:
            world.counts["request: cancelled"] += 1
            raise
        else:
            world.counts["request: answered"] += 1
            world.counts["request: replayed answer"] += getattr(outcome, "replayed", False)
            if getattr(outcome, "replayed", False):
                was_unknown = not all(attempt.definite for attempt in outcome.attempts)
                world.require(was_unknown, "failed-never", f"a failed attempt wrote: {outcome}")
            world.require(
                world.now - began < world.environment.prompt
                or excuses.event_delays_a_request(world, life, began),
                "requests-prompt",
                f"without a fault, a request took {world.now - began:.2f} s: {outcome}",
            )

    async def _get(self, client, key, _value):
        since = self._world.log.acknowledged
        read = await client.get(key)
        self._require_state(key, since, read, value=read.value, version=read.version or 0)
        return read

    async def _stale_get(self, client, key, _value):
        read = await client.get(key, consistency="stale")
        self._require_state(key, 0, read, value=read.value, version=read.version or 0)
        return read

    async def _set(self, client, key, value):
        written = await client.set(key, value)
        self._require_write(key, written, value=value, version=written.version)
        return written

    async def _cas(self, client, key, value):
        log = self._world.log
        since, old = log.acknowledged, log.current(key).value
        outcome = await client.cas(key, old, value)
        if outcome:
            self._require_write(key, outcome, value=value, version=outcome.version)
        else:
            self._require_state(key, since, outcome, value=outcome.current)
            self._refuse(value)
        return outcome

    async def _delete(self, client, key, _value):
        since = self._world.log.acknowledged
        deleted = await client.delete(key)
        self._require_state(key, since, deleted, value=None)
        return deleted

    async def _transact(self, client, key, value):
        done = await client.transact(Put(key, value), Add(_COUNTER), Get(key))
        self._require_write(key, done, value=value)
        self._require_write(key, done, value=done.steps[2].keys[0].value)
        self._require_write(_COUNTER, done, value=done.steps[1].keys[0].value)
        return done

    def _require_write(self, key, answer, **fields):
        self._require_state(key, answer.index, answer, index=answer.index, **fields)
        self._world.log.acknowledge(answer.index)

    def _require_state(self, key, since, answer, **fields):
        """Check that some version of *key*, at log index *since* or later, has the given fields."""
        states = self._world.log.states(key, since)
        if not any(all(getattr(one, name) == fields[name] for name in fields) for one in states):
            self._world.fail("own-answer", f"{key} never had {fields} from {since} on: {answer}")

    def _refuse(self, value):
        self._refused.add(value)
        self._world.require(value not in self._written, "failed-never", f"{value} was written")

    def _check_change(self, change):
        for one in change.keys:
            if one.key in KEYS and one.value is not None:
                said = f"{one.value} was written at index {change.index}"
                self._world.require(one.value not in self._written, "at-most-once", f"{said} again")
                self._world.require(one.value not in self._refused, "failed-never", said)
                self._written.add(one.value)
