"""Find the syntax tree of a function, and decide whose functions are read."""

from __future__ import annotations

import ast
import dis
import linecache
import sys
from functools import lru_cache
from types import CodeType, FunctionType
from typing import Final, TypeAlias

Definition: TypeAlias = ast.FunctionDef | ast.Lambda

_INSTALLED: Final = ("site-packages", "dist-packages")
_LOGGING: Final = frozenset({"debug", "info", "warning", "error", "exception", "log", "print"})
_STORES: Final = frozenset(
    {"STORE_ATTR", "STORE_SUBSCR", "STORE_SLICE", "DELETE_ATTR", "DELETE_SUBSCR"}
)
_VARIABLES: Final = ("LOAD_GLOBAL", "LOAD_FAST", "LOAD_DEREF")


def is_library(module: str | None, home: str) -> bool:
    """Return whether *module* is part of Python, of huffleraft or of an installed package.

    The package *home*, which has the replicated class, is no library even if it is installed.
    """
    package = (module or "").partition(".")[0]
    if package == home:
        return False
    file = getattr(sys.modules.get(module or ""), "__file__", None) or ""
    is_installed = any(folder in file for folder in _INSTALLED)
    return is_installed or package == "huffleraft" or package in sys.stdlib_module_names


def definition_of(function: FunctionType) -> Definition | None:
    """Return the syntax tree of *function*, or None if its source is not available."""
    code = function.__code__
    linecache.checkcache(code.co_filename)
    text = "".join(linecache.getlines(code.co_filename, function.__globals__))
    found = _definitions(text).get((code.co_name, code.co_firstlineno), [])
    return found[0] if len(found) == 1 else None


@lru_cache(maxsize=8)
def _definitions(text: str) -> dict[tuple[str, int], list[Definition]]:
    """Return the functions in the source *text*, by name and first line."""
    found: dict[tuple[str, int], list[Definition]] = {}
    try:
        tree = ast.parse(text)
    except (SyntaxError, ValueError):  # The file has changed since it was imported.
        return found
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef):
            first = min([node.lineno, *(one.lineno for one in node.decorator_list)])
            found.setdefault((node.name, first), []).append(node)
        elif isinstance(node, ast.Lambda):
            found.setdefault(("<lambda>", node.lineno), []).append(node)
    return found


def outline_of(function: FunctionType) -> Definition:
    """Return a stand-in for a function without source, as in `python -c` or an old interpreter.

    The stand-in calls each dotted name that the function calls. It returns their results, unless
    the function logs, because then a clock may be read only for the log.
    """
    code = function.__code__
    calls = [ast.Call(name, [ast.Starred(ast.Constant(None))], []) for name in _dotted_names(code)]
    result = ast.List([*calls]) if _LOGGING.isdisjoint(code.co_names) else ast.Constant(None)
    body = ast.Subscript(ast.Tuple([*calls, result]), ast.Constant(len(calls)))
    names = [ast.arg(name) for name in code.co_varnames[: code.co_argcount]]
    outline = ast.Lambda(ast.arguments([], names, None, [], [], None, []), body)
    outline.lineno = code.co_firstlineno
    return ast.fix_missing_locations(outline)


def names_used_by(code: CodeType) -> set[str]:
    """Return the globals and attributes that *code* names, and the operators that change objects.

    The operators are all reported as `__setitem__`.
    """
    names = {*code.co_names, *(one for one in code.co_consts if isinstance(one, str))}
    for step in dis.get_instructions(code):
        is_in_place = step.opname == "BINARY_OP" and step.argrepr.endswith("=")
        if is_in_place or step.opname in _STORES:
            names.add("__setitem__")
    return names.union(*(names_used_by(it) for it in code.co_consts if isinstance(it, CodeType)))


def names_assigned_by(code: CodeType) -> set[str]:
    """Return the attributes that *code* assigns, of any object."""
    return {step.argval for step in dis.get_instructions(code) if step.opname == "STORE_ATTR"}


def _dotted_names(code: CodeType) -> list[ast.expr]:
    names: list[ast.expr] = []
    is_open = False
    for step in dis.get_instructions(code):
        if any(kind in step.opname for kind in _VARIABLES):
            names.append(ast.Name(step.argval if isinstance(step.argval, str) else step.argval[-1]))
            is_open = True
        elif step.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            names.append(ast.Attribute(names.pop() if is_open else ast.Constant(None), step.argval))
            is_open = True
        elif step.opname != "EXTENDED_ARG":
            is_open = False
    inner = (one for one in code.co_consts if isinstance(one, CodeType))
    return names + [name for one in inner for name in _dotted_names(one)]
