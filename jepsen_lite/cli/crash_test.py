"""`jepsen-lite crash-test`: crash a program at every sync, and check what is left."""

import shutil
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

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


@click.command(epilog=f"{_EXAMPLES}\n\n{exits.HELP}")
@click.option("--run", metavar="CMD", help="Does the work, and prints a line for each promise.")
@click.option(
    "--check",
    required=True,
    metavar="CMD",
    help="Reads those lines, and exits with 0 if the files are right.",
)
@click.option("--setup", metavar="CMD", help="Creates the initial files. It never crashes.")
@click.option(
    "--dir",
    "directory",
    type=click.Path(path_type=Path),
    help="The directory under test, for a program with absolute paths. "
    "The commands see a private copy there. Without namespaces, it must be empty. "
    "Default: an empty one.",
)
@click.option(
    "--crash-model",
    default="ext4",
    metavar="ext4|strict",
    help="What can happen to unsynced changes.",
)
@click.option("--every-call", is_flag=True, help="Also crash before each write, rename and so on.")
@click.option(
    "--during-recovery", is_flag=True, help="Also crash the check, and then run it again."
)
@click.option(
    "--errors",
    multiple=True,
    metavar="ENOSPC,EIO",
    help="Also fail each write or sync in turn. ENOSPC also fills the disk there.",
)
@click.option("--states", type=int, default=2000, help="The most distinct states to check.")
@click.option("--jobs", type=int, help="Number of checks in parallel. Default: one for each core.")
@click.option(
    "--timeout",
    type=parse_duration,
    metavar="TIME",
    help="The timeout of each command. Default: 2m at first, "
    "and then 10s plus ten times as long as it took.",
)
@click.option(
    "--replay",
    type=click.Path(path_type=Path),
    metavar="RUN_FOLDER",
    help="Use the recording of an earlier test, not --run.",
)
@click.option(
    "--recorder",
    default="auto",
    metavar="NAME",
    help="How to record: fuse, ptrace, or auto for the first that works.",
)
@click.option(
    "--runs",
    type=click.Path(path_type=Path),
    default=Path("runs"),
    help="Directory that holds run folders.",
)
@click.option("--fail-on-gaps", is_flag=True, help="Exit with 2 if the test passes only in part.")
def crash_test(
    *,
    run: str | None,
    check: str,
    setup: str | None,
    directory: Path | None,
    crash_model: str,
    every_call: bool,
    during_recovery: bool,
    errors: tuple[str, ...],
    states: int,
    jobs: int | None,
    timeout: float | None,
    replay: Path | None,
    recorder: str,
    runs: Path,
    fail_on_gaps: bool,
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
