"""Record when a node printed each part of its log, and read the log by time.

A node writes straight to its log file. So it never waits for the harness, a kill loses nothing that
it has written, and the log holds exactly its output. The harness only notes the size of the log in
a second file whenever it has grown, which costs the same however much the node prints.
"""

from __future__ import annotations

import asyncio
import re
from bisect import bisect_left, bisect_right
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Final, NamedTuple

import msgspec

from jepsen_lite.machine.cluster.exit_cause import cause_in
from jepsen_lite.support.jsonl import read_lines
from jepsen_lite.support.values import printable

TIMES_FILE: Final = "log-times.jsonl"
POLL_SECONDS: Final = 0.02
LINE_CHARACTERS: Final = 300

_NEARBY_BYTES: Final = 32 << 10
_SEARCHED_BYTES: Final = 1 << 20
_ALARMS: Final = (
    re.compile(rb"corrupt|checksum (?:mis|fail|err)|fatal|panic|assert|truncat"),
    re.compile(rb"error|exception"),
)
"""The words that mark a line as a likely cause, the rarer ones first."""

_STACK_FRAME: Final = re.compile(
    rb"""
    file\ "[^"\n]{1,500}",\ line\ \d+.*(?:\n(?:[ ]+\|[ ])?[ ]{4}(?![ ]*\|).*)*  # Python
    | ^[ \t]+at\ .*  # Java, JavaScript and Rust
    | ^.*\)\n\t.*\.go:\d+.*  # Go: a call, and its place
    | during\ handling\ of\ the\ above\ exception.* | the\ above\ exception\ was.*
    """,
    re.VERBOSE | re.MULTILINE,
)
"""The parts of a stack trace, in lower case, whose words are about code and not about an event."""

_OWN_FRAME: Final = re.compile(
    rb"""
    ^[ |]*File\ "(?![^"\n]*(?:-packages/|/lib/python)|<)[^"\n]*",\ line\ \d+.*\n  # Python
    (?:(?:[ ]+\|[ ])?[ ]{4}(?![ ]*\|).*\n)?
    | ^[ \t]+at\ (?!.*(?:node_modules/|node:)).*\.[cm]?[jt]s:\d+.*\n  # JavaScript
    """,
    re.VERBOSE | re.MULTILINE,
)
"""A stack frame in the application's own code, with its line of source if it has one."""


class Mark(msgspec.Struct, frozen=True, gc=False, omit_defaults=True):
    """At *time_ns* on the run's clock, the log had *size* bytes."""

    time_ns: int
    size: Annotated[int, msgspec.Meta(ge=0, le=1 << 62)]
    shutdown: bool = False
    """Whether the run was over, and the harness began to stop the nodes."""


class LogTimer:
    """Writes the marks of the file *log*."""

    def __init__(self, log: Path, now: Callable[[], int]) -> None:
        self._log, self._now = log, now
        self._times = log.resolve().with_name(TIMES_FILE)
        self._size = 0

    def mark(self, *, shutdown: bool = False) -> None:
        """Record the size of the log if it has changed, or at the *shutdown*. Ignore errors."""
        with suppress(OSError):
            if (size := self._log.stat().st_size) != self._size or shutdown:
                # A shell's `> /dev/stderr` empties the log, which makes the earlier marks wrong.
                with self._times.open("ab" if size >= self._size else "wb") as times:
                    times.write(msgspec.json.encode(Mark(self._now(), size, shutdown)) + b"\n")
                self._size = size

    async def keep_marking(self) -> None:
        """Call `mark` regularly until cancelled."""
        while True:
            self.mark()
            await asyncio.sleep(POLL_SECONDS)


class Line(NamedTuple):
    """The bytes of a log from *start* to *end*, as short and printable *text*."""

    start: int
    end: int
    text: str


