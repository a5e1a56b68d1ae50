"""Draws whose results nothing predicts. The final state must match all that callers were told."""

import asyncio
from collections import Counter
from itertools import count

from huffleraft import HuffleraftError
from huffleraft.errors import MethodRaised
from huffleraft.node.machine.commands import SessionStamp
from tests.verification.service_simulator.raffle import KeptError, Repeatable, total_after

_SIZES = (8, 8, 8, 8, 300, 5_000)
_FATES = (*["returns"] * 8, "raises", "overflows")


class Drawing:
    def __init__(self, world):
        self._world = world
        self._tokens = count()
        self._told = []
        """Each token, or None for a query, with its position, number and total."""
        self._kept, self._failed = set(), set()
        self._least = 0
        """The highest position that a caller has been told."""
        self.kinds = {"draw": self._draw, "draws": self._draws, "latest": self._latest}

    async def _draw(self, caller):
        await self._send(caller, caller.api.call)

    async def _draws(self, caller):
        """Send several draws at once, and each of them twice, so that they share a batch."""

        async def twice(*call):
            stamp = SessionStamp(await caller.api.register_session(), 1)
            both = [caller.api.call_once(stamp, *call) for _ in range(2)]
            outcomes = await asyncio.gather(*both, return_exceptions=True)
            results = {one for one in outcomes if isinstance(one, tuple)}
            assert len(results) < 2, f"one draw returned {results}"
            if results:
                return results.pop()
            # A definite failure is the outcome only if it is that of both.
            raise min(outcomes, key=lambda one: (not isinstance(one, MethodRaised), one.definite))

        sends = [self._send(caller, twice) for _ in range(caller.rng.choice([0, 0, 3]))]
        sends = sends or [self._latest(caller)]
        for outcome in await asyncio.gather(*sends, return_exceptions=True):
            if outcome is not None:
                raise outcome

    async def _send(self, caller, call):
        token, least, fate = next(self._tokens), self._least, caller.rng.choice(_FATES)
        try:
            result = await call(Repeatable.draw, token, caller.rng.choice(_SIZES), fate)
        except MethodRaised as raised:
            expected = {"raises": ("KeptError", "TakenBackError"), "overflows": ("StateNotSaved",)}
            is_right = raised.error in expected.get(fate, ())
            self._world.require(is_right, "right-result", f"a draw that {fate}: {raised}")
            self._world.counts[f"draw: {raised.error}"] += 1
            (self._kept if raised.error == KeptError.__name__ else self._failed).add(token)
        except HuffleraftError as error:
            if error.definite:
                self._failed.add(token)
            raise
        else:
            self._note(token, result, least + 1)

    async def _latest(self, caller):
        least = self._least
        try:
            self._note(None, await caller.api.call(Repeatable.latest), least)
        except MethodRaised as raised:
            self._world.fail("right-result", f"a query: {raised}")

    def _note(self, token, result, least):
        assert result[0] >= least, f"{result} is older than position {least}"
        self._least = max(self._least, result[0])
        self._told.append((token, *result))

    async def check_all(self, process):
        """Compare the whole state of a node with what the callers were told."""
        require, name = self._world.require, process.name
        tickets, total = await process.api.read(Repeatable.ledger), 0
        for expected, (position, _, number, stored) in enumerate(tickets, 1):
            total = total_after(total, number)
            is_right = (position, stored) == (expected, total)
            require(is_right, "state-matches", f"{name} has a wrong ticket {expected}")
        ledger = {position: ticket for position, *ticket in tickets}
        tokens = Counter(token for _, token, _, _ in tickets)
        for token, times in tokens.items():
            require(times == 1, "at-most-once", f"{name} has {times} tickets of draw {token}")
            require(token not in self._failed, "failed-never", f"{name} has draw {token}")
        for token in self._kept:
            require(token in tokens, "state-matches", f"{name} lacks draw {token}")
        for token, position, *told in self._told:
            its_token, *stored = ledger.get(position, (None, 0, 0))
            text = f"{name} has {stored} as ticket {position}, but a caller was told {told}"
            require(stored == told and token in (None, its_token), "state-matches", text)
        self._world.counts["draw: results compared"] += len(self._told)
