"""Every rule has a function that cites it and a test named after it, and the index lists them."""

from __future__ import annotations

import re

import pytest

from huffleraft.playground.rules import RULES, Rule, cited
from tests.project.rule_index.mapping import Mapped, mapped, rule_map
from tests.project.rule_index.page import PAGE, page
from tests.project.rule_index.sources import (
    citations,
    product_texts,
    script_texts,
    texts_of_tests,
)
from tests.support.planted import first_in_ci

PRODUCT, TESTS, SCRIPTS = product_texts(), texts_of_tests(), script_texts()
BUILT = [rule for rule in RULES if rule.built]


def found(
    rule: Rule, *, product: dict[str, str] = PRODUCT, tests: dict[str, str] = TESTS
) -> Mapped:
    return mapped(rule, product, tests, SCRIPTS)


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule.id)
def test_every_rule_has_code_that_cites_it_a_test_and_any_required_planted_bug(rule: Rule) -> None:
    assert found(rule).gaps() == []


@pytest.mark.long
@pytest.mark.parametrize("rule", first_in_ci(BUILT), ids=lambda rule: rule.id)
def test_a_missing_citation_is_reported(rule: Rule) -> None:
    id_ = re.compile(rf"(?<![\w.]){re.escape(rule.id)}(?![\w])")
    product = {
        file: id_.sub("", text) if rule.id in text else text for file, text in PRODUCT.items()
    }

    assert f"{rule.id} has no function that cites it" in found(rule, product=product).gaps()


@pytest.mark.long
@pytest.mark.parametrize("rule", first_in_ci(BUILT), ids=lambda rule: rule.id)
def test_a_missing_test_is_reported(rule: Rule) -> None:
    tests = {file: text.replace(rule.test_prefix, "test_of_") for file, text in TESTS.items()}

    (gap,) = found(rule, tests=tests).gaps()

    assert gap == f"{rule.id} has no test whose name begins with {rule.test_prefix}"


def test_a_cited_rule_that_is_marked_as_not_implemented_is_reported() -> None:
    rule = Rule("W17", "One that nobody has built yet.", built=False)
    product = {"core/new.py": f'def new() -> None:\n    """New.  {rule.id}"""\n'}

    assert found(rule, product=product).gaps() == [
        f"{rule.id} is marked as not implemented, but is named in core/new.py"
    ]


def test_a_citation_belongs_to_the_innermost_function_or_else_to_the_module() -> None:
    text = (
        '"""A module.  W1"""\nclass A:\n    def b(self):\n        # AE.2-AE.4, §4.2.2; not XAE.5\n'
    )
    text += "        pass\n"

    assert citations(text) == {
        "W1": ("",), "AE.2": ("A.b",), "AE.3": ("A.b",), "AE.4": ("A.b",), "§4.2.2": ("A.b",),
    }  # fmt: skip


def test_every_rule_that_the_core_cites_is_in_the_table() -> None:
    core = {file: text for file, text in PRODUCT.items() if file.startswith("core/")}
    named = {rule for text in core.values() for line in text.splitlines() for rule in cited(line)}

    assert named - {rule.id for rule in RULES} == set()


def test_the_index_of_rules_is_up_to_date() -> None:
    assert PAGE.read_text("utf-8") == page(rule_map()), (
        "write it with python -m tests.project.rule_index"
    )
