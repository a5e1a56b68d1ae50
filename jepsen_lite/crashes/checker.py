"""Give states to the user's check, several at a time, and remember what it said."""

from __future__ import annotations

import mmap
import re
import signal
from collections import deque
from collections.abc import Generator, Hashable, Iterable, Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Final, NamedTuple, TypeAlias

from jepsen_lite.crashes.archive import Archive, Edition
from jepsen_lite.crashes.links import protect_linked
from jepsen_lite.crashes.options import Action, UserCheck
from jepsen_lite.crashes.places import filled
from jepsen_lite.crashes.recording import lines_of
from jepsen_lite.crashes.sandbox import Exit, Program, Sandbox, why_no_mounts
from jepsen_lite.crashes.states import Key, Point, State
from jepsen_lite.crashes.workspace import Workspace
from jepsen_lite.machine.disks.model import SnapshotEntry
from jepsen_lite.machine.disks.mounts import Mounts
from jepsen_lite.machine.disks.values import Losses
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.report.wording import clip

_Request: TypeAlias = tuple[list[SnapshotEntry], list[SnapshotEntry], Edition | None, bytes, float]
_Worker: TypeAlias = Sandbox[_Request | None, Exit]
"""Checks a state, or empties the directory if the request is None."""

_LINES_MAX: Final = 6
_LAST_FRAME: Final = re.compile(r'.*^  File "[^\n]*\n(?: [^\n]*\n)*', re.DOTALL | re.MULTILINE)
_TROUBLE: Final = re.compile(r"error|exception|fatal|panic|corrupt|assert", re.IGNORECASE)
_FRAME: Final = re.compile(r"\s+at \S|\s*$")
"""Matches a blank line, or a frame as Java and JavaScript print it."""


class Rejection(NamedTuple):
    """What the check said about a state, and what the crash had lost."""

    exit: Exit
    losses: Losses


class Checked(NamedTuple):
    """A state without its files. *rejection* is None if the check has accepted it."""

    point: Point
    rank: int
    key: Key
    is_new: bool
    rejection: Rejection | None = None


