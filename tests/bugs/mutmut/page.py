"""Renders `mutation.md`, with one section for each mutated part of the project."""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from tests.bugs.known_bugs.digests import commit
from tests.bugs.mutmut.parts import Part

PAGE = Path(__file__).with_name("mutation.md")


@dataclass(frozen=True, slots=True)
class Survivor:
    """A mutant (a small change to the source) that no test caught."""

    name: str
    removed: str
    added: str
    reason: str


def section(
    part: Part, drawn: list[str], survivors: list[Survivor], seed: int | None, total: int
) -> str:
    """Return the report's section for one part of the project.

    *total* is the number of mutants generated, *drawn* lists the ones that were tested, and
    *survivors* the ones that no test caught.
    """
    which = f"All {total} mutants"
    if seed is not None:
        which = f"{len(drawn)} of {total} mutants, seed {seed}"
    made = Counter(map(part.module_of, drawn))
    left = Counter(part.module_of(one.name) for one in survivors)
    lines = [
        f"## {part.title}\n",
        f"{which}: {100 * (1 - len(survivors) / len(drawn)):.1f}% killed at commit `{commit()}`.\n",
        "| Module | Mutants | Killed |",
        "|--|--:|--:|",
        *(f"| {file} | {count} | {count - left[file]} |" for file, count in sorted(made.items())),
    ]
    if survivors:
        lines += ["\n| Original | Surviving mutant | Why it survived |", "|--|--|--|"]
        lines += [row(one.removed, one.added, one.reason) for one in survivors]
    return "\n".join(lines) + "\n"


def section_in(page: str, part: Part) -> str:
    """Return the section of the report *page* that covers *part*, or "" if there is none."""
    found = re.search(rf"^## {part.title}\n.*?(?=\n## |\Z)", page, re.MULTILINE | re.DOTALL)
    return found[0] if found else ""


def with_section(page: str, part: Part, text: str) -> str:
    """Return the report *page*, with the section that covers *part* set to *text*."""
    old = section_in(page, part)
    return page.replace(old, text) if old else f"{page}\n{text}"


def row(removed: str, added: str, reason: str) -> str:
    """Return the table row for a surviving mutant."""
    return f"| {_code(removed)} | {_code(added)} | {reason} |"


def _code(line: str) -> str:
    escaped = line.replace("|", "\\|")
    return f"`{escaped}`" if line else "removed"
