"""Finds the branches in the proof's text that a `formulas.Formula` cannot notice.

Python asks no method of an object for ``is``, ``match`` or `isinstance`, and ``try`` could discard
an error. Each can go one way on Python values and the other way on formulas.
"""

from __future__ import annotations

import ast
import inspect
from types import ModuleType

from spec.proof.logic import HiddenBranchError

_SYNTAX = {
    ast.Is: "is",
    ast.IsNot: "is not",
    ast.Match: "match",
    ast.Try: "try",
    ast.TryStar: "try",
    ast.With: "with",
    ast.Invert: "~",  # on Python values, ~True is -2, which is true
}
_NAMES = {
    "__class__",
    "ast",
    "callable",
    "getattr",
    "hasattr",
    "id",
    "is_",
    "is_not",
    "isinstance",
    "type",
    "vars",
}


def check_syntax(module: ModuleType) -> None:
    """Raise `HiddenBranchError` if the *module* can tell a formula from a Python value."""
    for node in ast.walk(ast.parse(inspect.getsource(module))):
        if isinstance(node, ast.expr | ast.stmt) and (word := _forbidden(node)):
            problem = f"'{word}' does not mean the same for formulas as for Python values"
            raise HiddenBranchError(inspect.getfile(module), node.lineno, problem)


def _forbidden(node: ast.AST) -> str | None:
    """Return the forbidden word that *node* itself uses, if any."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name if name in _NAMES else None
        case ast.Compare(ops=operators):
            return next(filter(None, (_SYNTAX.get(type(one)) for one in operators)), None)
        case ast.UnaryOp(op=operator):
            return _SYNTAX.get(type(operator))
        case _:
            return _SYNTAX.get(type(node))
