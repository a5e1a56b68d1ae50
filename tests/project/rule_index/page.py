"""Renders `docs/generated/rules.md`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from tests.project.rule_index.mapping import Mapped

PAGE = Path(__file__).parents[3] / "docs" / "generated" / "rules.md"

_HEAD = """\
# Index of rules

This page lists each rule that huffleraft follows, with the code that implements it and the tests
that check it. `python -m tests.project.rule_index` generates it, and a test keeps it current.

Ids such as AE.3 number the lines of Figures 3.1 and 5.3 in the Raft dissertation, and § refers to
its sections. W ids belong to the durability contract, and O ids are the obligations of a program
that embeds the core. Each rule has up to five lists:

- **Code**: the functions and classes that cite the rule.
- **Invariants**: the invariant checks that cite it.
- **Tests**: the tests that are named after it.
- **Scripts**: the golden scripts (scenarios with their expected output) that demonstrate it.
- **Planted bugs**: bugs from `tests/bugs/known_bugs/catalogue` that break it. `python -m
  tests.huffleraft.core.patches` checks that the tests catch each of them.
"""


def page(rule_map: Sequence[tuple[str, Sequence[Mapped]]]) -> str:
    """Return the text of `docs/generated/rules.md`."""
    lines = [_HEAD, _summary(rule_map)]
    for title, rules in rule_map:
        lines += ["", f"## {title}", ""]
        for one in rules:
            lines += [*_rule_section(one), ""]
        lines.pop()
    return "\n".join(lines) + "\n"


def _summary(rule_map: Sequence[tuple[str, Sequence[Mapped]]]) -> str:
    rules = [one for _, group in rule_map for one in group]
    built = [one for one in rules if one.rule.built]
    told, broken = sum(bool(one.scripts) for one in built), sum(bool(one.patches) for one in built)
    return (
        f"Of the {len(rules)} rules, {len(built)} are implemented and tested, {told} have a golden "
        f"script, and {broken} have a planted bug."
    )


def _rule_section(one: Mapped) -> Iterator[str]:
    yield f"### {one.rule.id}"
    yield ""
    if not one.rule.built:
        yield f"{one.rule.sentence} **Not implemented.**"
        return
    yield one.rule.sentence
    yield ""
    yield f"- Code: {_places(one.functions, '../../huffleraft')}"
    if one.invariants:
        yield f"- Invariants: {_places(one.invariants, '../../huffleraft')}"
    yield f"- Tests: {_places(one.tests, '../../tests')}"
    if one.scripts:
        yield f"- Scripts: {_scripts(one.scripts)}"
    if one.patches:
        yield "- Planted bugs: " + ", ".join(f"`{name}`" for name in one.patches)


def _places(found: Mapping[str, tuple[str, ...]], root: str) -> str:
    return "; ".join(
        f"[{file}]({root}/{file}) " + ", ".join(f"`{name}`" for name in names)
        for file, names in found.items()
    )


def _scripts(scripts: Sequence[str]) -> str:
    root = "../../tests/huffleraft/core/scripts"
    return ", ".join(f"[{script.removesuffix('.txt')}]({root}/{script})" for script in scripts)
