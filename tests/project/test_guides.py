"""Guides, examples and messages name only what an installed package has."""

import ast
import re

import pytest

from tests.project.guides import DOCS, FOR_A_CHECKOUT, QUICK, SETUP, SLOW, commands
from tests.project.test_example_commands import help_pages
from tests.project.test_help import APPS

pytestmark = pytest.mark.long

ROOT = DOCS.parent
PAGES = {
    page.relative_to(DOCS).as_posix()
    for page in DOCS.rglob("*.md")
    if page.parent.name not in {"decisions", "generated", "site"}
} - FOR_A_CHECKOUT

RELATIVE_PAGE = re.compile(r"(?<!/)\bdocs/[\w/\s-]+\.md")


def test_every_page_with_a_command_is_tried_with_the_wheel():
    runnable = {page for page in PAGES if not all(map(SETUP.match, commands(page)))}

    assert {guide.page for guide in (*QUICK, *SLOW) if guide.steps()} == runnable


def test_no_guide_needs_a_checkout():
    checkout = re.compile(r"\b(benchmarks|tests)([./]\w| import)|^make |\.venv|install (-e|'?\.)")

    assert [(page, one) for page in PAGES for one in commands(page) if checkout.search(one)] == []


def test_a_guide_copies_each_example_before_it_uses_it():
    for page in PAGES:
        earlier = set()
        for command in commands(page):
            earlier.add(command)
            for name in re.findall(r"\bexamples[/.](\w+)", command):
                assert f"huffleraft examples {name}" in earlier, page


def test_no_example_imports_the_tests_the_benchmarks_or_another_example():
    for file in ROOT.glob("examples/**/*.py"):
        own = file.relative_to(ROOT).parts[1]
        outside = rf"(?m)^ *(from|import) (tests|benchmarks|examples(?!\.{own}))\b"
        assert not re.search(outside, file.read_text("utf-8")), file


def test_messages_give_the_full_path_of_a_page_that_exists():
    named = set()
    for file in (*ROOT.glob("huffleraft/**/*.py"), *ROOT.glob("jepsen_lite/**/*.py")):
        source = file.read_text("utf-8")
        named.update(re.findall(r"""page_path\(['"](.*?)['"]""", source))
        if file.match("errors/exits.py"):  # Errors complete these paths; see test_exits.py.
            named.update(page.removeprefix("docs/") for page in RELATIVE_PAGE.findall(source))
        elif RELATIVE_PAGE.search(source):
            nodes = set(ast.walk(ast.parse(source)))
            docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
            texts = [str(one.value) for one in nodes - docstrings if isinstance(one, ast.Constant)]
            assert not list(filter(RELATIVE_PAGE.search, texts)), file

    assert named
    assert named <= PAGES | FOR_A_CHECKOUT


@pytest.mark.parametrize("program", APPS)
def test_the_help_gives_the_full_path_of_a_page(program):
    assert RELATIVE_PAGE.findall("".join(help_pages(program, APPS[program]))) == []
