"""A run: executes a script one primitive command at a time, and remembers recent runs."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from copy import copy

from huffleraft.core import Received, step
from huffleraft.playground import bugs, captions, limits
from huffleraft.playground.action import Action, cluster_of, execute
from huffleraft.playground.clients import Clients
from huffleraft.playground.cluster import WatchedCluster
from huffleraft.playground.safety import Safety
from huffleraft.playground.steps import Step
from huffleraft.scripts.scenario import Scenario, ScriptError

History = tuple[tuple[str, tuple[str, ...]], ...]

_SETUP = ("cluster", "log", "slow")


class Run:
    """The state after some lines of a script. Use it only while its bug is switched on."""

    action: Action
    """The record of the last command."""

    def __init__(self, bug: str | None) -> None:
        self.bug = bug
        self.scenario = Scenario(
            check_steps=False, check_cluster=False, cluster_type=WatchedCluster
        )
        self.clients, self.safety = Clients(), Safety()
        self.lines = 0
        """How many lines have been executed to their end."""
        self.history: History = ()
        """The command of each frame, and the comments that belong to it."""
        self.bug_acted = False
        """Whether the correct core would have done something else in the last frame."""
        self.diverged: int | None = None
        """The first frame in which the bug acted."""
        self.setup = True
        """Whether all commands so far have only prepared the cluster."""
        self.has_made_up_message = False
        """Whether a message was injected. Raft is not safe against a server that lies."""
        self._comments: tuple[str, ...] = ()

    @property
    def cluster(self) -> WatchedCluster:
        """The cluster. Raises ScriptError before the first command."""
        return cluster_of(self.scenario)

    @property
    def frames(self) -> int:
        """The number of frames so far."""
        return len(self.history)

    @property
    def comments(self) -> tuple[str, ...]:
        """The comments that belong to the last frame."""
        return self.history[-1][1]

    @property
    def caption(self) -> str | None:
        """The caption of the last frame, if the script is about this bug or the bug is off."""
        return captions.caption(self.comments, with_bug=self.bug is not None)

    def copy(self) -> Run:
        """Return an independent copy."""
        twin = copy(self)
        twin.scenario = self.scenario.copy()
        twin.clients, twin.safety = self.clients.copy(), self.safety.copy()
        return twin

    def usage(self) -> limits.Usage:
        """Return how much the run has used of each limit."""
        if not self.frames:
            return limits.Usage()
        cluster = self.cluster
        return limits.Usage(
            frames=self.frames,
            last_index=max(
                limits.length_of(cluster.log_of(node), len(applied))
                for node, applied in cluster.applied.items()
            ),
            requests=len(self.clients.requests),
            messages=len(cluster.network),
            held=sum(len(node.held) + len(node.unfinished) for node in cluster.nodes.values()),
        )

    def play(self, line: str) -> Iterator[None]:
        """Execute *line*, and yield after each of its frames.

        Raises ScriptError if the line is invalid or impossible, or exceeds a limit.
        """
        line = line.strip()
        if line.startswith("#"):
            self._comments += (line,)
        elif line:
            comments, self._comments = self._comments, ()
            for command in self.scenario.expand(line):
                self._execute(command, comments)
                comments = ()
                yield
            if captions.caption(comments, with_bug=self.bug is not None):
                # The line had nothing to do, but its caption needs a frame.
                self._execute("show", comments)
                yield
        self.lines += 1

    def _execute(self, command: str, comments: tuple[str, ...]) -> None:
        if refusal := limits.refusal(self.usage(), command):
            raise ScriptError(refusal)
        self.action = execute(self.scenario, command, first=not self.frames)
        self.setup = self.setup and command.split(maxsplit=1)[0] in _SETUP
        if command.startswith("log"):  # it replaces a disk, so what was seen before does not count
            self.safety = Safety()
        if command.startswith("inject"):
            events = (one.event for one in self.action.steps)
            self.has_made_up_message |= any(isinstance(one, Received) for one in events)
        self._note_bug()
        self.clients.update(self.action, self.cluster)
        self.safety.update(self.action, self.cluster, self.clients)
        self.history += ((command, comments),)

    def _note_bug(self) -> None:
        if self.bug is None:
            return
        with bugs.switched_off():
            self.bug_acted = any(map(_differs_from_correct_core, self.action.steps))
        if self.bug_acted and self.diverged is None:
            self.diverged = self.frames


def _differs_from_correct_core(taken: Step) -> bool:
    try:
        return step(taken.old, taken.event) != (taken.new, taken.effects)
    except Exception as error:  # a bug may have produced a state that the core rejects
        if not bugs.raised_by_core(error):
            raise
        return False


class Cache:
    """Copies of the last run at intervals, so that a similar script need not start from scratch."""

    INTERVAL = 32
    """Frames between two copies. Going back to any frame repeats at most about this many."""

    def __init__(self) -> None:
        self._script: Sequence[str] = ()
        self._runs: list[Run] = []

    def resume(self, script: Sequence[str], bug: str | None, frames: int) -> Run:
        """Return the longest known run of a prefix of *script* that has at most *frames* frames."""
        pairs = enumerate(zip(script, self._script, strict=False))
        differs = next((place for place, (new, old) in pairs if new != old), None)
        if self._runs and self._runs[0].bug != bug:
            differs = 0
        if differs is not None:
            self._runs = [run for run in self._runs if run.lines <= differs]
        if differs is not None or len(script) > len(self._script):
            self._script = tuple(script)
        usable = (r for r in reversed(self._runs) if r.lines <= len(script) and r.frames <= frames)
        return next(usable, Run(bug)).copy()

    def keep(self, run: Run, *, last: bool) -> None:
        """Keep a copy of *run* if it is far from the previous copy, or is at the *last* line."""
        runs = self._runs
        if not run.frames or (runs and run.lines <= runs[-1].lines):
            return
        if last and len(runs) > 1 and runs[-1].frames - runs[-2].frames < self.INTERVAL:
            runs.pop()
        if last or run.frames - (runs[-1].frames if runs else 0) >= self.INTERVAL:
            runs.append(run.copy())

    def extend(self, script: Sequence[str], line: str) -> None:
        """Note that the clock has chosen *line* to follow *script*, which was resumed last."""
        if tuple(self._script[len(script) : len(script) + 1]) != (line,):
            self._runs = [run for run in self._runs if run.lines <= len(script)]
            self._script = (*script, line)
