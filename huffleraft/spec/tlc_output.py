"""Parses the output of ``tlc -tool`` into a report.

In this mode, each message has a numeric code that does not depend on its wording::

    @!@!@STARTMSG 2110:1 @!@!@
    Invariant ElectionSafety is violated.
    @!@!@ENDMSG 2110 @!@!@

Any text between messages was printed by the specification or by the TLA+ parser.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from enum import IntEnum
from functools import lru_cache

from huffleraft.spec.report import Counts, Report, State, Verdict
from huffleraft.spec.values import Function, Value, parse

ERROR = 1
"""The severity class that TLC gives to error messages."""

_START = re.compile(r"@!@!@STARTMSG (\d+):(\d+) @!@!@\s*$")
_END = re.compile(r"@!@!@ENDMSG \d+ @!@!@\s*$")
_VARIABLE = re.compile(r"^(?:/\\ )?(\w+) = ", re.MULTILINE)
_COUNTED = re.compile(r"([\d,]+) states generated.*?(-1|[\d,]+) distinct states found", re.DOTALL)


@dataclass(frozen=True, slots=True)
class Message:
    """A message from TLC. A line of text outside any message has *code* 0."""

    code: int
    kind: int
    text: str


def messages(lines: Iterable[str]) -> Iterator[Message]:
    """Yield each message in *lines*. A nested message becomes part of the enclosing message."""
    heads: list[tuple[int, int]] = []
    body: list[str] = []
    for line in lines:
        if start := _START.search(line):
            heads.append((int(start[1]), int(start[2])))
        elif not heads:
            yield Message(0, 0, line.rstrip("\n"))
        elif not _END.match(line):
            body.append(line)
        elif len(heads) > 1:
            heads.pop()
        else:
            yield Message(*heads.pop(), "".join(body).strip())
            body = []


def printed(lines: Iterable[str]) -> Iterator[Value]:
    """Yield the tuples that the specification printed. One tuple may span several *lines*."""
    text = ""
    for line in lines:
        if text or line.startswith("<<"):
            text += line + "\n"
        if text and text.count("<<") == text.count(">>"):
            yield parse(text)
            text = ""


_parse_variable = lru_cache(maxsize=4096)(parse)
"""A step changes few variables, so most values in a dump have occurred shortly before."""


def parse_state(text: str) -> State:
    r"""Parse a state from TLC's ``/\ variable = value`` lines. A value may span several lines."""
    names = list(_VARIABLE.finditer(text))
    ends = [*(item.start() for item in names[1:]), len(text)]
    variables = {
        name[1]: _parse_variable(text[name.end() : end])
        for name, end in zip(names, ends, strict=True)
    }
    return State(Function(variables), text[names[0].start() :].strip() if names else "")


def read_dump(text: str) -> Iterator[State]:
    """Yield the states in a TLC dump file. Each state is a paragraph with a header line."""
    for paragraph in text.split("\n\n"):
        _, _, body = paragraph.strip().partition("\n")
        if body:
            yield parse_state(body)


def parse_counts(text: str, depth: int) -> Counts | None:
    """Parse the counts in a progress line or in TLC's final summary.

    Return None if there are none.
    """
    found = _COUNTED.search(text)
    if found is None:
        return None
    generated, distinct = (int(item.replace(",", "")) for item in found.groups())
    return Counts(max(distinct, 0), generated, depth)  # Simulation mode reports -1 distinct states.


# Building the report.

_NAME = re.compile(r"(?:Invariant|property) (\w+) is violated")
_DEPTH = re.compile(r"^Progress\((\d+)\)|search is (\d+)\.")


class Code(IntEnum):
    """The codes of the TLC messages that this module handles."""

    INITIAL_STATE_BREAKS_INVARIANT = 2107
    INVARIANT_BROKEN = 2110
    ACTION_PROPERTY_BROKEN = 2112
    TEMPORAL_PROPERTIES_BROKEN = 2116
    FINISHED = 2186
    DEPTH = 2194
    SUMMARY = 2199
    PROGRESS = 2200
    WALKED = 2209
    STATE = 2217
    PARSING_FAILED = 3002


