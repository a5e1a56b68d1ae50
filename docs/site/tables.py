"""Regenerate the manual's reference tables from the tables in the source.

A page asks for one with the two lines `<!-- table: NAME -->` and `<!-- end of table -->`.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Final, TypeAlias

from docs.site.paths import ROOT, SiteError
from huffleraft.errors.exits import Exit
from jepsen_lite.checkers.registry import resolve_model
from jepsen_lite.model_table import CHECKERS, Checker
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.table import ALL, Need, Nodes, Row
from jepsen_lite.outcome.gaps import GapCode
from jepsen_lite.outcome.wording import sentence
from jepsen_lite.targets.huffleraft.nemeses.kinds import DEFAULT_POWER_LOSSES
from jepsen_lite.targets.huffleraft.nemeses.table import MIXED
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS
from jepsen_lite.workload.catalogue import WORKLOADS

COMMAND: Final = "python -m docs.site.tables"

Cells: TypeAlias = Iterator[tuple[str, ...]]
"""The heading of a table, and then its rows."""

_START: Final = re.compile(r"^<!-- table: (.*) -->$", re.MULTILINE)
_REGION: Final = re.compile(rf"{_START.pattern}\n(?:\|.*\n|\n)*<!-- end of table -->", re.MULTILINE)

_USUAL_NEEDS: Final = {Need.CUTS, Need.CONNECTIONS}
"""The default network meets these needs, so the manual does not repeat them in each row."""

_NODES: Final = {Nodes.ANY: (), Nodes.REAL: ("real nodes",), Nodes.SIMULATED: ("`--simulated`",)}


def _faults() -> Cells:
    yield "Fault", "Groups", "Needs", "What happens", "With `mixed`"
    in_mixed = {row.name: row for row in MIXED}
    own = [row for row in MIXED if row.name not in BUILT_IN.names()]
    for row in BUILT_IN.extended(*own):
        if row in own:
            needs = ["`mixed`", *_size(row), *_NODES[row.works_on]]
            differences = []
        else:
            needs = [*_size(row), *(one.value for one in row.needs if one not in _USUAL_NEEDS)]
            differences = list(_differences(row, in_mixed.get(row.name)))
        groups = _as_code((*row.groups, ALL) if row.in_all else row.groups)
        yield f"`{row.name}`", groups, ", ".join(needs), row.description, "; ".join(differences)


def _size(row: Row) -> list[str]:
    return [f"{row.least_nodes} nodes"] if row.least_nodes > 1 else []


def _differences(general: Row, mixed: Row | None) -> Iterator[str]:
    """Yield how a fault differs under the workload `mixed`."""
    if mixed is None or Need.PACKET_LOSS in mixed.needs:
        yield "not available"
        return
    if mixed.kind in DEFAULT_POWER_LOSSES:
        yield "in the default run"
    if mixed.in_all != general.in_all:
        yield f"in `{ALL}`" if mixed.in_all else f"not in `{ALL}`"
    yield from (f"in `{group}`" for group in mixed.groups if group not in general.groups)
    if mixed.least_nodes != general.least_nodes:
        yield from _size(mixed)
    yield from _NODES[mixed.works_on]
    if mixed.description != general.description:
        yield mixed.description[0].lower() + mixed.description[1:].removesuffix(".")


def _planted_bugs() -> Cells:
    yield "Bug", "What is wrong"
    for bug in PLANTED_BUGS.values():
        yield f"`{bug.name}`", bug.wrong


def _models() -> Cells:
    yield "Model", "Other names", "Replicas may lag", "Too little evidence"
    for checker in CHECKERS:
        lacks = "; ".join(need.lack for need in checker.needs)
        yield f"`{checker.name}`", _as_code(checker.aliases), _lag(checker), lacks


def _lag(checker: Checker) -> str:
    if checker.has_levels:
        return "if the isolation level allows it"
    if checker.may_lag:
        return f"without the option `{checker.no_lag_with}`" if checker.no_lag_with else "yes"
    options = [
        name for name in checker.variants if resolve_model(checker.name, {name: True}).may_lag
    ]
    return f"with the option {_as_code(options)}" if options else "no"


def _workloads() -> Cells:
    yield "Workload", "Client's methods", "Model", "Replicas may lag", "What it does"
    for name, workload in WORKLOADS.items():
        checker = resolve_model(workload.model, workload.options)
        lag = _lag(checker) if checker.has_levels else "yes" if checker.may_lag else "no"
        summary = (workload.__doc__ or "").partition("\n")[0]
        yield f"`{name}`", _as_code(workload.methods), f"`{checker.name}`", lag, summary


def _gaps() -> Cells:
    yield "Code", "Effect", "Meaning"
    for code in GapCode:
        yield f"`{code}`", code.effect, _as_sentence(code.meaning)


def _exits() -> Cells:
    yield "Code", "Cause", "Restarted", "Mark", "What to do"
    for row in Exit:
        mark = f"`{row.mark.value}`" if row.mark else ""
        advice = row.advice.format(node_id="ID").replace("in docs/operate/recovery.md", "below")
        link = "data-directory.md#move-a-directory"
        advice = _as_sentence(advice.replace(f"docs/operate/{link}", "LINK"))
        yield (
            str(row.code),
            _as_sentence(row.meaning),
            row.restart.value,
            mark,
            advice.replace("LINK", f"[these steps]({link})"),
        )


def _as_code(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _as_sentence(clause: str) -> str:
    """Return *clause* as a sentence, with its flags and Python names marked as code."""
    marked = re.sub(r"--[a-z-]+|\w+[._]\w+", r"`\g<0>`", clause)
    return marked and sentence(marked[0].upper() + marked[1:])


TABLES: Final[Mapping[str, Callable[[], Cells]]] = {
    "faults": _faults,
    "planted-bugs": _planted_bugs,
    "models": _models,
    "workloads": _workloads,
    "gaps": _gaps,
    "exits": _exits,
}


def _region(name: str) -> str:
    heading, *rows = TABLES[name]()
    lines = [f"| {' | '.join(cells)} |" for cells in (heading, *rows)]
    lines.insert(1, "|--" * len(heading) + "|")
    return "\n".join([f"<!-- table: {name} -->", "", *lines, "", "<!-- end of table -->"])


def stale_pages(root: Path) -> dict[Path, str]:
    """Return the new text of each page of the repository *root* that has a stale table.

    Raise `SiteError` if a marker is wrong, or if no page shows one of the tables.
    """
    stale, unused = {}, set(TABLES)
    for page in sorted((root / "docs").rglob("*.md")):
        text = page.read_text("utf-8")
        names = _START.findall(text)
        if unknown := [name for name in names if name not in TABLES]:
            raise SiteError(f"{page}: unknown table {unknown[0]}; choose from {', '.join(TABLES)}")
        if _REGION.findall(text) != names:
            raise SiteError(f"{page}: <!-- end of table --> must directly follow each table")
        unused.difference_update(names)
        if (filled := _REGION.sub(lambda match: _region(match[1]), text)) != text:
            stale[page] = filled
    if unused:
        raise SiteError(f"no page shows these tables: {', '.join(sorted(unused))}")
    return stale


def main() -> int:
    """Regenerate the tables, and return the exit code."""
    argparse.ArgumentParser(prog=COMMAND, description=__doc__).parse_args()
    try:
        stale = stale_pages(ROOT)
    except SiteError as error:
        sys.stderr.write(f"{error}\n")
        return 1
    for page, text in stale.items():
        page.write_text(text, "utf-8")
    sys.stdout.write(f"Files changed: {len(stale)}\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
