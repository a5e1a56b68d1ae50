"""Finds the source of a Python symbol or a TLA+ definition by its name."""

from __future__ import annotations

import ast
import re
from pathlib import Path
from textwrap import dedent

from docs.site.paths import SiteError

_Definition = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef


def excerpt(file: Path, symbol: str, *, docstring: bool = True) -> tuple[int, str]:
    """Return the number of the first line of *symbol* in *file*, and its source."""
    text = file.read_text("utf-8")
    found = _tla(text, symbol) if file.suffix == ".tla" else _python(text, symbol, docstring)
    if found is None:
        raise SiteError(f"{file.name} does not define {symbol}")
    return found


def language(file: Path) -> str:
    """Return the language of a fenced excerpt from *file*."""
    return "python" if file.suffix == ".py" else "text"


def _python(text: str, symbol: str, docstring: bool) -> tuple[int, str] | None:
    node: ast.stmt | None = None
    body = ast.parse(text).body
    for name in symbol.split("."):
        node = next((one for one in body if _name(one) == name), None)
        body = node.body if isinstance(node, _Definition) else []
    if node is None:
        return None
    first = min(one.lineno for one in [node, *getattr(node, "decorator_list", ())])
    hidden = range(0)
    if not docstring and isinstance(node, _Definition) and ast.get_docstring(node) and body[1:]:
        hidden = range(body[0].lineno, (body[0].end_lineno or 0) + 1)
    lines = text.splitlines()
    shown = [lines[n - 1] for n in range(first, (node.end_lineno or 0) + 1) if n not in hidden]
    return first, dedent("\n".join(shown)).replace(":\n\n", ":\n", bool(hidden))


def _name(node: ast.stmt) -> str | None:
    match node:
        case ast.Assign(targets=[ast.Name(name)]) | ast.AnnAssign(target=ast.Name(name)):
            return name
        case _:
            return node.name if isinstance(node, _Definition) else None


def _tla(text: str, symbol: str) -> tuple[int, str] | None:
    """Match the comment above a definition, its first line, and the indented lines after it."""
    pattern = rf"^(?:\\\*.*\n)*{re.escape(symbol)}(?:\(.*?\))?\s*==.*\n(?:[ \t]+\S.*\n)*"
    found = re.search(pattern, text, re.MULTILINE)
    return (text.count("\n", 0, found.start()) + 1, found[0].rstrip()) if found else None
