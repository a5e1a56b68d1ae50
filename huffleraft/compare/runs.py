"""Performs one script on the core and on the port together, and shrinks it if they differ."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Final, TypeAlias

from huffleraft.compare.calls import Call, Difference, call_core
from huffleraft.compare.port import Crashed, NoAnswer, Port
from huffleraft.compare.protocol import VERSION, Start, Step, first_difference
from huffleraft.core import Effect, Event, LogIndex, NodeId, Server
from huffleraft.core.invariants import Image
from huffleraft.scripts import Scenario, ScriptError

SHRINK_STEPS: Final = 30_000
"""Shrinking stops after this many steps, which take several seconds."""

RESTART_STEPS: Final = 200
"""What a crash of the program costs, in steps."""

Source: TypeAlias = Callable[[Scenario], Iterable[str]]
"""The commands of a run. Each may depend on the state that the earlier ones have led to."""


@dataclass
class Run:
    """The commands that were possible, the calls that were equal, and what ended the run early."""

    commands: list[str] = field(default_factory=list)
    calls: list[Call] = field(default_factory=list)
    ending: Difference | NoAnswer | ScriptError | None = None


@dataclass
class _Comparer:
    """The observer of a scenario, which repeats each call of the core on the port."""

    port: Port | None
    calls: list[Call]

    def started(self, server: Server, _: Sequence[Effect], disk: Image, applied: LogIndex) -> None:
        entries = disk.log.between(1, disk.log.last_index)
        stored = disk.vote, disk.snapshot, disk.log.base, entries
        request = Start(VERSION, server.id, server.boot, server.limits, *stored, applied)
        self._compare(Call(server, request, call_core(server, request)[1]))

    def stepped(self, old: Server, event: Event, _: Server, effects: Sequence[Effect]) -> None:
        self._compare(Call(old, Step(old.id, event), tuple(effects)))

    def written(self, node: NodeId, disk: Image) -> None:
        pass

    def _compare(self, call: Call) -> None:
        if self.port is not None:
            try:
                effects = self.port.ask(call.request)
            except Crashed as error:
                raise Difference(call, None, str(error)) from None
            if sentence := first_difference(call.effects, effects):
                raise Difference(call, effects, sentence)
        self.calls.append(call)


def perform(source: Source, port: Port | None, *, is_strict: bool = False) -> Run:
    """Run the commands of *source* up to the first difference, or on the core alone.

    A command that is impossible is left out. If the run *is_strict*, it ends the run instead.
    """
    run = Run()
    observer = _Comparer(port, run.calls)
    scenario = Scenario(check_steps=False, check_cluster=False, observer=observer)
    for command in source(scenario):
        run.commands.append(command)
        try:
            scenario.execute(command)
        except (Difference, NoAnswer) as error:
            run.ending = error
        except ScriptError as error:
            run.commands.pop()
            run.ending = (
                ScriptError(f"`{command:.80}` is impossible: {error}") if is_strict else None
            )
        except (AssertionError, LookupError, ValueError) as error:
            # Made-up events can lead to a state that breaks the core's assumptions.
            run.ending = ScriptError(f"the core cannot continue at `{command:.80}`: {error!r}")
        if run.ending:
            break
    return run


def fixed(commands: Sequence[str]) -> Source:
    """Return a source of exactly these *commands*."""
    return lambda _: commands


def unfolded(commands: Sequence[str]) -> Source:
    """Return *commands* with the last in its parts, so that a run ends at the very step."""
    return lambda scenario: chain(commands[:-1], scenario.expand(commands[-1]))


def shrink(run: Run, port: Port) -> Run:
    """Return a shorter run in which the port still differs, though perhaps in another way."""
    steps_left = SHRINK_STEPS

    def attempt(commands: list[str]) -> bool:
        nonlocal run, steps_left
        if steps_left <= 0:
            return False
        shorter = perform(fixed(commands), port)
        steps_left -= len(shorter.calls)
        if isinstance(shorter.ending, NoAnswer):
            steps_left = 0  # Each further hang would take long.
        if not isinstance(shorter.ending, Difference):
            return False
        steps_left -= RESTART_STEPS * (shorter.ending.effects is None)
        run = shorter
        return True

    before = None
    while before != run.commands:
        before = run.commands
        for kind in dict.fromkeys(map(_kind_of, before[1:])):
            attempt([one for one in run.commands if _kind_of(one) != kind])
        for size in _piece_sizes(len(run.commands)):
            for end in range(len(run.commands) - 1, 1, -size):
                if end < len(run.commands):
                    attempt(run.commands[: max(end - size, 1)] + run.commands[end:])
        for option in run.commands[0].split()[:1:-1]:
            words = [word for word in run.commands[0].split() if word != option]
            attempt([" ".join(words), *run.commands[1:]])
    return run


def _kind_of(command: str) -> str:
    return command.split(maxsplit=1)[0]


def _piece_sizes(length: int) -> Iterator[int]:
    while length > 1:
        length //= 2
        yield length
