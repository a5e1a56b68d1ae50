"""Finds the functions that cite a rule, and the tests that are named after one.

A citation is a rule id in a docstring or a comment, such as `AE.3` or `§4.2.2`. A range such as
`AE.2-AE.4` cites each of its rules. A citation belongs to the innermost function or class.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator, Mapping
from functools import lru_cache
from pathlib import Path

import huffleraft
from huffleraft.playground.rules import cited

PRODUCT = Path(huffleraft.__file__).parent
TESTS = Path(__file__).parents[2]
SCRIPTS = TESTS / "huffleraft" / "core" / "scripts"


@lru_cache(maxsize=1024)
def citations(text: str) -> dict[str, tuple[str, ...]]:
    """Map each rule to the functions and classes that cite it in the source code *text*.

    The empty name stands for the module itself.
    """
    if not any(cited(text)):
        return {}
    spans = list(_definitions(ast.parse(text)))
    found: dict[str, dict[str, None]] = {}
    for number, line in enumerate(text.splitlines(), start=1):
        for rule in cited(line):
            around = [name for name, first, last in spans if first <= number <= last]
            found.setdefault(rule, {})[around[-1] if around else ""] = None
    return {rule: tuple(names) for rule, names in found.items()}


@lru_cache(maxsize=1024)
def tests_in(text: str) -> tuple[str, ...]:
    """Return the names of the tests that are defined in the source code *text*."""
    names = (name for name, _, _ in _definitions(ast.parse(text)))
    return tuple(name for name in names if name.startswith("test_") and "." not in name)


def _definitions(node: ast.AST, inside: str = "") -> Iterator[tuple[str, int, int]]:
    """Yield the name, first line and last line of every function and class, outer ones first."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.expr):
            continue
        name = inside
        if isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            name = f"{inside}.{child.name}".removeprefix(".")
            yield name, child.lineno, child.end_lineno or child.lineno
        yield from _definitions(child, name)


def product_texts() -> dict[str, str]:
    """Return the source of the product's modules, by relative path."""
    return _texts(PRODUCT, "*.py")


def texts_of_tests() -> dict[str, str]:
    """Return the source of the test modules, by path relative to `tests`."""
    return _texts(TESTS, "test_*.py")


def script_texts() -> dict[str, str]:
    """Return the text of each scripted scenario, by name."""
    return _texts(SCRIPTS, "*.txt")


def _texts(folder: Path, pattern: str) -> dict[str, str]:
    found = sorted(folder.rglob(pattern))
    return {path.relative_to(folder).as_posix(): path.read_text("utf-8") for path in found}


def by_rule(texts: Mapping[str, str], rule: str) -> dict[str, tuple[str, ...]]:
    """Return the functions and classes in *texts* that cite *rule*, by file."""
    found = {file: citations(text).get(rule, ()) for file, text in texts.items()}
    named = {file: tuple(filter(None, names)) for file, names in found.items()}
    return {file: names for file, names in named.items() if names}
