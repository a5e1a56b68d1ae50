"""The examples are as short as the docs say, and use only the public API."""

import ast
import sys
from importlib import import_module

import pytest

from tests.end_to_end.embeddings.cluster import EXAMPLES

SHORT = ["on_asyncio", "on_trio", "on_threads", "on_twisted", "on_gevent"]
SHARED = ["addresses", "refusals", "over_tcp"]
PACKAGES = {f"huffleraft.{name}" for name in ("conformance", "core", "driver", "journal_file")}


def read(name):
    return (EXAMPLES / f"{name}.py").read_text("utf-8")


def count_code(source):
    """Count every line that is not blank, a comment or part of a docstring."""
    docstrings = {
        number
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
        for number in range(node.lineno, node.end_lineno + 1)
    }
    lines = enumerate(map(str.strip, source.splitlines()), start=1)
    return sum(number not in docstrings and line[:1] not in {"", "#"} for number, line in lines)


def used_names(source):
    """Yield the dotted name of each import, and of each attribute of huffleraft's packages."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Import(names):
                yield from (alias.name for alias in names)
            case ast.ImportFrom(module, names):
                yield from (f"{module}.{alias.name}" for alias in names)
            case ast.Attribute(ast.Name(name), attribute) if f"huffleraft.{name}" in PACKAGES:
                yield f"huffleraft.{name}.{attribute}"


@pytest.mark.parametrize("name", SHORT)
def test_a_member_has_at_most_55_lines_of_code(name):
    assert count_code(read(name)) <= 55
    assert "fmt:" not in read(name), "the formatter must decide where lines end"


@pytest.mark.parametrize("name", [*SHORT, *SHARED, "with_sqlite", "with_step"])
def test_a_member_uses_only_the_public_api_its_runtime_and_the_shared_modules(name):
    public = {f"{one}.{name}" for one in PACKAGES for name in import_module(one).__all__}
    allowed = {*sys.stdlib_module_names, *SHARED, name.removeprefix("on_")}

    used = set(used_names(read(name))) - public - PACKAGES

    assert {one for one in used if one.partition(".")[0] not in allowed} == set()


def test_the_journal_knows_nothing_about_raft():
    assert set(used_names(read("journal"))) == {"os", "pathlib.Path"}
