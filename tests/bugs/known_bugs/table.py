"""Renders `kill-matrix.md`, and finds missed bugs and false alarms."""

import textwrap
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path

from tests.bugs.known_bugs.catalogue import BUGS, LEFT_OUT, MATRIX, TIER_1, TIER_1_AROUND
from tests.bugs.known_bugs.checks import Breaks
from tests.bugs.known_bugs.layers import ABOVE_CORE, LAYERS, OF_CORE, SEARCHING, SEPARATE
from tests.bugs.known_bugs.outcome import Verdict
from tests.bugs.known_bugs.results import Results

PAGE = Path(__file__).with_name("kill-matrix.md")
ABOVE_CORE_ROWS = [row for row, one in MATRIX.items() if one.layers[0] in ABOVE_CORE]
CORE_ROWS = [row for row in MATRIX if row not in ABOVE_CORE_ROWS]
MONITOR_ROWS = [
    row
    for row in CORE_ROWS
    if MATRIX[row].breaks is Breaks.SAFETY and row[0] in "ERCDMT"  # T: elections by transfer
]
"""The safety bugs in elections, replication, commitment, durability and membership."""

_MARKS = {
    Verdict.KILLED: "✓",
    Verdict.SURVIVED: "-",
    Verdict.CRASHED: "crash",
    Verdict.BROKEN: "error",
    None: "",
}
_HEAD = """\
# The kill matrix

This page shows which layer of tests caught which bug. Each bug is a small patch from
`tests/bugs/known_bugs/catalogue`, planted on its own. A *control* is a harmless change, which
shows whether a check is stricter than safety requires.

`make mutants` repeats the measurements that are missing or out of date, and writes this page.
`make mutants BUG=E01` runs one bug. For every cell, `tests/bugs/known_bugs/results.jsonl` records
the check that failed, its seed, the number of steps, the CPU time and the commit.

| Cell | Meaning |
|--|--|
| ✓ | An invariant or a test failed, which *kills* the bug. |
| - | Nothing failed within the time limit. |
| crash | The bug raised an exception other than an assertion. This does not count as a kill. |
| empty | The layer cannot observe the bug, or was skipped because another had killed it. |"""

_MEASURED = """\
**These results hold for the commits below, and not for later code.** Rules and modules that were
added since then have no rows. `make mutants ARGS=--table` prints how many cells are out of date;
after any change to the core, all of them are. The weekly run tries only the bugs in bold,
{around} bugs outside the core, and the controls.

Each cell had up to {limit} CPU seconds; the layers that run pytest have no limit. A cell
that lost an earlier kill got at least the default of 30, and a bug that no layer killed in that
time got the longest limit. Seeds are tried in order, and any change to the code changes which of
them reach a rare bug, so a "-" does not show that a layer cannot catch it. A + marks uncommitted
changes.

| Commit | Cells |
|--|--:|
{commits}"""

_CORE = """\
## In the core

All layers except `rules` check general invariants, without knowing the core's code. Every safety
bug must be killed by one of these layers, and the worst bugs, shown in bold, by two. `reigns` does
not count as one of the two, because it repeats the checks of `check_step` and `monitor`.
Every liveness bug must be killed by `schedules` or `simulation`."""

_HOLES = """\
## Holes

A hole is a bug that was missed, or a control that was flagged unexpectedly. `rules` may flag any
control. `check_step`, `simulation` and `reigns` may flag {strict}, because the invariants of single
steps demand more than safety does. The monitor's exceptions, which `reigns` shares, are
[below](#the-monitor-on-its-own)."""

_MONITOR = """\
### The monitor on its own

[The monitor](../../../docs/verification/proof.md#the-monitor) runs with all other checks
switched off, and even if another layer has killed the bug.
It killed {killed} of the {rows} safety bugs in elections,
replication, commitment, durability and membership (ids that start with E, T, R, C, D or M). This
list explains every safety bug that it misses, and every control that it flags:"""

_ABOVE = """\
## Above the core

These bugs are in the driver, the runtime, the store, the state machine and replicated classes. Each
runs until one layer kills it. `make mutants ARGS=--above` runs only this part. To reproduce a
single kill, use the seed in its result:

    python -m tests.verification.search nodes --bug N01 --seed 1
    python -m tests.verification.search alone --bug N30 --seed 1"""


