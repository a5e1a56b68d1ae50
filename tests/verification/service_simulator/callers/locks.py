"""A workload in which clients take locks, time out and are cancelled.

One more client tampers with the keys that represent the locks.
"""

import asyncio
import math
import time
from contextlib import suppress

import anyio

from huffleraft.client import Compare, Delete, End, OperationFailed, Put
from huffleraft.errors import LockLost, TransactionRefused
from huffleraft.node.kv.transactions import Transaction
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator import excuses, internals
from tests.verification.service_simulator.callers.blocks import BodyError, watching_body
from tests.verification.service_simulator.callers.client_machines import (
    ClientMachine,
    any_duration,
    cancel_after,
    with_new_clients,
)
from tests.verification.service_simulator.callers.lock_checks import (
    GUARDED,
    TAMPERED,
    Attempt,
    LockChecks,
)

KEYS = ("lock/a", "lock/b")


class _OldLock:
    def __init__(self, number, until):
        self.number = number
        self.until = until

    @property
    def is_held(self):
        return time.monotonic() < self.until


class Locks:
    def __init__(self, world):
        self._world = world
        self.expiry = world.environment.expiry(world.environment.ttl + 1)
        """Seconds in which a healthy cluster ends any of these leases that is not renewed."""
        self._checks = LockChecks(world, KEYS, self.expiry)

    def start(self, rng):
        world = self._world
        ClientMachine(world, [self._contend] * rng.choice([1, 7]))
        ClientMachine(world, [self._contend], sessions=rng.random() < 0.5)
        for _ in range(2):
            ClientMachine(world, [with_new_clients(world, self._attempt)])
        if rng.random() < 0.5:
            ClientMachine(world, [self._contend_as_old_release])
        if rng.random() < 0.7:
            ClientMachine(world, [self._tamper])

    async def _contend(self, client, rng):
        while True:
            await self._attempt(client, rng)

    async def attempt_on_node(self, caller):
        with anyio.CancelScope(shield=True):  # it has its own cancellations, which it records
            await self._try_lock(caller.api, caller.rng)

    def _new_attempt(self, rng, **fields):
        world, key = self._world, rng.choice(KEYS)
        ttl = world.environment.ttl + rng.randint(-1, 1)
        attempt = Attempt(key, world.unique(key), ttl, NODE.get(), world.now, **fields)
        self._checks.add(attempt)
        return attempt

    async def _attempt(self, client, rng):
        await self._try_lock(client, rng)
        await self._world.sleep(rng.choice([0.01, 0.3, 2]) * rng.random() / self._world.activity**2)

    async def _try_lock(self, client, rng):
        world = self._world
        timeout = rng.choice([None, None, None, 0, any_duration(rng, 0.005, 3)])
        cancel = any_duration(rng, 0.002, 5) if rng.random() < 0.4 else 1_000
        patience = cancel if timeout is None else min(timeout, cancel)
        attempt = self._new_attempt(rng, gives_up=world.now + 0.9 * patience)
        releasing = asyncio.get_running_loop().create_future()
        taking = self._take(client, rng, attempt, timeout, releasing)
        try:
            if rng.random() < 0.15:
                await cancel_after(rng, any_duration(rng, 0.0001, 0.01), taking, releasing)
            else:
                await cancel_after(rng, cancel, taking)
        finally:
            attempt.finished = world.now

    async def _take(self, client, rng, attempt, timeout, releasing):
        world = self._world
        options = {"ttl": attempt.ttl, "value": attempt.value, "timeout": timeout}
        fails = False
        try:
            async with client.lock(attempt.key, **options) as lock:
                world.counts["lock: granted"] += 1
                self._checks.grant(attempt, lock)
                self._check_not_late(attempt, timeout)
                with watching_body(world, lock, "lock-loss-noticed", attempt):
                    await self._hold(client, rng, attempt, lock)
                if rng.random() < 0.05:
                    await self._break_own_lock(rng, attempt, lock)
                releasing.set_result(None)
                is_lost, is_tampered = not lock.is_held, attempt.tampered < math.inf
                if fails := rng.random() < 0.1:
                    raise BodyError  # noqa: TRY301  # it must pass through the lock
            is_hidden = fails or is_lost
            if is_tampered and not is_hidden:
                is_hidden = not excuses.event_hides_tampering(world, attempt)
            world.require(not is_hidden, "lock-loss-noticed", f"{attempt} ended without an error")
            world.require(not lock.is_held, "lock-exclusive", f"{attempt} outlasts its block")
        except BodyError:
            world.counts["lock: body failed"] += 1
        except LockLost:
            world.require(not fails, "right-result", f"{attempt} hid the error of its body")
            world.counts["lock: lost"] += 1
            is_excused = excuses.lock_was_tampered_with(world, attempt) or excuses.of_lost_lock(
                world, attempt.life, attempt.ttl, attempt.asked
            )
            world.require(is_excused, "lock-kept", f"{attempt} lost its lock")
        except OperationFailed as error:
            world.counts["lock: no node answered"] += 1
            self._check_failure(client, attempt, error)
        except TimeoutError:
            world.counts["lock: timed out"] += 1
            is_early = world.now - attempt.asked < 0.9 * timeout
            world.require(not is_early, "lock-timeout", f"{attempt} gave up before {timeout} s")
            self._check_not_late(attempt, timeout)
        except asyncio.CancelledError:
            stage = "waiting" if attempt.lock is None else "holding or releasing"
            world.counts[f"lock: cancelled while {stage}"] += 1
            raise

    def _check_failure(self, client, attempt, error):
        world = self._world
        is_excused = (
            excuses.session_is_evicted(world, error)
            or excuses.lock_request_has_no_session(world, client, attempt, error)
            or excuses.of_lost_lock(world, attempt.life, attempt.ttl, attempt.asked)
        )
        world.require(is_excused, "lock-kept", f"{attempt} failed: {error}")

    def _check_not_late(self, attempt, timeout):
        world = self._world
        if (
            timeout is not None
            and world.now - attempt.asked > 1.1 * timeout + world.environment.prompt
        ):
            is_excused = excuses.event_delays_a_lock_timeout(world, attempt)
            world.require(is_excused, "lock-timeout", f"{attempt} outlasted {timeout} s")

    async def _hold(self, client, rng, attempt, lock):
        seconds = rng.choice([0, 0.01, 0.01, 0.1, 0.1, 0.5, 1, 2 * attempt.ttl]) * rng.random()
        steps = rng.choice([0, 1, 4])
        for _ in range(steps):
            await asyncio.sleep(seconds / steps)
            step = Put(GUARDED + attempt.key, b"%d" % lock.number)
            if rng.random() < 0.1:
                self._world.counts["lock: holder wrote its key"] += 1
                step = _in_any_branch(rng, Put(attempt.key, attempt.value))
            try:
                await lock.transact(step)
            except OperationFailed as error:
                self._check_failure(client, attempt, error)
        await asyncio.sleep(0 if steps else seconds)

    async def _break_own_lock(self, rng, attempt, lock):
        """Remove the lock in a transaction. Its holder must know that at once."""
        key, lease = attempt.key, internals.lease_of(lock)
        step = rng.choice([Delete(key), Delete(prefix=key), End(lease)])
        step = _in_any_branch(rng, step)
        await lock.transact(Put(TAMPERED + key, b"%d" % lock.number), step)
        self._world.require(not lock.is_held, "lock-loss-noticed", f"{attempt} survives {step}")

    async def _contend_as_old_release(self, client, rng):
        """Take locks as a client of 0.2.0 does, without a queue: create the key with a TTL."""
        while True:
            attempt = self._new_attempt(rng, is_old=True, gives_up=0)
            key, until = attempt.key, time.monotonic() + attempt.ttl
            with suppress(OperationFailed):
                put = Put(key, attempt.value, ttl=attempt.ttl)
                if taken := await client.transact(put, when=[Compare(key, of="created", to=0)]):
                    self._world.counts["lock: granted to an old client"] += 1
                    made = taken.steps[0].keys[0]
                    self._checks.grant(attempt, _OldLock(made.created, until))
                    await self._world.sleep(rng.uniform(0, 0.5))
                    attempt.lock.until = 0
                    await client.transact(End(made.lease))
            attempt.finished = self._world.now
            await self._world.sleep(rng.uniform(0, 0.5) / self._world.activity)

    async def _tamper(self, client, rng):
        """Delete or replace the key of a held lock, or revoke its lease."""
        world = self._world
        while True:
            await self._world.sleep(rng.uniform(0, 3))
            key = rng.choice(KEYS)
            owner, state = self._checks.owner(key), world.log.current(key)
            if owner is None or owner.is_old or not state.lease:
                continue
            steps = {"key deleted": Delete(key), "lease ended": End(state.lease)}
            writes = {"key replaced": Put(key, b"other")}
            writes["key given another lease"] = Put(key, b"other", ttl=2)
            writes["key changed"] = Put(key, b"other", lease=None)
            steps |= writes
            what = rng.choice(list(steps))
            mark = Put(TAMPERED + key, b"%d" % state.created)
            unchanged = Compare(key, of="index", to=state.index)
            must_refuse = what in writes
            try:
                done = await client.transact(mark, steps[what], when=[unchanged])
            except OperationFailed:
                continue
            except TransactionRefused as refusal:
                world.require(must_refuse, "right-result", f"{what}: {refusal}")
                world.counts["lock: a write was refused"] += 1
                continue
            world.require(not (done and must_refuse), "lock-refuses-writes", f"{owner}: {what}")
            if done:
                world.counts[f"lock: {what}"] += 1
            world.faults.maybe_kill(owner.life.node)


def _in_any_branch(rng, step):
    """Return *step*, or a transaction that carries it out in one of its branches."""
    never = Compare("missing", of="version", to=1)
    return rng.choice([step, Transaction(then=(step,)), Transaction((never,), otherwise=(step,))])
