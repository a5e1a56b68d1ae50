"""`jepsen-lite clean`: kill the processes left over from runs that did not exit cleanly."""

from pathlib import Path

import click


@click.command()
@click.option(
    "--runs",
    type=click.Path(path_type=Path),
    default=Path("runs"),
    help="Directory that holds run folders.",
)
def clean(runs: Path) -> int:
    """Kill the processes that a crashed or killed run left behind.

    Runs that are still in progress are not affected.
    """
    from jepsen_lite.machine.cleanup import kill_leftovers  # noqa: PLC0415  # slow to import

    if not kill_leftovers(runs):
        print(f"found no leftover processes from the runs in {runs}")
    return 0