class TimedLog:
    """Reads parts of the log in *path*. No method reads more than about a megabyte of it."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.marks: tuple[Mark, ...] = ()
        """Empty if the run did not record the times."""
        with suppress(OSError, ValueError):
            self.marks = read_lines(path.resolve().with_name(TIMES_FILE), Mark)

    def size_at(self, time_ns: int) -> int:
        """Return how many bytes the node had printed at *time_ns*."""
        at = bisect_right(self.marks, time_ns, key=lambda mark: mark.time_ns)
        return self.marks[at - 1].size if at else 0

    def size_at_shutdown(self, default_ns: int) -> int:
        """Return the log's size when the run was over, or at *default_ns* if that is not known."""
        recorded = (mark.size for mark in self.marks if mark.shutdown)
        return next(recorded, self.size_at(default_ns))

    def time_of(self, line: Line) -> int:
        """Return the time at which the start of *line* was first seen. There must be marks."""
        at = bisect_left(self.marks, line.start + 1, key=lambda mark: mark.size)
        return self.marks[min(at, len(self.marks) - 1)].time_ns

    def first(self, start: int, end: int, count: int) -> list[Line]:
        """Return the first *count* lines between the offsets *start* and *end*."""
        return [_line(*one) for one in self._split(start, min(end, start + _NEARBY_BYTES))[:count]]

    def last(self, start: int, end: int, count: int) -> list[Line]:
        """Return the last *count* lines between the offsets *start* and *end*."""
        return [_line(*one) for one in self._split(max(start, end - _NEARBY_BYTES), end)[-count:]]

    def around(self, start: int, middle: int, end: int, before: int, after: int) -> list[Line]:
        """Return some lines *before* and *after* the offset *middle*, other than stack frames."""
        start, end = max(start, middle - _NEARBY_BYTES), min(end, middle + _NEARBY_BYTES)
        plain = _without_frames(self._read(start, end))
        lines = [
            (at, data)
            for at, data in self._split(start, end)
            if plain[at - start : at - start + len(data)].strip(b" |\t\r\n")
        ]
        count = sum(at < middle for at, _ in lines)
        return [_line(*one) for one in lines[max(count - before, 0) : count + after]]

    def alarming(self, start: int, end: int, count: int) -> list[Line]:
        """Return up to *count* lines soon after *start* that mention trouble, without repeats."""
        data = self._read(start, min(end, start + _SEARCHED_BYTES))
        lower = _without_frames(data) + b"\n"
        found: dict[bytes, Line] = {}
        for words in _ALARMS:
            stop = 0
            while len(found) < count and (match := words.search(lower, stop)):
                begin = lower.rfind(b"\n", 0, match.start()) + 1
                stop = lower.find(b"\n", match.end()) + 1
                if (shape := lower[begin:stop].translate(None, b"0123456789")) not in found:
                    found[shape] = _line(start + begin, data[begin:stop])
        return sorted(found.values())

    def own_frames(self, start: int, end: int, count: int) -> list[Line]:
        """Return up to *count* different stack frames soon after *start*, outside of libraries.

        They show which call of the application failed. The rarest come first, because the usual
        failure of a request seldom explains a finding.
        """
        frames: dict[bytes, list[re.Match[bytes]]] = {}
        for frame in _OWN_FRAME.finditer(self._read(start, min(end, start + _SEARCHED_BYTES))):
            frames.setdefault(frame[0].split(b"\n")[0].strip(b" |\t"), []).append(frame)
        rarest = (first for first, *_ in sorted(frames.values(), key=len)[:count])
        spans = ((start + frame.start(), start + frame.end()) for frame in rarest)
        return [_line(*one) for span in spans for one in self._split(*span)]

    def ending(self, start: int, end: int, count: int) -> list[Line]:
        """Return the last *count* lines, after a few earlier ones that mention trouble.

        The cause of an exit is often followed by a long stack trace or an orderly shutdown.
        """
        last = self.last(start, end, count)
        start = max(start, end - _SEARCHED_BYTES)
        if not last:
            return []
        earlier = [*self.alarming(start, last[0].start, count // 2), *self.cause(start, end)]
        by_start = {line.start: line for line in earlier if line.start < last[0].start}
        return sorted(by_start.values()) + last

    def cause(self, start: int, end: int) -> list[Line]:
        """Return the lines before the offset *end* that say why a program exited, if any do."""
        start = max(start, end - _SEARCHED_BYTES)
        data = self._read(start, end)
        spans = ((data.rfind(b"\n", 0, first) + 1, last + 1) for first, last in cause_in(data))
        return [_line(start + first, data[first:last]) for first, last in spans]

    def _split(self, start: int, end: int) -> list[tuple[int, bytes]]:
        lines = re.finditer(rb"[^\n]+\n*", self._read(start, end))
        return [(start + line.start(), line[0]) for line in lines]

    def _read(self, start: int, end: int) -> bytes:
        with suppress(OSError), self._path.open("rb") as log:
            log.seek(start)
            return log.read(max(end - start, 0))
        return b""


def _without_frames(data: bytes) -> bytes:
    """Return *data* in lower case, with as many line breaks in place of each stack frame."""
    return _STACK_FRAME.sub(lambda frame: b"\n" * len(frame[0]), data.lower())


def _line(start: int, data: bytes) -> Line:
    plain = re.sub(rb"\x1b\[[0-9;]*m", b"", data[: 8 * LINE_CHARACTERS])  # without colors
    text = printable(plain.decode("utf-8", "replace").rstrip().expandtabs(4))
    if len(text) > LINE_CHARACTERS:
        text = f"{text[:LINE_CHARACTERS]} [...]"
    return Line(start, start + len(data), text)
