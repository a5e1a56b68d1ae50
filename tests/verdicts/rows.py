"""The parts of the table, and how to evaluate one of its cells."""

import inspect
import io
from collections.abc import Callable
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from dataclasses import dataclass, replace
from enum import Enum
from typing import NamedTuple

import huffleraft.cli
import jepsen_lite.cli
from jepsen_lite import GapEffect, Verdict


class Outcome(Enum):
    PASS = "passes"
    IN_PART = "passes, and says what it has not checked"
    FAIL = "fails"
    UNKNOWN = "has no verdict, or refuses the input"


PASS, IN_PART, FAIL, UNKNOWN = Outcome


@dataclass(frozen=True)
class Cell:
    """An input. *make* builds it in the current folder, and may yield it as a fixture does."""

    make: Callable
    expected: Outcome | None = None
    because: str = ""
    """Why *expected* differs from the usual outcome of the column."""
    tier: str = "everyday"
    needs_java: bool = False


class Inputs(NamedTuple):
    nothing: Cell
    half: Cell | None
    idle: Cell
    unusual: Cell

    def expecting(self, outcome, because, *columns):
        """Return these inputs, with another *outcome* than the usual one in *columns*."""
        cells = {
            one: replace(getattr(self, one), expected=outcome, because=because) for one in columns
        }
        return self._replace(**cells)


USUAL = Inputs(UNKNOWN, UNKNOWN, UNKNOWN, PASS)


@dataclass(frozen=True)
class Row:
    """A check. *judge* applies it to one of the *inputs*, and returns the `Outcome`."""

    judge: Callable
    inputs: Inputs
    repeats_a_row: bool = False
    """Whether another row tests the same code, so that the slow cells can wait for the full run."""

    def cell(self, column):
        cell = getattr(self.inputs, column)
        assert bool(cell.expected) == bool(cell.because), "an exception needs a reason"
        tier = "full" if self.repeats_a_row and cell.tier != "everyday" else cell.tier
        return replace(cell, expected=cell.expected or getattr(USUAL, column), tier=tier)

    def evaluate(self, cell):
        if not inspect.isgeneratorfunction(cell.make):
            return self.judge(cell.make())
        with contextmanager(cell.make)() as made:
            return self.judge(made)


def command(main, words, outcomes):
    """Return a judge that appends its input to *words*. *outcomes* has each valid exit code."""

    def judge(arguments):
        output = io.TextIOWrapper(io.BytesIO(), "utf-8", write_through=True)
        with redirect_stdout(output), redirect_stderr(output):
            try:
                main([*words.split(), *map(str, arguments)])
            except SystemExit as exited:
                code = exited.code
        text = output.buffer.getvalue().decode()
        print(text)  # noqa: T201 - pytest shows it if the cell fails
        assert outcomes[code] is PASS or text.strip(), "only a pass may be silent"
        return IN_PART if outcomes[code] is PASS and "passed in part" in text else outcomes[code]

    return judge


def huffleraft_command(words, *, fail, unknown):
    outcomes = {0: PASS} | dict.fromkeys(fail, FAIL) | dict.fromkeys(unknown, UNKNOWN)
    return command(huffleraft.cli.main, words, outcomes)


def jepsen_command(words):
    outcomes = {0: PASS, 1: FAIL} | dict.fromkeys((2, 253, 254), UNKNOWN)
    return command(jepsen_lite.cli.main, words, outcomes)


def assertion(function, *, fail=AssertionError, unknown=()):
    """Return a judge for a *function* that raises an exception unless its input passes."""

    def judge(argument):
        try:
            function(argument)
        except fail:
            return FAIL
        except unknown:
            return UNKNOWN
        return PASS

    return judge


def outcome_of(result):
    """Return the outcome of any *result* of jepsen-lite."""
    verdict = result.verdict if hasattr(result, "verdict") else result.valid
    if verdict is not Verdict.TRUE:
        return FAIL if verdict is Verdict.FALSE else UNKNOWN
    gaps = getattr(result, "gaps", ())
    return IN_PART if any(gap.effect is GapEffect.NARROWS for gap in gaps) else PASS
