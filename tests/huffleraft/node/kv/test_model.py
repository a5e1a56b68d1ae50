"""The store agrees with an independent model, with limits so small that each one is reached."""

import ast
import sys
from importlib import import_module
from pathlib import Path
from random import Random

import anyio
import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

import huffleraft
from tests.huffleraft.node.kv import reference
from tests.huffleraft.node.kv.reference_adapter import FULL_SIZE
from tests.huffleraft.node.kv.replicas import REACHABLE, run_replicas
from tests.support.small_limits import REACHED, SMALL, small_limits

ENTRIES = 200

NOT_LIMITS = {
    "raftstore.lifecycle.lease_expiry._SPARE_ENTRIES": "a factor of `_AT_ONCE`",
    "node.kv.branches._DIGITS_MAX": "the syntax of a number; the workload has 19 and 20 digits",
    "node.kv.commands.CONDITIONAL_SINCE": "a level",
    "node.kv.transactions.TRANSACTIONS_SINCE": "a level",
    "node.kv.transactions.LOCK_QUEUES_SINCE": "a level",
    "node.kv.transactions.LOCKED_KEYS_SINCE": "a level",
    "node.kv.transactions.DISTINCT_LEASES_SINCE": "a level",
    "node.kv.coverage.COVERAGE_SINCE": "a level",
    "node.kv.limits.SMALL_BYTES": "it decides only who waits",
    "node.kv.costs.SMALL_KEYS": "it decides only who waits",
    "node.kv.costs._SMALL_RANGES": "it decides only who waits",
    "node.kv.watching._KEY_BYTES": "a cost",
    "node.kv.watching._WATCHES_AT_ONCE": "a cost",
    "node.kv.history._CHANGE_BYTES": "a cost",
    "node.kv.scan._KEY_BYTES": "a cost",
    "node.kv.key_rows._HAS_TRAILER": "a stored format",
    "node.kv.key_rows._LEASE_BYTES": "a stored format",
    "node.kv.key_rows.UNKNOWN_INDEX": "a stored format",
    "node.kv.leases._WAITS": "a stored format",
    "node.kv.leases._HOLDS": "a stored format",
    "node.machine.limits.FORMAT_VERSION": "a stored format",
    "node.kv.queries.PAGE_KEYS": "the default of an argument",
}


def run(seed):
    anyio.run(run_replicas, Random(seed), ENTRIES)


@settings(  # no shrinking: a smaller seed is not a simpler case
    max_examples=settings().max_examples // 2, phases=[Phase.reuse, Phase.generate]
)
@given(st.integers(0, 2**32))
def test_results_reads_and_watches_are_those_of_the_model(seed):
    with small_limits():
        run(seed)


@pytest.mark.long
def test_a_few_runs_reach_every_limit():
    REACHED.clear()
    with small_limits():
        for seed in range(40):
            run(seed)
            if REACHED.keys() >= REACHABLE:
                return
    pytest.fail(f"never reached: {sorted(REACHABLE - REACHED.keys())}")


def test_every_limit_is_in_the_list():
    package = Path(huffleraft.__file__).parent
    others = [f"node/machine/{one}" for one in ("limits", "ranges", "row_reader", "frozen_state")]
    others.append("raftstore/lifecycle/lease_expiry")
    found = set()
    for path in [*package.glob("node/kv/*.py"), *(package / f"{one}.py" for one in others)]:
        module = ".".join(path.relative_to(package).with_suffix("").parts)
        values = vars(import_module(f"huffleraft.{module}"))
        found |= {f"{module}.{name}" for name in assigned(path) if type(values.get(name)) is int}

    assert found == {*SMALL, *FULL_SIZE, *NOT_LIMITS}, "add a new limit to small_limits.SMALL"


def assigned(path):
    nodes = ast.walk(ast.parse(path.read_text(encoding="utf-8")))
    return {one.id for one in nodes if isinstance(one, ast.Name) and isinstance(one.ctx, ast.Store)}


def test_the_model_imports_only_itself_and_the_standard_library():
    imported = set()
    for path in Path(reference.__file__).parent.rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Import):
                imported |= {alias.name for alias in node.names}
            elif isinstance(node, ast.ImportFrom):
                imported.add("." * node.level + (node.module or ""))

    foreign = {name for name in imported if not name.startswith(f"{reference.__name__}.")}
    assert foreign <= sys.stdlib_module_names - {"importlib"}