class OutputReader:
    """Collects TLC's output into a report, calling *progress* whenever TLC prints its counts."""

    def __init__(self, progress: Callable[[Counts], None] | None = None) -> None:
        self._progress = progress
        self._counts = Counts()
        self._depth = 0
        self._has_finished = False
        self._broken_rule: str | None = None
        self._behaviour: list[State] = []
        self._problems: list[str] = []
        self._between: list[str] = []

    def take(self, lines: Iterable[str]) -> None:
        """Read and process all of *lines*."""
        for message in messages(lines):
            match message.code:
                case 0:
                    self._between.append(message.text)
                case (
                    Code.INVARIANT_BROKEN
                    | Code.ACTION_PROPERTY_BROKEN
                    | Code.TEMPORAL_PROPERTIES_BROKEN
                    | Code.INITIAL_STATE_BREAKS_INVARIANT
                ):
                    self._broken(message.code, message.text)
                case Code.STATE:
                    self._behaviour.append(parse_state(message.text))
                case Code.PROGRESS | Code.SUMMARY | Code.DEPTH | Code.WALKED:
                    self._count(message.text)
                case Code.FINISHED:
                    self._has_finished = True
                case Code.PARSING_FAILED:
                    pass  # The parser prints the details outside any message.
                case _ if message.kind == ERROR:
                    self._problems.append(message.text)

    def report(self, code: int, seconds: float, cpu_seconds: float) -> Report:
        """Build the report, once TLC has exited with the exit code *code*."""
        verdict = _verdict(code)
        if code >= 0 and not self._has_finished:  # The exit code may not even be TLC's.
            verdict = Verdict.BROKEN
        # TLC can crash while it prints a counterexample (see `huffleraft.spec.walks`).
        if verdict is Verdict.BROKEN and self._broken_rule is not None:
            verdict = Verdict.VIOLATED
        values = tuple(printed(self._between))
        taken = {value[1] for value in values if isinstance(value, tuple) and value[0] == "TAKEN"}
        return Report(
            verdict=verdict,
            counts=self._counts,
            seconds=seconds,
            cpu_seconds=cpu_seconds,
            broken_rule=self._broken_rule if verdict is Verdict.VIOLATED else None,
            behaviour=tuple(self._behaviour),
            problem=self._problem() if verdict is Verdict.BROKEN else "",
            actions=frozenset(map(str, taken)),
            printed=tuple(
                value for value in values if isinstance(value, tuple) and value[0] != "TAKEN"
            ),
        )

    def _broken(self, code: int, text: str) -> None:
        name = _NAME.search(text)
        # TLC does not report which of several temporal properties was violated.
        self._broken_rule = name[1] if name else None
        if code == Code.INITIAL_STATE_BREAKS_INVARIANT:
            self._behaviour.append(parse_state(text))

    def _count(self, text: str) -> None:
        if depth := _DEPTH.search(text):
            self._depth = int(depth[1] or depth[2])
        self._counts = parse_counts(text, self._depth) or Counts(
            self._counts.distinct, self._counts.generated, self._depth
        )
        if self._progress is not None:
            self._progress(self._counts)

    def _problem(self) -> str:
        """Return TLC's first error message, or else the last lines that the parser printed."""
        if self._problems:
            return self._problems[0]
        quiet = ("Parsing file", "Semantic processing", "Starting", "Linting")
        lines = [line for line in self._between if line.strip() and not line.startswith(quiet)]
        return "\n".join(lines[-12:]) or "TLC exited without a result"


def _verdict(code: int) -> Verdict:
    """Map TLC's exit *code* to a verdict.

    Code 12 means that an invariant was violated, and code 13 that a property was violated. A
    negative code means that TLC was killed.
    """
    if code == 0:
        return Verdict.CLEAN
    if code in {12, 13}:
        return Verdict.VIOLATED
    return Verdict.UNFINISHED if code < 0 else Verdict.BROKEN
