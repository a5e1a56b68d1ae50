"""Time a pass of stages 1 to 6 of the labs, with a correct server in each language.

    .venv/bin/python -m benchmarks.labs python go rust javascript

Each pass is `huffleraft lab run` in a new folder, so it includes the build. The languages take
turns, and the ratio compares each with the first. Their toolchains must be installed.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Annotated, Final

import typer
from rich.console import Console
from rich.table import Table

from benchmarks.beside import describe_machine, tracked
from benchmarks.sets import reference_ms
from huffleraft.lab import solution_with_clients
from huffleraft.lab.files import write_lab
from huffleraft.lab.rules import Stage

_SOLUTIONS: Final = Path(__file__).parents[1] / "tests/lab/languages/solutions"


def _time_pass(language: str, jobs: int) -> float:
    with TemporaryDirectory(prefix="huffleraft-bench-") as folder:
        write_lab(Path(folder), language)
        if language == "python":
            shutil.copy(solution_with_clients.__file__, Path(folder, "raft.py"))
        else:
            shutil.copytree(_SOLUTIONS / language, folder, dirs_exist_ok=True)
        command = [sys.executable, "-m", "huffleraft", "lab", "run", folder, "--jobs", str(jobs)]
        began = os.times().elapsed
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
        if done.stdout.count(": passed") != Stage.CLIENTS:
            sys.exit(f"the server in {language} did not pass:\n{done.stdout}")
        return os.times().elapsed - began


def bench(
    languages: Annotated[list[str], typer.Argument(help="python, go, rust or javascript.")],
    rounds: Annotated[int, typer.Option(min=1, help="Passes in each language.")] = 3,
    jobs: Annotated[int, typer.Option(min=1, help="Processes for each pass.")] = 2,
) -> None:
    """Print the seconds that a full pass takes in each language."""
    if unknown := [one for one in languages if one != "python" and not (_SOLUTIONS / one).is_dir()]:
        raise typer.BadParameter(f"there is no solution in {unknown[0]!r}")
    reference = reference_ms()
    times: dict[str, list[float]] = {language: [] for language in languages}
    for language in tracked(languages * rounds, "passes", len(languages) * rounds):
        times[language].append(_time_pass(language, jobs))
    table = Table("", "median, s", "range", "ratio")
    for language, own in times.items():
        ratio = median(own) / median(times[languages[0]])
        table.add_row(
            language, f"{median(own):.0f}", f"{min(own):.0f} to {max(own):.0f}", f"{ratio:.1f}"
        )
    Console().print(table, describe_machine(reference))


if __name__ == "__main__":
    typer.run(bench)
