"""Maps each rule to its code, tests, scripts and planted bugs, and finds the gaps."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from huffleraft.playground.rules import GROUPS, Rule, cited
from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import RuleTest
from tests.project.rule_index.sources import (
    by_rule,
    product_texts,
    script_texts,
    tests_in,
    texts_of_tests,
)

_RULE_TESTS = select(RuleTest)
_BROKEN_BY_PATCHES = ("RV", "AE", "ALL", "F", "C", "L", "IS.1", "IS.5", "IS.6", "IS.7", "IS.8", "W")
"""The prefixes of the ids of rules that must have a planted bug."""


@dataclass(frozen=True, slots=True)
class Mapped:
    """One Raft rule, and the functions, tests, scripts and planted bugs that refer to it."""

    rule: Rule
    functions: Mapping[str, tuple[str, ...]]
    invariants: Mapping[str, tuple[str, ...]]
    tests: Mapping[str, tuple[str, ...]]
    scripts: tuple[str, ...]
    patches: tuple[str, ...]

    def gaps(self) -> list[str]:
        """Return a message for each citation, test or planted bug that the rule lacks."""
        rule = self.rule
        if not rule.built:
            where = ", ".join([*self.functions, *self.tests])
            gap = f"{rule.id} is marked as not implemented, but is named in {where}"
            return [gap] if where else []
        missing = []
        if not self.functions:
            missing.append(f"{rule.id} has no function that cites it")
        if not self.tests:
            missing.append(f"{rule.id} has no test whose name begins with {rule.test_prefix}")
        if rule.id.startswith(_BROKEN_BY_PATCHES) and not self.patches:
            missing.append(f"{rule.id} has no planted bug with a RuleTest check")
        return missing


def mapped(
    rule: Rule,
    product: Mapping[str, str],
    tests: Mapping[str, str],
    scripts: Mapping[str, str],
) -> Mapped:
    """Find the references to *rule* in the source, the tests and the scripts."""
    citing = by_rule(product, rule.id)
    patches = {bug.name: None for bug, test in _RULE_TESTS if test.rule == rule.id}
    return Mapped(
        rule=rule,
        functions={file: names for file, names in citing.items() if not _is_invariant_check(file)},
        invariants={file: names for file, names in citing.items() if _is_invariant_check(file)},
        tests=_named_by(rule, tests),
        scripts=tuple(name for name, text in scripts.items() if rule.id in _rules_cited_by(text)),
        patches=tuple(patches),
    )


def _is_invariant_check(file: str) -> bool:
    return file.startswith("core/invariants/")


def _named_by(rule: Rule, tests: Mapping[str, str]) -> dict[str, tuple[str, ...]]:
    """Return the tests whose names start with *rule*'s id. A test of §3.6.1 is not one of §3.6."""
    name = re.compile(rf"{rule.test_prefix}(?!\d)")
    found = {
        file: tuple(filter(name.match, tests_in(text)))
        for file, text in tests.items()
        if rule.test_prefix in text
    }
    return {file: names for file, names in found.items() if names}


def _rules_cited_by(script: str) -> set[str]:
    comment = (line for line in script.splitlines() if line.startswith("#"))
    return {rule for line in comment for rule in cited(line)}


def rule_map() -> list[tuple[str, list[Mapped]]]:
    """Return the references to all rules, by group."""
    texts = (product_texts(), texts_of_tests(), script_texts())
    return [(group.title, [mapped(rule, *texts) for rule in group.rules]) for group in GROUPS]
