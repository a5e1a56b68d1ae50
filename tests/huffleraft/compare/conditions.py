"""Drops one condition of the core at a time, and looks for a step whose effects then differ.

Each condition is wrapped in a gate, once. One pass over the runs notes the calls in which a gate
would change its condition's value. A variant then repeats only those calls, and follows a server
only while its state differs.
"""

import ast
from collections import Counter, defaultdict
from itertools import pairwise

from huffleraft.compare.calls import call_core
from huffleraft.compare.protocol import Start, first_difference
from huffleraft.core import Effect
from huffleraft.playground.patching import Patch, patched_code
from huffleraft.scripts.json_forms import form_of

LOOP_MAX = 10_000
"""A variant that changes its condition this often in one step is taken to hang."""


class Variants(ast.NodeTransformer):
    """Wraps the conditions of all functions but the *skipped*. `names` lists the variants.

    A variant is called "function: condition -> True", or "-> False", with a number if the function
    has that condition again. An operand gets the value that drops it, and any other test gets both.
    """

    def __init__(self, skipped):
        self.names, self._skipped, self._function = [], skipped, None
        self._counts, self._active, self._changed, self._changes = Counter(), None, set(), 0

    def install(self, sources, monkeypatch):
        """Give the modules in *sources* their gates."""
        for module, source in sources.items():
            gated = ast.unparse(self.visit(ast.parse(source)))
            for function, code in patched_code((Patch(module, source, gated),)).items():
                monkeypatch.setitem(function.__globals__, "gate", self._gate)
                monkeypatch.setattr(function, "__code__", code)

    def _gate(self, value, if_true, if_false):
        """Return *value*, unless the active variant is the one that reverses it."""
        variant = if_true if value else if_false
        if self._active is None:
            self._changed.add(variant)
        elif variant == self._active:
            self._changes += 1
            assert self._changes < LOOP_MAX
            return not value
        return value

    def _gated(self, node, *values):
        numbers, text = {}, ast.unparse(node)
        for value in values:
            self._counts[name := f"{self._function}: {text} -> {value}"] += 1
            numbers[value] = len(self.names)
            self.names.append(name + f" ({self._counts[name]})" * (self._counts[name] > 1))
        variants = [ast.Constant(numbers.get(value)) for value in (False, True)]
        return ast.Call(ast.Name("gate"), [self.visit(node), *variants], [])

    def visit_FunctionDef(self, node):
        self._function = node.name
        return node if node.name in self._skipped else self.generic_visit(node)

    def visit_Assert(self, node):
        return node

    def visit_BoolOp(self, node):
        dropped = isinstance(node.op, ast.And)
        node.values = [
            one if isinstance(one, ast.Constant) else self._gated(one, dropped)
            for one in node.values
        ]
        return node

    def visit_Compare(self, node):
        """Treat `a < b < c` as an `and`."""
        pairs = zip(node.ops, pairwise([node.left, *node.comparators]), strict=True)
        parts = [ast.Compare(left, [op], [right]) for op, (left, right) in pairs]
        return self.visit(ast.BoolOp(ast.And(), parts)) if parts[1:] else self.generic_visit(node)

    def _test(self, node):
        """The operands of an `and` already stand for True, and those of an `or` for False."""
        if isinstance(node, ast.BoolOp):
            return self._gated(node, isinstance(node.op, ast.Or))
        return self._gated(node, True, False)

    def visit_If(self, node):
        test, node.test = node.test, ast.Constant(None)
        test = self._test(test)
        self.generic_visit(node).test = test
        return node

    def visit_IfExp(self, node):
        return self.visit_If(node)

    def visit_comprehension(self, node):
        node.iter, node.ifs = self.visit(node.iter), list(map(self._test, node.ifs))
        return node

    def visit_match_case(self, node):
        node.guard = node.guard and self._test(node.guard)
        node.body = list(map(self.visit, node.body))
        return node

    def places(self, runs):
        """Return, by name, where each variant changes a value, as pairs (calls, position)."""
        found = defaultdict(list)
        for calls in runs:
            for position, call in enumerate(calls):
                self._changed.clear()
                call_core(call.server, call.request)
                for variant in self._changed - {None}:
                    found[self.names[variant]].append((calls, position))
        return found

    def differs(self, name, places):
        """Whether the variant *name* changes an effect, or crashes, from one of its *places* on."""
        self._active, followed = self.names.index(name), {}
        try:
            for calls, position in places:
                key = id(calls), calls[position].request.server
                if position >= followed.get(key, 0):
                    followed[key] = self._follow(calls, position)
        except Exception:  # noqa: BLE001  # a port that crashes differs too
            return True
        finally:
            self._active = None
        return False

    def _follow(self, calls, first):
        """Repeat one server's calls until it is in the core's state again, and return where."""
        server, form = calls[first].server, form_of(tuple[Effect, ...])
        for position in range(first, len(calls)):
            call = calls[position]
            if call.request.server != server.id:
                continue
            if position > first and (isinstance(call.request, Start) or server == call.server):
                return position
            self._changes = 0
            server, effects = call_core(server, call.request)
            assert not first_difference(call.effects, form.encode(effects))
        return len(calls)
