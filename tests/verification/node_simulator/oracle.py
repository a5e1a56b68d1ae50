"""Compare every result on every node, and every answer to a client, with the reference model."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar

from huffleraft.core import Entry
from huffleraft.core.invariants import InvariantViolation, require
from huffleraft.node.kv.queries import decode_answer
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.runtime.requests.api import RequestApi
from huffleraft.node.runtime.requests.pending import Answer
from tests.huffleraft.node.kv.referee import Referee
from tests.huffleraft.node.kv.reference_adapter import plain_command, plain_query
from tests.support.small_limits import REACHED
from tests.verification.node_simulator.lease_clocks import LeaseClocks
from tests.verification.node_simulator.limits import LEASES_AT_ONCE

FOR_A_CLIENT: ContextVar[bool] = ContextVar("for_a_client", default=False)
"""Whether a client's request is running. The only other writer is the lease keeper."""

EXPIRY_DELAY = 0.03
"""Seconds to delay the lease keeper's command, so that a client's request can overtake it."""


class Oracle:
    """Hooks into all nodes of this process. *report* is called with each violation."""

    def __init__(
        self,
        referee: Referee,
        now: Callable[[], float],
        report: Callable[[InvariantViolation], None],
    ) -> None:
        self.referee = referee
        self.leases = LeaseClocks(referee, now)
        self._now, self._report = now, report
        self._sent: dict[int, tuple[bytes, float, bool]] = {}
        """For each attempt, by identity: its bytes, and the arguments of `LeaseClocks.applied`."""
        self._first_sent: dict[bytes, tuple[bytes, float, bool]] = {}
        """The first attempt with these bytes, for an entry that was read back from a disk."""
        self._expiry: asyncio.Future[int] | None = None
        self._acknowledged = 0
        """The highest index that a write or a linearizable read has returned."""

    async def next_expiry(self) -> int:
        """Return the next lease that the leader expires, just before that enters the log."""
        self._expiry = asyncio.get_running_loop().create_future()
        return await self._expiry

    async def _keeper_writes(self, command: bytes) -> None:
        ends = plain_command(command)["transaction"]["then"]
        REACHED[LEASES_AT_ONCE] += len(ends) == self.referee.limits["_AT_ONCE"]
        if self._expiry is not None and not self._expiry.done():
            self._expiry.set_result(ends[0]["lease"])
            await asyncio.sleep(EXPIRY_DELAY)

    @contextmanager
    def _reporting(self) -> Iterator[None]:
        """Report a violation before the node can handle it as one of its own errors."""
        try:
            yield
        except InvariantViolation as found:
            self._report(found)
            raise

    def listen(self) -> None:
        """Install the hooks for the rest of this process. Call this before `hooks.listen`."""
        recall, write, read = KvStateMachine.recall, RequestApi.write, RequestApi.read
        run_batch = KvStateMachine._run_batch

        def ran(machine: KvStateMachine, entries: Sequence[Entry], *rest: object) -> list[bytes]:
            results = run_batch(machine, entries, *rest)
            with self._reporting():
                self._applied(machine, entries, results)
            return results

        def recalled(machine: KvStateMachine, query: bytes) -> bytes | None:
            if query and (asked := plain_query(query))["do"] == "renew":
                self.leases.may_be_renewed(asked["lease"])
            return recall(machine, query)

        async def written(api: RequestApi, command: bytes, *seconds: float, **how: bool) -> Answer:
            sent = self._sent[id(command)] = command, self._now(), not FOR_A_CLIENT.get()
            self._first_sent.setdefault(command, sent)
            if not FOR_A_CLIENT.get():
                await self._keeper_writes(command)
            answer = await write(api, command, *seconds, **how)
            with self._reporting():
                self._check_write(command, answer)
            return answer

        def asked(
            api: RequestApi, query: bytes, *seconds: float, **how: object
        ) -> Awaitable[Answer]:
            least = None if how.get("consistency") == "stale" else self._acknowledged
            return self._checked_read(query, least, self._now(), read(api, query, *seconds, **how))

        KvStateMachine._run_batch, KvStateMachine.recall = ran, recalled
        RequestApi.write, RequestApi.read = written, asked

    def _applied(
        self, machine: KvStateMachine, entries: Sequence[Entry], results: list[bytes]
    ) -> None:
        for entry in entries:
            is_new = entry.index not in self.referee.entries
            self.referee.apply(entry)
            if is_new and isinstance(entry.payload, bytes):
                _, sent_at, is_of_keeper = (
                    self._sent.get(id(entry.payload)) or self._first_sent[entry.payload]
                )
                self.leases.applied(entry.index, sent_at, is_of_keeper)
        self.referee.check_results(entries, results)
        self.referee.check_memory(machine)

    def _check_write(self, command: bytes, answer: Answer) -> None:
        entry = self.referee.entries.get(answer.index)
        is_own = entry is not None and entry.payload == command
        require(is_own, "AnswerIsItsOwn", "{} for {}", answer, command)
        self.referee.check_result(answer.index, answer.payload)
        self._acknowledged = max(self._acknowledged, answer.index)

    async def _checked_read(
        self, query: bytes, least: int | None, sent_at: float, reading: Awaitable[Answer]
    ) -> Answer:
        answer = await reading
        with self._reporting():
            if least is not None:
                require(answer.index >= least, "ReadIsNew", "{}, after {}", answer, least)
                self._acknowledged = max(self._acknowledged, answer.index)
            kind = plain_query(query)["do"] if query else None
            if kind in ("renew", "time_left"):
                seconds = decode_answer(answer.payload).seconds
                self.leases.answered(plain_query(query), seconds, answer.index, sent_at)
            elif kind not in (None, "hash"):
                self.referee.check_answer(query, answer.payload, answer.index, settled=False)
        return answer
