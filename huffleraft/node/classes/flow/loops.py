"""Recognize the usual shapes of a loop, which decide whether the order of its rounds matters."""

from __future__ import annotations

import ast
import re
from typing import Final

_ORDERINGS: Final = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)


def drained_by(loop: ast.AST) -> ast.expr | None:
    """Return `todo` for a loop such as `while todo`, if its body calls `todo.pop()`."""
    match loop:
        case (
            ast.While(ast.Call(ast.Name("len"), [todo]))
            | ast.While(ast.Compare(ast.Call(ast.Name("len"), [todo]), _, [ast.Constant(0)]))
            | ast.While(todo)
        ) if ast.unparse(todo) in _receivers(loop, "pop", "popleft"):
            return todo
    return None


def breaks_of(node: ast.AST) -> list[ast.AST]:
    """Return the `break` statements that end the loop *node*."""
    if isinstance(node, ast.Break):
        return [node]
    inner = (one for one in ast.iter_child_nodes(node) if not isinstance(one, ast.For | ast.While))
    return [it for one in inner for it in breaks_of(one)]


def running_totals(loop: ast.AST) -> set[str]:
    """Return the expressions that count from round to round, as `n` does after `n += 1`.

    Their final values do not depend on the order of the rounds, but the values in between do.
    """
    names = [one for one in ast.walk(loop) if isinstance(one, ast.Name)]
    updated = [
        one.target
        for one in ast.walk(loop)
        if isinstance(one, ast.AugAssign) and isinstance(one.op, ast.Add | ast.Sub)
    ]
    of_round = {it.id for it in names if isinstance(it.ctx, ast.Store) and it not in updated}
    totals = [*map(ast.unparse, updated), *(f"len({it})" for it in _receivers(loop, "add"))]
    return {one for one in totals if of_round.isdisjoint(re.findall(r"(?<![.\w])\w+", one))}


def accumulates(loop: ast.AST, target: ast.expr, *, is_sequence: bool) -> bool:
    """Return whether *loop* keeps a sum or an extreme in *target*, as `n = max(n, x)` does."""
    for node in ast.walk(loop):
        match node:
            case ast.Assign([assigned], source) if is_same(assigned, target):
                is_joined = is_sequence and not isinstance(source, ast.Call | ast.ListComp)
                if not is_joined and any(is_same(one, target) for one in ast.walk(source)):
                    return True
            case ast.If(test, body) if any(
                isinstance(one, ast.Assign) and is_same(one.targets[0], target) for one in body
            ):
                comparisons = (one for one in ast.walk(test) if isinstance(one, ast.Compare))
                ordered = (one for one in comparisons if isinstance(one.ops[0], _ORDERINGS))
                if any(is_same(it, target) for one in ordered for it in ast.walk(one)):
                    return True
    return False


def has_key(loop: ast.AST, target: ast.expr) -> bool:
    """Return whether *loop* reads or tests the key that it assigns, so that it adds no key."""
    for node in ast.walk(loop):
        match node, target:
            case ast.Subscript(ctx=ast.Load()), _ if is_same(node, target):
                return True
            case ast.Compare(key, [ast.In()], [owner]), ast.Subscript(container, index):
                if is_same(key, index) and is_same(owner, container):
                    return True
    return False


def is_same(first: ast.AST | None, second: ast.AST) -> bool:
    """Return whether two expressions have the same text."""
    if first is None or type(first) is not type(second):
        return False
    return ast.unparse(first) == ast.unparse(second)


def _receivers(loop: ast.AST, *methods: str) -> list[str]:
    """Return the text of each expression on which *loop* calls one of *methods*."""
    found = (one for one in ast.walk(loop) if isinstance(one, ast.Attribute))
    return [ast.unparse(one.value) for one in found if one.attr in methods]
