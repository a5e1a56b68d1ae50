"""Helpers for measuring a huffleraft cluster and an etcd cluster alternately on one machine.

The argument *which* selects the system: 0 is huffleraft and 1 is etcd.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from statistics import median
from typing import TypeAlias, TypeVar

from rich.console import Console
from rich.progress import track
from rich.table import Table

from benchmarks import etcd
from benchmarks.nodes import Node, cluster
from benchmarks.sets import reference_ms

T = TypeVar("T")

Medians: TypeAlias = dict[str, dict[str, float]]


def started(which: int, folder: Path) -> AbstractContextManager[list[Node]]:
    """Run a new three-node cluster of huffleraft (*which* is 0) or etcd (1) inside the block."""
    if not etcd.is_installed():
        raise SystemExit("this comparison needs etcd on the PATH (Debian: apt install etcd-server)")
    return etcd.etcd_cluster(folder, 3) if which else cluster(folder, 3, backend="asyncio")


@contextmanager
def fresh(which: int) -> Iterator[list[Node]]:
    """Like `started`, in a temporary folder."""
    with (
        tempfile.TemporaryDirectory(prefix="huffleraft-beside-") as folder,
        started(which, Path(folder)) as nodes,
    ):
        yield nodes


def alternate(measure: Callable[[int], T], count: int) -> Iterator[tuple[T, T]]:
    """Yield *count* pairs ``(measure(0), measure(1))``, alternating which is measured first."""
    for number in range(count):
        first = number % 2
        taken = {which: measure(which) for which in (first, 1 - first)}
        yield taken[0], taken[1]


def medians_of(pairs: list[tuple[dict[str, float], dict[str, float]]]) -> Medians:
    """Return each figure's median for both systems, and the median of the ratios within *pairs*."""
    return {
        name: {
            "huffleraft": round(median(ours[name] for ours, _ in pairs), 2),
            "etcd": round(median(theirs[name] for _, theirs in pairs), 2),
            "ratio": round(median(ours[name] / theirs[name] for ours, theirs in pairs), 2),
        }
        for name in pairs[0][0]
    }


def medians_table(sections: dict[str, Medians], labels: dict[str, str], title: str) -> Table:
    """Return a table with a row for each figure in *labels*, in each of the *sections*."""
    table = Table(title=title)
    for heading in ("", "", "huffleraft", "etcd", "ratio"):
        table.add_column(heading, justify="right" if heading else "left")
    for section, medians in sections.items():
        for number, (name, label) in enumerate(labels.items()):
            cells = (f"{one:,.2f}" for one in medians[name].values())
            table.add_row("" if number else section, label, *cells)
        table.add_section()
    return table


def tracked(steps: Iterable[T], what: str, count: int) -> Iterable[T]:
    """Iterate over the *count* *steps*, showing a progress bar if stderr is a terminal."""
    console = Console(stderr=True)
    return track(steps, what, total=count, console=console, disable=not console.is_terminal)


def describe_machine(reference: float) -> str:
    """Describe the machine's load, with the reference loop's time before (*reference*) and now."""
    return (
        f"machine: load average {os.getloadavg()[0]:.1f}, reference loop {reference:.1f} ms "
        f"before and {reference_ms():.1f} after"
    )
