"""A single trial shows a stale cache, whichever key it happens to write."""

import asyncio
from contextlib import suppress

import pytest

from tests.jepsen_lite.run.sweep.model import APP, STORES, Service, sweep

pytestmark = pytest.mark.long


class ForgetsAnInvalidation(Service):
    """Does not cache that a key is absent, so a key's first write needs no invalidation."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.cache = {}

    async def call(self, method, key, *value):
        await super().call(method, key, *value)
        if method == "read":
            self.cache[key] = self.cache.get(key) or self.data.state.read(key)
        return self.cache.get(key)

    async def write(self, apply):
        apply()
        _, _, (key, _) = self.data.log[-1]
        with suppress(OSError):
            await self.invalidate(key)

    async def invalidate(self, key):
        await self.proxy.send(APP, STORES[0], "notify")
        self.cache.pop(key, None)


class Expires(ForgetsAnInvalidation):
    async def invalidate(self, key):
        asyncio.get_running_loop().call_later(3, self.cache.pop, key, None)
        await super().invalidate(key)


class InvalidatesLater(ForgetsAnInvalidation):
    """The invalidation of an earlier write may empty the cache just before a trial."""

    async def invalidate(self, key):
        self.spawn(self.invalidate_later(key))

    async def invalidate_later(self, key):
        await asyncio.sleep(0.15)
        with suppress(OSError):
            await super().invalidate(key)


def lose_one_invalidation(folder, service, seed):
    path = folder / "trial.txt"
    path.write_text("message entry>store:notify:1 during=write entry=app do=reset others=idle")
    return sweep(folder, service, "eventual-register", replay=path, time_limit=1, seed=seed)


@pytest.mark.parametrize("seed", range(7))
@pytest.mark.parametrize("service", [ForgetsAnInvalidation, InvalidatesLater])
def test_a_lost_invalidation_is_found_by_the_first_trial(tmp_path, service, seed):
    run = lose_one_invalidation(tmp_path, service, seed)
    assert (run.verdict, run.record.trials) == ("false", [run.record.culprit]), run.headline


def test_a_stale_value_that_expires_is_not_a_finding(tmp_path):
    run = lose_one_invalidation(tmp_path, Expires, 0)
    assert (run.verdict, run.gaps) == ("true", set()), run.headline
