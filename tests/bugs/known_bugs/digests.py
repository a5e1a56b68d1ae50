"""Hashes of the source code, which show whether a saved test result is out of date.

A digest ignores comments, docstrings and layout. In the core it also ignores the text of error
messages, so rewording them does not invalidate any result.
"""

import ast
import hashlib
import subprocess
from functools import cache
from pathlib import Path

from tests.bugs.known_bugs.catalogue import BUGS
from tests.bugs.known_bugs.layers import ABOVE_CORE, LAYERS

ROOT = Path(__file__).parents[3]
_EVERY_LAYER = (
    "tests/bugs/known_bugs/outcome.py",
    "tests/bugs/known_bugs/layers/budget.py",
    "huffleraft/node/machine",
    "huffleraft/node/kv",
    "huffleraft/node/classes",
)
_NODE = (
    "huffleraft/driver",
    "huffleraft/node/runtime",
    "huffleraft/node/store",
    "huffleraft/raftstore",
    "huffleraft/node/service",
)


@cache
def commit() -> str:
    """Return the commit that is checked out, with a "+" if the product's code differs from it."""

    def git(*arguments: str) -> str:
        command = ["git", "-C", ROOT, *arguments]
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()

    if not (head := git("rev-parse", "--short=8", "HEAD")):
        return "unknown"
    return head + "+" * bool(git("status", "--porcelain", "huffleraft", "jepsen_lite"))


@cache
def of_core() -> str:
    """Return a hash of the Raft core's source, including its invariant checks."""
    files = sorted((ROOT / "huffleraft/core").rglob("*.py"))
    return _hash([bare_code(file.read_text("utf-8"), messages=False) for file in files])


def of_tests(row: str, layer: str) -> str:
    """Return a hash of one bug's patches and of the code of one kind of test.

    *row* is the bug's id, and *layer* names the kind of test.
    """
    return _hash([_of_layer(layer), repr(BUGS[row].patches)])


@cache
def _of_layer(layer: str) -> str:
    names = [*_EVERY_LAYER, f"tests/bugs/known_bugs/layers/{layer}.py", *LAYERS[layer].files]
    names += _NODE if layer in ABOVE_CORE else ()
    runs_pytest = layer in {"rules", "classes", "driver"}
    texts = []
    for path in (ROOT / name for name in names):
        for file in sorted(path.rglob("*")) if path.is_dir() else [path]:
            if file.suffix == ".py" and (runs_pytest or not file.name.startswith("test_")):
                texts.append(bare_code(file.read_text("utf-8")))
            elif file.suffix == ".txt":
                texts.append(file.read_text("utf-8"))
    return _hash(texts)


@cache  # most files belong to several kinds of test
def bare_code(source: str, *, messages: bool = True) -> str:
    """Return *source* without its comments, docstrings and formatting.

    If *messages* is false, also blank out the strings that look like error messages.
    """
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            node.body = [one for one in node.body if not _is_docstring(one)]
    # Unlike `ast.dump`, `ast.unparse` does not show fields that newer Pythons add.
    return ast.unparse(tree if messages else _WithoutMessages().visit(tree))


def _is_docstring(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Constant)


class _WithoutMessages(ast.NodeTransformer):
    """Blanks every f-string, and every other string that contains a space."""

    def visit(self, node: ast.AST) -> ast.AST:
        is_text = isinstance(node, ast.Constant) and " " in str(node.value)
        if is_text or isinstance(node, ast.JoinedStr):
            return ast.Constant("")
        return self.generic_visit(node)


def _hash(texts: list[str]) -> str:
    return hashlib.sha256("\n".join(texts).encode()).hexdigest()[:16]
