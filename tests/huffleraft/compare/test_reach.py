"""What the runs of a whole comparison reach, and which slips they reveal."""

import ast
import json
import sys
from pathlib import Path

import pytest

import huffleraft.core
from huffleraft.compare.calls import call_core
from huffleraft.compare.protocol import Answer, request_line, schema
from huffleraft.compare.runs import perform
from huffleraft.compare.tour import stages
from huffleraft.playground.api import handle
from huffleraft.playground.bugs import raised_by_core
from huffleraft.playground.patching import Patch, patched_code
from huffleraft.scripts.json_forms import form_of
from tests.bugs.known_bugs.catalogue import BUGS
from tests.huffleraft.compare.replaying import any_differs
from tests.verification.spec.test_vector_bugs import IN_HANDLERS

pytestmark = [pytest.mark.full, pytest.mark.timeout(600)]

CORE = Path(huffleraft.core.__file__).parent
FILES = [
    file
    for file in sorted([*CORE.glob("*.py"), *CORE.glob("policies/*.py")])
    if file.stem not in {"queue", "types", "readiness"}  # Python's helpers, and the driver's policy
]

NOT_CALLED = {
    "outrun_peers repeats_snapshots explain_outrun storage_of": "only an embedder calls them",
    "unlimited": "the policies always give a budget",
    "__len__ __hash__ __repr__ __getstate__ __setstate__": "no rule needs these methods of a log",
}
"""The functions that no step calls, and why."""

NOT_REACHED = {
    "assert_never(": "the type checker shows that no value gets there",
    "raise ValueError(": "a comparison starts only from consistent disks, with valid values",
    "raise IndexError(": "no rule reads outside the log",
    "msg = ": "it is the message of such an error",
    'return f"the': "it is the message for an inconsistent disk",
    "step_down: return (server, ())": "the policies ask only a leader to step down",
    "return NotImplemented": "a log is compared only with logs",
}
"""How the other statements begin that no step reaches, and why."""


@pytest.fixture(scope="module")
def runs():
    return {name: perform(source, None) for stage in stages() for name, source in stage.runs}


@pytest.fixture(scope="module")
def calls(runs):
    return [call for run in runs.values() for call in run.calls]


def differs(calls, patches, monkeypatch):
    for function, code in patched_code(tuple(patches)).items():
        monkeypatch.setattr(function, "__code__", code)
    try:
        return any_differs(calls)
    except Exception as error:
        if not raised_by_core(error):
            raise
        return True


def statements(file):
    """Yield each statement in a function of *file*: its function, its text and its own lines."""
    for function in ast.walk(ast.parse(file.read_text("utf-8"))):
        if isinstance(function, ast.FunctionDef):
            body = function.body[1:] if ast.get_docstring(function) else function.body
            for node in (inner for outer in body for inner in ast.walk(outer)):
                if isinstance(node, ast.stmt):
                    end = node.body[0].lineno - 1 if hasattr(node, "body") else node.end_lineno
                    yield function.name, ast.unparse(node), range(node.lineno, end + 1)


def lines_run(calls, functions):
    """Return the (file, line) that *calls* run in the *functions*, which are given by name."""
    lines = set()

    def trace(frame, _event, _argument):
        if frame.f_code.co_name not in functions:
            return None
        lines.add((frame.f_code.co_filename, frame.f_lineno))
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        for call in calls:
            call_core(call.server, call.request)
    finally:
        sys.settrace(previous)
    return lines


def is_excused(function, text):
    starts = (text, f"{function}: {text}")
    is_listed = any(start.startswith(tuple(NOT_REACHED)) for start in starts)
    return is_listed or function in " ".join(NOT_CALLED).split()


def test_the_runs_reach_every_statement_of_the_core_or_it_is_listed(runs):
    missing = [
        (function, text, {(str(file), line) for line in lines})
        for file in FILES
        for function, text, lines in statements(file)
        if not is_excused(function, text.replace("f'", 'f"'))
    ]
    assert len(missing) > 1000

    for run in runs.values():
        if missing:
            reached = lines_run(run.calls, {function for function, *_ in missing})
            missing = [one for one in missing if reached.isdisjoint(one[2])]

    assert [one[:2] for one in missing] == []


def test_the_core_completes_every_run(runs):
    assert {name: run.ending for name, run in runs.items() if run.ending} == {}


def test_the_playground_opens_the_generated_runs(runs):
    for name in [name for name in runs if name.startswith(("run ", "case "))][::11]:
        request = {"op": "run", "script": runs[name].commands}
        assert json.loads(handle(json.dumps(request)))["error"] is None, name


def test_the_lines_fit_the_schema(calls):
    jsonschema = pytest.importorskip("jsonschema")
    jsonschema.Draft202012Validator.check_schema(schema())
    validator = jsonschema.Draft202012Validator(schema())
    shapes = {
        (type(getattr(call.request, "event", None)), *map(type, call.effects[:2])): call
        for call in calls
    }

    for call in shapes.values():
        validator.validate(json.loads(request_line(call.request)))
        validator.validate(form_of(Answer).encode(Answer(call.effects)))
    assert not validator.is_valid({"effects": [{"write": 1}]})
    assert not validator.is_valid({"effects": [{"type": "Persist", "write": 2**53}]})


def test_the_longest_request_exceeds_a_usual_buffer_but_not_the_stated_limit(calls):
    assert 1 << 16 < max(len(request_line(call.request)) for call in calls) < 1 << 20


def test_no_number_is_too_large_for_javascript(calls):
    servers = [call.server for call in calls]

    assert 2**48 < max(max(one.current_term, one.log.last_index) for one in servers) < 2**52


@pytest.mark.parametrize(
    "name",
    [
        name
        for name in IN_HANDLERS
        # `patched_code` cannot change a default argument, so test_command.py plants this one.
        if name != "waives-loyalty-unasked"
    ],
)
def test_a_bug_of_the_catalogue_differs(name, calls, monkeypatch):
    assert differs(calls, BUGS[name].patches, monkeypatch)


def identity_patches(rewrite):
    """Yield patches that *rewrite* each test with `is` of two values, other than a constant."""
    for file in FILES:
        source = file.read_text("utf-8")
        tests = {
            ast.unparse(node): rewrite(node)
            for node in ast.walk(ast.parse(source))
            if isinstance(node, ast.Compare)
            and isinstance(node.ops[0], ast.Is | ast.IsNot)
            and not ast.unparse(node.comparators[0]).startswith(("None", "Timer."))
        }
        changed = source
        for old, new in tests.items():
            assert old in source
            changed = changed.replace(old, new)
        if tests:
            module = ".".join(["huffleraft.core", *file.relative_to(CORE).with_suffix("").parts])
            yield Patch(module, source, changed)


def by_value(test):
    return ast.unparse(test).replace(" is not ", " != ").replace(" is ", " == ")


def never_identical(test):
    return str(isinstance(test.ops[0], ast.IsNot))


@pytest.mark.parametrize("rewrite", [by_value, never_identical])
def test_no_result_depends_on_the_identity_of_a_value(rewrite, calls, monkeypatch):
    patches = list(identity_patches(rewrite))

    assert patches
    assert not differs(calls, patches, monkeypatch)