class Checker:
    """Runs *check* in *directory*, in up to *jobs* sandboxes, for up to *seconds* each.

    If it *is_confined*, the check cannot write through a link that leads out of *directory*.
    """

    def __init__(
        self,
        check: UserCheck,
        directory: Path,
        jobs: int,
        seconds: float,
        *,
        is_confined: bool = False,
    ) -> None:
        self.directory = directory
        self._is_confined = is_confined
        self.seconds = seconds
        self._check = check
        self.jobs = 1 if why_no_mounts() else jobs
        self._was_ambiguous = mmap.mmap(-1, 1)  # shared with the processes of the checks
        self._known: dict[Hashable, Rejection | None] = {}
        self._archive = Archive()
        self._workspace = Workspace(directory, self._archive)  # Each worker gets its own copy.
        # Workers that are forked before the recording is made stay small, and so fork faster.
        self._idle: list[_Worker] = [Sandbox(self._run) for _ in range(self.jobs)]
        self._busy: set[_Worker] = set()

    def action(self, acknowledged: bytes) -> Action:
        """Return the check as a command or a function without arguments."""
        if isinstance(check := self._check, str):
            return check

        def call() -> None:
            if (returned := check(lines_of(acknowledged))) is False:
                raise AssertionError("the check returned False")
            with suppress(Exception):  # An array, for example, is neither true nor false.
                if returned is not None and not returned:
                    self._was_ambiguous[0] = 1

        return call

    def confine(self, entries: Iterable[SnapshotEntry], mounts: Mounts | None) -> None:
        """From within a sandbox, prepare for a check of *entries*. See `protect_linked`."""
        if self._is_confined:
            protect_linked(mounts, self.directory, entries)

    def gaps(self) -> Iterator[Gap]:
        """Yield a gap if the check has returned a value that could mean success or failure."""
        if self._was_ambiguous[0]:
            yield Gap(
                GapCode.PARTLY_CHECKED,
                "the result of the check",
                "it returned 0 or another false value, which counts as a pass unless it is False",
                "return True, False or None",
            )

    def check_alone(self, entries: Iterable[SnapshotEntry], acknowledged: bytes) -> Exit:
        """Check a fresh copy of the files *entries*, even if they were checked before."""

        def check(mounts: Mounts | None, _: None) -> Exit:
            self.confine(files := list(entries), mounts)
            with filled(mounts, self.directory, files):
                return self._run_check(acknowledged, self.seconds)

        with closing(Sandbox(check)) as sandbox:
            sandbox.submit(None)
            return sandbox.result()

    def check_all(self, states: Iterable[State]) -> Generator[Checked]:
        """Yield the results in the order of *states*. Close the generator to stop the checks."""
        waiting: deque[Checked] = deque()
        running: dict[Hashable, tuple[_Worker, State]] = {}

        def finish_oldest() -> Checked:
            oldest = waiting.popleft()
            if oldest.key in running:
                worker, state = running.pop(oldest.key)
                self._known[state.key] = None
                if (ended := self._finish(worker)).status != 0:
                    self._known[state.key] = Rejection(
                        ended, state.before.copy().crash(state.outcome)
                    )
            return oldest._replace(rejection=self._known[oldest.key])

        try:
            for state in states:
                if state.key not in self._known and state.key not in running:
                    is_stored = state.untouched is self._archive.untouched
                    while len(running) >= (self.jobs if is_stored else 1):
                        yield finish_oldest()
                    if not is_stored:
                        self._archive.store(state.untouched)
                    running[state.key] = self._start(state), state
                waiting.append(Checked(state.point, state.rank, state.key, state.is_new))
                while waiting and waiting[0].key in self._known:
                    yield finish_oldest()
            while waiting:
                yield finish_oldest()
        finally:
            while self._busy:
                self._busy.pop().close()
            if self._idle and self._archive.edition and why_no_mounts():
                self._busy.add(worker := self._idle.pop())
                worker.submit(None)  # Another sandbox may need the real directory next.
                self._finish(worker)

    def close(self) -> None:
        """Stop all sandboxes, even after Ctrl-C. At exit, Python would wait without a limit."""
        with closing(self._archive), ExitStack() as stack:
            for worker in (*self._busy, *self._idle):
                stack.callback(worker.close)
            self._busy.clear()
            self._idle.clear()

    def _start(self, state: State) -> _Worker:
        worker = self._idle.pop() if self._idle else Sandbox(self._run)
        self._busy.add(worker)
        entries, links = list(state.after.walk()), state.untouched.links
        worker.submit((entries, links, self._archive.edition, state.acknowledged, self.seconds))
        return worker

    def _finish(self, worker: _Worker) -> Exit:
        ended = worker.result()
        self._busy.remove(worker)
        self._idle.append(worker)
        return ended

    def _run(self, mounts: Mounts | None, request: _Request | None) -> Exit:
        ended, edition = Exit(0, ""), None
        if request is not None:
            entries, untouched_links, edition, acknowledged, seconds = request
            self.confine(entries + untouched_links, mounts)
            self._workspace.show(mounts, entries, edition)
            ended = self._run_check(acknowledged, seconds)
        if edition is None:
            self._workspace.clear()
        return ended

    def _run_check(self, acknowledged: bytes, seconds: float) -> Exit:
        with closing(Program(self.action(acknowledged), self.directory, acknowledged)) as program:
            return program.wait(seconds)


def message_of(ended: Exit) -> str:
    """Return the few lines that say why a program failed, without the frames of a traceback."""
    frames = _LAST_FRAME.match(ended.log)
    lines = [
        line
        for line in ended.log[frames.end() if frames else 0 :].splitlines()
        if not _FRAME.match(line)
    ]
    last = max(len(lines) - _LINES_MAX, 0)
    trouble = [number for number, line in enumerate(lines) if _TROUBLE.search(line)]
    if frames:
        del lines[_LINES_MAX:]
    else:
        lines = [lines[number] for number in trouble[-1:] if number < last] + lines[last:]
    if ended.status is None:
        lines.insert(0, "(no exit within the timeout)")
    elif ended.status < 0:
        lines.insert(0, f"(killed by signal {-ended.status}, {signal.strsignal(-ended.status)})")
    return "\n".join(clip(line, 300) for line in lines) or f"(no output, exit code {ended.status})"


def gist_of(ended: Exit) -> str:
    """Return the line of `message_of` that most likely names the error."""
    lines = message_of(ended).splitlines()
    if ended.status is None or ended.status < 0 or _LAST_FRAME.match(ended.log):
        return lines[0]
    return next(filter(_TROUBLE.search, lines), lines[-1])
