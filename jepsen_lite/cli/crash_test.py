"""`jepsen-lite crash-test`: crash a program at every sync, and check what is left."""

import shutil
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from jepsen_lite.cli.status import StatusLog
from jepsen_lite.support import exits
from jepsen_lite.support.durations import parse_duration
from jepsen_lite.support.exits import UsageError
from jepsen_lite.support.values import printable_lines

if TYPE_CHECKING:
    from jepsen_lite.crashes.result import CrashResult

_EXAMPLES: Final = """\b
Examples:
  jepsen-lite crash-test --setup 'echo old > f' --run 'echo new > f' \\
      --check 'grep -x -e old -e new f'
  jepsen-lite crash-test --run "$PWD/save" --check "$PWD/verify" --errors EIO"""

app = typer.Typer()


@app.command(epilog=f"{_EXAMPLES}\n\n{exits.HELP}")
def crash_test(  # one argument for each option
    *,
    run: Annotated[
        str | None,
        typer.Option(metavar="CMD", help="Does the work, and prints a line for each promise."),
    ] = None,
    check: Annotated[
        str,
        typer.Option(
            metavar="CMD", help="Reads those lines, and exits with 0 if the files are right."
        ),
    ],
    setup: Annotated[
        str | None, typer.Option(metavar="CMD", help="Creates the initial files. It never crashes.")
    ] = None,
    directory: Annotated[
        Path | None,
        typer.Option(
            "--dir",
            help="The directory under test, for a program with absolute paths. "
            "The commands see a private copy there. Without namespaces, it must be empty. "
            "Default: an empty one.",
        ),
    ] = None,
    crash_model: Annotated[
        str, typer.Option(metavar="ext4|strict", help="What can happen to unsynced changes.")
    ] = "ext4",
    every_call: Annotated[
        bool, typer.Option("--every-call", help="Also crash before each write, rename and so on.")
    ] = False,
    during_recovery: Annotated[
        bool, typer.Option("--during-recovery", help="Also crash the check, and then run it again.")
    ] = False,
    errors: Annotated[
        list[str] | None,
        typer.Option(
            metavar="ENOSPC,EIO",
            help="Also fail each write or sync in turn. ENOSPC also fills the disk there.",
        ),
    ] = None,
    states: Annotated[int, typer.Option(help="The most distinct states to check.")] = 2000,
    jobs: Annotated[
        int | None, typer.Option(help="Number of checks in parallel. Default: one for each core.")
    ] = None,
    timeout: Annotated[
        float | None,
        typer.Option(
            parser=parse_duration,
            metavar="TIME",
            help="The timeout of each command. Default: 2m at first, "
            "and then 10s plus ten times as long as it took.",
        ),
    ] = None,
    replay: Annotated[
        Path | None,
        typer.Option(metavar="RUN_FOLDER", help="Use the recording of an earlier test, not --run."),
    ] = None,
    recorder: Annotated[
        str,
        typer.Option(
            metavar="NAME", help="How to record: fuse, ptrace, or auto for the first that works."
        ),
    ] = "auto",
    runs: Annotated[Path, typer.Option(help="Directory that holds run folders.")] = Path("runs"),
    fail_on_gaps: Annotated[
        bool, typer.Option("--fail-on-gaps", help="Exit with 2 if the test passes only in part.")
    ] = False,
) -> int:
    """Test whether a program's files survive a power loss.

    --run is recorded once. The power is then cut before each sync, after each line of output and at
    the end, and --check is run on the files that could be left. Its standard input is what --run
    had printed by then.

    All three commands are run by /bin/sh, in the directory under test. $OLDPWD is your own.
    """
    from jepsen_lite.crashes import launch  # noqa: PLC0415  # slow to import
    from jepsen_lite.crashes.interruptions import interruptible  # noqa: PLC0415
    from jepsen_lite.plan import InvalidPlan  # noqa: PLC0415

    try:
        with interruptible(), _printing() as on_report:
            result = launch.crash_test(
                run,
                check,
                setup=setup,
                directory=directory,
                crash_model=crash_model,
                states=states,
                jobs=jobs,
                timeout=timeout,
                every_call=every_call,
                during_recovery=during_recovery,
                errors=",".join(errors) if errors else (),
                replay=replay,
                runs=runs,
                progress=_show if _has_terminal() else StatusLog().show,
                fail_on_gaps=fail_on_gaps,
                recorder=recorder,
                on_report=on_report,
            )
    except InvalidPlan as error:
        raise UsageError(str(error)) from None
    return result.verdict.exit_code


@contextmanager
def _printing() -> "Iterator[Callable[[CrashResult], None]]":
    """Print the verdict of the first report at once, and the last report after the block."""
    results: list[CrashResult] = []

    def on_report(result: "CrashResult") -> None:
        if not results:
            _show("")
            print(printable_lines(result.headline), flush=True)
            if result.failures:
                verdict, folder = result.verdict.value, printable_lines(str(result.folder))
                print(f"The verdict is {verdict}, and is saved in {folder}", flush=True)
        results.append(result)

    try:
        yield on_report
    finally:
        _show("")
        if results:
            print(str(results[-1]).partition("\n")[2], flush=True)


def _has_terminal() -> bool:
    return sys.stderr.isatty() and sys.stdout.isatty()


def _show(line: str) -> None:
    """Replace the line of progress. Rich would use a thread, which is unsafe while we fork."""
    if _has_terminal():
        width = shutil.get_terminal_size().columns - 1
        print(f"\r{line[:width]:{width}}\r", end="", file=sys.stderr, flush=True)
