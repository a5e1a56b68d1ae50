"""Runs a script, either one command at a time or as a whole."""

from __future__ import annotations

import copy
from collections.abc import Iterator
from typing import Self

from huffleraft.core import CancelTimer, Effect, Halt, NodeId, ReadReady, Reply, ResetTimer, Timer
from huffleraft.notation import render_effect
from huffleraft.scripts.arguments import MAX_LINE, Arguments, quote
from huffleraft.scripts.arguments import ScriptError as ScriptError  # noqa: PLC0414
from huffleraft.scripts.commands import PRIMITIVES, Output
from huffleraft.scripts.compounds import COMPOUNDS
from huffleraft.scripts.damage import DamageCheck
from huffleraft.scripts.observer import Observer
from huffleraft.scripts.options import ClusterOptions
from huffleraft.scripts.recording import RecordingCluster
from huffleraft.scripts.text import RULE, Command, is_comment, parse_script

COMMANDS = sorted(["cluster", *PRIMITIVES, *COMPOUNDS])


class Scenario:
    """A cluster that is driven by commands. The first command must be ``cluster``."""

    def __init__(
        self,
        *,
        check_steps: bool = True,
        check_cluster: bool = True,
        cluster_type: type[RecordingCluster] = RecordingCluster,
        observer: Observer | None = None,
    ) -> None:
        """Create a scenario in which nothing has happened yet.

        *check_steps* checks the invariants of each step, and *check_cluster* checks those that
        relate the servers to each other and to their clients, including every kind of damage. With
        both off, a run continues after a violation. *observer* follows the cluster from its start.
        """
        self._cluster: RecordingCluster | None = None
        self._check_steps = check_steps
        self._check_cluster = check_cluster
        self._cluster_type = cluster_type
        self._observer = observer

    @property
    def cluster(self) -> RecordingCluster:
        """The servers, their disks and the messages in flight."""
        if self._cluster is None:
            raise ScriptError("the first command must be 'cluster', as in: cluster n1 n2 n3")
        return self._cluster

    @property
    def slow(self) -> set[NodeId]:
        """The servers whose writes wait for the command ``flush``."""
        return self.cluster.slow

    def copy(self) -> Self:
        """Return an independent copy, which can continue differently. It has no observer."""
        other = copy.copy(self)
        other._cluster = self._cluster and self._cluster.copy()  # noqa: SLF001
        other._observer = None  # noqa: SLF001
        return other

    def execute(self, line: str) -> list[str]:
        """Run one command and return its output. A comment or a blank line does nothing.

        Raise `ScriptError` if the command is invalid or impossible, and `InvariantViolation` if
        it breaks an invariant that is checked.
        """
        words = _split(line)
        if not words:
            return []
        if words[0] == "cluster":
            self._create_cluster(ClusterOptions.parse(words[1:]))
            return []
        cluster = self.cluster
        before = len(cluster.effects)
        is_compound = words[0] in COMPOUNDS
        if is_compound:
            self._run_compound(line)
        elif (output := self._run_primitive(words)) is not None:
            return output
        cluster.check()
        return [
            f"{node:3} {render_effect(effect)}"
            for node, effects in cluster.effects[before:]
            for effect in effects
            if _is_printed(effect, is_compound=is_compound)
        ]

    def expand(self, line: str) -> Iterator[str]:
        """Yield the primitive commands that *line* stands for, without running them.

        Pass each one to `execute` before you ask for the next. The result is the same state as
        after ``execute(line)``. A primitive command yields itself, and a comment yields nothing.
        """
        words = _split(line)
        if words and words[0] in COMPOUNDS:
            function, usage = COMPOUNDS[words[0]]
            yield from function(self.cluster, Arguments(words[1:], usage, self.cluster.nodes))
        elif words:
            yield " ".join(words)

    def _create_cluster(self, options: ClusterOptions) -> None:
        if self._cluster is not None:
            raise ScriptError("a script can have only one 'cluster' command")
        self._cluster = cluster = self._cluster_type(
            options.voters,
            spares=options.spares,
            limits=options.limits,
            check_steps=self._check_steps,
        )
        cluster.check_invariants = self._check_cluster
        cluster.damage = DamageCheck() if self._check_cluster else None
        if self._observer is not None:
            cluster.observe(self._observer)
        if not options.sticky:
            with cluster.extend_last_record():
                for node in cluster.nodes:
                    cluster.expire(node, Timer.STICKINESS)

    def _run_primitive(self, words: list[str]) -> Output:
        function, usage = PRIMITIVES[words[0]]
        output = function(self.cluster, Arguments(words[1:], usage, self.cluster.nodes))
        if output is None:
            self.cluster.flush_fast_disks()
        return output

    def _run_compound(self, line: str) -> None:
        primitives = self.expand(line)
        primitive = next(primitives, None)  # this checks the arguments, before anything is recorded
        with self.cluster.record_as(" ".join(line.split())):
            while primitive is not None:
                self._run_primitive(primitive.split())
                primitive = next(primitives, None)


def play(text: str, scenario: Scenario) -> None:
    """Run all commands of the script *text* in *scenario*."""
    for command in parse_script(text).commands:
        _execute(command, scenario)


def run_script(text: str, scenario: Scenario | None = None) -> str:
    """Run the script *text*, and return it with the actual output after each block."""
    script, scenario = parse_script(text), scenario or Scenario()
    if not script.commands:
        raise ScriptError("the script has no commands; begin with one such as: cluster n1 n2 n3")
    paragraphs = [script.head]
    for block in script.blocks:
        output = [line for command in block.commands for line in _execute(command, scenario)]
        paragraphs.append("\n".join([*block.lines, *([RULE] if block.commands else []), *output]))
    return "\n\n".join(paragraphs) + "\n"


def _execute(command: Command, scenario: Scenario) -> list[str]:
    try:
        return scenario.execute(command.text)
    except ScriptError as error:
        raise ScriptError(f"line {command.number}: {error}") from None


def _split(line: str) -> list[str]:
    """Return the words of a command, or no words for a comment. Check the command's name."""
    if is_comment(line):
        return []
    if len(line) > MAX_LINE:
        raise ScriptError(f"the command is longer than {MAX_LINE:,} characters")
    words = line.split()
    if words and words[0] not in COMMANDS:
        known = ", ".join(COMMANDS)
        raise ScriptError(f"{quote(words[0])} is not a command; the commands are {known}")
    return words


def _is_printed(effect: Effect, *, is_compound: bool) -> bool:
    """Return whether *effect* appears in the output. A compound command prints only outcomes."""
    if is_compound:
        return isinstance(effect, Reply | ReadReady | Halt)
    return not isinstance(effect, ResetTimer | CancelTimer)