def page(results: Results) -> str:
    """Return the text of `kill-matrix.md`."""

    def table(title: str, rows: list[str], breaks: Breaks, layers: tuple[str, ...]) -> str:
        note = "Why it is harmless" if breaks is Breaks.NOTHING else "Seen in"
        lines = [f"### {title}\n", f"| Id | Change | {note} | {' | '.join(layers)} |"]
        lines.append("|--" * (3 + len(layers)) + "|")
        for row in _breaking(breaks, rows):
            name = f"**{row}**" if row in TIER_1 else row
            marks = "|".join(_MARKS[results.verdict(row, layer)] for layer in layers)
            lines.append(f"|{name}|{BUGS[row].about}|{MATRIX[row].source}|{marks}|")
        return "\n".join(lines)

    cells = Counter(one.commit for one in results.latest.values())
    commits = "\n".join(f"| `{commit}` | {count} |" for commit, count in sorted(cells.items()))
    limit = " or ".join(f"{n:g}" for n in sorted({one.limit for one in results.latest.values()}))
    parts = [
        _HEAD,
        _MEASURED.format(around=len(TIER_1_AROUND), limit=limit, commits=commits),
        _HOLES.format(strict=", ".join(row for row, one in MATRIX.items() if one.steps_may_flag)),
        _bullets(holes(MATRIX, results))
        or "There were no holes at these commits. Whether later code has any is unknown.",
        _CORE,
        _describe(OF_CORE, CORE_ROWS, results),
        table("Safety bugs", CORE_ROWS, Breaks.SAFETY, OF_CORE),
        table("Liveness bugs", CORE_ROWS, Breaks.LIVENESS, OF_CORE),
        table("Missing or redundant messages", CORE_ROWS, Breaks.ANSWERS, OF_CORE),
        table("Controls", CORE_ROWS, Breaks.NOTHING, OF_CORE),
        _MONITOR.format(killed=monitor_kills(results), rows=len(MONITOR_ROWS)),
        _bullets(
            f"**{row}** ({BUGS[row].about}): {MATRIX[row].monitor or 'not explained yet'}"
            for row in monitor_exceptions(results)
        ),
        _ABOVE,
        _describe(ABOVE_CORE, ABOVE_CORE_ROWS, results),
        table("Bugs", ABOVE_CORE_ROWS, Breaks.PROMISES, ABOVE_CORE),
        table("Controls above the core", ABOVE_CORE_ROWS, Breaks.NOTHING, ABOVE_CORE),
        "## Left out\n\nThese known bugs have no patch here.",
        _bullets(f"**{row}**: {why}" for row, why in LEFT_OUT.items()),
    ]
    return "\n\n".join(parts) + "\n"


def monitor_kills(results: Results) -> int:
    """Return how many of the bugs in `MONITOR_ROWS` the protocol monitor caught."""
    return sum(results.killed(row, "monitor") for row in MONITOR_ROWS)


def monitor_exceptions(results: Results) -> list[str]:
    """Return the safety bugs that the monitor missed, and the harmless changes that it flagged."""
    return [
        row
        for row in CORE_ROWS
        if results.verdict(row, "monitor")
        and results.killed(row, "monitor") == (MATRIX[row].breaks is Breaks.NOTHING)
    ]


def _breaking(breaks: Breaks, rows: list[str]) -> list[str]:
    return [row for row in rows if MATRIX[row].breaks is breaks]


def _bullets(items: Iterable[str]) -> str:
    return "\n".join(textwrap.fill(f"- {item}.", 100, subsequent_indent="  ") for item in items)


def _describe(layers: tuple[str, ...], rows: list[str], results: Results) -> str:
    """Return a table that describes each kind of test, and counts the bugs that it caught."""
    bugs = [row for row in rows if MATRIX[row].breaks is not Breaks.NOTHING]
    lines = ["| Layer | What it checks | Bugs run | Killed |", "|--|--|--:|--:|"]
    for layer in layers:
        run = sum(results.verdict(row, layer) is not None for row in bugs)
        killed = sum(results.killed(row, layer) for row in bugs)
        lines.append(f"| {layer} | {LAYERS[layer].about} | {run} | {killed} |")
    killed = sum(any(results.killed(row, layer) for layer in layers) for row in bugs)
    return "\n".join([*lines, f"| any | | {len(bugs)} | {killed} |"])


def holes(rows: Iterable[str], results: Results) -> list[str]:
    """Return a message for each missed bug or false alarm. *rows* lists the ids of the bugs."""
    measured = {row for row, _ in results.latest}
    found = [hole for row in rows if row in measured for hole in holes_of(row, results)]
    missing = [row for row in rows if row not in measured]
    return [*found, f"Not run yet: {', '.join(missing)}"] if missing else found


def holes_of(row: str, results: Results) -> Iterator[str]:
    """Yield a message for each problem with one bug's results. *row* is the bug's id."""
    one = MATRIX[row]
    killers = [layer for layer in SEARCHING if results.killed(row, layer)]
    in_rules = results.killed(row, "rules")
    separate = [layer for layer in killers if layer in SEPARATE]
    if one.breaks is Breaks.NOTHING:
        allowed = {"check_step", "simulation", "reigns"} if one.steps_may_flag else set[str]()
        allowed |= {"monitor", "reigns"} if one.monitor else set[str]()
        for layer in killers:
            if layer not in allowed:
                yield f"{row} is a control, but {layer} flags it"
        if one.rules_notice and results.verdict(row, "rules") and not in_rules:
            yield f"{row} is harmless in this design, but a rule test should still notice it"
    elif one.breaks is Breaks.SAFETY and not killers:
        yield f"{row} is a safety bug that no invariant catches"
    elif row in TIER_1 and len(separate) < 2:
        yield f"{row} must be killed by two layers, but only {(separate or killers)[0]} kills it"
    elif one.breaks is Breaks.LIVENESS and not {"schedules", "simulation"}.intersection(killers):
        yield f"{row} is a liveness bug that neither schedules nor simulation catches"
    elif not killers and not (one.breaks is Breaks.ANSWERS and in_rules):
        yield f"{row} is not killed by any layer"
