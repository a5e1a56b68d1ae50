"""The proof refuses a text in which Python decides something that the solver must see."""

import runpy
import shutil
import subprocess
import sys
from pathlib import Path
from types import ModuleType

import pytest

from spec.proof.logic import HiddenBranchError, Server
from spec.proof.state import State
from spec.proof.syntax import check_syntax

z3 = pytest.importorskip("z3")

from spec.proof.symbolic import Symbolic, constant  # noqa: E402

pytestmark = pytest.mark.full

PROOF = Path(__file__).parents[3] / "spec" / "proof"

ACTION = """def action(s, a, b):
    term, log, vote = s.term(a), s.log(a), s.vote(a)
    {line}
"""


@pytest.fixture
def action_file(tmp_path):
    """Return a function that writes an action whose third line is the given one."""

    def write(line):
        path = tmp_path / "action.py"
        path.write_text(ACTION.format(line=line))
        return str(path)

    return write


@pytest.mark.parametrize(
    "line",
    [
        "vote == a or vote == b",
        "vote == a and vote == b",
        "not vote == a",
        "a == a or a == b",
        "if vote == a: return",
        "if vote: return",
        "if s.voted[a, term, b]: return",
        "while log != log.parent: break",
        "assert log.parent == log",
        "1 if term == 1 else 2",
        "[one for one in (a, b) if one == vote]",
        "vote in (a, b)",
        "vote not in [a, b]",
        "vote in {a, b}",
        "{1: a}.get(term)",
        "a in log.voters",
        "a in s.role",
        "1 <= term <= 3",
        "vote == a == b",
        "(vote, term) == (a, 1)",
        "[a, b].count(vote)",
        "any(vote == one for one in (a, b))",
        "all([vote == a, vote == b])",
        "min(term, 3)",
        "max(log, log.parent, key=lambda one: one.index)",
        "sorted([term, s.term(b)])",
        "bool(s.logic.choose(vote == a, log, log.parent))",
        "bool(s.logic.every_server(log.voters, lambda one: one == a))",
        "bool(s.reads)",
        "range(term)",
        "int(term)",
        "(a, b)[term]",
        "len(log.voters)",
        "list(log.voters)",
        "list(s.role)",
        "s.committed == s.applied",
        "str(vote) == str(a)",
        "f'{vote}'",
        "vote == None",
        "vote == 'a'",
        "(vote is a) | (vote == b)",
        "s.logic.rule('name', vote is a)",
        "s.logic.given('name', False)",
        "s.logic.implies(False, vote == a)",
        "s.logic.every_server(log.voters, lambda one: True)",
    ],
)
def test_a_decision_by_python_is_refused_with_its_line(line, action_file):
    path = action_file(line)
    action = runpy.run_path(path)["action"]
    with pytest.raises(HiddenBranchError) as refused:
        action(State(Symbolic()), constant("a", Server), constant("b", Server))
    assert str(refused.value).startswith(f"{path}:3: ")
    assert str(refused.value).endswith(line)


@pytest.mark.parametrize(
    "line",
    [
        "if vote is None: return",
        "if vote is not s.logic.nobody: return",
        "if isinstance(term, int): return",
        "if type(vote) == str: return",
        "if id(a) == id(b): return",
        "if hasattr(log, 'payload'): return",
        "if (a == b).ast: return",
        "~(a == b)",
        "match vote:\n        case None: return",
        "try: vote or a\n    except Exception: return",
        "with suppress(Exception): vote or a",
    ],
)
def test_a_decision_that_no_formula_can_notice_is_found_in_the_source(line, action_file):
    module = ModuleType("action")
    module.__file__ = action_file(line)
    with pytest.raises(HiddenBranchError, match=r"action\.py:3: '"):
        check_syntax(module)


def test_z3_is_unchanged_for_its_other_users():
    x, y = z3.Ints("x y")
    assert x in [y, x]
    assert {x: 1}[x] == 1
    assert not bool(x == y)


@pytest.mark.parametrize(
    "name, old, new",
    [
        ("protocol", "(vote == s.logic.nobody) |", "vote == server or (vote == s.logic.nobody) |"),
        ("protocol", "s.durable[server] = write", "s.durable[server] = 0 if write is 0 else write"),
        ("theorems", "one == other)", "one in (other, s.logic.nobody))"),
        ("invariants", "And(first <= number, number <= last)", "first <= number <= last"),
    ],
)
def test_the_command_names_the_line_and_proves_nothing(name, old, new, tmp_path):
    copy = shutil.copytree(PROOF, tmp_path / "spec" / "proof")
    (tmp_path / "spec" / "__init__.py").touch()
    path = copy / f"{name}.py"
    before, after = path.read_text("utf-8").split(old)
    path.write_text(before + new + after, "utf-8")

    command = [sys.executable, "-W", "ignore", "-m", "spec.proof"]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    assert (result.returncode, result.stdout) == (1, "")
    assert f"{name}.py:{len(before.splitlines())}: " in result.stderr
    assert "Traceback" not in result.stderr
