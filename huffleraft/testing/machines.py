"""Check that a state machine is deterministic and applies each entry once, across restarts.

See `huffleraft.ports.StateMachine`, and obligation O1 in docs/embed/core.md.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, TypeVar, overload

import anyio
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.core import Configuration, Entry, Payload
from huffleraft.ports import PromptStateMachine, StateMachine
from huffleraft.testing.replicated_classes import check_class
from huffleraft.testing.verdict import check_settings, require, require_equal

M = TypeVar("M", bound=StateMachine)


@overload
def check_machine(new_machine: type, *, examples: int = 50) -> None: ...


@overload
def check_machine(
    new_machine: Callable[[], Awaitable[M]],
    restart: Callable[[M], Awaitable[M]],
    state: Callable[[M], Awaitable[object]],
    commands: st.SearchStrategy[bytes],
    *,
    examples: int = 50,
) -> None: ...


def check_machine(
    new_machine: Any,
    restart: Any = None,
    state: Any = None,
    commands: Any = None,
    *,
    examples: int = 50,
) -> None:
    """Raise NotConforming if two state machines disagree after applying the same entries.

    To check a replicated class (see `huffleraft.command`), pass the class as *new_machine* and omit
    the next three arguments. To check any other state machine, pass all four:

    - *new_machine* creates an empty machine.
    - *restart* takes a machine and creates a new one from its durable state, as a restarting node
      does. If the new machine is behind the old one, the check reapplies the missing entries.
    - *state* returns a machine's state as a value that supports `==`. The value must include
      everything that can affect a result, including sessions.
    - *commands* is a Hypothesis strategy for encoded commands.
    """
    if isinstance(new_machine, type):
        check_class(new_machine, examples)
        return
    members = Configuration.of({"n1": "n1:1"})
    payloads = st.one_of(commands, commands, commands, st.none(), st.just(members))
    logs = st.lists(payloads, min_size=1, max_size=12)

    @check_settings(examples)
    @given(logs, st.integers(0, 11))
    def agree(log: list[Payload], place: int) -> None:
        entries = tuple(Entry(1, index, payload) for index, payload in enumerate(log, start=1))

        async def compare() -> None:
            one = await new_machine()
            results: list[bytes] = []
            for entry in entries:
                results += await _apply(one, (entry,))
                if entry.index == place:
                    await state(one)  # A read must have no effect on the state.
            other = await new_machine()
            together = await _apply(other, entries)
            require_equal(
                list(together), results, "results must not depend on how entries are batched"
            )
            require_equal(
                await state(other), await state(one), "the same entries must produce the same state"
            )
            third = await new_machine()
            await _apply(third, entries[: place % len(entries)])
            third = await restart(third)
            again = await _apply(third, entries[third.last_applied :])
            expected = results[len(results) - len(again) :]
            require_equal(list(again), expected, "a restart must not change later results")
            require_equal(
                await state(third), await state(one), "a restart must not change the state"
            )

        anyio.run(compare)

    agree()


async def _apply(machine: StateMachine, entries: Sequence[Entry]) -> Sequence[bytes]:
    if not entries:
        return ()
    results = None
    # Use `apply_at_once` for single entries, to check that it agrees with `apply`.
    if len(entries) == 1 and isinstance(machine, PromptStateMachine):
        results = machine.apply_at_once(entries)
    if results is None:
        results = await machine.apply(entries)
    last = entries[-1].index
    require(
        len(results) == len(entries),
        "each entry must have a result",
        f"{len(results)} results for {entries}",
    )
    require_equal(
        machine.last_applied, last, "last_applied must be the index of the last applied entry"
    )
    for entry, result in zip(entries, results, strict=True):
        if not isinstance(entry.payload, bytes):
            require_equal(result, b"", "an entry that is not a command must have an empty result")
    return results
