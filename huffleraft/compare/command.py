"""Performs a comparison, prints its progress and its result, and returns the exit code."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final, get_args

from huffleraft.compare.calls import Difference
from huffleraft.compare.port import NoAnswer, Port
from huffleraft.compare.report import explain
from huffleraft.compare.runs import Run, fixed, perform, shrink, unfolded
from huffleraft.compare.tour import Stage, kinds_in, stages
from huffleraft.core import Effect, Event, Message
from huffleraft.scripts import ScriptError, parse_script
from huffleraft.scripts.counterexample import save_script
from huffleraft.scripts.text import MAX_SCRIPT
from huffleraft.shipped import page_path
from huffleraft.system.platforms import shell_command
from huffleraft.system.text_files import check_utf8, open_text

PASSED, DIFFERS, UNKNOWN = 0, 1, 2

KINDS: Final = {
    noun: [kind.__name__ for kind in get_args(union)]
    for noun, union in (("events", Event), ("effects", Effect), ("messages", Message))
}
"""What the equal steps must have reached for a pass."""


def compare(command: Sequence[str], script: Path | None = None) -> int:
    """Compare the program *command* with the core, in all runs or only in *script*."""
    try:
        planned = stages() if script is None else [_stage_of(script)]
    except (OSError, ValueError, ScriptError) as error:
        return _unknown(f"cannot read {script}: {getattr(error, 'strerror', None) or error}")
    port = Port(command)
    with port.running():
        return _compare(port, planned, is_whole=script is None)


def _stage_of(script: Path) -> Stage:
    with open_text(script) as file:
        text = file.read(MAX_SCRIPT + 1)
    check_utf8(text)
    commands = [one.text for one in parse_script(text).commands]
    return Stage(str(script), [(str(script), fixed(commands))])


def _compare(port: Port, planned: Iterable[Stage], *, is_whole: bool) -> int:
    steps, unfinished, reached = 0, 0, set[str]()
    for stage in planned:
        before = steps
        for name, source in stage.runs:
            run = perform(source, port, is_strict=not is_whole)
            steps += len(run.calls)
            if isinstance(run.ending, Difference):
                where = f"{name}, one of the {stage.title}" if is_whole else name
                _print(f"\nThe port differs after {steps:,} equal steps, in {where}.")
                return _report(_shrunk(run, port) if is_whole else run, port)
            if isinstance(run.ending, NoAnswer) or (run.ending and not is_whole):
                return _unfinished(run, name, port, has_answered=steps > 0)
            unfinished += run.ending is not None
            reached.update(kind for call in run.calls for kind in kinds_in(call))
        _print(f"{steps - before:7,} equal steps in {stage.title}")
    if unfinished:
        _print(f"\n{unfinished:,} runs ended early, because the core raised an exception.")
    missing = [kind for kinds in KINDS.values() for kind in kinds if kind not in reached]
    if missing and not is_whole:
        _print("\nThis script no longer differs. For a verdict, leave out --script.")
        return UNKNOWN
    if missing:
        return _unknown(f"all steps were equal, but they did not reach {', '.join(missing)}.")
    counts = ", ".join(f"all {len(kinds)} {noun}" for noun, kinds in KINDS.items())
    _print(f"\nPassed: the port had the core's effects in {steps:,} steps, which reached {counts}.")
    return PASSED


def _shrunk(run: Run, port: Port) -> Run:
    """Shrink *run*, and check that a new process differs too, as it must when it is repeated."""
    _print(f"Shrinking its {len(run.commands)} commands...")
    shorter = shrink(run, port)
    port.stop()
    again = perform(unfolded(shorter.commands), port)
    if isinstance(again.ending, Difference):
        return again
    _print(
        "A new process did not differ in the same commands. So the port is not deterministic, or "
        "keeps state from an earlier run, and repeating this script may show nothing."
    )
    return shorter


def _report(run: Run, port: Port) -> int:
    assert isinstance(run.ending, Difference)
    _print("", *(f"    {command}" for command in run.commands), "", *explain(run.ending), "")
    _save(run, "A port differs from the core in the last command.", port)
    return DIFFERS


def _unfinished(run: Run, name: str, port: Port, *, has_answered: bool) -> int:
    if isinstance(run.ending, NoAnswer) and has_answered:
        _print(f"\nThe comparison stopped in {name}, at `{run.commands[-1]:.200}`.")
        _save(run, "A port gave no answer in the last command.", port)
    elif isinstance(run.ending, NoAnswer):
        _print(f"The protocol is described in {page_path('learn/compare-protocol.md')}")
    return _unknown(str(run.ending))


def _save(run: Run, title: str, port: Port) -> None:
    try:
        path = save_script("\n".join([f"# {title}", "", *run.commands, ""]))
    except OSError as error:
        _print(f"The script could not be saved in {error.filename}: {error.strerror}.")
        return
    repeat = ["huffleraft", "compare", "--script", str(path), "--", *port.command]
    _print(f"To repeat it:   {shell_command(repeat)}")
    _print(f"To watch it:    {shell_command(['huffleraft', 'playground', str(path)])}")


def _unknown(reason: str) -> int:
    _print(f"\nNo verdict: {reason}")
    return UNKNOWN


def _print(*lines: str) -> None:
    print(*lines, sep="\n", flush=True)  # noqa: T201
