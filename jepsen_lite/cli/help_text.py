"""The help of the commands that start runs: examples, groups of options, and lists of names."""

import re
import textwrap
from collections.abc import Iterable
from typing import Any, Final

import click

from jepsen_lite.cli import maelstrom_options
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.table import CATALOGUE
from jepsen_lite.shipped import MAELSTROM_WORKLOAD_CLASSES, WORKLOAD_CLASSES
from jepsen_lite.support import exits
from jepsen_lite.support.manual import page_path
from jepsen_lite.support.values import join_names

# A line with only \b stops click from rewrapping the paragraph.
RUN_EXAMPLES: Final = """\b
Examples:
  jepsen-lite run --nodes 3 --time-limit 20
  jepsen-lite run --workload mixed --faults kill,partition
  jepsen-lite run --simulated --seed 7 --plant stale-reads
  jepsen-lite run --target etcd --workload set --faults pause
  jepsen-lite run --target redis --thorough
  jepsen-lite run --bin ./my-node --workload broadcast"""

EPILOG: Final = f"{maelstrom_options.HELP}\n\n{exits.HELP}"

_GROUPS: Final = {
    "Main options": "--target --workload --faults --nodes --time-limit --seed --thorough",
    "The campaign": "--for --seeds",
    "In parallel": "--jobs --scheduler",
    "The target and its load": "--option --consistency --rate",
    "Faults": "--replay --network --crash-model --keep-going",
    "Results": "--fail-on-gaps --verbose --runs --keep --folder",
    "Only for huffleraft": "--simulated --values --twice --plant --machine --tls --trace",
    "Only for Maelstrom nodes": "--bin --availability",
}

_NOT_IN_ALL: Final = BUILT_IN.shortened(
    [row.name for row in BUILT_IN if not (row.in_all or row.variant_of)]
)

ONLY_MIXED: Final = (
    "kill-minority",
    "join",
    "remove-leader",
    "fall-behind",
    "cut-clients",
    "transfer-leader",
    "slow-followers",
    "forget-connections",
    "break-disk",
)
"""A copy of the names that huffleraft's table adds. Importing it would load all of huffleraft."""

_NAMES: Final = {
    "Names for --workload": (
        f"For any target: {', '.join(WORKLOAD_CLASSES)}.",
        "huffleraft's default is mixed, which also checks the rules of Raft.",
        f"With --target maelstrom: {', '.join(MAELSTROM_WORKLOAD_CLASSES)}.",
    ),
    "Names for --faults": (
        f"'all' selects the usual faults, without {join_names(_NOT_IN_ALL, 'and')}.",
        "The workload mixed has its own 'all'.",
        "huffleraft's default run on real nodes adds power loss where FUSE works.",
        "'everything' selects what the system and this machine allow, except every-message.",
        *BUILT_IN.listing(),
        f"Only with the workload mixed: {', '.join(ONLY_MIXED)}.",
        f"See {CATALOGUE}",
    ),
    "Names for --plant": (f"See {page_path('jepsen-lite/testing-huffleraft.md')}",),
}


class _RowCollector(click.HelpFormatter):
    """A formatter that keeps the help of each option under its long name, instead of writing it."""

    def __init__(self) -> None:
        super().__init__()
        self.rows: dict[str, tuple[str, str]] = {}

    def write_dl(self, rows: Iterable[tuple[str, str]], *_: Any, **__: Any) -> None:
        self.rows |= {re.findall(r"--[\w-]+", row[0])[0]: row for row in rows}


class RunCommand(maelstrom_options.MaelstromCommand):
    """A command that starts runs. Its help lists the options in groups."""

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the options by group, and then the names that some of them take."""
        collector = _RowCollector()
        super().format_options(ctx, collector)
        rest = collector.rows
        for heading, names in (*_GROUPS.items(), ("Other options", " ".join(rest))):
            if rows := [row for name in names.split() if (row := rest.pop(name, None))]:
                with formatter.section(heading):
                    formatter.write_dl(rows)
        # The formatter would break a name or a path, where a search cannot find it.
        wrapper = textwrap.TextWrapper(
            formatter.width, "  ", "    ", break_on_hyphens=False, break_long_words=False
        )
        for heading, sentences in _NAMES.items():
            with formatter.section(heading):
                formatter.write("".join(f"{wrapper.fill(sentence)}\n" for sentence in sentences))
