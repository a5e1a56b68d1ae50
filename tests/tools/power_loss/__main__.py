"""Simulate power losses, and restart a node from each resulting disk image (`make powerloss`).

The exit code is 0 if every restart found all acknowledged data, and 2 if the program was
interrupted. Otherwise it is 1, and the program prints what was wrong, where it saved the image, and
the command that reproduces the failure.
"""

from __future__ import annotations

import argparse
import logging
import secrets
import shutil
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from rich.console import Console
from rich.progress import MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn

from tests.store.directories import in_memory
from tests.tools.power_loss.campaign import Broken, Tally, lose_power

KEPT = Path("runs/power-loss")
"""Where the disk image of a failed restart is saved."""


def main() -> int:
    """Run the power loss simulations, print the result, and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.power_loss", description=__doc__)
    parser.add_argument("--images", type=int, default=20_000, help="the number of disk images")
    parser.add_argument("--seed", type=int, default=secrets.randbits(32), help="the first seed")
    arguments = parser.parse_args()
    logging.disable(logging.WARNING)  # warnings about torn writes are expected
    tally = Tally()
    columns = (TextColumn("images"), MofNCompleteColumn(), TimeElapsedColumn())
    console = Console(stderr=True)
    try:
        with (
            TemporaryDirectory(dir=in_memory()) as folder,
            Progress(*columns, console=console, disable=not console.is_terminal) as progress,
        ):
            task = progress.add_task("", total=arguments.images)
            broken = lose_power(
                arguments.seed,
                Path(folder),
                images=arguments.images,
                tally=tally,
                on_progress=lambda tally: progress.update(task, completed=tally.images),
            )
    except KeyboardInterrupt:
        _say(f"interrupted after {tally}, --seed {arguments.seed}")
        return 2
    _say(f"{tally}, --seed {arguments.seed}")
    if broken is not None:
        _say(_describe(broken))
    return 0 if broken is None else 1


def _describe(broken: Broken) -> str:
    shutil.rmtree(KEPT, ignore_errors=True)
    KEPT.mkdir(parents=True)
    broken.image.write(KEPT)
    return f"{broken.what}\nthe disk image is in {KEPT}; to reproduce: {broken.command}"


def _say(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())
